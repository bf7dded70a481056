"""Outfeed against its last release, INN and a bare loop of `sendall`, in alternating rounds.

    cd tests && ../.venv/bin/python -m bench.outfeed_bench [--rows NAME...] [--articles N] [--rounds N]

    relay        NNTP in to NNTP out, against innd with innfeed
    varied       the same with varied headers, as in a real feed
    relay-20     varied articles from innfeed, with its default window of 20
    relay-check  the same with a CHECK before each article
    relay-far    as relay-20, with a round trip of 20 ms between innfeed and the server
    relay-cloud  as relay-20, with syncs of 2 ms
    relay-large  binaries of 750 KB, with a window of 20
    peers-20     varied articles to 20 peers
    many         uniform articles to 50 peers
    grpc         client library, durable intake and sending to one peer, with varied articles, against the last release
    grpc-large   the same with binaries of 750 KB
    outfeed      the same with uniform articles
    backlog      sending a backlog, against innfeed with a batch file; `innd-1` and `innd-2` send it to a real innd
    queue        sending the memory queue, without Redis, against the same
    large        sending a backlog of 750 KB articles, against `sendall`
    offer        durable intake alone
    memory       resident memory with a large backlog (a million articles with SCALE=10)

A row prints articles per second, and on the line `NAME-cpu` the server's microseconds of CPU time per article. Compare
those on a busy machine. With several peers, each delivery counts as an article.

Needs root, inn2, cc and the git history. Articles have 2 KB, each peer has one connection, and peers discard what
they receive. Outfeed syncs every article before it answers; innd does not sync. innfeed has its default window of 20,
with which it is fastest to a peer on the same machine.
"""

import argparse
import asyncio
import functools
import os
import statistics
from collections.abc import Awaitable, Callable, Iterator

from bench.article_load import CORPORA, LARGE, SMALL
from bench.common import MIB, in_turns, ratio_line, scratch_directory
from bench.everyday.cloud_disk import CloudDisk
from bench.live_feeds import (
    CURRENT_SOURCES,
    Send,
    client_rate,
    inn_relay,
    outfeed_relay,
    relay_rate,
    released_sources,
    send_from_afar,
    send_with_innfeed,
    send_with_takethis,
)
from bench.outfeed_rates import CpuUsage, backlog_memory, drain_rate, offer_rate, queue_rate
from bench.receivers import MakeReceiver, discarding, innd
from bench.rivals import innfeed_rate, innfeed_spool, sendall_rate
from support.common.environment import SCALE
from support.common.releases import LAST_RELEASE
from support.outfeed import corpus
from support.outfeed.articles import Article

MANY_PEERS = 50
LARGE_WINDOW = 20
ALWAYS_CHECK = "no-check-high: 100.0 no-check-low: 100.0"
"""By default, innfeed omits CHECK while nearly all articles are accepted."""
ROUND_TRIP_SECONDS = 0.02
SYNC_NANOSECONDS = 2_000_000
BATCH = 10_000
Rate = Callable[[list[Article], MakeReceiver, int, CpuUsage], Awaitable[float]]
Measure = Callable[[CpuUsage], Awaitable[float]]


def relays(send: Send, count: int, peers: int) -> dict[str, Measure]:
    """Return the Outfeed and INN as contenders for one load."""
    servers = {"outfeed": outfeed_relay, "inn": inn_relay}
    return {name: functools.partial(relay_rate, start, send, count, peers) for name, start in servers.items()}


