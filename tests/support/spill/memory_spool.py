"""In-memory spools that replace Redis in unit tests; the real spool is tested in tests/integration/spill.

A test creates one `MemoryRedis`, sets its fault flags, and gets spools from `MemorySpill`, as the service does.
"""

import asyncio
from collections.abc import Callable
from copy import deepcopy
from dataclasses import dataclass, field
from itertools import count

from forebay.spill import (
    Change,
    DeadLetter,
    Depth,
    Dropped,
    Durable,
    Entry,
    Kind,
    LeaseLostError,
    Promotion,
    SpillFullError,
    SpillMetrics,
    SpillUnavailableError,
    Spool,
    SpoolSettings,
    SpoolState,
    StateEvent,
)
from forebay.spill.durable import SyncRound
from forebay.spill.metrics import LossTracker
from forebay.spill.spool.dead_letters import decode
from forebay.spill.spool.metadata import ResendWindow
from forebay.spill.spool.spool import EntryBatch, LoadResult
from support.spill.compacting import Selector

AUDIT_BATCH_SIZE = 7
"""Entries per audit read; small, so that other operations interleave."""


@dataclass
class Stream:
    """A backlog or deferred segment."""

    opened: int
    entries: list[Entry] = field(default_factory=list)

    @property
    def bytes(self) -> int:
        return sum(len(entry.data) for entry in self.entries)


@dataclass
class Streams:
    """The Redis data of one owner. Entries before the resend checkpoint are discarded."""

    queues: dict[Kind, list[Stream]] = field(default_factory=lambda: {Kind.BACKLOG: [], Kind.DEFERRED: []})
    resend: Stream | None = None
    dead: list[Entry] = field(default_factory=list)
    dropped_streams: list[Dropped] = field(default_factory=list)
    """Entries dropped by compactions."""
    lease: object = None

    def all(self) -> list[tuple[Kind, Stream]]:
        """Return all streams with their kinds."""
        resend = [(Kind.RESEND, self.resend)] if self.resend else []
        queues = [(kind, stream) for kind, queue in self.queues.items() for stream in queue]
        return [*resend, *queues, (Kind.DEAD, Stream(0, self.dead))]

    def seen(self) -> list[tuple[Kind, list[Entry]]]:
        """Return the kind and entries of each stream."""
        return [(kind, stream.entries) for kind, stream in self.all()]

    def state(self) -> SpoolState:
        backlog, deferred = self.queues[Kind.BACKLOG], self.queues[Kind.DEFERRED]
        resend = [self.resend] if self.resend else []
        streams = [*resend, *backlog, *deferred]
        return SpoolState(
            backlog=_depth(backlog),
            deferred=_depth(deferred),
            resend=_depth(resend),
            dead=_depth([Stream(0, self.dead)]),
            oldest_backlog=min((stream.opened for stream in backlog), default=None),
            oldest_deferred=min((stream.opened for stream in deferred), default=None),
            oldest_resend=min((stream.opened for stream in resend), default=None),
            generation=0,
            segments=len(streams),
            dropped_streams=len(self.dropped_streams),
        )


