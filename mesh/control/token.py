"""A token as it is handed out, with an address for each program that can use it."""

from urllib.parse import quote, urlencode

from mesh.access.token import Grant, Key, sign
from mesh.control.reply import Token, Urls, time_of


def issue(grant: Grant, key: Key, node: Urls) -> Token:
    """Sign a token, and put it into addresses at this node."""
    token = sign(grant, key)
    addresses = urls(grant.action, grant.stream, token, node.http, node.rtmp)
    return Token(token, time_of(grant.expires), grant.expires, addresses)


def urls(action: str, stream: str, token: str, http: str, rtmp: str) -> dict[str, str]:
    """Addresses by the program that uses them; `http` and `rtmp` are URLs of a node, like "http://10.0.0.1:8080"."""
    app, _, name = (stream if "/" in stream else "APP/NAME").replace("*", "NAME").partition("/")
    path = quote(f"{app}/{name}")
    query = f"?{urlencode({'token': token})}"
    if action == "publish":
        return {
            "OBS server": f"{rtmp}/{app}",
            "OBS stream key": f"{name}{query}",
            "ffmpeg": f"{rtmp}/{path}{query}",
            "HTTP": f"{http}/{path}.flv{query}",
        }
    if action == "play":
        return {
            "browser": f"{http}/watch/{path}{query}",
            "ffplay, VLC": f"{http}/{path}.flv{query}",
            "HLS": f"{http}/{path}.m3u8{query}",
            "RTMP": f"{rtmp}/{path}{query}",
        }
    header = {"Prometheus": f"Authorization: Bearer {token}"} if action == "read" else {}
    return {"meshctl": f"MESHCTL_TOKEN={token}"} | header
