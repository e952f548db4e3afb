from base64 import b64encode
from unittest import mock

import pytest
from aiohttp import HttpVersion10, HttpVersion11
from aiohttp.test_utils import make_mocked_request

from mesh.gossip.tables import Tables
from mesh.net.clients.http_sessions import HttpSessions, greeting_of

SESSIONS = HttpSessions(("127.0.0.0/8", "::1/128", "10.9.0.0/16"), frozenset({"a.example.com"}), False, Tables(""))


def request(path="/", peer="127.0.0.1", version=HttpVersion11, **headers):
    headers = {name.replace("_", "-"): value for name, value in headers.items()}
    transport = mock.Mock(get_extra_info={"sockname": ("10.0.0.1", 8080)}.get)
    made = make_mocked_request("GET", path, {"Host": "a:8080"} | headers, version=version, transport=transport)
    return made.clone(remote=peer)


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
        ("127.0.0.1", "93.184.216.34:5678", "93.184.216.34"),  # Azure
        ("127.0.0.1", "[2001:db8::1]:5678", "2001:db8::1"),
        ("127.0.0.1", "unknown", ""),
        ("127.0.0.1", " , ", ""),
    ],
)
def test_the_address_is_that_of_the_last_hop_that_is_no_trusted_proxy(peer, forwarded, address):
    headers = {"X_Forwarded_For": forwarded} if forwarded else {}
    assert SESSIONS.address_of(request(peer=peer, **headers)) == address


@pytest.mark.parametrize(
    ("headers", "address", "secure"),
    [
        ({"X_Real_IP": "93.184.216.34", "X_Forwarded_Proto": "HTTPS"}, "93.184.216.34", True),
        ({"CF_Connecting_IP": "93.184.216.34", "X_Forwarded_Proto": "https, http"}, "93.184.216.34", True),
        ({"Forwarded": "for=93.184.216.34;proto=https, for=10.9.0.1;proto=http"}, "93.184.216.34", True),
        ({"Forwarded": 'For="[2001:db8::1]:4711";proto=http'}, "2001:db8::1", False),
        ({"X_Forwarded_For": "93.184.216.34", "X_Real_IP": "10.0.0.7"}, "93.184.216.34", False),
        ({"X_Forwarded_For": "93.184.216.34", "X_Forwarded_Proto": "wss"}, "93.184.216.34", True),
    ],
)
def test_all_common_spellings_are_read(headers, address, secure):
    assert (SESSIONS.address_of(request(**headers)), SESSIONS.way(request(**headers)).secure) == (address, secure)


@pytest.mark.parametrize("peer", ["127.0.0.1", "10.9.0.1", "10.0.0.7"])
@pytest.mark.parametrize(
    ("version", "headers"),
    [
        (HttpVersion10, {}),  # nginx, with no more than `proxy_pass`
        (HttpVersion11, {"Forwarded": "for=_hidden"}),
        (HttpVersion11, {"X_Forwarded_Proto": "https"}),
        (HttpVersion11, {"Via": "1.1 cache"}),
    ],
)
def test_clients_of_a_proxy_that_does_not_name_them_have_no_address(peer, version, headers):
    """They may be anybody, and must not count as private because the proxy is on this machine."""
    assert SESSIONS.address_of(request(peer=peer, version=version, **headers)) == ("" if peer != "10.0.0.7" else peer)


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
    assert greeting_of(request(path, Authorization=authorization)).token == token


@pytest.mark.parametrize(
    ("asked", "doubt"),
    [
        ({}, ""),
        ({"Origin": "http://a:8080"}, ""),
        ({"Origin": "http://10.0.0.1:8080", "Host": "10.0.0.1:8080"}, ""),
        ({"Origin": "http://a:8081"}, "a page of http://a:8081"),
        ({"Origin": "http://evil.example"}, "a page of http://evil.example"),
        ({"Origin": "null"}, "a page of null"),
        ({"Origin": "http://["}, "a page of http://["),
        ({"Host": "A.example.com"}, ""),
        ({"Host": "b.home.arpa:8080"}, ""),
        ({"Host": "[fd00::7]:8080"}, ""),
        ({"Host": "evil.example:8080"}, "evil.example is not among the names"),  # that name leads here too
        ({"Host": "evil.example:8080", "Origin": "http://evil.example:8080"}, "not among the names"),
        ({"Host": "evil.example:8080", "X_Forwarded_For": "10.0.0.7"}, "not among the names"),
        ({"Host": "live.example", "X_Forwarded_For": "10.0.0.7", "Origin": "https://live.example"}, ""),
        ({"X_Forwarded_For": "10.0.0.7, 10.9.0.1", "X_Real_IP": "10.0.0.7"}, ""),
        ({"X_Forwarded_For": "93.184.216.34", "peer": "10.0.0.7"}, "10.0.0.7 seems to be a proxy"),
        ({"Via": "1.1 cache", "peer": "10.0.0.7"}, "10.0.0.7 seems to be a proxy"),
        ({"version": HttpVersion10, "peer": "10.0.0.7"}, "10.0.0.7 seems to be a proxy"),
        ({"X_Forwarded_For": "93.184.216.34, 10.0.0.7"}, "10.0.0.7 seems to be a proxy"),
        ({"X_Forwarded_For": "10.0.0.7", "version": HttpVersion10}, "HTTP/1.0"),
        ({"X_Forwarded_For": "10.0.0.7", "X_Real_IP": "93.184.216.34"}, "different clients"),
    ],
)
def test_a_private_address_counts_only_without_an_unknown_proxy_name_or_page(asked, doubt):
    found = SESSIONS.doubt(request(**asked))
    assert doubt in found and bool(doubt) == bool(found)


def test_a_proxy_that_is_not_listed_is_logged_once(caplog):
    http_sessions = HttpSessions((), frozenset(), False, Tables(""))
    for peer in "93.184.216.34", "10.0.0.7", "10.0.0.7":
        http_sessions.doubt(request(peer=peer, Via="1.1 cache"))
    assert [message[:28] for message in caplog.messages] == ["10.0.0.7 seems to be a proxy"]
