"""Corrupt queue files: only the corrupt record is lost and reported; the rest is served in order.

Of thirty messages, the first ten are embedded in a segment, the next ten are in a message file that the segment
references, and the last ten are embedded in the log, or in the journal of a release without a log.
"""

import pytest
from structlog.testing import capture_logs

from forebay.msgstore.record import FILE_HEAD_SIZE, HEAD_SIZE
from forebay.msgstore.wal.files import log_name
from forebay.store.backing.run import spans_of
from support.store.backing_queues import contents, deliveries, fetch
from support.store.queues import arrivals, content, numbers

pytestmark = pytest.mark.slow

ALL = set(range(30))
SIZE = 100
ENTRY = HEAD_SIZE + 16
"""Size in bytes of a publish record without its message."""

FILES = {
    "message": ("persistent/0000000001.messages", FILE_HEAD_SIZE, HEAD_SIZE + SIZE, range(10, 20)),
    "segment": ("queues/q/0000000000.segment", FILE_HEAD_SIZE, ENTRY + SIZE, range(10)),
    "journal": ("queues/q/", FILE_HEAD_SIZE + HEAD_SIZE, ENTRY + SIZE, range(20, 30)),
}
"""For each file: its name, the offset of the first record, the record size and the sequence numbers."""


@pytest.fixture
def file():
    """The file to damage, unless a test has it as a parameter."""


@pytest.fixture
async def crashed_disk(harness, file):
    """The disk after a crash."""
    await harness.open(plain=file == "journal")
    await harness.publish(arrivals(range(10)))
    await harness.publish(arrivals(range(10, 20), embedded=False))
    harness.queue.checkpoint()
    await harness.publish(arrivals(range(20, 30)))
    return harness.disk.after_power_loss()


class RecordFile:
    """The records of one file."""

    def __init__(self, disk, file):
        self.name, self.start, self.size, self.seqs = FILES[file]
        if self.name.endswith("/"):
            (journal,) = (name for name in disk.names("queues/q") if name.endswith("journal"))
            self.name += journal
        self.disk = disk
        self.data = disk.contents(self.name)

    def flip(self, at):
        self.data[self.start + 3 * self.size + at] ^= 4
        return {self.seqs[3]}

    def truncate_tail(self):
        del self.data[-5:]
        return {19 if self.name.endswith("segment") else self.seqs[-1]}

    def zero_range(self):
        start = self.start + 3 * self.size + 30
        self.data[start : start + 2 * self.size] = bytes(2 * self.size)
        return {self.seqs[3], self.seqs[4], self.seqs[5]}


async def check(harness, disk, lost):
    """Assert that all messages except `lost` are served and no sequence number is reused, over two restarts."""
    await harness.reopen(disk)
    reports = harness.store.report, harness.index.report
    runs = await fetch(harness.queue, 30)
    found = contents(runs)
    assert set(numbers(found)) == ALL - lost
    assert numbers(found) == sorted(numbers(found))
    assert found == [content(n) for n in numbers(found)]
    # A sequence number recorded only in the journal's torn tail was never durable.
    assert (len(harness.queue), harness.index.next_seq) == (0, 29 if lost == {29} else 30)
    await harness.reopen()
    assert set(numbers(await harness.drain())) == ALL - lost
    await harness.publish(arrivals([30]))
    assert numbers(await harness.drain()) == [30]
    return reports


@pytest.mark.parametrize("file", FILES)
async def test_recovery_of_intact_queue_files_loses_nothing(harness, crashed_disk, file):
    store, index = await check(harness, crashed_disk, set())
    assert (store.damaged, store.torn, index.damaged, index.torn) == (0, 0, 0, 0)


@pytest.mark.parametrize("at", [0, 10, 30, 70])
@pytest.mark.parametrize("file", FILES)
async def test_flipped_byte_in_a_queue_file_loses_one_message(harness, crashed_disk, file, at):
    records = RecordFile(crashed_disk, file)
    store, index = await check(harness, crashed_disk, records.flip(at))
    report = store if file == "message" else index
    assert (store.damaged + index.damaged, report.damages[0].file) == (1, records.name)


@pytest.mark.parametrize("file", FILES)
async def test_truncated_queue_file_loses_only_its_last_message(harness, crashed_disk, file):
    store, index = await check(harness, crashed_disk, RecordFile(crashed_disk, file).truncate_tail())
    assert (store.torn + index.torn, store.damaged + index.damaged) == (1, 0)


