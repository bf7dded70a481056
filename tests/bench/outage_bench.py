"""How many messages a managed Spill takes during an outage, with and without a Compaction.

    cd tests && ../.venv/bin/python -m bench.outage_bench [--only NAME] [--until-target] [--check]

The services and the Compaction run as in `forebay up`, with real Spark jobs that only the threshold starts. The
Compaction has the manual's size of 50 MB and the default gap. The outage ends when the backlog is full, and all
messages must then arrive once. Only time is scaled: the Compaction's clock advances with the steady traffic, and five
minutes of traffic arrive during each run. All runs share one Spark session, since starting it takes longer than a run.
"""

import argparse
import asyncio
import random
import sys
import zlib
from contextlib import AsyncExitStack
from functools import partial
from typing import ClassVar
from unittest.mock import patch

import uvloop
from pyspark.sql import SparkSession
from redis.asyncio import Redis

from bench.common import scratch_directory
from bench.receivers import discarding
from bench.spilled_backlogs import PATIENCE, READINGS, READINGS_PER_CALL, random_articles, random_reading
from forebay.api.v1alpha1 import Spill
from forebay.client import OutfeedClient
from forebay.client.conduitservice import ConduitClient
from forebay.hosting import spill_compactions
from forebay.hosting.job_runner import COMMAND, JobExit
from forebay.hosting.service_group import ServiceGroup
from forebay.hosting.spill_compactions import LocalCompactions
from forebay.pb.outfeed.v1 import outfeed_pb2
from forebay.runtime import configure_logs
from forebay_spark.__main__ import build_parser
from forebay_spark.jobs import compact_spill
from forebay_spark.runtime.session import spark_session
from support.common.local_group import grpc_address, manifest, packing, run_group, spilling_service

STEP_SECONDS = 300
NOTICE_SECONDS = 6
"""Real time in which a service notices the result of a run."""
PEERS = 12


