"""A persistent schedule in Redis: values by key and due time, stored as a sorted set and a hash."""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Mapping, Sequence
from itertools import chain, islice
from typing import NamedTuple, Protocol, TypeVar

from redis.exceptions import ResponseError

from forebay.spill.errors import SpillAnswerError, SpillFullError, SpillReserveError
from forebay.spill.lease import LeaseHolder
from forebay.spill.redis import scripts
from forebay.spill.redis.replies import Reply, hash_fields
from forebay.spill.redis.scripts import BATCH_ENTRIES, Argument, Command, Script
from forebay.spill.redis.session import Channel
from forebay.spill.redis.slot_router import BatchResult, check_replies, translate_reply
from forebay.spill.spool.context import SpoolHost
from forebay.spill.spool.footprint import PackingState
from forebay.util.aliases import former_attribute, renamed

T = TypeVar("T")
ROW_OVERHEAD = 170
"""Bytes of a row besides its value, with two copies of a short key: about 140 in Valkey 9, and 200 in Redis 7."""


class Row(NamedTuple):
    """One scheduled value."""

    key: bytes
    """Unique within the timetable."""
    at: int
    """Due time in microseconds since the epoch."""
    value: bytes


class PackingCounts(NamedTuple):
    """What jobs have done to a timetable of batches. Each is a field of `meta`, with the prefix `packed:`."""

    replaced: int = 0
    """Memory of all batches that were ever packed."""
    added: int = 0
    """Memory of all blocks that were ever written."""
    folded: int = 0
    """Number of rows that the present blocks save, so that a lost block is counted like its batches."""
    examined: int = 0
    """The position up to which the remaining batches do not shrink."""

    @classmethod
    def parse(cls, fields: Mapping[bytes, bytes]) -> "PackingCounts":
        """Read the fields of `meta`. Raises `SpillAnswerError`."""
        try:
            return cls(*(int(fields.get(b"packed:" + name.encode(), 0)) for name in cls._fields))
        except ValueError as error:
            raise SpillAnswerError(f"the timetable's meta hash is damaged: {error!r}") from error


class PackableRows(Protocol):
    """The rows of a timetable that jobs may pack, as their owner measures them."""

    @property
    def memory(self) -> int:
        """Approximate bytes of Redis' memory that they take."""

    @property
    def packing_state(self) -> PackingState:
        """The memory that a job could pack, and that jobs have saved."""


