import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from google_crc32c import value

from forebay.feed_log_format.log_segment import segment_name
from forebay.feed_log_format.record_copies import GUARD, first_message_file
from forebay.msgstore import FormatError, MessageStore, Put, StoreSettings
from forebay.msgstore.disk import RealDisk
from forebay.msgstore.queue_index.index import QueueIndex
from forebay.msgstore.queue_index.records import QueueEntry
from forebay.msgstore.queue_index.shared_marks import share_marks
from forebay.msgstore.record import FILE_HEAD_SIZE
from forebay.outfeed.log.feed_log import FeedLog
from forebay_spark.errors import OptionError
from forebay_spark.sources.data_directory import DataDirectory
from forebay_spark.sources.message_files import DAMAGED, DELETED, INTACT, TORN, MessageFiles
from forebay_spark.sources.message_queues import QueueEntries
from forebay_spark.sources.message_references import FeedReferences
from forebay_spark.sources.message_snapshot import MessageSnapshot
from forebay_spark.sources.messages import MessageTable
from support.outfeed.feed_logs import SETTINGS, key, record
from support.spark.data_directories import flip, locate_body, message_files, opened
from support.store.hub import HubHarness
from support.store.hub import queue as queue_spec


def rows(table: MessageTable, parts: int = 1) -> list[dict]:
    return [row for part in table.parts(parts) for batch in table.read(part) for row in batch.to_pylist()]


@pytest.fixture
async def directory(tmp_path: Path) -> DataDirectory:
    """Store forty articles. Peer a has released the first ten, and both peers the next ten."""
    async with opened(tmp_path) as data:
        await data.accept(0, 40)
        await data.release(range(10), peers=[0])
        await data.release(range(10, 20))
    return DataDirectory(tmp_path)


def broken(directory: DataDirectory) -> list[dict]:
    return [row for row in rows(MessageFiles(directory)) if row["state"] != INTACT]


def test_records_table_lists_every_stored_message_as_intact(directory):
    found = rows(MessageFiles(directory))
    assert {row["id"] for row in found} >= {key(number) for number in (*range(10), *range(20, 40))}
    assert {row["state"] for row in found} == {INTACT}


async def test_references_in_a_volume_snapshot_include_the_unsynced_end_of_the_log(tmp_path):
    store = MessageStore.open(RealDisk(tmp_path / "messages"), StoreSettings(file_size=400))
    log = FeedLog.open(RealDisk(tmp_path / "feed"), SETTINGS, store=store)
    segment = tmp_path / "feed" / segment_name(0)
    for number in range(12):
        await log.append([record(number)], [Put(key(number), (bytes(100),))])
        if number == 6:
            await log.flush()
            synced_size = segment.stat().st_size
    log.abandon()
    store.close()
    os.truncate(segment, synced_size)
    (marker,) = (tmp_path / "feed" / GUARD).iterdir()
    assert first_message_file(marker.read_bytes()) > 1
    assert [row["id"] for row in rows(FeedReferences(DataDirectory(tmp_path)))] == list(map(key, range(12)))


async def test_message_file_with_only_a_copy_of_log_records_has_no_rows(tmp_path):
    store = MessageStore.open(RealDisk(tmp_path / "messages"), StoreSettings(file_size=400))
    log = FeedLog.open(RealDisk(tmp_path / "feed"), SETTINGS, store=store)
    for number in range(2):
        await log.append([record(number)], [Put(key(number), (bytes(500),))])
    await log.close()
    store.close()
    directory = DataDirectory(tmp_path)
    assert len(directory.sizes()) == 3
    assert [row["id"] for row in rows(MessageFiles(directory))] == [key(0), key(1)]


def test_header_and_record_sizes_add_up_to_the_file_size(directory):
    found = rows(MessageFiles(directory))
    for number, size in directory.sizes().items():
        assert FILE_HEAD_SIZE + sum(row["octets"] for row in found if row["file"] == number) == size


def test_partitions_cover_every_message_file_exactly_once(directory):
    parts = MessageFiles(directory).parts(2)
    assert len(parts) >= 2
    assert [number for part in parts for number in part.numbers] == list(directory.sizes())


def test_message_files_before_the_given_first_number_are_skipped(directory):
    last = max(directory.sizes())
    assert {row["file"] for row in rows(MessageFiles(directory, last))} == {last}


