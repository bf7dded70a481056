"""Runs examples/telemetry and an Outfeed at a steady rate, and reports whether their resource use levels off.

    python -m bench.soak [--minutes 20]

AMQP and MQTT clients that keep reconnecting use the same Store, and the example's archive runs continuously.

The last third of the run is compared with the middle third. Usage rises and falls as files are reclaimed, so a peak
depends on how the cycles coincide; a leak raises the minimum too. The exit status is 1 if both still rise, or if a
sample, a message or an article is missing at the end. The table, an Outfeed's history and its outcome log are exempt,
because they grow for longer than the run lasts.
"""

import argparse
import asyncio
import sys
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import AsyncExitStack, suppress
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

import psutil
import uvloop
import yaml

from bench import soak_clients
from bench.common import MIB
from forebay.client import OutfeedClient, Store
from forebay.client.conduitservice import ConduitClient
from forebay.runtime import configure_logs
from support.common.environment import FOREBAY
from support.common.eventually import eventually
from support.common.ports import free_port
from support.common.processes import Running
from support.conduit.telemetry import run_fleet, write_with_free_ports
from support.kube.operator_namespace import resource
from support.outfeed.articles import compose_article
from support.peers import discard
from support.peers.valkey import run_valkey
from support.spark.archives import committed_bodies

DEVICES, DEVICE_RATE = 3, 150
ARTICLE_RATE, ARTICLE_BODY = 150, (b"x" * 70 + b"\r\n") * 26
PEERS = ("east", "west", "flaky")
CYCLE = 200.0
"""Seconds between two pauses of the peer `flaky`, which last a quarter of that."""
SAMPLE_INTERVAL = 2.0
VALKEY_OPTIONS = ("--auto-aof-rewrite-min-size", "1mb")
"""The default of 64 MB would not be reached within a run."""
TOLERANCE = 0.1
SLACK = {"memory": 4 * MIB, "disk": 4 * MIB, "descriptors": 4}
"""A value may exceed the earlier one by `TOLERANCE` or by this much."""
RETAINED = {
    "history": "keeps message-ids for 10 days",
    "outcomes": "keeps up to 1 GiB",
    "wal": "is emptied at 32 MiB",
    "lake": "is the table",
}
"""Directories that grow by design for longer than a run. They are listed, and not judged."""


def private_memory(process: psutil.Process) -> int:
    """Leave out mapped files, which count as disk."""
    memory = process.memory_info()
    return memory.rss - memory.shared


class Watched(NamedTuple):
    name: str
    pid: int
    directory: Path

    def sample(self) -> Iterator[tuple[tuple[str, str], int]]:
        process = psutil.Process(self.pid)
        yield (self.name, "memory"), private_memory(process)
        yield (self.name, "descriptors"), process.num_fds()
        used = defaultdict(int)
        for path in self.directory.rglob("*"):
            part = next((f" {name}" for name in RETAINED if name in path.parts), "")
            with suppress(FileNotFoundError):
                used[self.name + part, "disk"] += path.stat().st_blocks * 512
        yield from used.items()


class WatchedArchive(NamedTuple):
    driver: psutil.Process

    def sample(self) -> Iterator[tuple[tuple[str, str], int]]:
        assert self.driver.is_running(), "the archive has ended"
        [java] = self.driver.children()
        parts = {"driver": [self.driver], "JVM": [java], "workers": java.children(recursive=True)}
        for name, processes in parts.items():
            used = dict.fromkeys(("memory", "descriptors"), 0)
            for process in processes:
                with suppress(psutil.NoSuchProcess):
                    used["memory"] += private_memory(process)
                    used["descriptors"] += process.num_fds()
            yield from (((f"archive {name}", measure), value) for measure, value in used.items())


async def start_up(stack: AsyncExitStack, name: str, directory: Path, fsync: str) -> list[Watched]:
    """Run `forebay up` on NAME.yaml, with a Valkey of its own."""
    valkey = await stack.enter_async_context(run_valkey(*VALKEY_OPTIONS, "--appendfsync", fsync))
    options = ["--data", directory / name, "--redis", valkey.url, "--no-console"]
    up = Running([FOREBAY, "up", "-f", directory / f"{name}.yaml", *options], directory / f"{name}.log")
    stack.callback(up.stop)
    await eventually(lambda: "Services (data in" in up.log.read_text() or not up.running)
    assert up.running, up.tail()
    return [Watched(name, up.process.pid, directory / name), Watched(f"{name} Valkey", valkey.pid, valkey.directory)]


def start_peers(stack: AsyncExitStack, directory: Path) -> str:
    """Start the peers, write the manifest of their Outfeed, and return its address."""
    listeners = {"grpc": {"port": free_port()}, "health": {"port": free_port()}}
    bodies = [
        resource("Spill", "main", managed={}),
        resource("Outfeed", "hub", spillRef={"name": "main"}, listeners=listeners),
    ]
    for name in PEERS:
        port = free_port()
        stack.callback(Running([sys.executable, discard.__file__, "--port", port], directory / f"{name}.log").stop)
        bodies.append(resource("Peerfeed", name, outfeedRef={"name": "hub"}, hosts=["127.0.0.1"], port=port))
    (directory / "outfeed.yaml").write_text(yaml.safe_dump_all(bodies))
    return f"127.0.0.1:{listeners['grpc']['port']}"


