"""Lets a compaction job compress the message batches that a service stores in a Redis table.

One Lua script atomically replaces several batches with their compressed block, so no temporary keys are needed.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from forebay.spill.batch_rows import UNORDERED, BatchKey, BlockKey
from forebay.spill.keys import OwnerKeys
from forebay.spill.redis import scripts
from forebay.spill.redis.blocking import BlockingClient
from forebay.spill.redis_table import PackingCounts

PAGE = 2000
"""Number of row keys that are read from a Redis table in one request."""


class TableSummary(NamedTuple):
    """The metadata of a Redis table of message batches, such as its name and its number of rows.

    A compaction job can read it even if its Redis user may not list the rows.
    """

    label: str
    rows: int
    """Number of rows in the table that hold a message batch or a compressed block of batches."""
    examined: int
    """The position of the last message that a compaction has marked as not worth compressing, or 0.

    Later compactions skip the uncompressed batches up to this position.
    """


class TableCompactor:
    """Compresses the message batches of one Redis table into blocks.

    Get it from `Compactor.table`. Its methods raise `SpillError`.
    """

    def __init__(self, client: BlockingClient, keys: OwnerKeys) -> None:
        self._client = client
        self._keys = keys

    def summary(self) -> TableSummary:
        """Read the backlog's display name and row count from Redis, and how far compactions have examined it."""
        fields = self._client.run("HGETALL", self._keys.meta)
        label = fields.get(b"name", b"").decode(errors="replace")
        rows = max(0, int(fields.get(b"rows", 0)) - 1)  # One row has the owner's state.
        return TableSummary(label, rows, PackingCounts.parse(fields).examined)

    def is_permitted(self) -> bool:
        """Return whether the Redis ACL allows the commands that are needed to compact this backlog."""
        return not self._client.run_script(scripts.TIMETABLE_RIGHTS.call([self._keys.times]))

    def rows(self) -> Iterator[BatchKey]:
        """Yield the keys of the table's message batches and blocks in order, except any appended meanwhile."""
        newest = self._range("+inf", f"({UNORDERED}", 1, "REV")
        after = UNORDERED
        while newest and (page := self._range(f"({after}", str(newest[0].last), PAGE)):
            yield from page
            after = page[-1].last

    def _range(self, start: str, stop: str, count: int, *options: str) -> list[BatchKey]:
        names = self._client.run("ZRANGE", self._keys.times, start, stop, "BYSCORE", *options, "LIMIT", 0, count)
        return list(map(BatchKey.decode, names))

    def values(self, batches: Sequence[BatchKey]) -> list[bytes] | None:
        """Read the stored data of these message batches, or return None if the service has deleted one."""
        values = self._client.run("HMGET", self._keys.values, *[key.encode() for key in batches])
        return None if None in values else list(values)

    def replace(self, reader: str, batches: Sequence[BatchKey], block: BlockKey, data: bytes) -> bool:
        """Atomically replace consecutive message batches in Redis with the compressed block `data`.

        Return False if the service has meanwhile deleted one of the batches, or no longer holds the lease with the ID
        `reader`.
        """
        keys = self._keys
        replaced = sum(key.memory for key in batches)
        names = [key.encode() for key in batches]
        command = scripts.TIMETABLE_PACK.call(
            [keys.meta, keys.times, keys.values],
            [reader, block.last, block.encode(), data, block.memory, replaced, *names],
        )
        return bool(self._client.run_script(command)[0] == b"OK")

    def mark_examined(self, reader: str, position: int) -> None:
        """Record that the uncompressed message batches up to the sequence number `position` compress too poorly.

        Later compactions then skip them. Nothing is recorded unless `reader` is still the backlog's current lease.
        """
        self._client.run_script(scripts.TIMETABLE_EXAMINED.call([self._keys.meta], [reader, position]))