def test_message_file_deleted_after_planning_is_marked_as_deleted(directory):
    table = MessageFiles(directory)
    (part,) = table.parts(1)
    message_files(directory.path)[0].unlink()
    found = [row for batch in table.read(part) for row in batch.to_pylist()]
    assert [row["file"] for row in found if row["state"] == DELETED] == [1]
    assert len(found) > 1


def test_flipped_bit_marks_only_its_record_as_damaged(directory):
    file, at = locate_body(directory.path, 25)
    flip(file, at + 100)
    (row,) = broken(directory)
    assert (row["state"], row["id"]) == (DAMAGED, key(25))


def test_flipped_bit_in_a_file_header_loses_no_record(directory):
    before = len(rows(MessageFiles(directory)))
    flip(message_files(directory.path)[0], 20)
    (row,) = broken(directory)
    assert (row["state"], row["place"]) == (DAMAGED, 0)
    assert len(rows(MessageFiles(directory))) == before + 1


def test_partial_trailing_record_is_marked_as_torn(directory):
    with message_files(directory.path)[-1].open("ab") as file:
        file.write(b"half a record")
    assert [row["state"] for row in broken(directory)] == [TORN]


def test_message_file_from_a_newer_release_is_refused(directory):
    file = message_files(directory.path)[0]
    data = file.read_bytes()
    head = data[:8] + (2).to_bytes(2, "big") + data[10 : FILE_HEAD_SIZE - 4]
    file.write_bytes(head + value(head).to_bytes(4, "big") + data[FILE_HEAD_SIZE:])
    with pytest.raises(FormatError, match="upgrade"):
        rows(MessageFiles(directory))


def test_index_table_has_the_reference_count_of_each_message(directory):
    counted = {row["id"]: row["counted"] for row in rows(MessageSnapshot(directory))}
    assert counted == {key(number): 1 if number < 10 else 2 for number in (*range(10), *range(20, 40))}


def test_index_table_locations_match_the_records_table(directory):
    locations = {(row["id"], row["file"], row["place"]) for row in rows(MessageFiles(directory))}
    assert {(row["id"], row["file"], row["place"]) for row in rows(MessageSnapshot(directory))} <= locations


async def test_index_table_is_empty_while_the_store_is_open(tmp_path):
    async with opened(tmp_path) as data:
        await data.accept(0, 1)
        assert rows(MessageSnapshot(DataDirectory(tmp_path))) == []


def test_references_table_counts_the_peers_that_still_need_each_article(directory):
    owners = {row["id"]: row["owners"] for row in rows(FeedReferences(directory))}
    assert owners == {key(number): 1 if number < 10 else 2 for number in (*range(10), *range(20, 40))}


async def test_references_can_be_read_while_the_service_runs(tmp_path):
    async with opened(tmp_path) as data:
        await data.accept(0, 3)
        await data.release([1])
        assert {row["id"] for row in rows(FeedReferences(DataDirectory(tmp_path)))} == {key(0), key(2)}


@pytest.mark.parametrize("name", ["log/0000000000.log", "ownership/0000000000.journal"])
def test_corruption_in_the_feed_log_is_reported_with_the_file_name(directory, name):
    flip(directory.path / "feed" / name, 40)
    (damage,) = [row["damage"] for row in rows(FeedReferences(directory)) if row["damage"]]
    assert f"feed/{name}" in damage


async def test_partial_feed_log_write_of_a_running_service_is_not_corruption(tmp_path):
    async with opened(tmp_path) as data:
        await data.accept(0, 3)
        with (tmp_path / "feed" / "log" / "0000000000.log").open("ab") as file:
            file.write(b"half")
        assert [row["damage"] for row in rows(FeedReferences(DataDirectory(tmp_path)))] == [None] * 3


def test_data_directory_without_messages_is_refused(tmp_path):
    with pytest.raises(OptionError, match="data directory"):
        DataDirectory(tmp_path).sizes()


def queue(directory: Path, *, close: bool = True) -> QueueIndex:
    """Write entries 0 to 9: 2 and 3 are acknowledged, 4 is delivered, 5 is embedded and 6 is transient."""
    index = QueueIndex(RealDisk(directory / "queues"), "q")
    index.publish(
        [
            QueueEntry(number, key(number), 5000, persistent=number != 6, body=b"tiny" if number == 5 else None)
            for number in range(10)
        ]
    )
    index.acknowledge(range(2, 4))
    index.deliver(range(4, 5), 3)
    index.sync()
    if close:
        index.close()
    return index