@pytest.mark.parametrize("file", FILES)
async def test_zeroed_range_loses_only_the_messages_it_overlaps(harness, crashed_disk, file):
    records = RecordFile(crashed_disk, file)
    store, index = await check(harness, crashed_disk, records.zero_range())
    report = store if file == "message" else index
    assert (store.damaged + index.damaged, report.damages[0].file) == (1, records.name)


@pytest.mark.parametrize(
    ("file", "lost"), [("message", range(10, 20)), ("segment", range(20)), ("journal", range(20, 30))]
)
async def test_deleted_queue_file_loses_only_its_own_messages(harness, crashed_disk, file, lost):
    crashed_disk.unlink(RecordFile(crashed_disk, file).name)
    crashed_disk.settle()
    await harness.reopen(crashed_disk)
    assert set(numbers(await harness.drain())) == ALL - set(lost)
    assert harness.store.stats.messages == 0
    await harness.publish(arrivals([30]))
    assert numbers(await harness.drain()) == [30]


async def test_body_lost_by_the_message_store_is_counted_and_logged(harness, crashed_disk):
    (victim,) = RecordFile(crashed_disk, "message").flip(70)
    with capture_logs() as logs:
        await harness.reopen(crashed_disk)
        assert harness.missing == [victim.to_bytes(16, "big")]
        await harness.drain()
    assert harness.queue.lost == 1
    assert {"event": "skipping damaged messages", "count": 1, "first_seq": victim, "log_level": "error"} in logs


async def test_queue_keeps_working_after_a_segment_file_is_deleted_while_running(harness, crashed_disk):
    await harness.reopen(crashed_disk)
    harness.queue.set_target(0)
    harness.queue.checkpoint()
    name = "queues/q/0000000000.segment"
    harness.disk.unlink(name)
    await fetch(harness.queue, 30)
    assert (len(harness.queue), harness.index.stats.damaged > 0) == (0, True)
    await harness.publish(arrivals([30]))
    harness.queue.checkpoint()
    await harness.reopen()
    assert numbers(await harness.drain()) == [30]


async def test_corrupt_acknowledgment_record_only_causes_redelivery(harness, crashed_disk):
    await harness.reopen(crashed_disk)
    runs = await fetch(harness.queue, 5)
    harness.settle()
    harness.queue.ack(spans_of(runs))
    harness.settle()
    disk = harness.disk.after_power_loss()
    disk.contents(log_name(harness.indexes.wal.current.number))[-2] ^= 1
    await harness.reopen(disk)
    runs = await fetch(harness.queue, 30)
    assert set(numbers(contents(runs))) == ALL
    assert deliveries(runs)[:5] == [1] * 5


@pytest.mark.parametrize("embedded", [True, False], ids=["embedded", "stored"])
async def test_recovery_does_not_mistake_message_bodies_for_records(harness, crashed_disk, embedded):
    """Entire store files are published as bodies, and an enclosing record is corrupted."""
    images = [bytes(RecordFile(crashed_disk, file).data) for file in FILES]
    images[1] += crashed_disk.contents(log_name(1))
    await harness.reopen(crashed_disk)
    await harness.drain()
    disguised = [
        arrival._replace(content=b"%d " % (100 + n) + image)
        for n, (arrival, image) in enumerate(zip(arrivals(range(100, 103), embedded=embedded), images, strict=True))
    ]
    for arrival in disguised:
        await harness.publish([arrival])
    disk = harness.disk.after_power_loss()
    for directory in ("persistent", "wal"):
        for name in disk.names(directory):
            data = disk.contents(f"{directory}/{name}")
            if (at := data.find(disguised[1].content[:20])) >= 0:
                data[at + 2] ^= 1
    await harness.reopen(disk)
    assert numbers(await harness.drain()) == [100, 102]


@pytest.mark.parametrize("embedded", [True, False], ids=["embedded", "stored"])
async def test_five_megabyte_messages_survive_paging_and_power_loss(harness, embedded):
    """The backing queue does not depend on the size limits of higher layers."""
    await harness.open()
    large = arrivals(range(4), 5_000_000, embedded=embedded)
    await harness.publish(large)
    harness.queue.set_target(0)
    if harness.queue.checkpoint_due:
        harness.queue.checkpoint()
    await harness.reopen(harness.disk.after_power_loss())
    assert await harness.drain() == [arrival.content for arrival in large]
