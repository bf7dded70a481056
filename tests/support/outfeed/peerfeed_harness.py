"""One peerfeed with its backlog and spool supervisor, over a real feed log and an in-memory disk and spool.

The test acts as the masterfeed and the connection pool: it offers, takes, settles and requeues.
"""

import asyncio
from types import SimpleNamespace

from forebay.outfeed.article_ref import decode
from forebay.outfeed.log.feed_log import FeedLog
from forebay.outfeed.masterfeed import FanOutPosition
from forebay.outfeed.peering.backlog import DeferralBackoff, PeerBacklog
from forebay.outfeed.peering.flow import FlowSettings, PeerContext
from forebay.outfeed.peering.peer_queue import PeerQueue
from forebay.outfeed.peering.peerfeed import Peerfeed
from forebay.outfeed.peering.poison import DeadLetterPolicy, DisconnectTracker, PoisonDetector
from forebay.outfeed.peering.spool_supervisor import SpoolSupervisor
from forebay.outfeed.sending.feed import Outcome
from forebay.spill import Entry, Kind, SpillFullError, Spool, SpoolSettings
from forebay.spill.spool.dead_letters import decode as decode_letter
from support.common.fake_clock import FakeClock, settle
from support.common.power_loss import PowerLossDisk
from support.outfeed.feed_logs import SETTINGS, close_log, record
from support.spill.memory_spool import MemoryRedis, MemorySpool

MIN_DEFERRED_AGE = 30.0
SMALL = SpoolSettings(rotate_bytes=200, rotate_age=0)
IDLE = 300
"""Event loop iterations after which all tasks are idle."""


class FakeConnectionPool:
    """A connection pool whose state the test controls."""

    def __init__(self) -> None:
        self.is_up = False
        self.disconnects = DisconnectTracker()
        self.wakes = 0
        self.wants = 0
        self.polled: list[int] = []
        self.failures: list[str] = []

    def wake(self) -> None:
        self.wakes += 1

    def connect_if_needed(self) -> None:
        self.wants += 1

    def poll(self, waiting: int, fullness: float) -> None:
        self.polled.append(waiting)

    def fail(self, reason: str) -> None:
        self.failures.append(reason)


class MemoryOutcomeLog:
    """An outcome log in memory."""

    def __init__(self) -> None:
        self.lines: list[tuple[str, str, list[int]]] = []

    def add(self, peer, outcome, reason, tokens) -> None:
        self.lines.append((outcome, reason, [token.seq for token in tokens]))