async def offer(outfeed: OutfeedClient, end: float) -> int:
    """Offer articles ten times per second, and return how many."""

    async def paced():
        began = time.monotonic()
        for number in count():
            if number % (ARTICLE_RATE // 10) == 0:
                await asyncio.sleep(began + number / ARTICLE_RATE - time.monotonic())
                if time.monotonic() > end:
                    return
            yield compose_article(f"soak-{number}", ARTICLE_BODY).content

    return sum([verdict.count async for verdict in outfeed.offer(paced())])


async def interrupt_peer(outfeed: OutfeedClient, end: float, cycle: float) -> None:
    while time.monotonic() + cycle / 2 < end:
        await outfeed.pause("flaky")
        await asyncio.sleep(cycle / 4)
        await outfeed.resume("flaky")
        await asyncio.sleep(min(cycle * 3 / 4, end - time.monotonic()))


async def start_of_archive(up: Watched, log: Path) -> WatchedArchive:
    await eventually(lambda: "the archive is running" in log.read_text(), within=600, every=0.5)
    [driver] = (child for child in psutil.Process(up.pid).children() if "archive" in child.cmdline())
    return WatchedArchive(driver)


async def watch(watched: list[Watched | WatchedArchive], end: float) -> dict[tuple[str, str], list[int]]:
    series = defaultdict(list)
    while time.monotonic() < end:
        for each in watched:
            for key, value in each.sample():
                series[key].append(value)
        await asyncio.sleep(SAMPLE_INTERVAL)
    return series


def report(series: dict[tuple[str, str], list[int]]) -> bool:
    """Print the range of each third, and return whether all have leveled off."""
    print(f"{'':<20} {'':<16} {'first third':>14} {'middle third':>14} {'last third':>14}")
    level = True
    for (name, measure), values in sorted(series.items()):
        third = len(values) // 3
        ranges = [(min(part), max(part)) for part in (values[:third], values[third:-third], values[-third:])]
        grows = all(new - old > max(TOLERANCE * old, SLACK[measure]) for old, new in zip(*ranges[1:], strict=True))
        by_design = RETAINED.get(name.split()[-1])
        level &= bool(by_design) or not grows
        unit, scale = ("", 1) if measure == "descriptors" else (", MiB", MIB)
        columns = " ".join(f"{low / scale:.0f} to {high / scale:.0f}".rjust(14) for low, high in ranges)
        print(f"{name:<20} {measure + unit:<16} {columns}  {by_design or ('GROWS' if grows else 'level')}")
    return level


async def soak(directory: Path, seconds: float) -> bool:
    ports = write_with_free_ports(directory / "telemetry.yaml", archive=True)
    amqp, mqtt = soak_clients.enable_amqp(directory / "telemetry.yaml"), ports["plant"]["mqtt"]
    store, gateway = (f"127.0.0.1:{ports[name]['grpc']}" for name in ("plant", "gateway"))
    async with AsyncExitStack() as stack:
        address = start_peers(stack, directory)
        watched = await start_up(stack, "telemetry", directory, "always")
        watched += await start_up(stack, "outfeed", directory, "everysec")
        outfeed = await stack.enter_async_context(OutfeedClient.connect(address))
        node = await stack.enter_async_context(ConduitClient.connect(gateway))
        plant = await stack.enter_async_context(Store.connect(store))
        archive = await start_of_archive(watched[0], directory / "telemetry.log")
        end, link = time.monotonic() + seconds, ("127.0.0.1", ports["gateway"]["udp"])
        async with run_fleet(link, ("127.0.0.1", mqtt), directory, devices=DEVICES, rate=DEVICE_RATE) as fleet:
            series, offered, jobs, commands, *_ = await asyncio.gather(
                watch([*watched, archive], end),
                offer(outfeed, end),
                soak_clients.run_amqp(amqp, end),
                soak_clients.run_mqtt(mqtt, end),
                interrupt_peer(outfeed, end, min(CYCLE, seconds)),
            )
        cores = sum(sum(psutil.Process(each.pid).cpu_times()[:2]) for each in watched) / seconds
        level = report(series)

        async def delivered():
            assert not (await node.subscription("ingest")).samples
            assert [peer.counters.accepted for peer in await outfeed.peers()] == [offered] * len(PEERS)
            assert not (await plant.queue("readings")).status.ready
            return True

        await eventually(delivered, every=0.5)
    fleet.check(committed_bodies(directory / "telemetry" / "volumes" / "lake" / "plant"))
    confirmed = len(fleet.confirmed())
    print(f"{confirmed:,} confirmed samples ({confirmed / seconds:.0f} per second), each archived once")
    print(f"{jobs:,} AMQP messages and {commands:,} messages to MQTT sessions, each delivered")
    print(f"{offered:,} articles of 2 KB ({offered / seconds:.0f} per second), each accepted by {len(PEERS)} peers")
    print(f"The services and their Valkeys used {cores:.2f} cores. {'All level off.' if level else 'Some GROW.'}")
    return level


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, default=20, help="at least 0.5; a verdict needs about 20")
    seconds = max(0.5, parser.parse_args().minutes) * 60
    configure_logs("warning")
    with TemporaryDirectory(prefix="soak-") as directory:
        sys.exit(0 if uvloop.run(soak(Path(directory), seconds)) else 1)


if __name__ == "__main__":
    main()
