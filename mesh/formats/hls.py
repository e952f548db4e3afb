"""HLS: the format of playlists and their segments, which `mesh.hls` makes."""

from mesh.formats.boxes import CODECS
from mesh.formats.format import Format

UNPLAYABLE, BROWSERS = {"mp3", "ac3"}, ("Chrome", "Firefox")
"""With this sound, the browsers with these names in `User-Agent` refuse a whole stream. They get the picture alone."""


class Hls(Format):
    """HLS: players repeatedly ask for playlists and segments over HTTP."""

    name = "hls"
    scheme = "http"
    suffix = ".m3u8"
    content_type = "application/vnd.apple.mpegurl"
    follows_redirects = True
    codecs = frozenset(CODECS)


HLS = Hls()
