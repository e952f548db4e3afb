import pytest

from mesh.access.rules import Rules, Visitor
from mesh.access.token import Grant, sign
from mesh.config import Config, Settings
from mesh.config.section import AuthConfig, StreamConfig
from mesh.errors import NotAllowed, TokenNeeded

NOW = 1_800_000_000
LAN, WAN = "10.0.0.7", "93.184.216.34"
SECRET = "a secret of this mesh"
PATTERNS = {
    "live/open": {"publish": "open"},
    "live/*": {"play": "token", "replicas": 1},
    "*": {"publish": "token", "play": "private"},
}


def rules(patterns=PATTERNS, secrets=(SECRET,), **auth):
    return Rules(
        Settings(Config(auth=AuthConfig(**auth), stream=StreamConfig(patterns=patterns))),
        secrets,
        lambda address: address == LAN,
    )


def token(action="publish", stream="live/x", expires=NOW + 60, address="", user="ann"):
    return sign(Grant(action, stream, expires, address, user), rules().mesh_keys[0])


TABLE = [
    # configuration, client, the reason for which it is refused, "" where it is let in
    (rules({}), Visitor("publish", "live/x", LAN), ""),
    (rules({}), Visitor("publish", "live/x", WAN), "publishing is for private addresses"),
    (rules({}), Visitor("publish", "live/x", ""), "the proxy does not name the client's"),
    (
        rules({}),
        Visitor("publish", "live/x", LAN, doubt="of a page"),
        "publishing needs a token, because of a page",
    ),
    (rules({}), Visitor("play", "live/x", WAN, doubt="of a page"), ""),
    (rules({}, publish="open"), Visitor("publish", "live/x", WAN, doubt="of a page"), ""),
    (rules({}, publish="token"), Visitor("publish", "live/x", LAN), "publishing live/x needs a token"),
    (rules({}, publish="token"), Visitor("publish", "live/x", WAN, token()), ""),
    (rules({}), Visitor("publish", "live/x", WAN, token(), "http://evil.example"), ""),
    (rules(), Visitor("publish", "live/open", WAN), ""),
    (rules(), Visitor("publish", "live/x", LAN), "needs a token"),
    (rules(), Visitor("play", "live/x", LAN), "needs a token"),
    (rules(), Visitor("play", "vod/x", LAN), ""),
    (rules(), Visitor("play", "vod/x", WAN), "playing is for private addresses"),
    (rules({}), Visitor("play", "live/x", LAN, "wrong"), "malformed"),
    (rules({}), Visitor("play", "live/x", LAN, token()), "the token is to publish, not to play"),
    (rules({}), Visitor("play", "live/x", LAN, token("read")), "the token is to read, not to play"),
    (rules({}), Visitor("publish", "live/y", LAN, token()), "the token is not for live/y"),
    (rules({}), Visitor("publish", "live/x", LAN, token(expires=NOW - 60)), "has expired"),
    (rules({}), Visitor("publish", "live/x", WAN, token(stream="live/*", address="93.184.0.0/16")), ""),
    (rules({}), Visitor("publish", "live/x", LAN, token(address="10.0.0.8")), "the token is not for 10.0.0.7"),
    (rules({}, secrets=()), Visitor("publish", "live/x", LAN, token()), "a key that this mesh does not know"),
    (rules({}, keys={"live/*": "swordfish"}), Visitor("publish", "live/x", WAN, "swordfish"), ""),
    (rules({}, keys={"live/*": "swordfish"}), Visitor("publish", "live/x", WAN, "swordfisH"), "not the stream key of"),
    (rules({}, keys={"live/*": "swordfish"}), Visitor("publish", "live/x", WAN, "grün"), "not the stream key of"),
    (rules({}, keys={"live/*": "swordfish"}), Visitor("publish", "live/x", LAN), "needs a token"),
    (rules({}, keys={"live/*": "swordfish"}), Visitor("publish", "live/x", WAN, token()), ""),
    (rules({}, keys={"live/*": "swordfish"}), Visitor("play", "live/x", WAN), ""),
    (rules({}, keys={"live/*": "swordfish"}), Visitor("play", "live/x", WAN, "swordfish"), "malformed"),
]


@pytest.mark.parametrize(("rules", "visitor", "reason"), TABLE)
def test_a_client_is_admitted_or_refused_with_the_reason(rules, visitor, reason):
    if not reason:
        rules.admit(visitor, NOW)
        return
    with pytest.raises(NotAllowed, match=reason) as refused:
        rules.admit(visitor, NOW)
    assert isinstance(refused.value, TokenNeeded) == (reason.endswith("needs a token"))
    assert "swordfish" not in str(refused.value)


def test_the_user_is_the_one_that_the_token_names():
    assert rules().admit(Visitor("publish", "live/x", WAN, token()), NOW) == "ann"


@pytest.mark.parametrize(
    ("sent", "action"),
    [
        ("the node's own", "admin"),
        ("the operator's own", "admin"),
        (token("admin", "*"), "admin"),
        (token("admin", "*", address=WAN), "admin"),
        (token("read", "*"), "read"),
    ],
)
def test_an_operator_may_do_what_the_token_says(sent, action):
    grant = rules(admin="the operator's own").operator(sent, "the node's own", WAN, NOW)
    assert (grant.action, grant.stream) == (action, "*")


@pytest.mark.parametrize(
    ("sent", "address"),
    [
        (token("publish", "*"), WAN),
        (token("admin", "*", NOW - 60), WAN),
        (token("admin", address=LAN), WAN),
        (token("admin", address=LAN), ""),
        ("", WAN),
        ("grün", WAN),
    ],
)
def test_other_clients_are_no_operators(sent, address):
    with pytest.raises(NotAllowed):
        rules().operator(sent, "", address, NOW)


def test_a_ticket_continues_a_session_for_longer_and_allows_nothing_else():
    guest, strict = Visitor("play", "live/x", WAN, token("play", "live/*", address=WAN)), rules(play="token")
    later = guest._replace(token=strict.ticket(guest, "ab", NOW), continuing=True)
    assert strict.admit(later, NOW + 3600) == "ann"
    assert [strict.session_in(it.token, NOW) for it in (later, guest)] == ["ab", ""]
    for change in {"continuing": False}, {"address": LAN}, {"stream": "live/y"}:
        with pytest.raises(NotAllowed):
            strict.admit(later._replace(**change), NOW)
    assert rules().ticket(guest._replace(token=""), "ab", NOW) == ""
