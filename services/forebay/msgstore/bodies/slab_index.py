"""The in-memory index that maps the IDs of stored messages to their disk locations.

It consists of open-addressing hash tables over flat integer arrays. This takes about 42 bytes per message, several
times less than a dict of Python objects.
"""

import os
import re
from array import array
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import accumulate, chain
from struct import Struct
from typing import NamedTuple

from google_crc32c import value

from forebay.msgstore.bodies.index import Address, FileUsage, IndexEntry, Location

SHARDS = 1024
"""Number of hash tables that the message index is split into.

Each is resized separately, which keeps the pause for a resize short.
"""

_SHARD_BITS = SHARDS.bit_length() - 1
_SHARD_MASK = SHARDS - 1
_FIRST_TABLE = 8
_ID = 16
_ID_SLOT = Struct(f"{_ID}s")
_PAGE = 1024
"""Maximum number of messages in each group that `SlabIndex.pages` or `SlabIndex.columns` yields."""
_USED = re.compile(b"\x01+")
_REMOVED = 1
"""The value that marks a hash bucket as deleted (a tombstone).

It points to an array slot with an ID that no message has, so a lookup continues past the bucket.
"""
_MAX_BUCKETS_PER_ENTRY = 16
"""Maximum ratio of hash buckets to index entries at which the hash tables are still saved at shutdown.

Emptier tables are not saved, so that the next start rebuilds them at a smaller size.
"""


class Columns(NamedTuple):
    """The IDs, addresses, sizes and reference counts of consecutive index entries, as parallel arrays."""

    ids: bytes
    addresses: array[int]
    sizes: array[int]
    refs: array[int]


class Table(NamedTuple):
    """One hash table of a `SlabIndex`, as it is saved in a snapshot.

    A value in `buckets` is 0 for an empty bucket and 1 for a deleted entry (tombstone). Values from 2 up are the
    positions of entries in the index's arrays.
    """

    buckets: array[int]
    filled: int


class _Shard:
    """One of the hash tables of a `SlabIndex`. It is kept at most two thirds full.

    Each bucket holds the position (slot) of an entry in the index's arrays, or 0 if it is empty.
    """

    __slots__ = ("filled", "mask", "max_filled", "table")

    def __init__(self, size: int) -> None:
        self.table = array("I", bytes(4 * size))
        self.mask = size - 1
        self.max_filled = 2 * self.mask // 3
        self.filled = 0
        """Number of occupied buckets in this hash table, including those that are marked as deleted."""

    @property
    def slots(self) -> list[int]:
        """Return the positions in the index's arrays of all entries that this hash table holds."""
        return [slot for slot in self.table if slot > _REMOVED]


