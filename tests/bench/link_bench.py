"""Router and conduit with default settings over emulated links, on real sockets.

    cd tests && ../.venv/bin/python -m bench.link_bench [--protocol P...] [--kbit N...] [--rtt MS...] [--loss PCT...]

Each cell has two phases. First one sender sends, as fast as it may, what the link could carry in `--seconds`:
    goodput   payload rate from the first send to the last delivery, as a fraction of the link's bandwidth
    cost      bytes sent in both directions, without IP, UDP and TCP headers, per payload byte delivered
Then two flows compete, of which the second starts later:
    fairness  ratio of their payload rates; for router-grpc they are two threads on one link, otherwise two connections
    reported  messages of both phases that were reported to their sender as dropped or unknown
    silent    messages of both phases that were neither reported nor delivered once and in order

The TCP proxy emulates a loss as one round trip of delay, without the kernel's reaction; see `TcpProxy`. The exit status
is 1 if a cell misses a target. `burst_bench` measures bursts, and links that the kernel shapes.
On a fast link with a long round trip, a flow that starts later can stay far behind.
The results are valid only on an otherwise idle machine.
"""

import argparse
import asyncio
import os
import sys
import time
from concurrent.futures import ProcessPoolExecutor
from contextlib import AsyncExitStack, suppress
from functools import partial
from itertools import product
from multiprocessing import get_context
from typing import NamedTuple

import uvloop

from bench.link_flows import MESSAGE_BYTES, PROTOCOLS, Flow
from forebay.runtime import configure_logs
from support.common.link_model import duplex

CELLS_PER_PROCESS = 6
"""They run at the same time. Two of them have 10 Mbit/s, which leaves a core about half idle."""
LATER_SECONDS = 2.0
SETTLE_SECONDS = 6.0
AHEAD_SECONDS = 4.0
"""A competing sender stays this far ahead of its receiver, so that the phase can end soon."""
STALL_SECONDS = 30.0


class Cell(NamedTuple):
    kbit: int
    protocol: str
    rtt_ms: int
    loss_percent: int

    @property
    def messages_per_second(self) -> float:
        return self.kbit * 1000 / 8 / MESSAGE_BYTES


class Result(NamedTuple):
    cell: Cell
    goodput: float
    cost: float
    fairness: float
    reported: int
    silent: int

    @property
    def misses(self) -> list[str]:
        near = self.cell.rtt_ms <= 200
        # A datagram fills the queue of such a link, and a phase has too few messages to compare shares.
        narrow = self.cell.kbit <= 64
        missed = {
            "goodput": near and not narrow and self.goodput < 0.7,
            "cost": self.cost > 2 if narrow else near and self.cost > 1.4,
            "fairness": not narrow and self.fairness > 2,
            "silent": self.silent > 0,
        }
        return [name for name in missed if missed[name]]

    def __str__(self) -> str:
        kbit, protocol, rtt, loss = self.cell
        return (
            f"{protocol:11} {kbit:5} kbit/s {rtt:3} ms {loss}% loss: goodput={self.goodput:.2f} cost={self.cost:.2f} "
            f"fairness={self.fairness:.2f} reported={self.reported} silent={self.silent}"
            + "".join(f" MISSED {name}" for name in self.misses)
        )


async def settled(flow: Flow) -> None:
    """Wait until every message is accounted for, or deliveries have stopped."""
    since = time.monotonic()
    while flow.silent and time.monotonic() - max(since, flow.delivered_at) < STALL_SECONDS:  # noqa: ASYNC110
        await asyncio.sleep(0.1)


async def compete(flow: Flow, ahead: int, delay: float, end: float) -> None:
    await asyncio.sleep(delay)
    while time.monotonic() < end:
        await flow.send(min(ahead - flow.silent, ahead // 16 + 1))
        await asyncio.sleep(0.05)
    await settled(flow)


async def measure(cell: Cell, seconds: float) -> Result:
    links = duplex(cell.kbit * 1000, cell.rtt_ms / 1000, cell.loss_percent / 100)
    async with AsyncExitStack() as stack:
        flows = first, _ = await PROTOCOLS[cell.protocol](stack, *links)
        began, offered = time.monotonic(), sum(link.offered_bytes for link in links)
        with suppress(TimeoutError):
            await asyncio.wait_for(first.send(round(seconds * cell.messages_per_second)), 10 * seconds)
        await settled(first)
        goodput = first.delivered / max(first.delivered_at - began, 1e-9) / cell.messages_per_second
        cost = (sum(link.offered_bytes for link in links) - offered) / max(first.delivered * MESSAGE_BYTES, 1)

        ahead, warm_up = round(AHEAD_SECONDS * cell.messages_per_second), LATER_SECONDS + SETTLE_SECONDS
        end = time.monotonic() + warm_up + seconds
        senders = asyncio.gather(*(compete(flow, ahead, n * LATER_SECONDS, end) for n, flow in enumerate(flows)))
        await asyncio.sleep(warm_up)
        before = [flow.delivered for flow in flows]
        await asyncio.sleep(seconds)
        shares = [flow.delivered - count for flow, count in zip(flows, before, strict=True)]
        with suppress(TimeoutError):
            await asyncio.wait_for(senders, 2 * STALL_SECONDS)
        reported, silent = sum(flow.reported for flow in flows), sum(flow.silent for flow in flows)
        return Result(cell, goodput, cost, max(shares) / max(min(shares), 1), reported, silent)


def measure_together(seconds: float, cells: list[Cell]) -> list[Result]:
    async def run() -> list[Result]:
        return await asyncio.gather(*(measure(cell, seconds) for cell in cells))

    configure_logs("error")
    return uvloop.run(run())


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--protocol", nargs="+", choices=list(PROTOCOLS), default=list(PROTOCOLS))
    parser.add_argument("--kbit", nargs="+", type=int, default=[32, 64, 256, 2000, 10_000])
    parser.add_argument("--rtt", nargs="+", type=int, default=[50, 200, 600])
    parser.add_argument("--loss", nargs="+", type=int, default=[0, 5])
    parser.add_argument("--seconds", type=float, default=20.0)
    options = parser.parse_args()
    cells = [Cell(*each) for each in product(options.kbit, options.protocol, options.rtt, options.loss)]
    count = max(-(-len(cells) // CELLS_PER_PROCESS), -(-sum(cell.kbit for cell in cells) // 25_000))
    batches = [cells[start::count] for start in range(count)]
    with ProcessPoolExecutor(len(os.sched_getaffinity(0)), get_context("spawn")) as pool:
        results = [each for batch in pool.map(partial(measure_together, options.seconds), batches) for each in batch]
    print(*sorted(results, key=lambda result: (result.cell.protocol, result.cell)), sep="\n")
    return any(result.misses for result in results)


if __name__ == "__main__":
    sys.exit(main())
