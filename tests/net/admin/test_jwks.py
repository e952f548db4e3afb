import asyncio
import json
from pathlib import Path
from time import time

import jwt
import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer
from cryptography.hazmat.primitives.asymmetric import ec

from mesh.access.rules import Rules, Visitor
from mesh.config import Config, Settings, load
from mesh.errors import ConfigError, NotAllowed
from mesh.net.admin import jwks
from mesh.net.admin.jwks import JwksLoader
from tests.net.asynctest import asynctest, until

OLD, NEW = ec.generate_private_key(ec.SECP256R1()), ec.generate_private_key(ec.SECP256R1())


def key_set(key: ec.EllipticCurvePrivateKey) -> str:
    row = jwt.get_algorithm_by_name("ES256").to_jwk(key.public_key())
    return json.dumps({"keys": [json.loads(row)]})


def takes(rules: Rules, key: ec.EllipticCurvePrivateKey) -> bool:
    token = jwt.encode({"action": "play", "stream": "*", "exp": time() + 60}, key, "ES256")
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
        monkeypatch.setattr(jwks, pause, 0.02)
    file, rules = tmp_path / "jwks.json", Rules(Settings(Config()), [], lambda address: True)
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
    reading = asyncio.create_task(JwksLoader(source, rules).run())
    await until(lambda: takes(rules, OLD))
    file.write_text("no keys")
    await until(lambda: "is not a set of JSON Web Keys" in caplog.text)
    assert takes(rules, OLD), "what was read stays in use"
    file.write_text(key_set(NEW))
    await until(lambda: takes(rules, NEW))
    assert not takes(rules, OLD)
    file.write_text('{"keys": []}')
    await until(lambda: not takes(rules, NEW))
    reading.cancel()
    await runner.cleanup()


@pytest.mark.parametrize("url", ["http://issuer.example/jwks", "http://10.0.0.1/jwks", "ftp://127.0.0.1/jwks"])
def test_keys_come_over_no_connection_that_other_hosts_can_change(url: str) -> None:
    with pytest.raises(ConfigError, match="an https URL, or an http URL of loopback"):
        load(None, [f"auth.jwks={url}"], {})


@asynctest
async def test_no_redirect_leads_to_such_a_connection(caplog: pytest.LogCaptureFixture) -> None:
    async def redirect(request: web.BaseRequest) -> web.Response:
        return web.Response(status=302, headers={"Location": "http://issuer.example/jwks"})

    async with RawTestServer(redirect) as server:
        rules = Rules(Settings(Config()), [], lambda address: True)
        reading = asyncio.create_task(JwksLoader(str(server.make_url("/")), rules).run())
        await until(lambda: "a redirect leads to http://issuer.example, expected https" in caplog.text)
        reading.cancel()
