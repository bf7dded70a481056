"""A persistent schedule in Redis: values by key and due time, stored as a sorted set and a hash."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import chain, islice
from typing import NamedTuple, Protocol

from redis.exceptions import ResponseError

from forebay.spill.errors import SpillAnswerError, SpillFullError, SpillReserveError, SpillUnavailableError
from forebay.spill.lease import LeaseHolder
from forebay.spill.redis import scripts
from forebay.spill.redis.replies import Reply, hash_fields
from forebay.spill.redis.scripts import BATCH_ENTRIES, Argument, Command, Script
from forebay.spill.redis.session import Channel
from forebay.spill.redis.slot_router import BatchResult, check_replies, translate_reply
from forebay.spill.spool.context import SpoolHost
from forebay.spill.spool.footprint import PackingState

ROW_OVERHEAD = 170
"""Approximate bytes of Redis memory that one row of a schedule takes in addition to its value.

This includes the row's short key, which is stored twice. It is about 140 in Valkey 9, and 200 in Redis 7.
"""


class Row(NamedTuple):
    """One entry of a schedule in Redis: a value with its key and due time."""

    key: bytes
    """The row's key, unique within the table."""
    at: int
    """Due time in microseconds since the epoch."""
    value: bytes


class PackingCounts(NamedTuple):
    """Statistics on how compaction jobs have compressed the message batches of one Redis schedule.

    They are stored in the schedule's metadata hash, in fields whose names start with `packed:`.
    """

    replaced: int = 0
    """Cumulative bytes of Redis memory that message batches took before jobs compressed them."""
    added: int = 0
    """Cumulative bytes of Redis memory taken by the compressed blocks that jobs have written."""
    folded: int = 0
    """Number of Redis rows that compression has eliminated by merging message batches into blocks.

    Each block is a single row, so this is the number of batches in the existing blocks, minus the number of those
    blocks. It makes it possible to report a lost block as the loss of all of its batches.
    """
    examined: int = 0
    """The position of the last message that a compaction has marked as not worth compressing, or 0.

    Later compactions skip the uncompressed batches up to this position.
    """

    @classmethod
    def parse(cls, fields: Mapping[bytes, bytes]) -> PackingCounts:
        """Parse the statistics from a schedule's metadata hash. Raises `SpillAnswerError` if it is damaged."""
        try:
            return cls(*(int(fields.get(b"packed:" + name.encode(), 0)) for name in cls._fields))
        except ValueError as error:
            raise SpillAnswerError(f"the table's meta hash is damaged: {error!r}") from error


class PackableRows(Protocol):
    """An interface that reports how much memory a Redis schedule takes, and how much can be compressed.

    The code that stores rows in the schedule implements it.
    """

    @property
    def memory(self) -> int:
        """Approximate bytes of Redis' memory that the rows take."""

    @property
    def packing_state(self) -> PackingState:
        """Return how many bytes of the rows a compaction job could still compress, and how many it has saved."""


