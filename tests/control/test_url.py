import pytest

from mesh.control.url import ClientPath, for_others, is_loopback, node_url, reaches, redirect_target, stream_url
from mesh.gossip.member import Member, NodeMetadata
from mesh.gossip.tables import Tables


def member(name, address, addresses=("10.0.0.9",), **urls):
    return Member(
        NodeMetadata(name, name, "", "instance", 1, addresses, 7400, 7401, 7402, 1935, 8080, 1, **urls), address=address
    )


TABLES = Tables(
    "me",
    [
        member("me", "", https="https://me.example:8443"),
        member("far", "10.0.0.2"),
        member("v6", "2001:db8::2"),
        member("beside", "127.0.0.1"),
        member("mute", "", ()),
        member("named", "10.0.0.2", ("media.example", "10.0.0.2")),
        member("global", "93.184.216.34"),
        member("tls", "10.0.0.3", https="https://tls.example:8443"),
        member("same", "10.0.0.4", https="https://me.example:8443"),
        member("front", "10.0.0.5", public="https://front.example"),
        member("plain", "10.0.0.6", public="http://plain.example:81"),
    ],
)
# A remote client is never sent to a loopback address: it would end up on its own machine.
CASES = [
    ("me", "192.168.1.5", "http://192.168.1.5:8080"),
    ("me", "::1", "http://[::1]:8080"),
    ("me", "", "http://10.0.0.9:8080"),
    ("beside", "192.168.1.5", "http://192.168.1.5:8080"),
    ("beside", "localhost", "http://localhost:8080"),
    ("far", "192.168.1.5", "http://10.0.0.2:8080"),
    ("v6", "192.168.1.5", "http://[2001:db8::2]:8080"),
    ("mute", "192.168.1.5", "http://127.0.0.1:8080"),
    ("named", "192.168.1.5", "http://media.example:8080"),
]


@pytest.mark.parametrize(("node", "asked", "url"), CASES)
def test_the_url_of_a_node_has_the_address_at_which_this_node_reaches_it(node, asked, url):
    assert node_url(TABLES.members[node], "http", TABLES, ClientPath(asked)) == url


@pytest.mark.parametrize(
    ("proto", "query", "url"),
    [
        ("flv", (), "http://10.0.0.2:8080/live/x.flv"),
        ("flv", [("token", "a b"), ("via", "me")], "http://10.0.0.2:8080/live/x.flv?token=a+b&via=me"),
        ("ws", (), "ws://10.0.0.2:8080/live/x.flv"),
        ("rtmp", (), "rtmp://10.0.0.2:1935/live/x"),
    ],
)
def test_each_protocol_has_its_form_of_a_streams_url(proto, query, url):
    assert stream_url(TABLES.members["far"], "live/x", proto, TABLES, ClientPath(), query) == url


def test_other_machines_are_given_no_loopback_address_unless_there_is_no_other():
    assert for_others(("10.0.0.1", "127.0.0.1", "::1")) == ["10.0.0.1"]
    assert for_others(("127.0.0.1",)) == ("127.0.0.1",)


@pytest.mark.parametrize("host", ["127.0.0.1", "127.8.9.10", "::1", "localhost"])
def test_a_loopback_host_is_known(host):
    assert is_loopback(host)


@pytest.mark.parametrize("host", ["", "10.0.0.1", "::2", "media.example", "localhost.example"])
def test_any_other_host_is_not_loopback(host):
    assert not is_loopback(host)


LAN, WAN = ClientPath("10.0.0.9"), ClientPath("10.0.0.9", private=False)
TLS, PROXY = ClientPath("me.example", secure=True), ClientPath(secure=True, direct=False)
REACHED = {
    "far": (LAN,),
    "named": (LAN, WAN),
    "global": (LAN, WAN),
    "tls": (LAN, TLS),
    "same": (LAN,),  # one certificate for all nodes leads to any of them
    "front": (LAN, WAN, TLS, PROXY),
    "plain": (LAN, WAN),
}


@pytest.mark.parametrize("node", REACHED)
@pytest.mark.parametrize("way", [LAN, WAN, TLS, PROXY])
def test_a_client_is_redirected_only_to_addresses_that_it_can_probably_reach(node, way):
    assert reaches(TABLES.members[node], TABLES, way) == (way in REACHED[node])


@pytest.mark.parametrize(
    ("node", "proto", "way", "url"),
    [
        ("tls", "flv", TLS, "https://tls.example:8443/live/x.flv"),
        ("tls", "ws", TLS, "wss://tls.example:8443/live/x.flv"),
        ("tls", "flv", LAN, "http://10.0.0.3:8080/live/x.flv"),
        ("front", "flv", LAN, "https://front.example/live/x.flv"),
        ("front", "ws", PROXY, "wss://front.example/live/x.flv"),
        ("front", "rtmp", PROXY, "rtmp://10.0.0.5:1935/live/x"),
    ],
)
def test_the_address_follows_the_clients_scheme(node, proto, way, url):
    assert stream_url(TABLES.members[node], "live/x", proto, TABLES, way) == url


@pytest.mark.parametrize(
    ("metadata", "way", "url"),
    [
        ({}, ClientPath(), "http://10.0.0.2:8080"),
        ({"worker_ports": True}, ClientPath(), "http://10.0.0.2:8080"),
        ({"own_http": 8082}, ClientPath(), "http://10.0.0.2:8082"),
        ({"own_http": 8082}, ClientPath(private=False), "http://10.0.0.2:8080"),
        ({"own_http": 8082, "worker_ports": True}, ClientPath(private=False), "http://10.0.0.2:8082"),
        ({"own_http": 8082, "https": "https://tls.example"}, ClientPath(secure=True), "https://tls.example"),
        ({"own_http": 8082, "public": "http://front.example"}, ClientPath(), "http://front.example"),
    ],
)
def test_a_redirect_leads_to_the_own_port_of_a_worker_if_the_client_can_use_it(metadata, way, url):
    assert node_url(redirect_target(member("far", "10.0.0.2", **metadata), way), "http", TABLES, way) == url
