"""A job's access to a timetable of batches. One script swaps batches for their block, so nothing is staged."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from forebay.spill.batch_rows import UNORDERED, BatchKey, BlockKey
from forebay.spill.keys import OwnerKeys
from forebay.spill.redis import scripts
from forebay.spill.redis.blocking import BlockingClient
from forebay.spill.timetable import PackingCounts

PAGE = 2000
"""Number of keys read at a time."""


class TableSummary(NamedTuple):
    """What a job can learn about a table without the right to list it."""

    label: str
    rows: int
    """Number of batches and blocks."""
    examined: int
    """See `PackingCounts`."""


class TableCompactor:
    """Get it from `Compactor.table`. Its methods raise `SpillError`."""

    def __init__(self, client: BlockingClient, keys: OwnerKeys) -> None:
        self._client = client
        self._keys = keys

    def summary(self) -> TableSummary:
        """Read the table's metadata."""
        fields = self._client.run("HGETALL", self._keys.meta)
        label = fields.get(b"name", b"").decode(errors="replace")
        rows = max(0, int(fields.get(b"rows", 0)) - 1)  # One row has the owner's state.
        return TableSummary(label, rows, PackingCounts.parse(fields).examined)

    def is_permitted(self) -> bool:
        """Return whether the Redis user may list and replace rows."""
        return not self._client.run_script(scripts.TIMETABLE_RIGHTS.call([self._keys.times]))

    def rows(self) -> Iterator[BatchKey]:
        """Yield the rows in order, without those that are appended meanwhile."""
        newest = self._range("+inf", f"({UNORDERED}", 1, "REV")
        after = UNORDERED
        while newest and (page := self._range(f"({after}", str(newest[0].last), PAGE)):
            yield from page
            after = page[-1].last

    def _range(self, start: str, stop: str, count: int, *options: str) -> list[BatchKey]:
        names = self._client.run("ZRANGE", self._keys.times, start, stop, "BYSCORE", *options, "LIMIT", 0, count)
        return list(map(BatchKey.decode, names))

    def values(self, batches: Sequence[BatchKey]) -> list[bytes] | None:
        """Return the values of batches, or None if the service has deleted one."""
        values = self._client.run("HMGET", self._keys.values, *[key.encode() for key in batches])
        return None if None in values else list(values)

    def replace(self, reader: str, batches: Sequence[BatchKey], block: BlockKey, data: bytes) -> bool:
        """Swap consecutive batches for their block. Return False if one was deleted, or the reader's lease ended."""
        keys = self._keys
        replaced = sum(key.memory for key in batches)
        names = [key.encode() for key in batches]
        command = scripts.TIMETABLE_PACK.call(
            [keys.meta, keys.times, keys.values],
            [reader, block.last, block.encode(), data, block.memory, replaced, *names],
        )
        return bool(self._client.run_script(command)[0] == b"OK")

    def mark_examined(self, reader: str, position: int) -> None:
        """Record that the remaining batches up to a position do not shrink."""
        self._client.run_script(scripts.TIMETABLE_EXAMINED.call([self._keys.meta], [reader, position]))
