"""Measures rows on a Store and on RabbitMQ in alternating rounds, and prints the results.

A load generator takes its settings as JSON. It reports when the measured interval begins, and with the results when it
ends. It exits with status 0 once every message that it sent has been confirmed and received.
"""

import asyncio
import json
import os
import statistics
import sys
from collections.abc import Mapping, Sequence
from contextlib import AsyncExitStack, nullcontext
from dataclasses import asdict, replace
from functools import partial
from pathlib import Path
from typing import NamedTuple

from pika.adapters.blocking_connection import BlockingChannel

from bench.common import in_turns
from bench.everyday import brokers
from bench.everyday.brokers import Broker
from bench.everyday.cloud_disk import CloudDisk
from bench.everyday.workloads import FILL, Row, Workload
from bench.programs import REPORT_TIMEOUT, executable
from support.common.environment import CACHE
from support.peers.rabbitmq import CONDA_FORGE

GO_LOAD = CACHE / "goload"
GENERATORS = {
    "go": [GO_LOAD],
    "python": [sys.executable, "-m", "bench.everyday.python_load"],
    "celery": [sys.executable, "-m", "bench.everyday.celery_load"],
}
WARM_UP = 0.7
"""Seconds."""


class Result(NamedTuple):
    """The figures of one side."""

    rate: float
    """Messages received per second, or confirmed if nothing consumes. The copies of a fanout count once."""
    cpu: float
    """Microseconds per message, of all replicas."""
    syncs: float
    """Per message, of all replicas."""
    delivery_p50: float = 0
    """Milliseconds from publishing to receipt; 0 if the workload does not do both."""
    delivery_p99: float = 0
    confirm_p50: float = 0
    """Milliseconds from publishing to the confirm, or to the reply of an RPC; 0 if there is neither."""
    confirm_p99: float = 0

    def __str__(self) -> str:
        parts = [f"{self.rate:,.0f}/s", f"{self.cpu:,.0f} µs of CPU and {self.syncs:.3f} syncs each"]
        if self.delivery_p50:
            parts.append(f"delivery p50 {self.delivery_p50:.2f} p99 {self.delivery_p99:.1f} ms")
        if self.confirm_p50:
            parts.append(f"confirm p50 {self.confirm_p50:.2f} p99 {self.confirm_p99:.1f} ms")
        return "; ".join(parts)


def median_result(rounds: Sequence[Result]) -> Result:
    return Result(*map(statistics.median, zip(*rounds, strict=True)))


def ratio_of(row: Row, ours: Result, rival: Result) -> float:
    """Return a ratio that is above 1 if the Store is ahead."""
    return rival.delivery_p50 / ours.delivery_p50 if row.workload.rate else ours.rate / rival.rate


def verdict(name: str, row: Row, ours: Result, rival: Result) -> str:
    """Format a row's result."""
    if row.workload.rate:
        figures = f"ours={ours.delivery_p50:.2f}ms rival={rival.delivery_p50:.2f}ms"
    else:
        figures = f"ours={ours.rate:.0f} rival={rival.rate:.0f}"
    ratio = ratio_of(row, ours, rival)
    return f"{name} {figures} ratio={ratio:.2f} target={row.target:g} {'met' if ratio >= row.target else 'MISSED'}"


def lacking() -> str:
    """Return why the rows cannot be run, or an empty string."""
    return CONDA_FORGE.lacking() if GO_LOAD.exists() else "needs goload: tests/bench/install.sh store"


