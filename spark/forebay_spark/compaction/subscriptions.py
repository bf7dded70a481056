"""Pack the durable subscriptions of a ConduitNode, one block at a time.

Batches stay as they are if the node is stopped or cannot read blocks, if the Redis user lacks the rights, if the node
deletes one of the block's batches meanwhile, or if the block would free too little.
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
"""Payload bytes at which a block ends. A node holds a few blocks in memory for each consumer."""
CONCLUSIVE_BYTES = 4096
"""Batches with less may still shrink together with later ones."""


class Subscription(NamedTuple):
    """The place of a subscription. One that a node has adopted stays under the UID of its predecessor."""

    uid: str
    owner: str


def find_subscriptions(location: SpillLocation) -> dict[Subscription, int]:
    """Return the subscriptions that are not empty, with their numbers of rows. Raises `SpillError`."""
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
        # It must not stop the others. Its own task reports the damage.
        return 1


def pack_subscriptions(location: SpillLocation, subscriptions: Iterable[Subscription]) -> Iterator[CompactionStats]:
    """Pack each subscription and yield its statistics. If one fails, the rest continue."""
    with location.connect() as compactor, collection_paused():
        for uid, owner in subscriptions:
            yield SubscriptionPacker(compactor.with_uid(uid), owner).run()


class SubscriptionPacker:
    """Packs one subscription. Its statistics count samples as entries."""

    def __init__(self, compactor: Compactor, owner: str) -> None:
        self._compactor = compactor
        self._owner = owner
        self._table = compactor.table(owner)
        self._reader = ""
        self._samples = self._bytes = 0
        self._memory = self._freed = 0
        self._skipped = Counter[str]()

    def run(self) -> CompactionStats:
        """Return the statistics, including any failure."""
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
        """Swap batches for a block, or return the reason for skipping them."""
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
    """Divide the batches that follow a position, and are not packed, into the contents of blocks."""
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