@pytest.mark.parametrize("closed", [True, False], ids=["from segments", "from the journal"])
def test_entries_table_lists_the_persistent_unacknowledged_queue_entries(tmp_path, closed):
    queue(tmp_path, close=closed)
    found = rows(QueueEntries(DataDirectory(tmp_path)))
    assert [row["seq"] for row in found] == [0, 1, 4, 5, 7, 8, 9]
    assert [row["seq"] for row in found if row["embedded"]] == [5]
    assert {row["seq"]: row["deliveries"] for row in found if row["deliveries"]} == {4: 3}
    assert {row["queue"] for row in found} == {"queues/q"}


def test_corruption_in_a_queue_index_is_reported(tmp_path):
    queue(tmp_path)
    flip(next((tmp_path / "queues" / "q").glob("*.segment")), FILE_HEAD_SIZE + 50)
    assert [row for row in rows(QueueEntries(DataDirectory(tmp_path))) if row["damage"]]


def test_ownership_journal_is_not_listed_as_a_queue(directory):
    assert directory.queues == []


READS_ALL = """
import sys
from pathlib import Path
from forebay_spark.sources.data_directory import DataDirectory
from forebay_spark.verify.rows import RowKind, to_rows
from forebay_spark.sources.message_files import MessageFiles
from forebay_spark.sources.message_references import FeedReferences
from forebay_spark.sources.message_snapshot import MessageSnapshot

directory = DataDirectory(Path(sys.argv[1]))
for table, kind in (MessageFiles, RowKind.RECORD), (FeedReferences, RowKind.OWNERS), (MessageSnapshot, RowKind.COUNTED):
    table = table(directory)
    assert sum(len(to_rows(piece, kind)) for part in table.parts(1) for piece in table.batches(part))
print("pandas" in sys.modules)
"""


@pytest.mark.slow
def test_reading_tables_for_verification_does_not_import_pandas(directory):
    """Each worker would take a third of a second to load it."""
    done = subprocess.run([sys.executable, "-c", READS_ALL, directory.path], check=True, capture_output=True, text=True)
    assert done.stdout == "False\n"


def test_many_queues_share_a_few_tasks(tmp_path, monkeypatch):
    monkeypatch.setattr("forebay_spark.sources.message_queues.MIN_PARTS", 2)
    queue(tmp_path)
    for name in "abcd":
        shutil.copytree(tmp_path / "queues" / "q", tmp_path / "queues" / name)
    table = QueueEntries(DataDirectory(tmp_path))
    assert len(table.parts(1)) == 2
    assert sorted(row["queue"] for row in rows(table) if row["seq"] == 0) == [f"queues/{name}" for name in "abcdq"]


def test_entries_are_read_from_compacted_levels_that_share_marks(tmp_path):
    levels = [QueueIndex(RealDisk(tmp_path), f"data/queues/q/p{level}") for level in range(2)]
    share_marks(levels)
    index = levels[1]
    index.publish([QueueEntry(seq, seq.to_bytes(16), 100, body=bytes(100)) for seq in range(50)])
    index.deliver(range(49, 50), 2)
    index.checkpoint()
    index.acknowledge(range(49))
    index.checkpoint()
    index.publish([QueueEntry(50, bytes(16), 1, body=b"x")])
    index.mark(b"publisher", 1)
    levels[0].sync()
    found = rows(QueueEntries(DataDirectory(tmp_path)))
    for level in levels:
        level.close()
    assert index.stats.compactions == 1
    assert [(row["seq"], row["deliveries"], row["damage"]) for row in found] == [(49, 2, None), (50, 0, None)]


async def test_entries_table_includes_the_write_ahead_log_and_its_damage(tmp_path):
    queues = HubHarness(RealDisk(tmp_path / "running"))
    await queues.open(queue_spec("q"))
    await queues.publish("q", b"saved and removed", b"saved")
    await queues.reopen()
    for body in (b"damaged", b"logged", bytes(10_000), bytes(100_000)):
        await queues.publish("q", body)
    await queues.hub.queue("q").get(1)
    killed = shutil.copytree(tmp_path / "running", tmp_path / "killed")
    await queues.close()
    (log,) = killed.glob("wal/*.wal")
    flip(log, log.read_bytes().index(b"damaged"))
    *entries, damage = rows(QueueEntries(DataDirectory(killed)))
    assert [(row["seq"], row["embedded"]) for row in entries] == [(1, True), (3, True), (4, True), (5, False)]
    assert damage["damage"].startswith("wal/0000000001.wal")
    assert [row["state"] for row in rows(MessageFiles(DataDirectory(killed)))] == [INTACT]
