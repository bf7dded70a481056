"""A peer flaps for a simulated day: no article is lost or settled twice, and no state grows."""

from collections import Counter, deque
from random import Random

import pytest
from structlog.testing import capture_logs

from forebay.outfeed.log.feed_log import FeedLog
from forebay.outfeed.masterfeed import FanOutPosition
from forebay.outfeed.peering.flow import PeerContext
from forebay.outfeed.peering.peer import Peer
from forebay.outfeed.sending.feed import Outcome
from forebay.runtime.tasks import Supervisor
from forebay.spill import Kind
from support.common.fake_clock import FakeClock, settle
from support.common.manifests import peer_options
from support.common.power_loss import PowerLossDisk
from support.outfeed.feed_logs import SETTINGS, close_log, record
from support.outfeed.peerfeed_harness import IDLE
from support.spill.memory_spool import MemoryRedis, MemorySpill

DAY = 24 * 3600
STEP = 10
"""Seconds between polls."""
WINDOW = 20
INITIAL_BACKOFF, MAX_BACKOFF = 2.0, 300.0
"""Reconnect backoff in seconds."""
QUEUE = 50
POISON = 400
"""One article in this many is a poison article."""
TRIES = 3


class CountingOutcomeLog:
    """An outcome log that counts."""

    def __init__(self) -> None:
        self.counts: Counter[str] = Counter()

    def add(self, peer, outcome, reason, tokens) -> None:
        self.counts[outcome] += len(tokens)


class FlappingSimulation:
    """A peer, the articles that come in for it, and the other end of its connections."""

    def __init__(self, seed: int) -> None:
        self.rng = Random(seed)
        self.clock = FakeClock()
        self.settled: Counter[bytes] = Counter()
        """The number of final replies per article."""
        self.has: set[bytes] = set()
        """Articles that the peer stored, even if its reply was lost."""
        self.failures: Counter[bytes] = Counter()
        self.in_flight: list = []
        self.offered = 0
        self.is_up = False
        self.flips = 0
        self.flip_at = 0.0
        self.tries: list[int] = []
        """The number of dial attempts in each outage."""

    async def start(self) -> None:
        options = peer_options(
            queue={"size": QUEUE},
            reconnect={"initial": f"{INITIAL_BACKOFF:g}s", "maximum": f"{MAX_BACKOFF:g}s"},
            backlog={"rotateBytes": "1KB"},
            deadLetter={"maxTries": TRIES},
        )
        self.disk = PowerLossDisk()
        self.log = FeedLog.open(self.disk, SETTINGS)
        self.number = await self.log.add_peer(options.uid)
        self.front = FanOutPosition(0)
        self.redis = MemoryRedis(self.clock)
        self.outcomes = CountingOutcomeLog()
        shared = PeerContext(self.log, self.front, None, self.outcomes, lambda: int(self.clock.wall() * 1000))
        self.peer = Peer(options, self.number, shared, MemorySpill(self.redis), self.clock)
        self.tasks = Supervisor(self.clock)
        self.peer.start(self.tasks)
        await settle(IDLE)

    async def close(self) -> None:
        await self.tasks.close()
        await close_log(self.log)

    async def offer(self, count: int) -> None:
        if count:
            first = await self.log.append([record(self.offered + n, 1 << self.number) for n in range(count)])
            self.offered += count
            self.front.head = self.log.head
            self.peer.feed.offer(self.log.read(first, count, self.number)[0])

    async def step(self, count: int, turns: int = 8) -> None:
        """Simulate one step in which `count` articles arrive."""
        self.clock.advance(STEP)
        if self.clock.now >= self.flip_at:
            self.flip()
        await self.offer(count)
        self.peer.poll()
        await settle(turns)
        self.serve_connections()
        await settle(turns)
        counters = self.peer.feed.counters
        assert counters.imbalance == 0
        assert len(self.peer.feed.queue) <= QUEUE + WINDOW

    def flip(self) -> None:
        self.is_up = not self.is_up
        self.flips += 1
        self.flip_at = self.clock.now + self.rng.choice([5, 20, 60, 300, 1500])
        if not self.is_up:
            self.tries.append(0)
            self.cut()

    def cut(self) -> None:
        """Break the connection after the peer has stored some of the in-flight articles."""
        self.has.update(token.message_id for token in self.in_flight[::2] if not is_poison(token))
        for pooled in self.peer.pool.open:
            if self.in_flight:
                pooled.requeue(self.in_flight)
                self.in_flight = []
            pooled.connection.end()

    def serve_connections(self) -> None:
        """Accept or refuse connections, take articles, and reply to some."""
        for pooled in [pooled for pooled in self.peer.pool._connections if not pooled.is_up]:
            if self.is_up:
                pooled.connection.open(WINDOW)
            else:
                self.tries[-1] += 1
                pooled.connection.end("cannot connect")
        for pooled in self.peer.pool.open:
            self.in_flight += pooled.take(WINDOW - len(self.in_flight))
            kept = len(self.in_flight) // 5
            done, self.in_flight = self.in_flight[kept:], self.in_flight[:kept]
            self.answer(pooled, done)

    def answer(self, pooled, tokens) -> None:
        answers = {outcome: [] for outcome in REPLIES}
        for token in tokens:
            answers[self.verdict(token)].append(token)
        failed = answers[Outcome.FAILED]
        if len(failed) < len(tokens):
            pooled.suspect(failed)
        for outcome, some in answers.items():
            if some:
                pooled.settle(outcome, some, REPLIES[outcome])
        for token in (*answers[Outcome.ACCEPTED], *answers[Outcome.REFUSED], *answers[Outcome.REJECTED]):
            self.settled[token.message_id] += 1
        self.has.update(token.message_id for token in answers[Outcome.ACCEPTED])
        self.failures.update(token.message_id for token in failed)

    def verdict(self, token) -> Outcome:
        if is_poison(token):
            return Outcome.FAILED
        if token.message_id in self.has:
            return Outcome.REFUSED
        return self.rng.choices(list(OUTCOME_WEIGHTS), list(OUTCOME_WEIGHTS.values()))[0]

    async def maintain_log(self) -> None:
        """Flush and maintain the log: hourly here, every few seconds in the service."""
        self.log.advance(self.number, self.peer.feed.checkpoint)
        await self.log.flush()
        await self.log.maintain()

    @property
    def sizes(self) -> dict[str, int]:
        """Sizes of what could grow: on Redis, on the disk, and in memory by the name of the attribute."""
        entries = [held for kind, held in self.peer.spool.streams.seen() if kind is not Kind.DEAD]
        return {
            "entries": sum(map(len, entries)),
            "files": len(self.disk.names()),
            **dict(containers(self.peer, "peer", set())),
        }