class MemoryRedis:
    """A fake server that gets a new run ID at each restart. `clock` is a `FakeClock`."""

    def __init__(self, clock) -> None:
        self.clock = clock
        self.unavailable = False
        """Whether the server is unreachable."""
        self.room: int | None = None
        """Remaining capacity in entries; None for unlimited."""
        self.packed = False
        """Whether resend streams behave as packed ones, whose entries need room to move."""
        self.lazy = False
        """Whether appends become durable only after `sync`."""
        self.mute = 0
        """Number of upcoming commands that run but whose replies are lost."""
        self.owners: dict[str, Streams] = {}
        self.compactions = 0
        self._runs = count(1)
        self._ids = count(1)
        self._start()

    def _start(self) -> None:
        self.run_id = f"run-{next(self._runs)}"
        self._synced = deepcopy(self.owners)
        self._round = SyncRound(self.run_id)

    def sync(self) -> None:
        """Make all appends durable."""
        self._synced = deepcopy(self.owners)
        done, self._round = self._round, SyncRound(self.run_id)
        done.over.set()

    def fail_sync(self) -> None:
        """Fail the pending sync while Redis keeps running, leaving durability unknown."""
        failed, self._round = self._round, SyncRound(self.run_id)
        failed.fail(SpillUnavailableError("not known to be on disk"))

    def restart(self, *, lost: str = "nothing") -> None:
        """Restart the server; `lost` is "nothing", "unsynced" or "everything"."""
        if lost == "unsynced":
            self.owners = self._synced
        elif lost == "everything":
            self.owners = {}
        ended = self._round
        self._start()
        for streams in self.owners.values():
            streams.lease = None
        ended.fail(SpillUnavailableError("Redis was restarted"))

    def durable(self) -> Durable:
        """Return a durability handle for the latest append."""
        if not self.lazy:
            self._synced = deepcopy(self.owners)
            return Durable()
        self._round.markers.add("all")
        return Durable(self._round, "all")

    def compact(self, owner: str, choose: Selector) -> None:
        """Merge all closed streams of each kind without coordination, as a job does."""
        streams = self.owners[owner]
        for kind, queue in streams.queues.items():
            closed = queue[:-1]
            if not closed:
                continue
            choice = choose([entry for stream in closed for entry in stream.entries])
            for stream in closed:
                stream.entries = []
            self.compactions += 1
            opened = [stream.opened for stream in closed]
            output = Stream(max(opened) if kind is Kind.DEFERRED else min(opened), list(choice.kept))
            queue[:-1] = [output] if choice.kept else []
            streams.dropped_streams += [
                Dropped(reason, [entry.data for entry in entries], kind)
                for reason, entries in (("duplicate", choice.duplicates), ("limit-age", choice.expired))
                if entries
            ]

    def now(self) -> int:
        return int(self.clock.wall() * 1000)

    def entry(self, data: bytes) -> Entry:
        return Entry(b"%d-%d" % (self.now(), next(self._ids)), data)

    def reach(self) -> None:
        if self.unavailable:
            raise SpillUnavailableError("Redis is away")

    def take(self, wanted: int) -> int:
        """Reserve capacity and return the number of entries accepted."""
        if self.room is None:
            return wanted
        taken = min(wanted, self.room)
        self.room -= taken
        return taken

    def answer(self) -> None:
        if self.mute:
            self.mute -= 1
            raise SpillUnavailableError("the answer of Redis was lost")


