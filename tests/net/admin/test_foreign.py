import asyncio
import json
from pathlib import Path
from time import time

import jwt
import pytest
from aiohttp import web
from cryptography.hazmat.primitives.asymmetric import ec

from mesh.access.rules import Rules, Visitor
from mesh.config import AuthConfig
from mesh.errors import NotAllowed
from mesh.net.admin import foreign
from mesh.net.admin.foreign import ForeignKeys
from tests.net.asynctest import asynctest, until

OLD, NEW = ec.generate_private_key(ec.SECP256R1()), ec.generate_private_key(ec.SECP256R1())


def key_set(key: ec.EllipticCurvePrivateKey) -> str:
    row = jwt.get_algorithm_by_name("ES256").to_jwk(key.public_key())
    return json.dumps({"keys": [json.loads(row)]})


def takes(rules: Rules, key: ec.EllipticCurvePrivateKey) -> bool:
    token = jwt.encode({"action": "play", "exp": time() + 60}, key, "ES256")
    try:
        rules.admit(Visitor("play", "live/x", "10.0.0.1", token), time())
    except NotAllowed:
        return False
    return True


@pytest.mark.parametrize("remote", [False, True])
@asynctest
async def test_keys_of_others_are_read_again_when_they_change(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture, remote: bool
) -> None:
    for pause in ("FILE_S", "URL_S", "RETRY_S"):
        monkeypatch.setattr(foreign, pause, 0.02)
    file, rules = tmp_path / "jwks.json", Rules(AuthConfig(), {}, [], lambda address: True)
    file.write_text(key_set(OLD))

    async def answer(request: web.Request) -> web.StreamResponse:
        response, text = web.StreamResponse(), file.read_bytes()
        await response.prepare(request)
        await response.write(text[:3])
        await asyncio.sleep(0.01)  # so that the keys arrive in two pieces
        await response.write(text[3:])
        return response

    site = web.Application()
    site.add_routes([web.get("/jwks", answer)])
    runner = web.AppRunner(site)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    source = f"http://127.0.0.1:{runner.addresses[0][1]}/jwks" if remote else str(file)
    reading = asyncio.create_task(ForeignKeys(source, rules).run())
    await until(lambda: takes(rules, OLD))
    file.write_text("no keys")
    await until(lambda: "is not a set of JSON Web Keys" in caplog.text)
    assert takes(rules, OLD), "what was read stays in use"
    file.write_text(key_set(NEW))
    await until(lambda: takes(rules, NEW))
    assert not takes(rules, OLD)
    reading.cancel()
    await runner.cleanup()
