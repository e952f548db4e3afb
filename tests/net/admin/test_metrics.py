import asyncio
import json
import re
import shutil
import subprocess
import time
from pathlib import Path
from unittest import mock

import pytest
from prometheus_client.parser import text_string_to_metric_families

from mesh import __version__
from mesh.net.admin.metrics import merged
from mesh.node import Node
from tests.e2e.pages import block
from tests.net.asynctest import asynctest, until
from tests.net.nodes import HEADERS, Player, Poster, get, gop, meshed, payloads, session, written
from tools.testbed.certificate import certify


async def scraped(node: Node) -> dict[str, float]:
    """Every sample, as Prometheus would write it."""
    status, headers, body = await get(node, "/metrics")
    assert status == 200 and headers["content-type"].startswith("text/plain; version=0.0.4")
    families = list(text_string_to_metric_families(body.decode()))
    assert all(family.name.startswith("mesh_") and family.documentation.endswith(".") for family in families)
    return {
        sample.name + "".join(f" {label}={value}" for label, value in sample.labels.items() if label in LABELS):
        sample.value
        for family in families
        for sample in family.samples
    }  # fmt: skip


LABELS = ("stream", "status", "direction", "proto", "reason", "peer")
ALERTS = Path("configs/alerts.yaml")
EXPIRY = "mesh_certificate_expiry_timestamp_seconds"