class Timetable:
    """The schedule of one owner. Get it from `Spill.timetable`, and call `load` first.

    Operations run one at a time. Each can raise `SpillUnavailableError`, `SpillCheckError` or `LeaseLostError` (call
    `load` again).
    """

    tenure = former_attribute("lease_holder")

    @renamed(tenure="lease_holder")
    def __init__(self, owner: str, lease_holder: LeaseHolder, host: SpoolHost) -> None:
        self.owner = owner
        self.lease_holder = lease_holder
        self.missing = 0
        """Rows that the last `load` found deleted from outside."""
        self.value_bytes: Callable[[int], int] = lambda _: 0
        """Returns the approximate size of all values, given the number of rows. Set by the owner, which knows them."""
        self.contents: PackableRows | None = None
        """Set instead of `value_bytes` by an owner that allows packing."""
        self.memory_limit: Callable[[], int] = lambda: 0
        """Returns the limit that the owner applies to `memory`, or 0."""
        self.packing = PackingCounts()
        """The counts at the last load or verification."""
        self.on_packed: Callable[[], None] = lambda: None
        """Called when a verification finds that `packing` has changed."""
        self._rows = 0
        """Number of rows. Between two verifications, a replaced row counts again."""
        self._host = host
        self._lock = asyncio.Lock()

    @property
    def memory(self) -> int:
        """Approximate bytes of Redis' memory that the timetable takes."""
        if self.contents:
            return self.contents.memory
        return self._rows * ROW_OVERHEAD + self.value_bytes(self._rows)

    @property
    def packing_state(self) -> PackingState:
        """The memory that a compaction could pack, and that compactions have saved."""
        return self.contents.packing_state if self.contents else PackingState(0, 0)

    @property
    def packable_bytes(self) -> int:
        """The size that a compaction's threshold is compared with."""
        return self.packing_state.packable

    async def load(self) -> None:
        """Acquire the lease, waiting for another holder's lease to expire."""
        async with self._lock:
            await self._host.register(self.owner)
            self.packing = PackingCounts.parse(hash_fields(await self.lease_holder.acquire()))
            # Redis may have lost its data during that wait.
            await self._host.register(self.owner)
            commands = [self._call(scripts.TIMETABLE_REPAIR, ()), ("ZCARD", self.lease_holder.keys.times)]
            (_, self.missing), self._rows = check_replies(await self.lease_holder.run(commands))

    async def allow_packing(self, folded: int) -> None:
        """Let jobs pack the rows until the lease ends; see `batch_rows`. `folded` corrects that count of `packing`."""
        await self._run(self._call(scripts.TIMETABLE_DECLARE, [self._host.label(self.owner), folded]))

    async def verify(self) -> None:
        """Void the lease if Redis has lost any of the timetable. The client calls this periodically."""
        keys = self.lease_holder.keys
        async with self._lock:
            commands = [
                ("HGET", keys.meta, "rows"),
                ("ZCARD", keys.times),
                ("HLEN", keys.values),
                ("HGETALL", keys.meta),
            ]
            rows, times, values, meta = check_replies(await self.lease_holder.run(commands))
            self.lease_holder.confirm(meta)
            self._rows = times
            fields = hash_fields(meta)
            # The counts cannot be compared if a job has packed rows between the commands.
            if rows == fields.get(b"rows") and not times == values == int(rows or 0):
                self.lease_holder.invalidate()
            if (packing := PackingCounts.parse(fields)) != self.packing:
                self.packing = packing
                self.on_packed()

    async def rows(self, count: int = BATCH_ENTRIES) -> AsyncIterator[list[Row]]:
        """Yield all rows, earliest first, in lists of at most `count`. Do not modify the timetable meanwhile."""
        keys, start = self.lease_holder.keys, 0
        while True:
            reply = await self._run(("ZRANGE", keys.times, start, start + count - 1, "WITHSCORES"))
            scored = list(zip(reply[::2], map(_parse_score, reply[1::2]), strict=True))
            if not scored:
                return
            values = await self._run(("HMGET", keys.values, *reply[::2]))
            yield [Row(key, at, value) for (key, at), value in zip(scored, values, strict=True) if value is not None]
            start += count

    async def keys(self, first: int, last: int | None, count: int) -> list[bytes]:
        """Return the keys of the earliest `count` or fewer rows with a time from `first` to `last`, if any."""
        end = "+inf" if last is None else last
        return list(await self._run(("ZRANGE", self.lease_holder.keys.times, first, end, "BYSCORE", "LIMIT", 0, count)))

    async def values(self, keys: Sequence[bytes]) -> list[bytes | None]:
        """Return the value of each key, or None if it has no row."""
        return list(await self._run(("HMGET", self.lease_holder.keys.values, *keys))) if keys else []

    async def change(self, put: Iterable[Row], struck: Iterable[bytes], *, force: bool = False) -> None:
        """Insert or replace the rows in `put`, and delete the keys in `struck`. No key may be in both.

        Raises `SpillFullError` if Redis is full. All deletions, and possibly some insertions, have then been applied.
        With `force`, a full Redis takes the rows too; use it only for rows that replace other data.
        """
        rows, keys = list(put), list(struck)
        nbytes = 0 if force else sum(len(row.value) + ROW_OVERHEAD for row in rows)
        async with self._lock:
            try:
                async with self._host.admit(self.lease_holder.keys, lambda: self.memory, nbytes):
                    await self._change(rows, keys, force)
            except SpillReserveError:
                await self._change([], keys, force)
                raise

    async def _change(self, put: list[Row], struck: list[bytes], force: bool) -> None:
        script = scripts.TIMETABLE_PUT_FORCED if force else scripts.TIMETABLE_PUT
        commands = [self._call(scripts.TIMETABLE_STRIKE, part) for part in _chunks(struck)]
        commands += [self._call(script, _flatten(part)) for part in _chunks(put)]
        if commands:
            self._check(await self.lease_holder.run(commands, Channel.APPEND))
            self._rows = max(0, self._rows + len(put) - len(struck))

    async def exchange(self, struck: Sequence[bytes], put: Sequence[Row]) -> bool:
        """Atomically delete rows and store others, also in a full Redis. If a key has no row, only return False."""
        async with self._lock:
            command = self._call(scripts.TIMETABLE_EXCHANGE, [len(struck), *struck, *_flatten(put)])
            result = await self.lease_holder.run([command], Channel.APPEND)
            self._check(result)
        return bool(result.replies[0] == [b"OK"])

    async def delete(self, keys: Iterable[bytes]) -> set[bytes]:
        """Delete rows, and return the keys that had none."""
        absent: set[bytes] = set()
        async with self._lock:
            # One by one, because the later commands of a batch may run twice.
            for part in _chunks(keys):
                result = await self.lease_holder.run([self._call(scripts.TIMETABLE_STRIKE, part)], Channel.APPEND)
                self._check(result)
                absent.update(result.replies[0][1])
        return absent

    async def release(self) -> None:
        """Release the lease, so that the next holder need not wait."""
        async with self._lock:
            await self.lease_holder.release()

    async def purge(self) -> None:
        """Delete all of the owner's keys, including the lease, and remove it from the registry."""
        keys = self.lease_holder.keys
        # A timetable has no segments, so the generation of its segment list is always 0.
        await self._run(
            scripts.PURGE.call([keys.meta, keys.times, keys.values, keys.fence], [self.lease_holder.token, 0])
        )
        self.lease_holder.end()
        await self._host.unregister(self.owner)

    async def _run(self, command: Command) -> Reply:
        async with self._lock:
            (reply,) = check_replies(await self.lease_holder.run([command]))
        return reply

    def _call(self, script: Script, args: Iterable[Argument]) -> Command:
        keys = self.lease_holder.keys
        return script.call([keys.meta, keys.times, keys.values], [self.lease_holder.token, *args])

    def _check(self, result: BatchResult) -> None:
        for reply in result.replies:
            if isinstance(reply, ResponseError):
                failure = translate_reply(reply, result)
                if isinstance(failure, SpillFullError):
                    self._host.refused(failure)
                raise failure


def _chunks(items: Iterable[T]) -> Iterator[list[T]]:
    rest = iter(items)
    while part := list(islice(rest, BATCH_ENTRIES)):
        yield part


def _flatten(rows: Iterable[Row]) -> Iterable[Argument]:
    return chain.from_iterable((row.at, row.key, row.value) for row in rows)


def _parse_score(score: bytes) -> int:
    return int(float(score))
