"""A real node behaves as its OpenAPI file says, by the judgement of schemathesis."""

import sys
from pathlib import Path

import pytest

from tools.testbed import synthetic
from tools.testbed.cluster import Cluster, eventually
from tools.testbed.player import playing
from tools.testbed.programs import run
from tools.testbed.publisher import publishing
from tools.testbed.tasks import asynctest

KEY = "live/described"
CONFIG = """
headers.Authorization = "Bearer a-token-of-the-operator"
generation.database = "none"
suppress-health-check = ["filter_too_much"]
checks.positive_data_acceptance.enabled = false  # the schemas do not have all rules for the names of streams
checks.unsupported_method.enabled = false  # an unknown call is 404, whatever its method is
checks.not_a_server_error.expected-statuses = ["2xx", "4xx", "503"]  # a node that drains has no room

[[operations]]
include-operation-id = "list_events"
parameters.follow = "false"  # or the answer would never end
checks.negative_data_rejection.enabled = false  # it does not notice that this replaces its invalid value
"""
OF_A_STREAM = f"""
[[operations]]
include-path-regex = "stream|traffic|route"
parameters = {{stream = "{KEY}", token = "", zone = "", sid = "", address = ""}}
"""
"""Makes the calls name a stream that exists and a valid client, so that the answers are not empty."""
VALID = "--mode=positive --exclude-method=DELETE"
RANDOM = "--max-examples=150 --exclude-checks=negative_data_rejection"
"""A random invalid parameter may be an empty list, which is not sent. Then the request is valid."""


@pytest.mark.parametrize(
    ("more", "options"),
    [
        pytest.param(OF_A_STREAM, f"{VALID} --phases=fuzzing --max-examples=3 --seed=1", id="brief"),
        pytest.param(OF_A_STREAM, f"{VALID} {RANDOM}", marks=pytest.mark.soak, id="of a stream"),
        pytest.param("", "--phases=coverage", marks=pytest.mark.soak, id="at the bounds"),
        pytest.param("", RANDOM, marks=pytest.mark.soak, id="of anything"),
    ],
)
@asynctest
async def test_all_answers_fit_the_description(cluster: Cluster, tmp_path: Path, more: str, options: str) -> None:
    a, b = cluster.start("a", "b")
    (tmp_path / "schemathesis.toml").write_text(CONFIG + more)
    played = f"{b.http}/{KEY}.flv?wait=30&redirect=0"
    async with publishing(f"{a.rtmp}/{KEY}", synthetic.stream(25_000)), playing(played):
        await eventually(lambda: (a.stream(KEY) or {}).get("replicas"), "b fetches the stream")
        command = "env", "-C", str(tmp_path), str(Path(sys.executable).with_name("schemathesis")), "run"
        code, output = await run(*command, f"{a.http}/api/v1/openapi.json", *options.split(), patience_s=900)
    assert code == 0, output
