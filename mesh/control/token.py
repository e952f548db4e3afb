"""A token as it is handed out, with the addresses at which it can be used."""

from mesh.access.token import Grant, Key, sign
from mesh.control.reply import Token, Urls, time_of
from mesh.control.streams import stream_urls

RENAMED = {
    "publish": {"ffmpeg": "rtmp", "HTTP": "flv"},
    "play": {"browser": "watch", "ffplay, VLC": "flv", "HLS": "hls", "RTMP": "rtmp"},
}
"""The names of addresses in release 0.2 that the release after the next one will no longer have, with the new ones."""


def issue(grant: Grant, key: Key, node: Urls) -> Token:
    """Sign a token, and put it into addresses at this node."""
    token = sign(grant, key)
    addresses = urls(grant.action, grant.stream, token, node)
    addresses |= {old: addresses[new] for old, new in RENAMED.get(grant.action, {}).items()}
    return Token(token, time_of(grant.expires), grant.expires, addresses)


def urls(action: str, stream: str, token: str, node: Urls) -> dict[str, str]:
    """Addresses with a signed token: named like those of a stream, or by the program that needs another form."""
    app, _, name = (stream if "/" in stream else "APP/NAME").replace("*", "NAME").partition("/")
    played = stream_urls(f"{app}/{name}", node, f"?token={token}")
    if action == "publish":
        obs = {"OBS server": f"{node.rtmp}/{app}", "OBS stream key": f"{name}?token={token}"}
        return obs | {protocol: played[protocol] for protocol in ("rtmp", "flv", "ts")}
    if action == "play":
        return played
    header = {"Prometheus": f"Authorization: Bearer {token}"} if action == "read" else {}
    return {"meshctl": f"MESHCTL_TOKEN={token}"} | header