class MemorySpool:
    """A fake `forebay.spill.Spool`."""

    append_backlog = Spool.append_backlog
    read_backlog = Spool.read_backlog

    def __init__(self, owner: str, redis: MemoryRedis, settings: SpoolSettings) -> None:
        self.owner = owner
        self.settings = settings
        self.redis = redis
        self.commands: list[str] = []
        """Names of all attempted commands."""
        self.purged = False
        self.epoch = 0
        self._lease: object = object()
        self._window = ResendWindow()
        self._reported = 0
        self._lock = asyncio.Lock()

    @property
    def streams(self) -> Streams:
        """This owner's data in Redis."""
        return self.redis.owners.get(self.owner) or Streams()

    @property
    def state(self) -> SpoolState:
        return self.streams.state()

    @property
    def unread(self) -> int:
        state = self.state
        return state.backlog.entries + state.resend.entries - self._window.uncheckpointed

    @property
    def held(self) -> bool:
        return self.streams.lease is self._lease

    def lose_lease(self) -> None:
        """Simulate a takeover by another process."""
        self.streams.lease = object()

    async def load(self) -> LoadResult:
        async with self._lock:
            self.commands.append("load")
            await asyncio.sleep(0)
            self.redis.reach()
            fresh = self.owner not in self.redis.owners
            self._lease = self.redis.owners.setdefault(self.owner, Streams()).lease = object()
            self._window = ResendWindow()
            self._reported = 0
            self.redis.answer()
            return LoadResult(self.state, fresh, self.redis.run_id)

    async def release(self) -> None:
        def release() -> None:
            self._checkpoint()
            self.streams.lease = None

        await self._run("release", release)

    async def verify(self) -> None:
        await self._run("verify", lambda: None)

    async def append(self, kind: Kind, entries) -> Durable:
        return await self._run("append", lambda: self._append(kind, entries))

    async def promote(self, min_deferred_age: float) -> Promotion:
        return await self._run("promote", lambda: self._promote(min_deferred_age))

    async def read(self, count: int) -> list[Entry]:
        return await self._run("read", lambda: self._read(count))

    def ack(self, entry_ids) -> None:
        self._window.settle(entry_ids)

    async def checkpoint(self) -> Durable:
        def checkpoint() -> Durable:
            self._checkpoint()
            return self.redis.durable()

        return await self._run("checkpoint", checkpoint)

    async def defer(self, entries) -> Durable:
        def defer() -> Durable:
            self._check_move()
            for entry_id, data in entries:
                if self._remove_outstanding(entry_id):
                    self._put(Kind.DEFERRED, data)
            self._finish()
            return self.redis.durable()

        return await self._run("defer", defer)

    async def dead_letter(self, letters, *, force: bool = False) -> Durable:
        return await self._run("dead_letter", lambda: self._dead_letter(letters, force))

    async def dead_letters(self, count: int, after: bytes | None = None) -> list[DeadLetter]:
        def dead_letters() -> list[DeadLetter]:
            dead = self.streams.dead
            start = next((index for index, entry in enumerate(dead, 1) if entry.id == after), 0)
            return [decode(*entry) for entry in dead[start : start + count]]

        return await self._run("dead_letters", dead_letters)

    async def replay(self, letters) -> int:
        def replay() -> int:
            present = {entry.id for entry in self.streams.dead}
            chosen = [(entry_id, data) for entry_id, data in letters if entry_id in present]
            removed = {entry_id for entry_id, _ in chosen}
            self.streams.dead = [entry for entry in self.streams.dead if entry.id not in removed]
            for _, data in chosen:
                self._put(Kind.BACKLOG, data)
            return len(chosen)

        return await self._run("replay", replay)

    async def discard_dead_letters(self, entry_ids) -> None:
        def discard() -> None:
            self.streams.dead = [entry for entry in self.streams.dead if entry.id not in entry_ids]

        await self._run("discard_dead_letters", discard)

    async def enforce(self, count: int = 1000) -> Dropped | None:
        return await self._run("enforce", lambda: self._enforce(count))

    async def trim(self, choose: Callable[[list[bytes]], int], count: int = 1000) -> Dropped | None:
        def trim() -> Dropped | None:
            streams = sorted((_age(entries[0]), entries[:count]) for _, entries in self._droppable() if entries)
            for _, entries in streams:
                if chosen := entries[: choose([entry.data for entry in entries])]:
                    return Dropped("limit-bytes", *self._drop(count, chosen.__contains__, None))
            return None

        return await self._run("trim", trim)

    async def refresh(self) -> None:
        """This fake has no cached metadata."""

    async def dropped(self, count: int = 1000) -> Dropped | None:
        def dropped() -> Dropped | None:
            dropped_streams = self.streams.dropped_streams[self._reported : self._reported + 1]
            self._reported += len(dropped_streams)
            return dropped_streams[0] if dropped_streams else None

        return await self._run("dropped", dropped)

    async def forget_dropped(self) -> None:
        def forget_dropped() -> None:
            del self.streams.dropped_streams[: self._reported]
            self._reported = 0

        await self._run("forget_dropped", forget_dropped)

    async def iterate(self, count: int = AUDIT_BATCH_SIZE):
        compactions = -1
        while compactions != self.redis.compactions:
            compactions = self.redis.compactions
            for kind, stream in await self._run("iterate", self.streams.all):
                index = 0
                while entries := stream.entries[index : index + count]:
                    index += count
                    await asyncio.sleep(0)
                    self._require()
                    yield EntryBatch(kind, entries)

    async def purge(self) -> None:
        def purge() -> None:
            del self.redis.owners[self.owner]
            self.purged = True

        await self._run("purge", purge)

    clear = purge

    async def _run[T](self, name: str, command: Callable[[], T]) -> T:
        async with self._lock:
            self.commands.append(name)
            await asyncio.sleep(0)
            self._require()
            answer = command()
            try:
                self.redis.answer()
            except SpillUnavailableError:
                self._align()
                raise
            return answer

    def _require(self) -> None:
        self.redis.reach()
        if self.streams.lease is not self._lease:
            raise LeaseLostError(f"{self.owner} has another holder")

    def _align(self) -> None:
        """Align the read window with the resend stream, as the client does after a lost reply."""
        resend = self.streams.resend
        if resend is None:
            self._window = ResendWindow()
        else:
            self._window.align(None, [entry.id for entry in resend.entries])

    def _append(self, kind: Kind, entries, *, force: bool = False) -> Durable:
        taken = len(entries) if force else self.redis.take(len(entries))
        for data in entries[:taken]:
            self._put(kind, data)
        if taken < len(entries):
            raise SpillFullError("Redis is full", taken, self.redis.durable())
        return self.redis.durable()

    def _put(self, kind: Kind, data: bytes) -> None:
        if kind is Kind.DEAD:
            self.streams.dead.append(self.redis.entry(data))
            return
        queue, now, settings = self.streams.queues[kind], self.redis.now(), self.settings
        full = queue and queue[-1].bytes >= settings.rotate_bytes
        if not queue or (full and now - queue[-1].opened >= settings.rotate_age * 1000):
            queue.append(Stream(now))
        queue[-1].entries.append(self.redis.entry(data))

    def _promote(self, min_deferred_age: float) -> Promotion:
        self._checkpoint()
        streams = self.streams
        queue = streams.queues[Kind.BACKLOG] or streams.queues[Kind.DEFERRED]
        if streams.resend or not queue:
            return Promotion(done=False)
        wait = queue[0].opened / 1000 + min_deferred_age - self.redis.clock.wall()
        if queue is streams.queues[Kind.DEFERRED] and wait > 0:
            return Promotion(done=False, wait=wait)
        recalled = len(queue[0].entries) if queue is streams.queues[Kind.DEFERRED] else 0
        streams.resend = queue.pop(0)
        self._window = ResendWindow()
        return Promotion(done=True, recalled=recalled)

    def _read(self, count: int) -> list[Entry]:
        self._checkpoint()
        resend = self.streams.resend
        if resend is None:
            return []
        ids = [entry.id for entry in resend.entries]
        start = ids.index(self._window.cursor) + 1 if self._window.cursor in ids else 0
        entries = resend.entries[start : start + count]
        self._window.add(entries)
        return entries

    def _checkpoint(self) -> None:
        passed, resend = self._window.next_checkpoint(), self.streams.resend
        if passed is None or resend is None:
            return
        present = [entry.id for entry in resend.entries]
        removed = set(self._settled(passed.checkpoint)).intersection(present)
        resend.entries = [entry for entry in resend.entries if entry.id not in removed]
        self._window.move(passed.checkpoint)
        self._finish()

    def _settled(self, checkpoint: bytes) -> list[bytes]:
        order = list(self._window._order)
        return order[: order.index(checkpoint) + 1]

    def _remove_outstanding(self, entry_id: bytes) -> bool:
        """Remove an outstanding entry from the resend stream."""
        resend = self.streams.resend
        if entry_id not in self._window or resend is None:
            return False
        before = len(resend.entries)
        resend.entries = [entry for entry in resend.entries if entry.id != entry_id]
        self._window.remove([entry_id])
        return len(resend.entries) < before

    def _finish(self) -> None:
        """Delete the resend stream if it is empty."""
        if self.streams.resend and not self.streams.resend.entries:
            self.streams.resend = None
            self._window = ResendWindow()

    def _check_move(self) -> None:
        if self.redis.packed and self.redis.room == 0:
            raise SpillFullError("OOM command not allowed when used memory > 'maxmemory'")

    def _dead_letter(self, letters, force: bool) -> Durable:
        if not force and any(letter.id for letter in letters):
            self._check_move()
        for letter in letters:
            if letter.id and self._remove_outstanding(letter.id):
                self._put(Kind.DEAD, letter.encode())
        self._finish()
        return self._append(Kind.DEAD, [letter.encode() for letter in letters if not letter.id], force=force)

    def _enforce(self, count: int) -> Dropped | None:
        settings = self.settings
        depth = sum((Depth(len(e), sum(len(x.data) for x in e)) for k, e in self._droppable()), Depth())
        if settings.limit_bytes is not None:
            state = self.state
            excess = (state.backlog + state.deferred + state.resend).bytes - settings.limit_bytes
            if excess > 0 and (dropped := self._drop(min(count, depth.entries - 1), lambda entry: True, excess)):
                return Dropped("limit-bytes", *dropped)
        if settings.limit_age is not None:
            before = self.redis.now() - round(settings.limit_age * 1000)
            if dropped := self._drop(count, lambda entry: int(entry.id.split(b"-")[0]) < before, None):
                return Dropped("limit-age", *dropped)
        return None

    def _droppable(self) -> list[tuple[Kind, list[Entry]]]:
        """Return the entries of each stream, except those already read from the resend stream."""
        return [
            (kind, [entry for entry in entries if entry.id not in self._window])
            for kind, entries in self.streams.seen()
            if kind is not Kind.DEAD
        ]

    def _drop(
        self, max_entries: int, old: Callable[[Entry], bool], target_bytes: int | None
    ) -> tuple[list[bytes], Kind] | None:
        """Drop entries only from the kind that has the oldest entry."""
        entries = [(_age(entry), kind, entry) for kind, entries in self._droppable() for entry in entries if old(entry)]
        if not entries or max_entries < 1:
            return None
        kind = min(entries)[1]
        chosen: list[Entry] = []
        for _, _, entry in sorted(item for item in entries if item[1] is kind):
            if len(chosen) >= max_entries or (
                target_bytes is not None and sum(len(e.data) for e in chosen) >= target_bytes
            ):
                break
            chosen.append(entry)
        removed = {entry.id for entry in chosen}
        for queue in self.streams.queues.values():
            for stream in queue:
                stream.entries = [entry for entry in stream.entries if entry.id not in removed]
            queue[:] = [stream for stream in queue if stream.entries]
        if self.streams.resend:
            self.streams.resend.entries = [e for e in self.streams.resend.entries if e.id not in removed]
            self._finish()
        return [entry.data for entry in chosen], kind


