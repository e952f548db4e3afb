import base64
import hmac
import json

import jwt
import pytest
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from hypothesis import given
from hypothesis import strategies as st

from mesh.access.token import MAX_LENGTH, Grant, Key, keys_of, parse_jwks, sign, verified
from mesh.errors import ConfigError, NotAllowed

NOW = 1_800_000_000
KEY = Key("HS256", b"k" * 32)
GRANT = Grant("publish", "live/*", NOW + 60, "10.0.0.0/8", "ann")
CLAIMS = {"action": "play", "stream": "live/x", "exp": NOW + 60}
RSA = rsa.generate_private_key(65537, 2048)
EC = ec.generate_private_key(ec.SECP256R1())


def forged(header, claims=CLAIMS, signature=b""):
    parts = [json.dumps(part).encode() for part in (header, claims)] + [signature]
    return ".".join([base64.urlsafe_b64encode(part).rstrip(b"=").decode() for part in parts])


def test_a_signed_token_is_verified():
    assert verified(sign(GRANT, KEY), [KEY], NOW) == GRANT


def test_the_first_secret_signs_and_all_of_them_verify():
    old, new = "an old secret of a mesh", "a new secret of a mesh"
    token = sign(GRANT, keys_of([old])[0])
    assert verified(token, keys_of([new, old]), NOW) == GRANT
    with pytest.raises(NotAllowed, match="signed with a key that this mesh does not know"):
        verified(token, keys_of([new]), NOW)


@pytest.mark.parametrize(
    ("own", "other", "covered"),
    [
        ("*", "live/*", True),
        ("live/*", "live/cam?", True),
        ("live/cam?", "live/cam1", True),
        ("live/cam?", "live/cam?", True),
        ("live/*", "*", False),
        ("live/*", "live*/x", False),
        ("live/cam?", "live/cam*", False),
        ("live/[!x]", "live/?", False),
        ("live/e*", "live/e\u0301", False),
    ],
)
def test_a_grant_covers_a_pattern_only_if_it_is_for_all_of_its_streams(own, other, covered):
    assert Grant("admin", own, NOW).covers(other) is covered


REFUSED = {
    "": "malformed",
    "..": "malformed",
    "x" * (MAX_LENGTH + 1): "4097 characters",
    "a." * (4 << 20): "8388608 characters",
    forged({"alg": "none"}): "not signed",
    forged({"alg": "None"}): "not signed",
    forged({}): "not signed",
    forged({"alg": "HS512"}): "not signed",
    forged({"alg": ["HS256"]}): "malformed|not signed",
    forged({"alg": "HS256"}): "a key that this mesh does not know",
    forged({"alg": "HS256", "kid": 7}): "malformed",
    forged({"alg": "HS256", "crit": ["x"]}): "malformed|does not know",
    "[" * 2000 + "." + "[" * 1000 + ".": "malformed",
    sign(GRANT, KEY)[:-4] + "AAAA": "a key that this mesh does not know",
    jwt.encode(CLAIMS | {"exp": NOW - 60}, KEY.secret): "has expired",
    jwt.encode(CLAIMS | {"exp": "never"}, KEY.secret): "invalid claims",
    jwt.encode(CLAIMS | {"exp": float("nan")}, KEY.secret): "has expired",
    jwt.encode({"action": "play", "stream": "live/x"}, KEY.secret): "invalid claims",
    jwt.encode(CLAIMS | {"sub": "ä" * 128}, KEY.secret): "sub has 256 bytes, expected at most 255",
    jwt.encode(CLAIMS | {"action": "dance"}, KEY.secret): "names no action",
    jwt.encode(CLAIMS | {"action": ["play"]}, KEY.secret): "names no action",
    jwt.encode({"action": "publish", "exp": NOW + 60}, KEY.secret): "names no stream",
    jwt.encode(CLAIMS | {"action": "admin", "stream": ""}, KEY.secret): "names no stream",
    jwt.encode(CLAIMS | {"stream": 7}, KEY.secret): "invalid claims",
    jwt.encode(CLAIMS | {"nbf": NOW + 60}, KEY.secret): "not valid yet",
}


@pytest.mark.parametrize(("token", "reason"), REFUSED.items(), ids=[reason for reason in REFUSED.values()])
def test_a_bad_token_is_refused_with_a_reason_that_does_not_show_it(token, reason):
    with pytest.raises(NotAllowed, match=reason) as refused:
        verified(token, [KEY], NOW)
    assert len(str(refused.value)) < 120 and (len(token) < 3 or token[:20] not in str(refused.value))


def jwk(key, algorithm, **more):
    return json.loads(jwt.get_algorithm_by_name(algorithm).to_jwk(key)) | more


def test_tokens_of_other_issuers_are_verified_by_their_public_keys():
    rows = [jwk(RSA.public_key(), "RS256", kid="r"), jwk(EC.public_key(), "ES256"), jwk(b"s" * 32, "HS256", kid="h")]
    rows.append({"kty": "OKP", "crv": "Ed25519", "x": "AA"})
    keys = parse_jwks(json.dumps({"keys": rows}), "here")
    assert [key.algorithm for key in keys] == ["RS256", "ES256", "HS256"]
    for secret, algorithm, id in [(RSA, "RS256", "r"), (EC, "ES256", "any"), (b"s" * 32, "HS256", "h")]:
        token = jwt.encode(CLAIMS, secret, algorithm, headers={"kid": id})
        assert verified(token, keys, NOW).stream == "live/x"


def test_a_public_key_is_not_accepted_as_a_shared_secret():
    """The oldest attack on JWT: sign by HS256 with the text of a public RSA key."""
    public = RSA.public_key().public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo)
    keys = parse_jwks(json.dumps({"keys": [jwk(RSA.public_key(), "RS256")]}), "here")
    head, body, _ = forged({"alg": "HS256"}).split(".")
    mac = hmac.digest(public, f"{head}.{body}".encode(), "sha256")
    with pytest.raises(NotAllowed, match="a key that this mesh does not know"):
        verified(forged({"alg": "HS256"}, signature=mac), keys, NOW)


@pytest.mark.parametrize("text", ["", "7", "{}", '{"keys": 7}', '{"keys": ""}', "[" * 9999, b"\xff"])
def test_an_invalid_key_set_is_an_error_that_names_its_source(text):
    with pytest.raises(ConfigError, match=r"^here is not a set"):
        parse_jwks(text, "here")


@pytest.mark.parametrize(
    "row",
    [7, {}, {"kty": []}, {"kty": "RSA", "n": "!", "e": 1}, {"kty": "EC", "alg": "RS256"}, {"alg": "HS512"}],
)
def test_a_key_that_cannot_be_used_is_left_out(row):
    assert parse_jwks(json.dumps({"keys": [row]}), "here") == ()
    assert len(parse_jwks(json.dumps({"keys": [row, jwk(EC.public_key(), "ES256")]}), "here")) == 1


@given(st.text(max_size=60), st.data())
def test_any_text_and_any_mutation_of_a_token_is_refused(text, data):
    good = sign(GRANT, KEY)
    at = data.draw(st.integers(0, len(good) - 3))
    for token in (text, good[:at] + text + good[at + 1 :]):
        if token != good:
            try:
                assert verified(token, [KEY], NOW) == GRANT, "only padding bits may differ"
            except NotAllowed as error:
                assert str(error).isprintable()
