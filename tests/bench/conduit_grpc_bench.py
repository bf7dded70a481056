"""Compare a ConduitNode's gRPC interface with that of the last release.

    cd tests && ../.venv/bin/python -m bench.conduit_grpc_bench [--rounds N] [--seconds N] [--rows NAME...]

    pipelined        One sample for each `send`, without waiting for outcomes, and one subscriber.
    merged           The same with `merge=True`.
    two-subscribers  Batches of 100 samples, and two subscribers.
    two-holding      The same with `slow=SLOW_HOLD`.

Samples have 64 bytes, and other settings are the defaults. One Python process publishes and subscribes at one node, and
runs the same release as that node. The rate is in published samples per second. The CPU time is that of both.
"""

import argparse
import asyncio
import json
import os
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from statistics import median
from typing import NamedTuple
from unittest.mock import patch

from bench.common import cost, in_turns, ratio_line, scratch_directory
from compat.released_code import extract
from support.common.environment import CHECKOUT
from support.common.releases import LAST_RELEASE
from support.conduit.server import ConduitProcess

LOAD = Path(__file__).with_name("conduit_grpc_load.py")


class Row(NamedTuple):
    batch: int
    subscribers: int
    options: tuple[str, ...] = ()


ROWS = {
    "pipelined": Row(batch=1, subscribers=1),
    "merged": Row(batch=1, subscribers=1, options=("merge",)),
    "two-subscribers": Row(batch=100, subscribers=2),
    "two-holding": Row(batch=100, subscribers=2, options=("hold",)),
}


class ServedNode(ConduitProcess):
    """Runs `forebay serve`, because a forked node would have this process's code."""

    def __init__(self, directory: Path) -> None:
        super().__init__(directory, "bench")
        self._command = True


class Side:
    """A node, and the code that it and its clients run."""

    def __init__(self, node: ConduitProcess, code: Path) -> None:
        self.costs: list[tuple[float, float]] = []
        """Microseconds of CPU time per sample in each round, of the node and of the client."""
        self._node = node
        self._code = code

    async def measure(self, row: Row, seconds: float) -> float:
        """Run one round and return its rate."""
        arguments = self._node.address, row.batch, row.subscribers, seconds, *row.options
        environment = os.environ | {"PYTHONPATH": str(self._code)}
        before = cost(self._node.pid)
        client = await asyncio.create_subprocess_exec(
            sys.executable, "-P", LOAD, *map(str, arguments), env=environment, stdout=asyncio.subprocess.PIPE
        )
        output, _ = await client.communicate()
        assert client.returncode == 0, "the load generator failed"
        report, used = json.loads(output), cost(self._node.pid) - before
        self.costs.append((used.cpu * 1e6 / report["samples"], report["cpu"] * 1e6 / report["samples"]))
        return report["samples"] / report["seconds"]


@asynccontextmanager
async def run_node(directory: Path, code: Path) -> AsyncIterator[ConduitProcess]:
    await asyncio.to_thread(directory.mkdir)
    node = ServedNode(directory)
    try:
        with patch.dict(os.environ, PYTHONPATH=str(code)):
            await node.start()
        yield node
    finally:
        await node.close()


async def compare(name: str, sides: dict[str, Side], rounds: int, seconds: float) -> None:
    contenders = {label: partial(side.measure, ROWS[name], seconds) for label, side in sides.items()}
    rates = await in_turns(contenders, rounds)
    for label, side in sides.items():
        node, client = map(median, zip(*side.costs, strict=True))
        print(f"  {label}: {node:.1f}µs in the node, {client:.1f}µs in the client")
    ours, rival = (median(map(sum, side.costs)) for side in sides.values())
    print(ratio_line(name, *rates.values()))
    print(f"{name}-cpu ours={ours:.1f}µs rival={rival:.1f}µs ratio={ours / rival:.2f}", flush=True)


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=1.5, help="of publishing in each round")
    parser.add_argument("--rows", nargs="+", default=list(ROWS), choices=ROWS)
    options = parser.parse_args()
    with scratch_directory() as directory:
        current = CHECKOUT / "services"
        released = extract(LAST_RELEASE, directory / "release", "services") / "services"
        async with run_node(directory / "ours", current) as ours, run_node(directory / "rival", released) as rival:
            for name in options.rows:
                print(f"{name}, load average {os.getloadavg()[0]:.1f}", flush=True)
                sides = {"ConduitNode": Side(ours, current), "last release": Side(rival, released)}
                await compare(name, sides, options.rounds, options.seconds)


if __name__ == "__main__":
    asyncio.run(main())
