"""Corrupt files: only the corrupt record is dropped, counted and reported; all others are served."""

import logging

import pytest
from google_crc32c import value

from forebay.msgstore import FormatError, Put, RealDisk, StoreSettings
from forebay.msgstore.record import FILE_HEAD_SIZE, HEAD_SIZE
from support.common.message_stores import SMALL, abandon, body, collected, ids, lost, message_id, opened, puts
from support.common.power_loss import PowerLossDisk

pytestmark = pytest.mark.slow

RECORD = 200 + HEAD_SIZE
PER_FILE = -(-(SMALL.file_size - FILE_HEAD_SIZE) // RECORD)
"""Messages in a full file."""

COUNT = 3 * PER_FILE


@pytest.fixture
async def disk():
    """A disk with three full files, and no snapshot."""
    disk = PowerLossDisk()
    with opened(disk) as store:
        await store.put(puts(range(COUNT)))
        abandon(store)
    return disk


def name(number):
    return f"persistent/{number:010d}.messages"


def reopen(disk, survivors):
    """Reopen the store, assert that only the given messages survive, and return the recovery report."""
    with opened(disk) as store:
        owned = [(message_id(n), 1) for n in range(COUNT)]
        missing = store.recount(owned)
        assert lost(store, survivors) == []
        assert missing == [message_id(n) for n in range(COUNT) if n not in set(survivors)]
        return store.report


def test_recovery_of_intact_files_finds_all_messages(disk):
    report = reopen(disk, range(COUNT))
    assert (report.damaged, report.torn, report.messages) == (0, 0, COUNT)


@pytest.mark.parametrize("at", [0, 10, 30, 100])
def test_flipped_byte_loses_one_message_and_is_reported(disk, at):
    disk.contents(name(2))[FILE_HEAD_SIZE + 3 * RECORD + at] ^= 4
    victim = PER_FILE + 3
    report = reopen(disk, [n for n in range(COUNT) if n != victim])
    assert (report.damaged, report.torn) == (1, 0)
    assert report.damages[0].file == name(2)
    if at == 100:
        assert report.damages[0].id == message_id(victim).hex()


def test_truncated_file_loses_only_its_last_message(disk):
    del disk.contents(name(3))[-50:]
    report = reopen(disk, range(COUNT - 1))
    assert (report.damaged, report.torn) == (0, 1)


def test_zeroed_range_loses_only_the_messages_it_overlaps(disk):
    start = FILE_HEAD_SIZE + 2 * RECORD + 50
    disk.contents(name(1))[start : start + 2 * RECORD] = bytes(2 * RECORD)
    reopen(disk, [n for n in range(COUNT) if n not in (2, 3, 4)])


def test_deleted_file_loses_only_its_own_messages(disk):
    disk.unlink(name(2))
    reopen(disk, [n for n in range(COUNT) if n // PER_FILE != 1])


async def test_file_deleted_after_clean_shutdown_is_reported_missing(disk):
    with opened(disk) as store:
        store.recount((id, 1) for id in ids(range(COUNT)))
    disk.unlink(name(2))
    report = reopen(disk, [n for n in range(COUNT) if n // PER_FILE != 1])
    assert report.missing_files == [name(2)]
    assert not report.clean


@pytest.mark.parametrize("files", [[2], [1, 2, 3]], ids=["one", "all"])
def test_corrupt_file_header_loses_no_message(disk, files):
    for number in files:
        disk.contents(name(number))[3] ^= 1
    report = reopen(disk, range(COUNT))
    assert report.damaged == len(files)


def test_empty_file_left_by_a_crash_is_not_reported_as_corrupt(disk):
    disk.create(name(9))
    report = reopen(disk, range(COUNT))
    assert report.damaged == 0


async def test_corrupt_snapshot_triggers_full_recovery(disk, snapshot):
    with opened(disk) as store:
        store.recount((id, 1) for id in ids(range(COUNT)))
    clean = bytes(disk.contents(snapshot))
    for at in range(0, len(clean), 7):
        copy = disk.after_power_loss()
        copy.contents(snapshot)[at] ^= 1
        with opened(copy) as store:
            assert not store.report.clean
            assert lost(store, range(COUNT)) == []


async def test_truncated_snapshot_triggers_full_recovery(disk, snapshot):
    with opened(disk) as store:
        store.recount((id, 1) for id in ids(range(COUNT)))
    full_size = len(disk.contents(snapshot))
    for size in (0, 10, 40, full_size // 2, full_size - 1):
        copy = disk.after_power_loss()
        del copy.contents(snapshot)[size:]
        with opened(copy) as store:
            assert not store.report.clean
            assert lost(store, range(COUNT)) == []


def test_files_of_a_newer_release_are_refused(disk):
    head = disk.contents(name(1))
    head[9] = 9
    head[FILE_HEAD_SIZE - 4 : FILE_HEAD_SIZE] = value(bytes(head[: FILE_HEAD_SIZE - 4])).to_bytes(4, "big")
    with pytest.raises(FormatError, match="upgrade"), opened(disk):
        pass


async def test_bodies_that_look_like_records_never_become_messages():
    """Entire store files are stored as bodies, and their enclosing records are corrupted."""
    source = PowerLossDisk()
    with opened(source) as store:
        await store.put(puts(range(1000, 1040)))
    images = [bytes(source.contents(f"persistent/{n}")) for n in source.names("persistent") if "messages" in n]
    disk = PowerLossDisk()
    with opened(disk) as store:
        await store.put([Put(message_id(n), (image,)) for n, image in enumerate(images)])
        abandon(store)
    for file in disk.names("persistent"):
        disk.contents(f"persistent/{file}")[FILE_HEAD_SIZE + 20] ^= 1
    with opened(disk) as store:
        found = store.report.messages
        assert found < len(images)
        assert store.read(ids(range(1000, 1040))) == [None] * 40


async def test_corrupt_record_found_on_read_is_dropped_counted_and_logged(caplog):
    disk = PowerLossDisk()
    with opened(disk) as store:
        await store.put(puts(range(10)))
        disk.contents(name(1))[FILE_HEAD_SIZE + 4 * RECORD + 99] ^= 1
        with caplog.at_level(logging.ERROR):
            assert store.read(ids(range(10))) == [None if n == 4 else body(n) for n in range(10)]
        assert message_id(4).hex() in caplog.text
        assert (store.stats.damaged, store.stats.messages) == (1, 9)
        await store.put(puts([4]))
        assert lost(store, range(10)) == []


async def test_valid_record_with_the_wrong_id_is_treated_as_corrupt():
    disk = PowerLossDisk()
    with opened(disk) as store:
        await store.put(puts(range(10)))
        data = disk.contents(name(1))
        third, fourth = (slice(FILE_HEAD_SIZE + n * RECORD, FILE_HEAD_SIZE + (n + 1) * RECORD) for n in (3, 4))
        data[third], data[fourth] = data[fourth], data[third]
        assert store.read(ids(range(10))) == [None if n in (3, 4) else body(n) for n in range(10)]


async def test_read_of_truncated_file_does_not_return_stale_buffer_bytes():
    disk = PowerLossDisk()
    with opened(disk) as store:
        await store.put(puts(range(10)))
        assert lost(store, range(10)) == []
        del disk.contents(name(1))[-RECORD - 20 :]
        assert lost(store, range(10)) == [8, 9]


async def test_file_deleted_while_running_loses_only_its_own_messages(tmp_path):
    disk = RealDisk(tmp_path)
    with opened(disk, StoreSettings(file_size=4096, reserve=0, open_files=1)) as store:
        await store.put(puts(range(COUNT)))
        disk.unlink(name(1))
        assert lost(store, range(COUNT)) == list(range(PER_FILE))
        assert store.stats.damaged == PER_FILE


async def test_gc_drops_and_counts_a_corrupt_record():
    disk = PowerLossDisk()
    with opened(disk) as store:
        await store.put(puts(range(COUNT + 1)))
        disk.contents(name(1))[FILE_HEAD_SIZE + 8 * RECORD + 99] ^= 1
        store.remove(ids(n for n in range(COUNT) if n % 4))
        await collected(store)
        assert lost(store, range(0, COUNT, 4)) == [8]
        assert store.stats.damaged == 1