class Comparison:
    """One run of the benchmark."""

    def __init__(
        self, directory: Path, rounds: int, seconds: float, *, with_rival: bool, with_classic: bool = False
    ) -> None:
        self.missed: list[str] = []
        """The rows so far that are below their target."""
        self._directory = directory
        self._rounds = rounds
        self._seconds = seconds
        # RabbitMQ comes first, because its start blocks the loop that serves a mirrored Store's lease.
        self._starters = [brokers.rabbitmq, brokers.store] if with_rival else [brokers.store]
        self._with_classic = with_classic
        self._disk = CloudDisk(directory)
        self._tls = brokers.write_certificate(directory)

    async def run(self, rows: Mapping[str, Row]) -> None:
        """Measure the rows. The brokers start once for those with mirrors, and once for the others."""
        for mirrored in sorted({row.mirrored for row in rows.values()}):
            starters = self._starters
            if self._with_classic and not mirrored:  # RabbitMQ does not replicate classic queues.
                starters = [brokers.classic_rabbitmq, *starters]
            async with AsyncExitStack() as stack:
                sides = [
                    await stack.enter_async_context(start(self._directory, self._disk, self._tls, mirrored=mirrored))
                    for start in starters
                ]
                for name, row in rows.items():
                    if row.mirrored == mirrored:
                        await self._compare(name, row, sides)

    async def _compare(self, name: str, row: Row, sides: Sequence[Broker]) -> None:
        print(f"{name}, load average {os.getloadavg()[0]:.1f}", flush=True)
        if row.workload.transient:  # The rival uses classic queues already.
            sides = [side for side in sides if not side.classic]
        queues = [f"{name}-{number}" for number in range(row.workload.queues)]
        rounds: dict[str, list[Result]] = {side.name: [] for side in sides}

        async def measure(side: Broker) -> float:
            result = await self._round(side, row, queues)
            rounds[side.name].append(result)
            return result.rate

        async with AsyncExitStack() as stack:
            for side in sides:
                await stack.enter_async_context(side.declared(queues, row.workload))
            await in_turns({side.name: partial(measure, side) for side in sides}, self._rounds)
        medians = {side: median_result(results) for side, results in rounds.items()}
        for side, result in medians.items():
            print(f"  {side}: {result}", flush=True)
        if "RabbitMQ" in medians:
            print(verdict(name, row, medians["Store"], medians["RabbitMQ"]), flush=True)
            if ratio_of(row, medians["Store"], medians["RabbitMQ"]) < row.target:
                self.missed.append(name)

    async def _round(self, side: Broker, row: Row, queues: Sequence[str]) -> Result:
        workload = row.workload
        if workload.backlog:
            fill = replace(FILL, properties=workload.properties) if workload.client == "python" else FILL
            await self._generate(side, fill, queues, REPORT_TIMEOUT, workload.backlog)
        # Write-back left by an earlier round would stall this one's syncs.
        await asyncio.to_thread(os.sync)
        with self._disk.slowed() if row.cloud_disk else nullcontext():
            result = await self._generate(side, workload, queues, self._seconds, workload.backlog)
        side.check()
        if workload.publishers and not workload.transient and not side.classic:
            assert result.syncs, f"{side.name} confirmed messages without a sync that the emulated disk can see"
        await side.for_each(queues, BlockingChannel.queue_purge)
        return result

    async def _generate(
        self, side: Broker, workload: Workload, queues: Sequence[str], seconds: float, messages: int
    ) -> Result:
        """Run a load generator for `seconds`, or until it has handled `messages` if that is not 0."""
        protocol = workload.protocol if side.is_store else "amqp"
        settings = asdict(workload) | {
            "protocol": protocol,
            "url": side.grpc_address if protocol == "grpc" else side.url(tls=workload.tls),
            "authority": str(self._tls / "ca.crt"),
            "queues": queues,
            "arguments": side.queue_arguments(workload),
            "warm_up": 0 if messages else WARM_UP,
            "seconds": seconds,
            "messages": messages,
        }
        async with executable(*GENERATORS[workload.client], json.dumps(settings)) as generator:
            await generator.read_report()
            cpu_before = side.cpu_seconds()
            syncs_before = self._disk.syncs
            report = await generator.read_report()
            cpu = side.cpu_seconds() - cpu_before
            syncs = self._disk.syncs - syncs_before
            status = await asyncio.wait_for(generator.process.wait(), REPORT_TIMEOUT)
        assert status == 0, f"the load generator failed on {side.name}"
        count = report.pop("messages")
        assert count, f"{side.name} handled no message"
        return Result(count / report.pop("seconds"), cpu * 1e6 / count, syncs / count, **report)
