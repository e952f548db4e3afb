"""HLS: the format of playlists and their segments, which `mesh.hls` makes."""

from mesh.formats.boxes import CODECS
from mesh.formats.format import Format


class Hls(Format):
    """HLS: players repeatedly ask for playlists and segments over HTTP."""

    name = "hls"
    scheme = "http"
    suffix = ".m3u8"
    content_type = "application/vnd.apple.mpegurl"
    follows_redirects = True
    codecs = frozenset(CODECS)


HLS = Hls()
