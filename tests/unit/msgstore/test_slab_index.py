"""Memory use and slot layout of the in-memory message index."""

import random

import pytest

from forebay.msgstore.bodies.index import IndexEntry
from forebay.msgstore.bodies.slab_index import SlabIndex


@pytest.mark.slow
def test_repeated_inserts_and_releases_do_not_grow_the_index():
    index = SlabIndex()
    ids = [random.randbytes(16) for _ in range(20_000)]

    def table_size():
        return sum(len(shard.table) for shard in index._shards)

    before = table_size()
    for first in range(0, 10 * len(ids), 1000):
        batch = ids[first % len(ids) :][:1000]
        index.insert(IndexEntry(id, 1, 1, 1) for id in batch)
        index.release(batch)
    assert len(index._refs) <= 1002
    assert table_size() <= 2 * before


def test_entries_inserted_together_occupy_adjacent_reused_slots():
    index = SlabIndex()
    earlier, later = ([random.randbytes(16) for _ in range(100)] for _ in range(2))
    index.insert(IndexEntry(id, 1, 1, 1) for id in earlier)
    index.release(earlier)
    index.insert(IndexEntry(id, 1, 1, 1) for id in later)
    assert len(index._refs) == 102
    assert index._run(later) == slice(2, 102)
    assert index._run(later[50:]) == slice(52, 102)
    assert index._run([later[1], later[0]]) is None


def test_copying_an_index_by_pages_preserves_entry_order():
    index = SlabIndex()
    ids = [random.randbytes(16) for _ in range(3000)]
    index.insert(IndexEntry(id, 1, 1, 1) for id in ids)
    index.release(ids[:7])
    copy = SlabIndex()
    for page in index.pages():
        copy.insert(page)
    assert copy._run(ids[7:]) == slice(2, 2995)
