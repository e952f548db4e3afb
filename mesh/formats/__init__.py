"""The formats in which streams are played and published, without I/O."""

from mesh.formats.flv import FLV
from mesh.formats.format import Format
from mesh.formats.hls import HLS
from mesh.formats.jpg import JPG
from mesh.formats.mp4 import MP4, WEBSOCKET_MP4
from mesh.formats.rtmp import RTMP
from mesh.formats.ts import TS
from mesh.formats.websocket import WEBSOCKET_FLV

FORMATS: dict[str, Format] = {each.name: each for each in (FLV, MP4, TS, HLS, JPG, RTMP, WEBSOCKET_FLV, WEBSOCKET_MP4)}
"""All formats by name. To add one, write its module and add it here."""