def _age(entry: Entry) -> tuple[int, ...]:
    return tuple(map(int, entry.id.split(b"-")))


class MemorySpill:
    """A fake `forebay.spill.Spill`."""

    def __init__(self, redis: MemoryRedis) -> None:
        self.redis = redis
        self.metrics = SpillMetrics()
        self.losses = LossTracker()
        self.warnings: dict[str, str] = {}
        self._spools: dict[str, MemorySpool] = {}
        self._listeners: list[Callable[[StateEvent], None]] = []

    @property
    def available(self) -> bool:
        return not self.redis.unavailable

    @property
    def problem(self) -> str:
        return "Redis is away" if self.redis.unavailable else ""

    @property
    def full(self) -> bool:
        return self.redis.room == 0

    refusing = full
    usage = None

    @property
    def write_problem(self) -> str:
        return self.refusal("")

    def refusal(self, owner: str) -> str:
        return "Redis is full" if self.full else ""

    def memory_by_owner(self) -> dict[str, int]:
        return {owner: spool.state.total.bytes for owner, spool in self._spools.items()}

    def spool(self, owner: str, settings: SpoolSettings | None = None) -> MemorySpool:
        spool = self._spools.get(owner)
        if spool is None:
            spool = self._spools[owner] = MemorySpool(owner, self.redis, settings or SpoolSettings())
        elif settings:
            spool.settings = settings
        return spool

    async def owners(self) -> list[str]:
        await asyncio.sleep(0)
        self.redis.reach()
        return sorted(self.redis.owners)

    async def ready(self) -> None:
        self.redis.reach()

    def on_lease_lost(self, listener: Callable[[], None]) -> None:
        """This fake does not watch leases."""

    def on_state(self, listener: Callable[[StateEvent], None]) -> None:
        self._listeners.append(listener)

    def notify(self, change: Change, *, reason: str = "") -> None:
        """Notify the listeners of a state change."""
        for listener in self._listeners:
            listener(StateEvent(change, "memory:0", reason))


def _depth(streams: list[Stream]) -> Depth:
    return sum((Depth(len(stream.entries), stream.bytes) for stream in streams), Depth())