@asynctest
async def test_an_idle_node_has_metrics_too(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        samples = await scraped(a)
        assert samples["mesh_node_info"] == samples["mesh_members status=alive"] == 1
        assert samples["mesh_streams"] == samples["mesh_players"] == samples["mesh_cache_bytes"] == 0
        assert samples["mesh_cpu_seconds_total"] > 0
        assert samples["mesh_sent_bytes_total"] == samples["mesh_player_skips_total"] == 0
        assert samples["mesh_loop_lag_seconds"] >= 0 and samples["mesh_tasks"] >= 1
        assert samples["mesh_resident_memory_bytes"] > 30 << 20 and EXPIRY not in samples
        assert f'version="{__version__}"' in (await get(a, "/metrics"))[2].decode()


@asynctest
async def test_the_expiry_is_that_of_the_certificate_in_use(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("mesh.net.clients.tls.LOOK_S", 0)
    files = certify(tmp_path)
    async with meshed(tmp_path, "a", https__listen="127.0.0.1:0", rtmps__listen="127.0.0.1:0", **files) as (a,):
        expiry = (await scraped(a))[EXPIRY]
        assert expiry == pytest.approx(time.time() + 86_400, abs=600)
        certify(tmp_path, days=90)
        renewed = (await scraped(a))[EXPIRY]
        assert renewed == pytest.approx(expiry + 89 * 86_400, abs=600)
        (tmp_path / "cert.pem").write_text("broken")
        assert (await scraped(a))[EXPIRY] == renewed


@asynctest
async def test_what_is_served_is_counted(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await until(lambda: b.gossip.tables.leader("live/x"))
        players = [await Player.begin(a, "/live/x.flv"), await Player.begin(b, "/live/x.flv?redirect=0")]
        for player in players:
            await player.tags(8)
        one, other = await scraped(a), await scraped(b)
        for samples in one, other:
            assert samples["mesh_streams"] == samples["mesh_players"] == 1
            assert samples["mesh_members status=alive"] == 2
            assert samples["mesh_cache_bytes"] == a.catalog.budget.used > 0
            assert 200 < samples["mesh_sent_bytes_total"] < 600
            assert samples["mesh_stream_players stream=live/x"] == 1
            assert samples["mesh_stream_degraded stream=live/x"] == 0
        assert one["mesh_received_bytes_total"] >= sum(map(len, payloads(gop(0))))
        assert other["mesh_received_bytes_total"] == 0
        assert "mesh_stream_bits_per_second stream=live/x" in one
        assert "mesh_stream_bits_per_second stream=live/x" not in other
        assert one["mesh_relay_links direction=out"] == other["mesh_relay_links direction=in"] == 1
        await until(lambda: [m.load.relays for m in (b.gossip.tables.members[n.gossip.id] for n in (a, b))] == [1, 0])
        players[0].close()
        await until(lambda: not len(a.fanout))
        assert (await scraped(a))["mesh_sent_bytes_total"] == one["mesh_sent_bytes_total"], "a counter only grows"


@asynctest
async def test_who_is_sent_on_or_away_is_counted_by_the_reason(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await until(lambda: b.gossip.tables.leader("live/x"))
        for name, status in ("x", 302), ("x", 302), ("none", 404):
            assert (await get(b, f"/live/{name}.flv"))[0] == status
        samples = await scraped(b)
        assert samples["mesh_redirects_total proto=flv reason=does not have the stream"] == 2
        assert samples["mesh_refusals_total proto=flv reason=not found"] == 1
        assert not any(name.startswith(("mesh_redirects_", "mesh_refusals_")) for name in await scraped(a))


@asynctest
async def test_the_way_to_each_other_node_is_told(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await until(lambda: b.gossip.tables.leader("live/x") and b.gossip.tables.members[b.gossip.id].links)
        samples = await scraped(b)
        assert samples["mesh_link_rtt_seconds peer=a"] > 0
        assert "mesh_link_clock_offset_seconds peer=a" in samples
        assert samples["mesh_link_loss_ratio peer=a"] == samples["mesh_link_media_bits_per_second peer=a"] == 0
        assert "mesh_link_jitter_seconds peer=a" in samples


@asynctest
async def test_streams_with_few_players_share_their_metrics_where_there_are_many(tmp_path: Path) -> None:
    with mock.patch("mesh.net.live.streams.MAX_LABELS", 1):
        async with meshed(tmp_path, "a") as (a,):
            for name in ("x", "y", "z"):
                await Poster.begin(a, f"/live/{name}", *HEADERS, *gop(0))
                await written(a, f"live/{name}", 8)
            for name in ("x", "y", "y", "z"):
                a.sessions.open(session(f"live/{name}"))
            samples = await scraped(a)
            assert {name: value for name, value in samples.items() if "stream_players" in name} == {
                "mesh_stream_players stream=live/y": 2,
                "mesh_stream_players stream=": 2,
            }


async def _scraped(directory: Path) -> str:
    async with meshed(directory, "a") as (a,):
        _, _, body = await get(a, "/metrics")
        return body.decode()


def test_alerts_and_dashboard_use_metrics_that_exist_and_the_manual_has_all(tmp_path: Path) -> None:
    offered = set(re.findall(r"^# TYPE (\w+)", asyncio.run(_scraped(tmp_path)), re.MULTILINE))
    for page in "configs/alerts.yaml", "configs/grafana.json":
        used = {name.removesuffix("_bucket") for name in re.findall(r"\bmesh_\w+", Path(page).read_text())}
        assert used and used <= offered, page
    assert offered <= set(re.findall(r"`(mesh_\w+)`", Path("docs/api.md").read_text()))


@pytest.mark.skipif(shutil.which("promtool") is None, reason="needs promtool, of Debian's package prometheus")
def test_prometheus_understands_the_alerts_and_the_dashboard(tmp_path: Path) -> None:
    panels = json.loads(Path("configs/grafana.json").read_text())["panels"]
    queries = [
        target["expr"].replace("$__rate_interval", "5m") for panel in panels for target in panel.get("targets", ())
    ]
    rules = [{"record": f"query{number}", "expr": query} for number, query in enumerate(queries)]
    dashboard = tmp_path / "dashboard.yaml"
    dashboard.write_text(json.dumps({"groups": [{"name": "dashboard", "rules": rules}]}))
    for path in ALERTS, dashboard:
        checked = subprocess.run(["promtool", "check", "rules", path], capture_output=True, text=True)
        assert checked.returncode == 0, checked.stdout + checked.stderr
    assert len(rules) > 10


def test_each_panel_and_alert_adds_up_the_workers_of_a_host_and_each_alert_has_a_severity() -> None:
    panels, alerts = json.loads(Path("configs/grafana.json").read_text())["panels"], ALERTS.read_text()
    for target in (target for panel in panels for target in panel.get("targets", ()) if "legendFormat" in target):
        grouped = re.search(r" by \((.*?)\)", target["expr"])
        assert grouped and {*grouped[1].split(", ")} - {"le"} == {*re.findall(r"{{(\w+)}}", target["legendFormat"])}
    assert all(" by (" in query for query in re.findall(r"expr: (.*mesh_.*)", alerts))
    assert alerts.count("- alert:") == len(re.findall("severity: (critical|warning)", alerts))


@pytest.mark.skipif(shutil.which("promtool") is None, reason="needs promtool, of Debian's package prometheus")
def test_the_example_for_prometheus_is_valid_and_alerts_fire_only_when_something_is_wrong(tmp_path: Path) -> None:
    series = {'mesh_stream_players{instance="b",stream="live/x"}': "5x200", 'up{instance="a",job="mediamesh"}': "1x400"}
    series['mesh_stream_bits_per_second{instance="b",stream="live/x"}'] = "9x200 stale"
    for node in 'instance="a",worker="a.1"', 'instance="a",worker="a.2"', 'instance="b"':
        series |= {
            f"mesh_node_info{{{node}}}": "1x400",
            f'mesh_members{{{node},status="alive"}}': "3x400" if "b" in node else "3x190 2x200",
            f"mesh_redis_lag_seconds{{{node}}}": "2x190 99x200",
            f'mesh_hook_failures_total{{{node},hook="play"}}': "0x190 1+1x200",
            f"{EXPIRY}{{{node}}}": "9999999x100 999x300",
        }
    wrong = dict.fromkeys(["RedisBehind", "HookFails", "CertificateExpires", "CertificateExpired"], 2)
    wrong |= {"MeshSplit": 1, "StreamGone": 1}
    firing = 'count by (alertname) (ALERTS{alertstate="firing"})'
    samples = [{"labels": f'{{alertname="{name}"}}', "value": count} for name, count in wrong.items()]
    test = {
        "interval": "1m",
        "input_series": [{"series": name, "values": values} for name, values in series.items()],
        "promql_expr_test": [
            {"expr": firing, "eval_time": "90m", "exp_samples": []},
            {"expr": firing, "eval_time": "205m", "exp_samples": samples},
        ],
    }
    shutil.copy(ALERTS, tmp_path)
    (tmp_path / "mediamesh.token").touch()
    (tmp_path / "prometheus.yaml").write_text(block("production.md", "rule_files"))
    (tmp_path / "test.yaml").write_text(json.dumps({"rule_files": [ALERTS.name], "tests": [test]}))
    for command in ("check", "config", "prometheus.yaml"), ("test", "rules", "test.yaml"):
        checked = subprocess.run(["promtool", *command], cwd=tmp_path, capture_output=True, text=True)
        assert checked.returncode == 0, checked.stdout + checked.stderr


@asynctest
async def test_first_frames_redirects_and_failovers_are_timed_once_each(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", "c") as (a, b, c):
        first = await Poster.begin(a, "/live/x", *HEADERS)
        await until(lambda: b.gossip.tables.leader("live/x") and c.gossip.tables.leader("live/x"))
        early = await Player.begin(a, "/live/x.flv?redirect=0")
        first.feed(*gop(0, 60))
        far = await Player.begin(b, "/live/x.flv?redirect=0")
        for player in early, far:
            await player.sees(gop(0, 60)[-1])
        c.gossip.drain(True)
        assert (await get(c, "/live/x.flv"))[0] == 302
        first.abort()
        await until(lambda: not a.streams.get("live/x").published)
        await Poster.begin(a, "/live/x", *HEADERS, *gop(100))
        await far.sees(*gop(100))
        for node, counts in (a, [1, 0, 1]), (b, [1, 0, 1]), (c, [0, 1, 0]):
            samples = await scraped(node)
            assert [samples[f"mesh_{it}_seconds_count"] for it in ("first_frame", "redirect", "failover")] == counts


@asynctest
async def test_players_count_as_waiting_until_they_leave_or_their_stream_begins(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        leaving, staying = (asyncio.create_task(a.streams.find(session("live/x"), 60)) for _ in range(2))
        assert (await scraped(a))["mesh_waiting_players"] == 2
        leaving.cancel()
        assert (await scraped(a))["mesh_waiting_players"] == 1
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await staying
        assert (await scraped(a))["mesh_waiting_players"] == 0


A = """# HELP mesh_players Players that this node serves.
# TYPE mesh_players gauge
mesh_players 3.0
# HELP mesh_sent_bytes_total Bytes sent to players.
# TYPE mesh_sent_bytes_total counter
mesh_sent_bytes_total{proto="flv"} 1e+06
"""
B = A.replace("3.0", "4.0") + "# HELP mesh_more Only here.\n# TYPE mesh_more gauge\nmesh_more 1.0\n"


def test_each_sample_says_which_worker_it_is_from() -> None:
    families = list(text_string_to_metric_families(merged({"a.2": B, "a.1": A}).decode()))
    assert [(family.name, family.type) for family in families] == [
        ("mesh_players", "gauge"),
        ("mesh_sent_bytes", "counter"),
        ("mesh_more", "gauge"),
    ]
    samples = [(sample.name, sample.labels, sample.value) for family in families for sample in family.samples]
    assert samples == [
        ("mesh_players", {"worker": "a.1"}, 3.0),
        ("mesh_players", {"worker": "a.2"}, 4.0),
        ("mesh_sent_bytes_total", {"proto": "flv", "worker": "a.1"}, 1e6),
        ("mesh_sent_bytes_total", {"proto": "flv", "worker": "a.2"}, 1e6),
        ("mesh_more", {"worker": "a.2"}, 1.0),
    ]