class RedisTable:
    """A schedule in Redis: values that are stored under keys and ordered by their due times.

    Get one from `Spill.redis_table`, and call `load` before using it.

    Operations run one at a time. Each can raise `SpillUnavailableError`, `SpillCheckError` or `LeaseLostError` (call
    `load` again).
    """

    def __init__(self, owner: str, lease_holder: LeaseHolder, host: SpoolHost) -> None:
        self.owner = owner
        self.lease_holder = lease_holder
        self.missing = 0
        """Number of rows that the last `load` found deleted by another program."""
        self.value_bytes: Callable[[int], int] = lambda _: 0
        """A function that estimates the total bytes of all stored values from the number of rows.

        The code that uses this schedule sets it, because only that code knows the values.
        """
        self.contents: PackableRows | None = None
        """An object that reports the memory use of the rows, if compaction jobs may compress them; else None.

        If it is set, it is used instead of the estimate from `value_bytes`.
        """
        self.memory_limit: Callable[[], int] = lambda: 0
        """A function that returns the maximum bytes of Redis memory allowed for this schedule, or 0 for none.

        The code that uses the schedule sets it, and enforces the limit.
        """
        self.packing = PackingCounts()
        """Statistics on the rows of this schedule that compaction jobs have compressed.

        `load` and `verify` read them from Redis.
        """
        self.on_packed: Callable[[], None] = lambda: None
        """A callback for when a compaction job has changed this schedule's compression statistics (`packing`).

        `verify` detects the change and calls it.
        """
        self._rows = 0
        """Approximate number of rows in Redis.

        Replacing a row increments it like an insert, until `verify` corrects it.
        """
        self._host = host
        self._lock = asyncio.Lock()

    @property
    def memory(self) -> int:
        """Approximate bytes of Redis' memory that the table takes."""
        if self.contents:
            return self.contents.memory
        return self._rows * ROW_OVERHEAD + self.value_bytes(self._rows)

    @property
    def packing_state(self) -> PackingState:
        """The bytes of this schedule that could still be compressed, and the bytes that compression has saved."""
        return self.contents.packing_state if self.contents else PackingState(0, 0)

    @property
    def packable_bytes(self) -> int:
        """Bytes of this schedule's Redis memory that are not compressed yet, but could be.

        This figure is compared with the threshold for starting a compaction.
        """
        return self.packing_state.packable

    @property
    def needs_sync(self) -> bool:
        """Whether changes must wait for a `sync_point` before they are confirmed to a sender."""
        result = self.lease_holder.result
        return self._host.syncs_confirmations and not (result and result.session.syncs_appends)

    def sync_point(self) -> Callable[[], Awaitable[None]]:
        """Return a function that waits until the changes so far are on Redis' disk. Other operations can run meanwhile.

        The function raises `SpillUnavailableError`, also if the connection that made the changes has ended.
        """
        if (result := self.lease_holder.result) is None:
            raise SpillUnavailableError(f"{self.owner} is not loaded")
        return partial(result.session.sync, self.lease_holder.keys.fence)

    async def load(self) -> None:
        """Acquire the exclusive lease on this schedule in Redis, and load its metadata.

        If another process holds the lease, wait until it is free.
        """
        async with self._lock:
            await self._host.register(self.owner)
            self.packing = PackingCounts.parse(hash_fields(await self.lease_holder.acquire()))
            # Redis may have lost its data during that wait.
            await self._host.register(self.owner)
            commands = [self._call(scripts.TIMETABLE_REPAIR, ()), ("ZCARD", self.lease_holder.keys.times)]
            (_, self.missing), self._rows = check_replies(await self.lease_holder.run(commands))

    async def allow_packing(self, folded: int) -> None:
        """Allow compaction jobs to compress this schedule's message batches into blocks.

        The permission lasts while this process holds its current lease on the schedule. `folded` replaces the value of
        `PackingCounts.folded` in Redis. It must be the number of message batches in the existing blocks, minus the
        number of those blocks. The module `batch_rows` describes how batches and blocks are stored.
        """
        await self._run(self._call(scripts.TIMETABLE_DECLARE, [self._host.label(self.owner), folded]))

    async def verify(self) -> None:
        """Invalidate the lease if Redis has lost any rows of this schedule.

        The spill client calls this periodically.
        """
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
        """Yield all rows, earliest first, in lists of at most `count`. Do not modify the table meanwhile."""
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
        """Return the keys of up to `count` of the earliest rows that are due from `first` to `last`.

        If `last` is None, there is no upper bound.
        """
        end = "+inf" if last is None else last
        return list(await self._run(("ZRANGE", self.lease_holder.keys.times, first, end, "BYSCORE", "LIMIT", 0, count)))

    async def values(self, keys: Sequence[bytes]) -> list[bytes | None]:
        """Return the value of each key, or None if it has no row."""
        return list(await self._run(("HMGET", self.lease_holder.keys.values, *keys))) if keys else []

    async def change(self, put: Iterable[Row], struck: Iterable[bytes], *, force: bool = False) -> None:
        """Insert or replace the rows in `put`, and delete the rows whose keys are in `struck`.

        No key may be in both. Raises `SpillFullError` if Redis is full; all deletions and possibly some insertions have
        then been applied. With `force`, the rows are stored even if Redis is full. Use that only for rows that replace
        other data.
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
        """Atomically delete the rows with the keys `struck`, and store the rows `put`.

        This works even if Redis is full. If any row to delete does not exist, change nothing and return False.
        """
        async with self._lock:
            command = self._call(scripts.TIMETABLE_EXCHANGE, [len(struck), *struck, *_flatten(put)])
            result = await self.lease_holder.run([command], Channel.APPEND)
            self._check(result)
        return bool(result.replies[0] == [b"OK"])

    async def delete(self, keys: Iterable[bytes]) -> set[bytes]:
        """Delete the schedule's rows with these keys. Return the keys for which no row existed."""
        absent: set[bytes] = set()
        async with self._lock:
            # One by one, because the later commands of a batch may run twice.
            for part in _chunks(keys):
                result = await self.lease_holder.run([self._call(scripts.TIMETABLE_STRIKE, part)], Channel.APPEND)
                self._check(result)
                absent.update(result.replies[0][1])
        return absent

    async def release(self) -> None:
        """Give up the schedule's lease, so that another process can acquire it without waiting for it to expire."""
        async with self._lock:
            await self.lease_holder.release()

    async def purge(self) -> None:
        """Delete all Redis keys of this schedule, including its lease, and remove it from the backlog list."""
        keys = self.lease_holder.keys
        # A table has no segments, so the generation of its segment list is always 0.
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


def _chunks[T](items: Iterable[T]) -> Iterator[list[T]]:
    rest = iter(items)
    while part := list(islice(rest, BATCH_ENTRIES)):
        yield part


def _flatten(rows: Iterable[Row]) -> Iterable[Argument]:
    return chain.from_iterable((row.at, row.key, row.value) for row in rows)


def _parse_score(score: bytes) -> int:
    return int(float(score))