class OfflineConsumer:
    """JSON readings wait in a durable subscription. It and its Spill have their default settings."""

    managed: ClassVar[dict[str, str]] = {}
    rate = 20
    """Messages per second. Without a Compaction, they fill the subscription in a few hours."""
    target = 8

    def __init__(self) -> None:
        self._random = random.Random(0)
        self._checksum = 0

    async def start(self, stack: AsyncExitStack, *manifests: dict) -> ServiceGroup:
        node = spilling_service("ConduitNode", "plant", "udp")
        group = await stack.enter_async_context(run_group(stack.enter_context(scratch_directory()), node, *manifests))
        self._client = await stack.enter_async_context(ConduitClient.connect(grpc_address(node)))
        await self._client.create_subscription("archive", READINGS)
        attachment = await stack.enter_async_context(self._client.attach())
        self._publisher = await attachment.publisher(READINGS)
        return group

    async def send(self, count: int) -> None:
        for _ in range(count // READINGS_PER_CALL):
            batch = [random_reading(self._random) for _ in range(READINGS_PER_CALL)]
            self._checksum = zlib.crc32(b"".join(batch), self._checksum)
            outcome = await self._publisher.publish(batch)
            assert outcome.accepted == len(batch), outcome

    async def waiting(self) -> int:
        [subscription] = await self._client.subscriptions()
        return subscription.samples

    async def is_full(self, _: Redis) -> bool:
        [subscription] = await self._client.subscriptions()
        return subscription.problem == "it is full"

    async def receive(self, total: int) -> None:
        received = checksum = 0
        async with self._client.consume("archive") as consumer:
            while received < total:
                deliveries = await consumer.read()
                for delivery in deliveries:
                    received += len(delivery.samples)
                    checksum = zlib.crc32(b"".join(delivery.samples), checksum)
                await consumer.ack(deliveries[-1])
        assert (received, checksum) == (total, self._checksum)


class LostUplink:
    """The references of articles wait for each of an Outfeed's peers, which are paused."""

    managed: ClassVar[dict[str, str]] = {"memory": "64MiB"}
    """An eighth of the default, because that would take over sixty million references."""
    rate = 5 * PEERS
    target = 10

    def __init__(self) -> None:
        self._random = random.Random(0)

    async def start(self, stack: AsyncExitStack, *manifests: dict) -> ServiceGroup:
        self._peers = {f"peer{number}": await stack.enter_async_context(discarding()) for number in range(PEERS)}
        hub = spilling_service("Outfeed", "hub")
        feeds = [
            manifest("Peerfeed", name, outfeedRef={"name": "hub"}, hosts=["127.0.0.1"], port=peer.port)
            for name, peer in self._peers.items()
        ]
        directory = stack.enter_context(scratch_directory())
        group = await stack.enter_async_context(run_group(directory, hub, *feeds, *manifests))
        self._client = await stack.enter_async_context(OutfeedClient.connect(grpc_address(hub)))
        for name in self._peers:
            await self._client.pause(name)
        return group

    async def send(self, count: int) -> None:
        async for verdict in self._client.offer(random_articles(self._random, count // PEERS)):
            assert verdict.outcome == outfeed_pb2.OUTCOME_ACCEPTED, verdict

    async def receive(self, total: int) -> None:
        for name in self._peers:
            await self._client.resume(name)
        while await self.waiting():  # noqa: ASYNC110 there is no event
            await asyncio.sleep(1)
        for peer in self._peers.values():
            await peer.until("articles", total // PEERS)

    async def waiting(self) -> int:
        return sum(peer.backlog.entries for peer in await self._client.peers())

    async def is_full(self, redis: Redis) -> bool:
        return "errorstat_OOM" in await redis.info("errorstats")


OUTAGES = {"readings": OfflineConsumer, "references": LostUplink}


async def until_full(outage: OfflineConsumer | LostUplink, redis: Redis) -> None:
    while not await outage.is_full(redis):  # noqa: ASYNC110 there is no event
        await asyncio.sleep(0.2)


async def run_in_session(spark: SparkSession, command: list[str]) -> JobExit:
    options = build_parser(["compact-spill"]).parse_args(command[len(COMMAND) :])
    result = await asyncio.to_thread(compact_spill.run, options, spark)
    return JobExit(len(result.failures), "; ".join(result.failures), dict(result.values))


async def compact_if_due(compactions: LocalCompactions) -> int:
    """Return the number of runs."""
    before = [job.status for job in compactions.jobs.values()]
    await compactions.run_due()
    runs = [job.status["lastRun"] for job in compactions.jobs.values() if job.status not in before]
    for run in runs:
        assert run["state"] == "Succeeded", run
        print("  packed {storedBytesBefore:,} bytes into {storedBytesAfter:,}".format(**run["figures"]), flush=True)
        await asyncio.sleep(NOTICE_SECONDS)
    return len(runs)


async def endure(outage: OfflineConsumer | LostUplink, enough: float, *manifests: dict) -> int:
    """Return the messages in Redis when it is full or has `enough`, and check their delivery."""
    async with AsyncExitStack() as stack:
        group = await outage.start(stack, manifest("Spill", "main", managed=outage.managed), *manifests)
        [spill], [host] = group.manifests.of(Spill), group.hosts.values()
        redis = await stack.enter_async_context(Redis.from_url(group.managed_url(spill), protocol=2))
        seconds = runs = held = 0
        compactions = LocalCompactions(group, lambda: seconds)
        full = asyncio.ensure_future(until_full(outage, redis))
        while not full.done() and held < enough:
            sending = asyncio.ensure_future(outage.send(outage.rate * STEP_SECONDS))
            compacting = asyncio.ensure_future(compact_if_due(compactions))
            await next(asyncio.as_completed([sending, full]))
            seconds += STEP_SECONDS
            while (held := await outage.waiting()) < outage.rate * seconds and not full.done():
                await asyncio.wait([full], timeout=0.05)
            runs += await compacting
        end = "full" if full.done() else f"Spill {host.state.spill_usage().percent}% full"
        full.cancel()
        print(f"  {end} with {held:,} messages, after {seconds / 3600:.1f} hours and {runs} runs", flush=True)
        async with asyncio.timeout(PATIENCE):
            await asyncio.gather(sending, outage.receive(outage.rate * seconds))
        return held


async def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", choices=OUTAGES)
    parser.add_argument("--until-target", action="store_true", help="end the outage once it has met the target")
    parser.add_argument("--check", action="store_true", help="exit with 1 if a target is missed")
    options = parser.parse_args()
    configure_logs("error")
    has_missed = False
    for name in [options.only] if options.only else OUTAGES:
        outage = OUTAGES[name]
        plain = await endure(outage(), float("inf"))
        target = outage.target * plain
        with (
            spark_session("outage", cores=1) as spark,
            patch.object(spill_compactions, "run_job", partial(run_in_session, spark)),
        ):
            packed = await endure(outage(), target if options.until_target else float("inf"), packing("50MB"))
        verdict = "met" if packed >= target else "MISSED"
        print(f"outage-{name} plain={plain} packed={packed} ratio={packed / plain:.1f} {verdict}", flush=True)
        has_missed |= packed < target
    return int(options.check and has_missed)


if __name__ == "__main__":
    sys.exit(uvloop.run(main()))
