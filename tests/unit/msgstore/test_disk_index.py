"""The on-disk message index: persistence across a clean shutdown, growth and memory use."""

import subprocess
import sys
from unittest.mock import Mock, call

import lmdb
import pytest

from forebay.msgstore import DiskIndex, StoreClosedError, StoreFailedError
from forebay.msgstore.bodies.index import FileUsage, IndexEntry

MARK, OTHER = b"m" * 16, b"o" * 16
IDS = [n.to_bytes(16, "big") for n in range(1000)]


@pytest.fixture
def directory(tmp_path):
    return tmp_path / "places"


@pytest.fixture
def open_index(directory):
    """Yield a function that closes the previous index and opens another in the same directory."""
    opened = []

    def open_index(mark):
        for index in opened:
            index.close()
        opened.append(DiskIndex(directory))
        return opened[-1], opened[-1].begin(mark)

    yield open_index
    for index in opened:
        index.close()


@pytest.fixture
def saved_index(open_index):
    """An index saved by a clean shutdown."""
    index, _ = open_index(None)
    index.insert(IndexEntry(id, n, 7, 3) for n, id in enumerate(IDS))
    index.forget_counts()
    index.count([(IDS[0], 2)])
    assert index.keep(MARK, {1: FileUsage(10, 2), 2: FileUsage(0, 0)})


def test_clean_shutdown_preserves_entries_references_and_file_usage(saved_index, open_index):
    index, usage = open_index(MARK)
    assert usage == {1: FileUsage(10, 2), 2: FileUsage(0, 0)}
    assert len(index) == len(IDS)
    entries = [entry for page in index.pages() for entry in page]
    assert entries == [IndexEntry(id, n, 7, 2 if n == 0 else 0) for n, id in enumerate(IDS)]


@pytest.mark.parametrize("mark", [None, OTHER], ids=["dirty", "another"])
def test_index_is_empty_if_the_shutdown_marker_is_missing_or_different(saved_index, open_index, mark):
    index, usage = open_index(mark)
    assert (usage, len(index), list(index.pages())) == (None, 0, [])


def test_saved_index_is_valid_for_only_one_start(saved_index, open_index):
    open_index(MARK)
    index, usage = open_index(MARK)
    assert (usage, len(index)) == (None, 0)


@pytest.mark.parametrize("damage", [b"", b"no tree at all" * 1000], ids=["empty", "other"])
def test_corrupt_index_file_is_recreated_empty(saved_index, open_index, directory, damage):
    (directory / "data.mdb").write_bytes(damage)
    index, usage = open_index(MARK)
    assert (usage, len(index)) == (None, 0)
    index.insert([IndexEntry(IDS[0], 1, 1, 1)])


def test_missing_index_directory_is_created(open_index):
    index, usage = open_index(MARK)
    assert (usage, len(index)) == (None, 0)


@pytest.mark.slow
def test_index_grows_beyond_its_initial_map_size(open_index, monkeypatch):
    monkeypatch.setattr("forebay.msgstore.bodies.disk_index.INITIAL_MAP_SIZE", 1 << 16)
    index, _ = open_index(None)
    index.insert([IndexEntry(id, 1, 1, 1) for id in IDS])
    ids = [n.to_bytes(16, "big") for n in range(1000, 50_000)]
    for first in range(0, len(ids), 256):
        index.insert([IndexEntry(id, 1, 1, 1) for id in ids[first : first + 256]])
    assert index.find([ids[0], ids[-1], IDS[-1]]) == [(1, 1)] * 3
    assert index.keep(MARK, {})
    index, usage = open_index(MARK)
    assert (usage, len(index)) == ({}, 50_000)


def test_lmdb_disk_error_is_raised_as_store_failed_error(open_index, monkeypatch):
    index, _ = open_index(None)

    def broken(transaction, packed):
        raise lmdb.DiskError("no such luck")

    monkeypatch.setattr(index, "_put", broken)
    with pytest.raises(StoreFailedError, match="restart"):
        index.insert([IndexEntry(IDS[0], 1, 1, 1)])
    assert len(index) == 0


def test_lookup_in_a_closed_index_raises(open_index):
    index, _ = open_index(None)
    index.close()
    with pytest.raises(StoreClosedError):
        index.find(IDS)


MEMORY_GROWTH_PROGRAM = """
import sys
from pathlib import Path
from forebay.msgstore import DiskIndex
from forebay.msgstore.bodies.index import IndexEntry

def anonymous():
    text = Path("/proc/self/status").read_text()
    return int(text.split("RssAnon:")[1].split()[0])

index = DiskIndex(Path(sys.argv[1]))
index.begin(None)
def insert(numbers):
    for first in range(numbers.start, numbers.stop, 256):
        index.insert([IndexEntry(n.to_bytes(16, "big"), n, 1, 1) for n in range(first, first + 256)])
insert(range(0, 51_200))
before = anonymous()
insert(range(51_200, int(sys.argv[2])))
for page in index.pages():
    pass
print(anonymous() - before)
index.close()
"""


@pytest.mark.slow
def test_memory_does_not_grow_with_the_number_of_messages(directory, scale):
    """Only anonymous memory counts, because the kernel can reclaim the page cache."""
    count = 512_000 * scale
    done = subprocess.run(
        [sys.executable, "-c", MEMORY_GROWTH_PROGRAM, directory, str(count)], capture_output=True, check=True
    )
    assert int(done.stdout) < 8 * 1024


def test_saving_syncs_the_index_after_its_last_write(open_index):
    """LMDB writes without syncing here, and a simulated disk cannot stand in for its files."""
    index, _ = open_index(None)
    environment = index._tree._environment = Mock(wraps=index._tree._environment)
    index.keep(MARK, {})
    assert environment.method_calls[-1] == call.sync(force=True)
