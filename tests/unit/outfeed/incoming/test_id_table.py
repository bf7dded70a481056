"""Tables of remembered message-ids, as files."""

import os

import pytest

from forebay.outfeed.article_ref import message_key
from forebay.outfeed.incoming.id_table import HEADER_BYTES, IdTable, TableDamagedError, halves


def keys(count: int, seed: int = 0) -> list[tuple[int, int]]:
    return [halves(message_key(b"<%d.%d@forebay.example>" % (number, seed))) for number in range(count)]


@pytest.fixture
def path(tmp_path):
    return tmp_path / "day.ids"


def test_id_table_contains_exactly_the_added_keys(path):
    table = IdTable.create(path, 7, 1024)
    for key in keys(600):
        table.add([key])
    assert all(table.has(*key) for key in keys(600))
    assert not any(table.has(*key) for key in keys(600, seed=1))
    table.close()


def test_id_table_distinguishes_keys_that_collide_on_a_slot(path):
    table = IdTable.create(path, 7, 4)
    for second in range(3):
        table.add([(3, second)])
    assert [table.has(3, second) for second in range(4)] == [True, True, True, False]
    table.close()


def test_id_table_stores_an_all_zero_key(path):
    table = IdTable.create(path, 7, 4)
    assert not table.has(*halves(bytes(16)))
    table.add([halves(bytes(16))])
    assert table.has(*halves(bytes(16)))
    table.close()


@pytest.mark.slow
def test_id_table_keeps_its_keys_across_a_reopen(path):
    table = IdTable.create(path, 7, 1 << 16)
    for key in keys(30_000):
        table.add([key])
    table.close()
    table = IdTable.open(path)
    assert (table.day, table.slots) == (7, 1 << 16)
    assert sorted(table.firsts()) == sorted(first for first, _ in keys(30_000))
    assert table.count == 30_000
    assert all(table.has(*key) for key in keys(30_000))
    table.close()


def test_id_table_capacity_shrinks_as_keys_are_added(path):
    table = IdTable.create(path, 7, 1024)
    assert (table.capacity(), table.capacity(overfill=True)) == (614, 921)
    table.add([(1, 1)])
    assert (table.capacity(), table.capacity(overfill=True)) == (613, 920)
    table.close()


def test_id_table_preallocates_its_file(path):
    IdTable.create(path, 7, 1 << 12).close()
    assert path.stat().st_size == HEADER_BYTES + (1 << 12) * 16
    assert path.stat().st_blocks * 512 >= path.stat().st_size


def test_sync_after_close_does_nothing(path):
    table = IdTable.create(path, 7, 4)
    table.sync()
    table.close()
    table.sync()


@pytest.mark.parametrize(
    ("corrupt", "expected"),
    [
        pytest.param(lambda path: os.truncate(path, 10), "shorter than its header", id="cut short"),
        pytest.param(lambda path: os.truncate(path, 5000), "size does not match", id="slots missing"),
        pytest.param(lambda path: overwrite(path, 0, bytes(64)), "header is corrupt", id="zeros"),
        pytest.param(lambda path: overwrite(path, 16, b"\1"), "header is corrupt", id="flipped"),
    ],
)
def test_opening_a_corrupt_id_table_raises_an_error(path, corrupt, expected):
    IdTable.create(path, 7, 1024).close()
    corrupt(path)
    with pytest.raises(TableDamagedError, match=expected):
        IdTable.open(path)


def overwrite(path, offset, data):
    with path.open("r+b") as file:
        file.seek(offset)
        file.write(data)