class PeerfeedHarness:
    """`start` opens the log and starts the tasks; `stop` shuts down cleanly; `crash` simulates a power loss."""

    name = "peer"
    uid = "uid-1"

    def __init__(
        self,
        *,
        size: int = 8,
        limits: DeadLetterPolicy | None = None,
        flow: FlowSettings | None = None,
        deferral: DeferralBackoff | None = None,
    ) -> None:
        self.clock = FakeClock()
        self.redis = MemoryRedis(self.clock)
        self.disk = PowerLossDisk()
        self.size = size
        self.limits = limits or DeadLetterPolicy(failures=2)
        self.flow = flow or FlowSettings()
        self.deferral = deferral or DeferralBackoff(MIN_DEFERRED_AGE)
        self.message_ids: dict[int, bytes] = {}
        """The message-id of every offered article, by seq."""

    async def start(self, *, tasks: bool = True, spool: Spool | None = None) -> None:
        self.log = FeedLog.open(self.disk, SETTINGS)
        self.number = await self.log.add_peer(self.uid)
        self.front = FanOutPosition(self.log.head)
        self.outcomes = MemoryOutcomeLog()
        shared = PeerContext(self.log, self.front, None, self.outcomes, self.now)
        poison = PoisonDetector(self.limits)
        self.feed = Peerfeed(self.name, self.uid, self.number, PeerQueue(self.size, 0.5), poison, shared, self.flow)
        self.pool = self.feed.pool = FakeConnectionPool()
        self.spool = spool or MemorySpool(self.uid, self.redis, SMALL)
        self.backlog = self.feed.backlog = PeerBacklog(self.feed, self.spool, self.deferral, self.now)
        self.supervisor = SpoolSupervisor(self.feed, self.backlog, self.log)
        self.options = SimpleNamespace(name=self.name, uid=self.uid)
        self.in_flight = {}
        self.tasks = []
        if tasks:
            loop = asyncio.get_running_loop()
            self.tasks = [loop.create_task(self.feed.follow()), loop.create_task(self.supervisor.run())]
            self.feed.poll()

    def now(self) -> int:
        return int(self.clock.wall() * 1000)

    async def run_until_idle(self, turns: int = IDLE) -> None:
        """Let the tasks run; one that crashed raises here."""
        await settle(turns)
        for task in self.tasks:
            if task.done():
                task.result()

    # The masterfeed

    async def offer(self, count: int = 1, *, ours: bool = True) -> list[int]:
        """Log articles, fan them out and return their seqs. With `ours=False` they go to another peer."""
        bits = 1 << self.number if ours else 1 << 9
        await self.write(count, bits)
        return self.fan_out()

    async def write(self, count: int, bits: int | None = None) -> None:
        """Log articles; `fan_out` comes later."""
        peers = 1 << self.number if bits is None else bits
        records = [record(len(self.message_ids) + number, peers) for number in range(count)]
        first = await self.log.append(records)
        self.message_ids.update((seq, record.message_id) for seq, record in enumerate(records, first))

    def fan_out(self) -> list[int]:
        """Fan out the logged articles."""
        tokens, _ = self.log.read(self.front.head, 10_000, self.number)
        self.front.head = self.log.head
        if tokens:
            self.feed.offer(tokens)
        return [token.seq for token in tokens]

    def withdraw(self, seqs: list[int]) -> None:
        """Withdraw articles, as the service does."""
        self.feed.withdrawals.add(self.log.release(self.number, self.log.read_each(self.number, seqs)))
        self.feed.withdrawals.settle()

    # The connection pool

    def up(self) -> None:
        if not self.pool.is_up:
            self.pool.is_up = True
            self.feed.connected()

    def down(self) -> None:
        """Drop the last connection, and requeue its in-flight articles in order."""
        if self.pool.is_up:
            self.requeue()
            self.pool.is_up = False
            self.feed.disconnected()

    def take(self, limit: int = 1000) -> list[int]:
        """Take articles to send, and return their seqs."""
        tokens = self.feed.take(limit)
        for token in tokens:
            assert token.seq not in self.in_flight, f"{token.seq} was taken twice"
            assert self.feed.needs(token.seq), f"{token.seq} was taken after its release"
            self.in_flight[token.seq] = token
        return [token.seq for token in tokens]

    def settle(self, outcome: Outcome, seqs=None, reply: str = "") -> None:
        """Settle `seqs`, or all in-flight articles."""
        chosen = list(self.in_flight) if seqs is None else seqs
        if chosen:
            self.feed.settle(outcome, [self.in_flight.pop(seq) for seq in chosen], reply)

    def requeue(self, seqs=None) -> None:
        chosen = list(self.in_flight) if seqs is None else seqs
        if chosen:
            self.feed.requeue([self.in_flight.pop(seq) for seq in chosen])

    async def send_all(self) -> list[int]:
        """Take and accept articles until none is left, and return their seqs in order."""
        sent: list[int] = []
        self.up()
        while True:
            await self.run_until_idle()
            taken = self.take()
            if not taken:
                return sent
            sent += taken
            self.settle(Outcome.ACCEPTED)

    # Redis

    def on_redis_available(self) -> None:
        """Make Redis available again."""
        self.redis.unavailable = False
        self.redis.room = None
        if isinstance(self.backlog.error, SpillFullError):
            self.backlog.error = None
        self.supervisor.on_redis_available()
        self.backlog.wake()

    def spilled(self, *kinds: Kind) -> list[int]:
        """Return the seqs on Redis, in order."""
        found = []
        for kind, entries in self.spool.streams.seen():
            if not kinds or kind in kinds:
                found += [seq_of(kind, entry) for entry in entries]
        return found

    def dropped_streams(self) -> list[int]:
        """Return the seqs that compactions dropped and that are still recorded in Redis."""
        return [decode(data).seq for dropped in self.spool.streams.dropped_streams for data in dropped.entries]

    # The process

    async def flush(self) -> list[bytes]:
        """Write releases and the checkpoint, as the article storage does."""
        self.log.advance(self.number, self.feed.checkpoint)
        return await self.log.flush()

    async def stop(self) -> list[bytes]:
        """Shut down cleanly."""
        self.down()
        if self.backlog.writable:
            self.feed.queue.spill_all()
            self.backlog.wake()
            await self.run_until_idle()
            self.redis.sync()
            self.backlog.wake()
            await self.run_until_idle()
        await self._end_tasks()
        if self.backlog.writable:
            await self.spool.release()
        self.log.advance(self.number, self.feed.checkpoint)
        return await self.log.close()

    async def crash(self) -> None:
        """Discard unsynced data; `start` recovers from the rest."""
        self.disk = self.disk.after_power_loss()
        await self._end_tasks()
        await close_log(self.log)

    async def close(self) -> None:
        """Clean up after a test."""
        await self._end_tasks()
        await close_log(self.log)

    async def _end_tasks(self) -> None:
        for task in self.tasks:
            task.cancel()
        await asyncio.gather(*self.tasks, return_exceptions=True)
        self.tasks = []


def seq_of(kind: Kind, entry: Entry) -> int:
    """Return the seq of an entry."""
    return decode(decode_letter(*entry).data if kind is Kind.DEAD else entry.data).seq
