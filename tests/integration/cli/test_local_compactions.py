"""A Spill fills under `forebay up`: its services warn, and a Compaction with a threshold packs it."""

import sys
from contextlib import asynccontextmanager

import pytest
from structlog.testing import capture_logs

from forebay.api import read_files
from forebay.cli.hosting.run import prepare_compaction
from forebay.client import OutfeedClient
from forebay.hosting import spark_program, spill_compactions
from forebay.hosting.host_options import HostOptions
from forebay.hosting.risky_settings import unchosen_defaults
from forebay.hosting.selection import cluster_only, outfeed_with_peers
from forebay.hosting.service_group import ServiceGroupConfig
from forebay.hosting.spill_compactions import LocalCompactions
from forebay.runtime.monitoring.host_metrics import host_metrics
from support.common.eventually import eventually
from support.common.local_group import grpc_address, manifest, packing, run_group, spilling_service, write_manifests
from support.common.ports import free_port
from support.outfeed.corpus import recent
from support.peers.valkey import run_valkey

pytestmark = pytest.mark.slow

HUB, MERGE = ("Outfeed", "default", "hub"), ("Compaction", "default", "merge")
PEERS, ARTICLES = 12, 2500


@asynccontextmanager
async def filling_spill(directory, *others):
    """Run an Outfeed whose dead peers fill four fifths of Redis. Yield the group, and a check of the backlogs."""
    hub = spilling_service("Outfeed", "hub")
    dead = {"outfeedRef": {"name": "hub"}, "hosts": ["127.0.0.1"], "port": free_port()}
    peers = [manifest("Peerfeed", f"dead{number}", **dead) for number in range(PEERS)]
    async with (
        run_valkey() as redis,
        run_group(directory, manifest("Spill", "main", url=redis.url), hub, *peers, *others) as group,
        OutfeedClient.connect(grpc_address(hub)) as client,
    ):

        async def has_all_articles():
            return {peer.backlog.entries for peer in await client.peers()} == {ARTICLES}

        async for _ in client.offer(each.content for each in recent(ARTICLES, 400)):
            pass
        await eventually(has_all_articles, within=60)
        # Unlike the clients' buffers, the data keeps its size.
        memory = await redis.command("INFO", "memory")
        lasting = memory["used_memory"] - memory["mem_not_counted_for_evict"] - memory["mem_clients_normal"]
        await redis.command("CONFIG", "SET", "maxmemory", int(lasting / 0.82))
        await eventually(lambda: is_warned(group.hosts[HUB]))
        yield group, has_all_articles


def is_warned(host):
    return any((each.reason, each.name) == ("SpillFilling", "main") for each in host.state.warnings())


async def test_all_four_services_report_a_filling_spill_and_stay_healthy(tmp_path):
    others = (
        spilling_service("Router", "chat"),
        spilling_service("ConduitNode", "press", "udp"),
        spilling_service("Announcer", "lan", "http", "udp"),
    )
    with capture_logs() as logs:
        async with filling_spill(tmp_path, *others) as (group, _):
            await eventually(lambda: all(map(is_warned, group.hosts.values())))
            for host in group.hosts.values():
                metrics = {
                    each.name: each.samples for each in host_metrics(host.state, host.configuration.revisions, 0)
                }
                assert 0.75 <= metrics["forebay_spill_fill_ratio"][0].value <= 1
                assert host.state.ready
                assert not [each for each in host.state.degradations() if each.reason.startswith("Spill")]
    warnings = sorted((each["resource"], each["problem"]) for each in logs if each["event"] == "the Spill is filling")
    assert [name for name, _ in warnings] == ["chat", "hub", "lan", "press"]
    assert "Compaction" in dict(warnings)["hub"]
    assert "largest backlogs: peer dead" in dict(warnings)["hub"]


async def test_threshold_ends_the_warning_and_drops_nothing(tmp_path):
    async with filling_spill(tmp_path, packing("50MB", limits={"maxSize": "4KB"})) as (group, has_all_articles):
        compactions = LocalCompactions(group)
        await compactions.run_due()
        run = compactions.jobs[MERGE].status["lastRun"]
        assert (run["state"], run["message"]) == ("Succeeded", "")
        hub = group.hosts[HUB]
        await eventually(lambda: not is_warned(hub) and not hub.state.packable_bytes(), within=60)
        assert hub.state.spill_usage().saved_bytes > 40 * PEERS * ARTICLES
        assert await has_all_articles()


async def test_failed_runs_wait_for_the_compact_option_and_the_gap_and_warn_once(tmp_path, monkeypatch):
    starts = tmp_path / "starts"
    fake_job = f"open({str(starts)!r}, 'a').write('x'); raise SystemExit('Error: NOPERM')"
    monkeypatch.setattr(spill_compactions, "COMMAND", (sys.executable, "-S", "-c", fake_job))
    async with filling_spill(tmp_path, packing("50MB")) as (group, has_all_articles):
        times = [0]
        compactions = LocalCompactions(group, lambda: times[-1])
        config = ServiceGroupConfig(HostOptions(tmp_path), ())
        requested = prepare_compaction(config, group, outfeed_with_peers(group.manifests), compactions)
        await compactions.run_due()
        assert not starts.exists()
        requested.release()
        with capture_logs() as logs:
            for now, count in ((0, 1), (899, 1), (900, 2)):
                times.append(now)
                await compactions.run_due()
                assert len(starts.read_text()) == count
            monkeypatch.setattr(spark_program, "find_spec", lambda _: None)
            times.append(1800)
            await compactions.run_due()
        assert [each["problem"] for each in logs if "compaction" in each] == ["exit code 1: NOPERM"]
        assert compactions.jobs[MERGE].status["lastRun"]["message"].startswith("Spark is not installed")
        assert await has_all_articles()


@pytest.mark.parametrize(
    ("compaction", "expected"),
    [
        (packing("50MB"), []),
        (packing("500MB"), ["spec.threshold.size: 500MB cannot be reached in the 512MiB of Spill main"]),
        (packing("1MB", limits={"maxAge": "1d"}, schedule="0 3 * * *"), ["only packs", "spec.schedule"]),
    ],
)
def test_settings_without_effect_are_reported(tmp_path, compaction, expected):
    manifests = read_files(write_manifests(tmp_path, manifest("Spill", "main", managed={}), compaction))
    warnings = [*map(str, unchosen_defaults(manifests)), *cluster_only(manifests)]
    assert all(part in warning for part, warning in zip(expected, warnings, strict=True))
