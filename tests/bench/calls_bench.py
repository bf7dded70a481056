"""Compare the CPU time of ordinary calls of the Python clients with that of the last release.

    cd tests && ../.venv/bin/python -m bench.calls_bench [--rounds N] [--seconds N] [--rows NAME...]

    store-50      `Store.publish` from 50 tasks.
    deliver-1     A conduit publisher's `deliver` from one task.
    deliver-50    The same from 50 tasks.
    publish-1     Its `publish` from one task.
    publish-50    The same from 50 tasks.
    offer-50      One article for each `offer`, from 50 tasks.
    router-drain  A Router thread's `send`, each followed by `drain`.
    router-grpc   The same over gRPC instead of the Unix socket.

Each call has one message of about 100 bytes, and settings are the defaults. The CPU time is that of the sender and the
service, which run the same release. Conduit samples and Router messages go to a third process, which does not count.
"""

import argparse
import asyncio
import json
import os
import socket
import sys
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from statistics import median
from typing import NamedTuple
from unittest.mock import patch

from bench.common import cost, scratch_directory
from compat.released_code import extract
from forebay.testing import TemporaryServices
from forebay.testing.manifests import resource
from support.common.environment import CHECKOUT
from support.common.releases import LAST_RELEASE

TARGET = 0.9
"""The least ratio of the release's CPU time to ours."""
LOAD = Path(__file__).with_name("calls_load.py")
MANIFESTS = {
    "store": [resource("Store", "bench", {}), resource("StoreQueue", "jobs", {"storeRef": {"name": "bench"}})],
    "conduit": [resource("ConduitNode", "bench", {})],
    "outfeed": [resource("Outfeed", "bench", {"spillRef": {"name": "bench"}})],
    "router": [resource("Router", "bench", {})],
}


class Row(NamedTuple):
    service: str
    tasks: int
    options: tuple[str, ...] = ()


ROWS = {
    "store-50": Row("store", 50),
    "deliver-1": Row("conduit", 1, ("deliver",)),
    "deliver-50": Row("conduit", 50, ("deliver",)),
    "publish-1": Row("conduit", 1, ("publish",)),
    "publish-50": Row("conduit", 50, ("publish",)),
    "offer-50": Row("outfeed", 50),
    "router-drain": Row("router", 1, ("socket",)),
    "router-grpc": Row("router", 1, ("grpc",)),
}


@asynccontextmanager
async def run_load(*arguments):
    pipe = asyncio.subprocess.PIPE
    load = await asyncio.create_subprocess_exec(
        sys.executable, "-P", LOAD, *map(str, arguments), stdin=pipe, stdout=pipe
    )
    try:
        assert await load.stdout.readline() == b"ready\n", "the load generator failed"
        yield load
    finally:
        if load.returncode is None:
            load.kill()
        await load.wait()


def absent_peer(unused: socket.socket) -> dict:
    """Return a Peerfeed whose port refuses connections, so that the articles are stored but not sent."""
    unused.bind(("127.0.0.1", 0))
    host, port = unused.getsockname()
    return resource("Peerfeed", "away", {"outfeedRef": {"name": "bench"}, "hosts": [host], "port": port})


async def measure(row: Row, code: Path, seconds: float) -> float:
    """Return the microseconds of CPU time for each message."""
    manifests = MANIFESTS[row.service]
    async with AsyncExitStack() as stack:
        stack.enter_context(patch.dict(os.environ, PYTHONPATH=str(code)))
        if row.service == "outfeed":
            manifests = [*manifests, absent_peer(stack.enter_context(socket.socket()))]
        services = await stack.enter_async_context(TemporaryServices(*manifests))
        address = services.address_of(manifests[0]["kind"])
        if row.service in ("conduit", "router"):
            await stack.enter_async_context(run_load("receive", row.service, address, *row.options))
        sender = await stack.enter_async_context(
            run_load("send", row.service, address, row.tasks, seconds, *row.options)
        )
        before = cost(services._process.pid)
        output, _ = await sender.communicate(b"start\n")
        used = cost(services._process.pid) - before
    report = json.loads(output)
    return (used.cpu + report["cpu"]) * 1e6 / report["messages"]


async def compare(name: str, released: Path, rounds: int, seconds: float) -> None:
    row, ours, theirs = ROWS[name], [], []
    for _ in range(rounds):
        ours.append(await measure(row, CHECKOUT / "services", seconds))
        theirs.append(await measure(row, released, seconds))
    ratio = median(theirs) / median(ours)
    verdict = "met" if ratio >= TARGET else "MISSED"
    costs = f"ours={median(ours):.1f}µs released={median(theirs):.1f}µs"
    print(f"{name} {costs} ratio={ratio:.2f} target={TARGET:g} {verdict}", flush=True)


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=2, help="of sending in each round")
    parser.add_argument("--rows", nargs="+", default=list(ROWS), choices=ROWS)
    options = parser.parse_args()
    with scratch_directory() as directory, patch("tempfile.tempdir", str(directory)):
        released = extract(LAST_RELEASE, directory / "release", "services") / "services"
        for name in options.rows:
            await compare(name, released, options.rounds, options.seconds)


if __name__ == "__main__":
    asyncio.run(main())
