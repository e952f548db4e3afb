import pytest

from mesh.access.command import VALID_S, Signer
from mesh.errors import NotAllowed

NOW = 1_800_000_000
SECRET, ADMIN = "a secret of this mesh", "a token of the operator"
ORDER = ("b", "drain", "", 7)


@pytest.mark.parametrize(
    ("signer", "checker"),
    [
        (Signer([SECRET], ""), Signer([SECRET], "")),
        (Signer([SECRET], ""), Signer(["the next secret of it", SECRET], ADMIN)),
        (Signer([], ADMIN), Signer([], ADMIN)),
    ],
)
def test_an_order_from_a_node_with_the_same_secret_is_accepted_once(signer, checker):
    proof = signer.sign(*ORDER, NOW)
    checker.check(proof, *ORDER, NOW + 60)
    with pytest.raises(NotAllowed, match="carried out already"):
        checker.check(proof, *ORDER, NOW + 61)


@pytest.mark.parametrize(
    ("proof", "order", "later", "reason"),
    [
        ("", ORDER, 0, "meshctl keygen"),
        ("a.b", ORDER, 0, "malformed"),
        (Signer(["another secret of a mesh"], "").sign(*ORDER, NOW), ORDER, 0, "does not know"),
        (Signer([], ADMIN).sign(*ORDER, NOW), ORDER, 0, "does not know"),
        (Signer([SECRET], "").sign(*ORDER, NOW), ("c", "drain", "", 7), 0, "belongs to another order"),
        (Signer([SECRET], "").sign(*ORDER, NOW), ("b", "undrain", "", 7), 0, "belongs to another order"),
        (Signer([SECRET], "").sign(*ORDER, NOW), ("b", "drain", "", 8), 0, "belongs to another order"),
        (Signer([SECRET], "").sign(*ORDER, NOW), ORDER, VALID_S + 10, "do the clocks of the two nodes differ"),
    ],
)
def test_another_order_is_refused_with_the_reason(proof, order, later, reason):
    with pytest.raises(NotAllowed, match=reason):
        Signer([SECRET], ADMIN).check(proof, *order, NOW + later)


def test_without_a_key_no_order_is_accepted_and_the_error_names_a_remedy():
    assert Signer([], "").sign(*ORDER, NOW) == ""
    with pytest.raises(NotAllowed, match="meshctl keygen"):
        Signer([], "").check("", *ORDER, NOW)
