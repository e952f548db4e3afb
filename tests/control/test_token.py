from mesh.access.token import Grant, mesh_key
from mesh.control.reply import Urls
from mesh.control.streams import stream_urls
from mesh.control.token import issue, urls

NODE = Urls("rtmp://a", "http://a:8080")


def test_each_program_gets_its_address_with_the_token():
    assert urls("publish", "live/demo", "a.b.c", NODE) == {
        "OBS server": "rtmp://a/live",
        "OBS stream key": "demo?token=a.b.c",
        "rtmp": "rtmp://a/live/demo?token=a.b.c",
        "flv": "http://a:8080/live/demo.flv?token=a.b.c",
        "ts": "http://a:8080/live/demo.ts?token=a.b.c",
    }
    assert urls("play", "live/demo", "a.b.c", NODE)["watch"] == "http://a:8080/watch/live/demo?token=a.b.c"
    assert urls("admin", "*", "a.b.c", NODE) == {"meshctl": "MESHCTL_TOKEN=a.b.c"}


def test_a_pattern_leaves_the_name_to_the_reader():
    assert urls("play", "live/*", "t", NODE)["rtmp"] == "rtmp://a/live/NAME?token=t"
    assert urls("play", "*", "t", NODE)["rtmp"] == "rtmp://a/APP/NAME?token=t"


def test_the_addresses_have_the_names_of_a_streams_and_those_of_the_release_before():
    play, publish = (issue(Grant(it, "live/x", 1), mesh_key("a secret"), NODE) for it in ("play", "publish"))
    new = {name: f"{url}?token={play.token}" for name, url in stream_urls("live/x", NODE).items()}
    old = {"browser": new["watch"], "ffplay, VLC": new["flv"], "HLS": new["hls"], "RTMP": new["rtmp"]}
    assert play.urls == new | old
    assert (publish.urls["ffmpeg"], publish.urls["HTTP"]) == (publish.urls["rtmp"], publish.urls["flv"])