class SlabIndex:
    """A compact in-memory `MessageIndex` that stores its entries in parallel arrays.

    An entry has the same position (slot) in each array, and hash tables map message IDs to slots. Messages that were
    stored together get consecutive slots, and are usually requested together. So `find` and `release` first check
    whether the IDs are in consecutive slots, and otherwise look up each ID. These two methods and `count` repeat the
    lookup loop of `_seek` inline, because a call per ID would double their run time.

    By default, IDs are hashed with Python's hash. It has a secret key per process, so clients cannot choose IDs that
    collide. Set `trusted_ids` only if clients cannot choose the IDs. The hash is then CRC-32C, which is the same in
    every process, so saved hash tables can be reused after a restart.
    """

    def __init__(self, *, trusted_ids: bool = False) -> None:
        self.trusted_ids = trusted_ids
        self._hash: Callable[[bytes], int] = value if trusted_ids else hash
        self._shards = [_Shard(_FIRST_TABLE) for _ in range(SHARDS)]
        self._no_id = os.urandom(_ID)
        """A random value that replaces the ID of a removed message, to mark its position in the arrays as unused."""
        self._ids = bytearray(_ID) + self._no_id
        self._addresses = array("Q", [0, 0])
        self._sizes = array("I", [0, 0])
        self._refs = array("I", [0, 0])
        self._free = 0
        """The first array slot that is free for reuse, or 0 if there is none.

        Each free slot stores the number of the next one in `_addresses`.
        """
        self._used = 0

    def __len__(self) -> int:
        return self._used

    def begin(self, mark: bytes | None) -> dict[int, FileUsage] | None:
        """Return None, because this in-memory index has no saved state of its own to resume from."""
        return None

    def keep(self, mark: bytes, files: dict[int, FileUsage]) -> bool:
        """Return False, because this index cannot be persisted."""
        return False

    def close(self) -> None:
        """Do nothing."""

    def find(self, ids: Sequence[bytes]) -> list[Location | None]:
        """Return the disk address and body size of each message ID, or None for an unknown ID."""
        if run := self._run(ids):
            return list(self._locations(run))
        shards, known, addresses, sizes = self._shards, self._ids, self._addresses, self._sizes
        found: list[Location | None] = []
        hash_id = self._hash
        for id in ids:
            hashed = hash_id(id)
            shard = shards[hashed & _SHARD_MASK]
            table, mask = shard.table, shard.mask
            at = hashed >> _SHARD_BITS & mask
            while slot := table[at]:
                if known.startswith(id, slot * _ID):
                    found.append((addresses[slot], sizes[slot]))
                    break
                at = at + 1 & mask
            else:
                found.append(None)
        return found

    def insert(self, entries: Iterable[tuple[bytes, Address, int, int]]) -> None:
        """Add new messages to the index, each as (ID, disk address, body size, reference count).

        Their IDs must not be in the index yet.
        """
        columns = list(zip(*entries, strict=True))
        if not columns:
            return
        ids, addresses, sizes, refs = columns
        shards = self._shards
        hash_id = self._hash
        for id, slot in zip(ids, self._store(ids, addresses, sizes, refs), strict=True):
            hashed = hash_id(id)
            shard = shards[hashed & _SHARD_MASK]
            table, mask = shard.table, shard.mask
            at = hashed >> _SHARD_BITS & mask
            while table[at] > _REMOVED:
                at = at + 1 & mask
            if not table[at]:
                shard.filled += 1
            table[at] = slot
            if shard.filled > shard.max_filled:
                self._rebuild(hashed & _SHARD_MASK)

    def count(self, counts: Sequence[tuple[bytes, int]]) -> list[bool]:
        """Increase the reference counts of messages, given as (ID, increase).

        Return for each whether it is in the index.
        """
        shards, known, counted = self._shards, self._ids, self._refs
        found: list[bool] = []
        hash_id = self._hash
        for id, refs in counts:
            hashed = hash_id(id)
            shard = shards[hashed & _SHARD_MASK]
            table, mask = shard.table, shard.mask
            at = hashed >> _SHARD_BITS & mask
            while (slot := table[at]) and not known.startswith(id, slot * _ID):
                at = at + 1 & mask
            if slot:
                counted[slot] += refs
            found.append(slot > 0)
        return found

    def release(self, ids: Sequence[bytes]) -> list[Location]:
        """Decrease the reference count of each message by one.

        Delete the messages that reach 0 from the index, and return their disk locations.
        """
        if run := self._run(ids):
            counts = self._refs[run]
            if min(counts) > 1:
                self._refs[run] = array("I", [count - 1 for count in counts])
                return []
            if max(counts) <= 1:
                return self._release_run(run, ids)
        shards, known, addresses, sizes, refs = self._shards, self._ids, self._addresses, self._sizes, self._refs
        deleted: list[Location] = []
        hash_id = self._hash
        for id in ids:
            hashed = hash_id(id)
            shard = shards[hashed & _SHARD_MASK]
            table, mask = shard.table, shard.mask
            at = hashed >> _SHARD_BITS & mask
            while slot := table[at]:
                if known.startswith(id, slot * _ID):
                    if refs[slot] > 1:
                        refs[slot] -= 1
                    else:
                        deleted.append((addresses[slot], sizes[slot]))
                        table[at] = _REMOVED
                        self._vacate(slot)
                    break
                at = at + 1 & mask
        self._used -= len(deleted)
        return deleted

    def move(self, moves: Sequence[tuple[bytes, Address, Address]]) -> list[bool]:
        """Update the disk addresses of moved messages, given as (ID, old address, new address).

        A message is skipped unless it still has the old address. Return for each whether it was updated.
        """
        return [self._move(id, old, new) for id, old, new in moves]

    def _move(self, id: bytes, old: Address, new: Address) -> bool:
        _, _, slot = self._seek(id)
        if not slot or self._addresses[slot] != old:
            return False
        self._addresses[slot] = new
        return True

    def delete_object(self, id: bytes, old: Address) -> int | None:
        """Remove a message from the index if its disk address is still `old`.

        Return its body size, or None if nothing was removed.
        """
        table, at, slot = self._seek(id)
        if not slot or self._addresses[slot] != old:
            return None
        table[at] = _REMOVED
        self._vacate(slot)
        self._used -= 1
        return self._sizes[slot]

    def forget_counts(self) -> None:
        """Set the reference count of every message to zero, but keep the messages in the index."""
        self._refs = array("I", bytes(4 * len(self._refs)))

    def unowned(self) -> Iterator[list[bytes]]:
        """Yield the IDs of the messages whose reference count is zero, in one list per hash table."""
        return (
            [_ID_SLOT.unpack_from(self._ids, slot * _ID)[0] for slot in shard.slots if not self._refs[slot]]
            for shard in self._shards
        )

    def pages(self) -> Iterator[list[IndexEntry]]:
        """Yield the index entry of every stored message, in lists of limited size.

        They come in array order, so that neighboring entries stay adjacent when they are saved to a snapshot and loaded
        again.
        """
        first = _REMOVED + 1
        while first < len(self._refs):
            page = slice(first, first + _PAGE)
            ids = chain.from_iterable(_ID_SLOT.iter_unpack(self._ids[page.start * _ID : page.stop * _ID]))
            columns = zip(ids, self._addresses[page], self._sizes[page], self._refs[page], strict=True)
            yield [IndexEntry(*fields) for fields in columns if fields[0] != self._no_id]
            first = page.stop

    # Snapshots
    @property
    def has_reusable_tables(self) -> bool:
        """Whether the hash tables should be saved in the shutdown snapshot for the next start.

        They must not be too empty, and their hash function must be the same in every process.
        """
        return self.trusted_ids and sum(shard.mask + 1 for shard in self._shards) <= _MAX_BUCKETS_PER_ENTRY * self._used

    def columns(self) -> Iterator[Columns]:
        """Yield all entries in pages of parallel arrays. The index must not change meanwhile."""
        used = self._used_slots()
        for page in range(_REMOVED + 1, len(used), _PAGE):
            ids, addresses, sizes, refs = bytearray(), array("Q"), array("I"), array("I")
            for match in _USED.finditer(used, page, page + _PAGE):
                start, stop = match.span()
                ids += self._ids[start * _ID : stop * _ID]
                addresses += self._addresses[start:stop]
                sizes += self._sizes[start:stop]
                refs += self._refs[start:stop]
            yield Columns(bytes(ids), addresses, sizes, refs)

    def tables(self) -> Iterator[Table]:
        """Yield the hash tables for a snapshot, renumbered to match the entry arrays that `columns` yields.

        The renumbering is needed because `columns` leaves out unused array positions.
        """
        if not self._free:
            return (Table(shard.table, shard.filled) for shard in self._shards)
        new_slots = array("I", accumulate(self._used_slots()))
        renumber = new_slots.__getitem__
        return (Table(array("I", map(renumber, shard.table)), shard.filled) for shard in self._shards)

    def restore(self, pages: Iterable[Columns], tables: Iterable[Table]) -> None:
        """Fill an empty index with the message entries and hash tables of a snapshot.

        The arguments are what the methods `columns` and `tables` returned earlier.
        """
        for ids, addresses, sizes, refs in pages:
            self._ids += ids
            self._addresses += addresses
            self._sizes += sizes
            self._refs += refs
            self._used += len(refs)
        for number, (buckets, filled) in enumerate(tables):
            shard = self._shards[number] = _Shard(len(buckets))
            shard.table, shard.filled = buckets, filled

    def _used_slots(self) -> bytearray:
        """Return one byte for each slot of the index's arrays: 0 if the slot is free, and otherwise 1.

        The reserved slot 0 gets a 0.
        """
        used = bytearray(b"\x01") * len(self._refs)
        used[0], slot = 0, self._free
        while slot:
            used[slot], slot = 0, self._addresses[slot]
        return used

    def _seek(self, id: bytes) -> tuple[array[int], int, int]:
        """Look up a message ID, and return its hash table, its bucket there, and its slot in the arrays.

        The slot is 0 if the ID is unknown.
        """
        hashed = self._hash(id)
        shard = self._shards[hashed & _SHARD_MASK]
        table, mask = shard.table, shard.mask
        at = hashed >> _SHARD_BITS & mask
        while (slot := table[at]) and not self._ids.startswith(id, slot * _ID):
            at = at + 1 & mask
        return table, at, slot

    def _run(self, ids: Sequence[bytes]) -> slice | None:
        """Return the slice of array slots that holds these message IDs, if they are stored consecutively.

        Return None otherwise, or for fewer than two IDs.
        """
        if len(ids) < 2:
            return None
        _, _, first = self._seek(ids[0])
        if not first or not self._ids.startswith(b"".join(ids), first * _ID):
            return None
        return slice(first, first + len(ids))

    def _locations(self, run: slice) -> Iterator[Location]:
        return zip(self._addresses[run], self._sizes[run], strict=True)

    def _release_run(self, run: slice, ids: Sequence[bytes]) -> list[Location]:
        shards = self._shards
        hash_id = self._hash
        for slot, id in enumerate(ids, run.start):
            hashed = hash_id(id)
            shard = shards[hashed & _SHARD_MASK]
            table, mask = shard.table, shard.mask
            at = hashed >> _SHARD_BITS & mask
            while table[at] != slot:
                at = at + 1 & mask
            table[at] = _REMOVED
        deleted = list(self._locations(run))
        # Reuse the slots in order, so that the next batch forms a run too.
        self._addresses[run] = array("Q", [*range(run.start + 1, run.stop), self._free])
        self._free = run.start
        self._ids[run.start * _ID : run.stop * _ID] = self._no_id * len(ids)
        self._used -= len(ids)
        return deleted

    def _vacate(self, slot: int) -> None:
        """Free the array slot of a removed message for reuse.

        The ID in the slot is overwritten, so that the fast lookup of consecutive IDs cannot match it.
        """
        self._ids[slot * _ID : slot * _ID + _ID] = self._no_id
        self._addresses[slot], self._free = self._free, slot

    def _store(
        self, ids: Sequence[bytes], addresses: Sequence[Address], sizes: Sequence[int], refs: Sequence[int]
    ) -> list[int]:
        """Store the fields of new messages in the index's arrays, and return each message's array slot.

        Free slots are reused before the arrays grow.
        """
        slots: list[int] = []
        while self._free and len(slots) < len(ids):
            at, slot = len(slots), self._free
            self._free = self._addresses[slot]
            self._ids[slot * _ID : slot * _ID + _ID] = ids[at]
            self._addresses[slot], self._sizes[slot], self._refs[slot] = addresses[at], sizes[at], refs[at]
            slots.append(slot)
        reused, first = len(slots), len(self._refs)
        slots += range(first, first + len(ids) - reused)
        self._ids += b"".join(ids[reused:])
        self._addresses.extend(addresses[reused:])
        self._sizes.extend(sizes[reused:])
        self._refs.extend(refs[reused:])
        self._used += len(ids)
        return slots

    def _rebuild(self, number: int) -> None:
        """Rebuild hash table `number` without its deleted buckets. Its size doubles if it is more than half full."""
        old = self._shards[number]
        slots, size = old.slots, len(old.table)
        shard = self._shards[number] = _Shard(2 * size if 2 * len(slots) > size else size)
        shard.filled = len(slots)
        table, mask = shard.table, shard.mask
        for slot in slots:
            (id,) = _ID_SLOT.unpack_from(self._ids, slot * _ID)
            at = self._hash(id) >> _SHARD_BITS & mask
            while table[at]:
                at = at + 1 & mask
            table[at] = slot
