import json

from mesh.hls.playlist import multivariant_playlist
from mesh.hls.steering import TTL_S, steering_manifest, steering_tag
from tests.hls.stage import Node, show

URLS = {name: f"http://{name}/live/x.hls/live.m3u8" for name in "abc"}


def test_the_steering_manifest_names_every_node_and_the_preferred_ones():
    told = json.loads(steering_manifest(URLS, ["c", "b"], listed=["a"]))
    assert (told["VERSION"], told["TTL"]) == (1, TTL_S)
    assert told["PATHWAY-PRIORITY"] == ["c", "b", "a"]
    assert {clone["ID"]: clone["URI-REPLACEMENT"]["PER-VARIANT-URIS"]["live"] for clone in told["PATHWAY-CLONES"]} == {
        name: URLS[name] for name in "bc"
    }


def test_a_node_that_has_left_is_no_pathway():
    told = json.loads(steering_manifest({"b": URLS["b"]}, ["b"], listed=["a"]))
    assert told["PATHWAY-PRIORITY"] == ["b"]


def test_the_multivariant_playlist_names_the_steering_manifest():
    node = Node()
    node.lead(show(0, 3000))
    text = multivariant_playlist(node.window, {"a": "live.m3u8"}, steering_tag("http://b/steering", "a"))
    assert '#EXT-X-CONTENT-STEERING:SERVER-URI="http://b/steering",PATHWAY-ID="a"\n' in text
    assert ',PATHWAY-ID="a",STABLE-VARIANT-ID="live"\nlive.m3u8\n' in text
    assert "PATHWAY" not in multivariant_playlist(node.window, {"a": "live.m3u8"})
