"""Compresses the messages that a ConduitNode's durable subscriptions keep in Redis.

Several message batches are combined into one compressed block, one block at a time. Batches stay uncompressed in these
cases:

- The node is stopped, or cannot read compressed blocks.
- The Redis user lacks the necessary permissions.
- The node deletes one of the batches while their block is being written.
- Compressing them would free too little memory.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from forebay.runtime.python_gc import collection_paused
from forebay.spill import SpillAnswerError, SpillError, blocks
from forebay.spill.batch_rows import BatchKey, pack
from forebay.spill.compaction import Compactor
from forebay.spill.compaction.staging import BLOCK_ENTRIES
from forebay.spill.compaction.table_compactor import TableCompactor
from forebay.spill.keys import SUBSCRIPTION
from forebay_spark.compaction.spill_location import SpillLocation
from forebay_spark.compaction.stats import (
    BEING_SENT,
    NO_GAIN,
    NO_PERMISSION,
    NOT_PACKED,
    CompactionStats,
    backlog_name,
    failure_stats,
)

SUBSCRIPTION_SERVICE = "conduitnode"
BLOCK_BYTES = 256 << 10
"""Target size of one compressed block of messages, in bytes of payload before compression.

A ConduitNode keeps a few blocks in memory for each consumer.
"""
CONCLUSIVE_BYTES = 4096
"""Minimum payload bytes at which poorly compressing message batches are marked as incompressible.

A smaller amount is not marked, because it may still compress well together with later batches.
"""


class Subscription(NamedTuple):
    """Identifies a durable subscription in Redis, by a ConduitNode's UID and the name in its Redis keys.

    If a node has taken over the subscription from an earlier node, the UID is still that of the earlier node.
    """

    uid: str
    owner: str


def find_subscriptions(location: SpillLocation) -> dict[Subscription, int]:
    """Return a ConduitNode's nonempty durable subscriptions in Redis, each with its number of rows.

    A damaged subscription is included with one row. Raises `SpillError`.
    """
    if location.service != SUBSCRIPTION_SERVICE:
        return {}
    found = {}
    with location.connect() as own:
        for uid in (location.uid, *own.adopted_uids()):
            compactor = own.with_uid(uid)
            for owner in compactor.owners():
                if owner.split(":")[1:2] == [SUBSCRIPTION] and (rows := _rows(compactor.table(owner))):
                    found[Subscription(uid, owner)] = rows
    return found


def _rows(table: TableCompactor) -> int:
    try:
        return table.summary().rows
    except SpillAnswerError:
        # A damaged subscription must not stop the others. Its own task reports the damage.
        return 1


def pack_subscriptions(location: SpillLocation, subscriptions: Iterable[Subscription]) -> Iterator[CompactionStats]:
    """Compress the stored messages of each durable subscription, and yield its statistics.

    If one subscription fails, the rest continue.
    """
    with location.connect() as compactor, collection_paused():
        for uid, owner in subscriptions:
            yield SubscriptionPacker(compactor.with_uid(uid), owner).run()


class SubscriptionPacker:
    """Compresses the messages that one durable subscription has stored in Redis.

    In the resulting statistics, the `entries` figures are numbers of messages.
    """

    def __init__(self, compactor: Compactor, owner: str) -> None:
        self._compactor = compactor
        self._owner = owner
        self._table = compactor.table(owner)
        self._reader = ""
        self._samples = self._bytes = 0
        self._memory = self._freed = 0
        self._skipped = Counter[str]()

    def run(self) -> CompactionStats:
        """Compress the subscription's messages in Redis, and return the statistics, including any failure."""
        name = backlog_name("", self._owner)
        outcome = CompactionStats(owners=1)
        try:
            label, rows, examined = self._table.summary()
            name = backlog_name(label, self._owner)
            if not self._table.is_permitted():
                return CompactionStats(skipped=Counter({NO_PERMISSION: rows}), denied=Counter({name: rows}))
            self._reader = self._compactor.reader(self._owner)
            for batches in _groups(self._measured_rows(), examined):
                self._pack(batches)
        except SpillError as error:
            outcome = failure_stats(name, error)
        return replace(
            outcome,
            entries_in=self._samples,
            entries_out=self._samples,
            bytes_in=self._bytes,
            bytes_out=self._bytes,
            skipped=self._skipped,
            memory_before=Counter({name: self._memory}),
            memory_after=Counter({name: self._memory - self._freed}),
        )

    def _measured_rows(self) -> Iterator[BatchKey]:
        for row in self._table.rows():
            self._memory += row.memory
            yield row

    def _pack(self, batches: Sequence[BatchKey]) -> None:
        samples = sum(key.samples for key in batches)
        self._samples += samples
        self._bytes += sum(key.nbytes for key in batches)
        if reason := self._replace(batches):
            self._skipped[reason] += samples

    def _replace(self, batches: Sequence[BatchKey]) -> str:
        """Replace some of a subscription's message batches in Redis with one compressed block.

        Return "" on success, or else the reason why the batches were left as they are.
        """
        if not self._reader:
            return NOT_PACKED
        values = self._table.values(batches)
        if values is None:
            return BEING_SENT
        block, data = pack(batches, values)
        memory = sum(key.memory for key in batches)
        if not blocks.is_worthwhile(memory, block.memory):
            if block.nbytes >= CONCLUSIVE_BYTES:
                self._table.mark_examined(self._reader, block.last)
            return NO_GAIN
        if not self._table.replace(self._reader, batches, block, data):
            self._reader = self._compactor.reader(self._owner)
            return BEING_SENT if self._reader else NOT_PACKED
        self._freed += memory - block.memory
        return ""


def _groups(rows: Iterable[BatchKey], after: int) -> Iterator[list[BatchKey]]:
    """Divide a subscription's uncompressed message batches into groups, each of which will become one block.

    Batches that end at or before the position `after` are left out.
    """
    group: list[BatchKey] = []
    nbytes = 0
    for row in rows:
        if group and (row.block or len(group) == BLOCK_ENTRIES or nbytes >= BLOCK_BYTES):
            yield group
            group = []
            nbytes = 0
        if not row.block and row.last > after:
            group.append(row)
            nbytes += row.nbytes
    if group:
        yield group