class Bench:
    """The rows and their settings."""

    def __init__(self, articles: int, large: int, backlog: int, rounds: int, window: int) -> None:
        self.articles = articles
        self.window = window
        self.large = large
        self.backlog = backlog
        self.rounds = rounds
        self.rows: dict[str, Callable[[], Awaitable[None]]] = {
            "memory": self.memory,
            "offer": self.offer,
            "large": self.against_sendall,
            "many": functools.partial(self.against_inn, "many", "uniform", articles // 20, MANY_PEERS, goal=1.0),
            "innd-1": functools.partial(self.against_innfeed, "innd-1", innd, 1, 1.1),
            "innd-2": functools.partial(self.against_innfeed, "innd-2", innd, 2, 1.1),
            "backlog": functools.partial(self.against_innfeed, "backlog", discarding, 1, 2.5),
            "queue": functools.partial(self.against_innfeed, "queue", discarding, 1, 2.0, queue_rate),
            "relay": functools.partial(self.against_inn, "relay", "uniform", articles, goal=1.1),
            "varied": functools.partial(self.against_inn, "varied", "varied", articles // 2),
            "relay-20": functools.partial(self.from_innfeed, "relay-20", articles // 6, 0.55),
            "relay-check": functools.partial(self.from_innfeed, "relay-check", articles // 6, 0.7, ALWAYS_CHECK),
            "relay-far": functools.partial(self.from_distant_innfeed, articles // 20),
            "relay-cloud": functools.partial(self.on_cloud_disk, articles // 6),
            "relay-large": functools.partial(self.against_inn, "relay-large", "large", large // 2),
            "peers-20": functools.partial(self.against_inn, "peers-20", "varied", articles // 10, 20),
            "grpc": functools.partial(self.against_release, "grpc", "varied", articles // 3),
            "grpc-large": functools.partial(self.against_release, "grpc-large", "large", large // 2),
            "outfeed": functools.partial(self.against_release, "outfeed", "uniform", articles),
        }

    @functools.cached_property
    def small(self) -> list[Article]:
        """The articles of the rows that send a backlog or only take in."""
        return list(CORPORA["uniform"](self.articles))

    async def memory(self) -> None:
        """Measure the memory usage of a backlog."""
        rss = await backlog_memory(self._batches())
        print(f"  {rss / MIB:.0f} MiB resident with {self.backlog:,} articles in the backlog of an absent peer")

    def _batches(self) -> Iterator[list[Article]]:
        articles = iter(corpus.synthetic(self.backlog, 600))
        return iter(lambda: [article for _, article in zip(range(BATCH), articles, strict=False)], [])

    async def offer(self) -> None:
        """Measure the durable intake rate."""
        rates = await in_turns({"offer": functools.partial(offer_rate, self.small)}, self.rounds)
        print(f"  {rates['offer']:,.0f} articles/s of 2 KB are taken in")

    async def against_innfeed(
        self, name: str, receiver: MakeReceiver, connections: int, goal: float, rate: Rate = drain_rate
    ) -> None:
        """Compare both feeders on the same kind of receiver. If it is CPU-bound, equal rates are enough."""
        with innfeed_spool(corpus.synthetic(self.articles, SMALL)) as sender:
            await self.compare(
                name,
                goal,
                None,
                outfeed=functools.partial(rate, self.small, receiver, connections),
                innfeed=functools.partial(innfeed_rate, sender, receiver, connections),
            )

    async def against_release(self, name: str, kind: str, count: int) -> None:
        """Measure the whole path, from the client library to a peer."""
        with released_sources(LAST_RELEASE) as released:
            sources = {"outfeed": CURRENT_SOURCES, LAST_RELEASE: released}
            contenders = {each: functools.partial(client_rate, path, kind, count) for each, path in sources.items()}
            await self.compare(name, None, None, **contenders)

    async def against_inn(self, name: str, kind: str, count: int, peers: int = 1, goal: float | None = None) -> None:
        """Measure the whole path, from an NNTP sender to the peers."""
        window = LARGE_WINDOW if kind == "large" else self.window
        send = functools.partial(send_with_takethis, list(CORPORA[kind](count)), window)
        await self.compare(name, goal, None, **relays(send, count, peers))

    async def from_innfeed(self, name: str, count: int, goal: float, settings: str = "") -> None:
        """Measure the relay as innfeed feeds it, by default or with further `settings`."""
        with innfeed_spool(CORPORA["varied"](count)) as sender:
            sender.settings = settings
            send = functools.partial(send_with_innfeed, sender)
            await self.compare(name, goal, 1.0, **relays(send, count, 1))

    async def from_distant_innfeed(self, count: int) -> None:
        """Measure the relay when the round trip and innfeed's window limit both servers."""
        with innfeed_spool(CORPORA["varied"](count)) as sender:
            nearby = functools.partial(send_with_innfeed, sender)
            send = functools.partial(send_from_afar, nearby, ROUND_TRIP_SECONDS)
            await self.compare("relay-far", None, None, **relays(send, count, 1))

    async def on_cloud_disk(self, count: int) -> None:
        """Measure the relay with slow syncs, against INN, which does not sync."""
        with innfeed_spool(CORPORA["varied"](count)) as sender, scratch_directory() as directory:
            disk = CloudDisk(directory)
            send = functools.partial(send_with_innfeed, sender)
            slowed = functools.partial(outfeed_relay, environment=disk.environment)
            contenders = relays(send, count, 1) | {"outfeed": functools.partial(relay_rate, slowed, send, count, 1)}
            with disk.slowed(SYNC_NANOSECONDS):
                await self.compare("relay-cloud", None, None, **contenders)

    async def compare(self, name: str, goal: float | None, cpu_goal: float | None, **contenders: Measure) -> None:
        """Run ours and then the rival in alternating rounds, and print the ratios of their rates and CPU times."""
        usage = {each: CpuUsage() for each in contenders}
        rounds = {each: functools.partial(measure, usage[each]) for each, measure in contenders.items()}
        rates = await in_turns(rounds, self.rounds)
        for each, costs in usage.items():
            print(f"  {each}: {costs}")
        print(ratio_line(name, *rates.values()) + (f" goal={goal:g}" if goal else ""))
        cpu = [statistics.median(costs.sender) for costs in usage.values()]
        print(ratio_line(f"{name}-cpu", *cpu) + (f" goal={cpu_goal:g} or less" if cpu_goal else ""), flush=True)

    async def against_sendall(self) -> None:
        """Compare sending large articles with a `sendall` loop."""
        articles = list(corpus.synthetic(self.large, LARGE))
        contenders = {
            "outfeed": functools.partial(drain_rate, articles, discarding),
            "sendall": functools.partial(sendall_rate, articles),
        }
        rates = await in_turns(contenders, self.rounds)
        print(f"{ratio_line('large', rates['outfeed'], rates['sendall'])} goal=0.8", flush=True)


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rows", nargs="*", default=[])
    parser.add_argument("--articles", type=int, default=60_000)
    parser.add_argument("--large", type=int, default=500)
    parser.add_argument("--backlog", type=int, default=1_000_000 if SCALE >= 10 else 100_000)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--window", type=int, default=1_000, help="unanswered articles of the NNTP sender")
    options = parser.parse_args()
    bench = Bench(options.articles, options.large, options.backlog, options.rounds, options.window)
    for name in options.rows or bench.rows:
        print(f"{name}, load of the machine {os.getloadavg()[0]:.1f}", flush=True)
        await bench.rows[name]()


if __name__ == "__main__":
    asyncio.run(main())