def containers(component, name, seen):
    """Yield the size of every container in a component, recursively."""
    if isinstance(component, list | dict | set | deque | bytearray):
        yield name, len(component)
    elif type(component).__module__.startswith("forebay.outfeed.") and id(component) not in seen:
        seen.add(id(component))
        slots = getattr(type(component), "__slots__", ())
        attributes = getattr(component, "__dict__", None) or {slot: getattr(component, slot) for slot in slots}
        for attribute, value in attributes.items():
            yield from containers(value, f"{name}.{attribute}", seen)


OUTCOME_WEIGHTS = {Outcome.ACCEPTED: 95, Outcome.DEFERRED: 2, Outcome.REJECTED: 2, Outcome.REFUSED: 1}
REPLIES = {
    Outcome.ACCEPTED: "239",
    Outcome.REFUSED: "438 seen",
    Outcome.REJECTED: "439 no",
    Outcome.DEFERRED: "431 later",
    Outcome.FAILED: "501 what?",
}


def is_poison(token) -> bool:
    return token.seq % POISON == POISON - 1


@pytest.fixture
async def day(fake_connections):
    day = FlappingSimulation(seed=10)
    await day.start()
    yield day
    await day.close()


async def drain(day) -> None:
    """Keep the peer up until its backlog is sent."""
    if not day.is_up:
        day.flip()
    day.flip_at = float("inf")
    for _ in range(3000):
        if not day.peer.feed.counters.owed:
            return
        await day.step(0)
    raise AssertionError(f"{day.peer.feed.counters} was owed for ever")


@pytest.mark.long("a simulation of a whole day")
async def test_peer_flapping_for_a_day_settles_every_article_once_without_leaks(day):
    sizes = []
    with capture_logs() as logs:
        for _ in range(24):
            for _ in range(3600 // STEP):
                await day.step(day.rng.choice([0, 0, 1, 2]))
            # Drain first, so that queued articles are not mistaken for leaks.
            await drain(day)
            await day.maintain_log()
            sizes.append(day.sizes)
            day.flip_at = day.clock.now
    counters = day.peer.feed.counters
    poison = day.offered // POISON
    assert day.flips > 100
    assert day.offered > 5000
    assert (counters.owed, counters.dropped.total(), counters.dead_lettered) == (0, 0, poison)
    assert counters.accepted + counters.refused + counters.rejected == day.offered - poison
    assert counters.refused > 20, "answers were lost with the connection"
    assert len(day.settled) == day.offered - poison
    assert set(day.settled.values()) == {1}
    assert set(day.failures.values()) == {TRIES}
    assert day.outcomes.counts["accepted"] == counters.accepted
    assert day.outcomes.counts["dead-lettered"] == poison
    # An outage of 1,500 s has waits of 2 + 4 + ... + 256 s, then 300 s each, less up to a quarter for jitter.
    assert max(day.tries) <= 14
    assert day.peer.feed.checkpoint == day.log.head - 1
    assert not day.peer.spool.streams.resend
    assert day.log.count_owed(day.number) == poison, "dead letters are kept"

    later = {name: max(table.get(name, 0) for table in sizes[2:]) for name in sizes[-1]}
    earlier = {name: max(table.get(name, 0) for table in sizes[:2]) for name in sizes[-1]}
    assert {name: (earlier[name], size) for name, size in later.items() if size > earlier[name] + 3} == {}
    assert later["entries"] == 0
    events = Counter(entry["event"] for entry in logs)
    assert events.keys() <= {
        "connection established",
        "connection closed",
        "first valid reply from peer",
        "articles dead-lettered",
    }, events
    assert len(logs) <= 3 * (day.flips + sum(day.tries)) + poison
