from base64 import b64encode

import pytest
from aiohttp import HttpVersion10, HttpVersion11
from aiohttp.test_utils import make_mocked_request

from mesh.net.clients.entrance import Entrance, token_of

ENTRANCE = Entrance(("127.0.0.0/8", "::1/128", "10.9.0.0/16"), frozenset({"a"}))


def request(path="/", peer="127.0.0.1", **headers):
    headers = {name.replace("_", "-"): value for name, value in headers.items()}
    return make_mocked_request("GET", path, headers={"Host": "a:8080"} | headers).clone(remote=peer)


@pytest.mark.parametrize(
    ("peer", "forwarded", "address"),
    [
        ("93.184.216.34", None, "93.184.216.34"),
        ("::ffff:10.0.0.7", None, "10.0.0.7"),
        ("93.184.216.34", "127.0.0.1", "93.184.216.34"),  # anybody can write that
        ("127.0.0.1", "93.184.216.34", "93.184.216.34"),
        ("127.0.0.1", "127.0.0.1, 93.184.216.34", "93.184.216.34"),  # the client wrote the first
        ("127.0.0.1", "10.0.0.7, 10.9.0.1", "10.0.0.7"),
        ("127.0.0.1", "127.0.0.1", "127.0.0.1"),
        ("::1", "[2001:db8::1]", "2001:db8::1"),
        ("127.0.0.1", "unknown", ""),
        ("127.0.0.1", " , ", ""),
    ],
)
def test_the_address_is_that_of_the_last_hop_that_is_no_trusted_proxy(peer, forwarded, address):
    headers = {"X_Forwarded_For": forwarded} if forwarded else {}
    assert ENTRANCE.address_of(request(peer=peer, **headers)) == address


@pytest.mark.parametrize("peer", ["127.0.0.1", "10.9.0.1", "10.0.0.7"])
@pytest.mark.parametrize(
    ("version", "headers"),
    [
        (HttpVersion10, {}),  # nginx, with no more than `proxy_pass`
        (HttpVersion11, {"X_Real_IP": "93.184.216.34"}),
        (HttpVersion11, {"X_Forwarded_Proto": "https"}),
        (HttpVersion11, {"Via": "1.1 cache"}),
    ],
)
def test_clients_of_a_proxy_that_does_not_name_them_have_no_address(peer, version, headers):
    """They may be anybody, and must not count as private because the proxy is on this machine."""
    proxied = make_mocked_request("GET", "/", {n.replace("_", "-"): v for n, v in headers.items()}, version=version)
    assert ENTRANCE.address_of(proxied.clone(remote=peer)) == ("" if peer != "10.0.0.7" else peer)


@pytest.mark.parametrize(
    ("path", "authorization", "token"),
    [
        ("/", "", ""),
        ("/?token=a", "", "a"),
        ("/?token=a", "Bearer b", "a"),
        ("/", "bearer b", "b"),
        ("/", "Basic " + b64encode(b"user:a:b").decode(), "a:b"),
        ("/", "Basic !", "!"),
        ("/", "Basic " + b64encode(b"\xff:\xff").decode(), b64encode(b"\xff:\xff").decode()),
        ("/", "Digest x", ""),
    ],
)
def test_a_token_comes_in_the_query_or_as_authorization(path, authorization, token):
    assert token_of(request(path, Authorization=authorization)) == token


@pytest.mark.parametrize(
    ("origin", "host", "foreign"),
    [
        (None, "a:8080", False),
        ("http://a:8080", "a:8080", False),
        ("http://a:8081", "a:8080", True),
        ("http://evil.example", "a:8080", True),
        ("http://evil.example:8080", "evil.example:8080", True),  # that name leads here too
        ("http://10.0.0.1:8080", "10.0.0.1:8080", False),
        ("null", "a:8080", True),
        ("http://[", "a:8080", True),
    ],
)
def test_a_page_of_another_site_is_known(origin, host, foreign):
    headers = {"Origin": origin} if origin else {}
    assert ENTRANCE.foreign_page(request(Host=host, **headers)) == (origin if foreign else "")
