"""JPEG: the newest keyframe of a stream as an image."""

from mesh.formats.format import Format


class Jpg(Format):
    """One image over HTTP. Its clients are not redirected, because any node can get the image from another one."""

    name = "jpg"
    scheme = "http"
    suffix = ".jpg"
    content_type = "image/jpeg"


JPG = Jpg()
