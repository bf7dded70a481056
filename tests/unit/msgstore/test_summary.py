"""The summary of a closed index spares the next start the scan, and hides neither a change nor damage."""

import asyncio
import random
from array import array

import pytest

from forebay.msgstore import DiskFullError, QueueEntry, QueueIndex, scrubber
from forebay.msgstore.damage_log import DamageLog, Finding
from forebay.msgstore.queue_index import summary
from forebay.msgstore.queue_index.segment import ENTRIES
from forebay.msgstore.record import FILE_HEAD_SIZE
from support.common.eventually import eventually
from support.common.fake_clock import FakeClock, settle
from support.common.power_loss import PowerLossDisk
from support.store.queue_indexes import all_entries, entries, open_index, opened, seqs

DIRECTORY = "queues/q"
SUMMARY = f"{DIRECTORY}/{summary.NAME}"
FIRST_SEGMENT, SECOND_SEGMENT = (f"{DIRECTORY}/{number:010d}.segment" for number in range(2))
SEQS = range(ENTRIES - 100, ENTRIES + 100)
VICTIM = SEQS[50]


@pytest.fixture
def disk():
    """A disk with a closed index of two segments."""
    disk = PowerLossDisk()
    with opened(disk) as index:
        index.publish(entries(SEQS))
    assert disk.exists(SUMMARY)
    return disk


@pytest.fixture
def damage():
    return DamageLog()


def reopened(disk, damage):
    return opened(disk, damage=damage)


def corrupt(disk, seq=VICTIM):
    content = disk.contents(FIRST_SEGMENT)
    content[content.index(b"body %d" % seq)] ^= 1
    disk.settle()


def restore_file(disk, name, content):
    if disk.exists(name):
        disk.unlink(name)
    disk.create(name).append([content])


def describe(index):
    """Return all that an index knows about its entries."""
    everything = range(index.next_seq)
    return {
        "totals": (len(index), index.low_seq, index.next_seq, index.recovered_bytes),
        "held": index.holding(everything),
        "deliveries": index.delivery_counts(everything),
        "expired": [index.take_expired(everything, now) for now in (30, 60, 1000)],
        "entries": all_entries(index),
        "references": list(index.references()),
    }


def change_randomly(index, chance):
    def some():
        first = chance.randrange(SEQS.start, index.next_seq)
        return range(first, first + chance.randint(1, 12))

    first = max(index.next_seq, SEQS.start)
    kind = chance.choice(["embedded", "stored", "mixed"])
    batch = []
    for seq in range(first, first + chance.randint(10, 40)):
        body = bytes(chance.randrange(300))
        embedded = kind == "embedded" or (kind == "mixed" and chance.random() < 0.5)
        expiry, persistent = chance.choice([0, chance.randrange(100)]), chance.random() < 0.9
        batch.append(QueueEntry(seq, seq.to_bytes(16), len(body), expiry, persistent, body if embedded else None))
    index.publish(batch)
    index.deliver(some(), chance.randint(1, 3))
    index.acknowledge(some())
    index.take_expired(some(), 50)
    if chance.random() < 0.3:
        index.checkpoint()


@pytest.mark.quick("2")
@pytest.mark.parametrize("seed", range(5))
def test_summary_gives_the_same_index_as_a_scan(seed, monkeypatch):
    monkeypatch.setattr(summary, "MIN_SUMMARIZED_BYTES", 0)
    chance, disk = random.Random(seed), PowerLossDisk()
    for _ in range(3):
        with opened(disk) as index:
            for _ in range(5):
                change_randomly(index, chance)
        disk.settle()
        resumed, scanned, disk = (disk.after_power_loss() for _ in range(3))
        scanned.unlink(SUMMARY)
        with opened(resumed) as from_summary, opened(scanned) as from_scan:
            assert (from_summary.unverified, from_scan.unverified) == (True, False)
            assert describe(from_summary) == describe(from_scan)


def test_entry_that_was_taken_as_expired_but_not_removed_expires_again_after_a_restart(disk):
    with opened(disk) as index:
        assert index.take_expired(SEQS, 1 << 40) == list(SEQS)
        assert index.next_expiry(range(2 * ENTRIES)) == 0
    with opened(disk) as index:
        assert index.unverified
        assert index.next_expiry(range(2 * ENTRIES)) == 3 * SEQS.start
        assert index.take_expired(SEQS, 1 << 40) == list(SEQS)


def test_expiries_that_cannot_be_compressed_cost_only_the_summary(disk):
    with opened(disk) as index:
        index.set_expiries(VICTIM, array("Q", [(1 << 64) - 1]))
    with opened(disk) as index:
        assert all_entries(index) == entries(SEQS)


@pytest.mark.parametrize("checkpoint", [False, True])
def test_summary_that_an_earlier_release_has_left_in_place_hides_none_of_its_changes(disk, checkpoint):
    stale = bytes(disk.contents(SUMMARY))
    index = QueueIndex(disk, DIRECTORY)
    index.acknowledge(SEQS[:10])
    index.sync()
    if checkpoint:
        index.checkpoint()
    restore_file(disk, SUMMARY, stale)
    with opened(disk) as index:
        assert not index.unverified
        assert seqs(index) == list(SEQS[10:])


def test_segment_with_changes_that_did_not_fit_is_recovered_from_the_journal(disk):
    with opened(disk) as index:
        index.publish(entries(range(SEQS.stop, SEQS.stop + 200)))
        index.sync()
        disk.limit = disk.used() + 2000
    disk.limit *= 2
    with opened(disk) as index:
        assert all_entries(index) == entries(range(SEQS.start, SEQS.stop + 200))


def test_unfinished_checkpoint_leaves_no_summary(disk):
    with opened(disk) as index:
        index.publish(entries(range(SEQS.stop, SEQS.stop + 200)))
        index.sync()
        disk.limit = disk.used() + 2000
        with pytest.raises(DiskFullError):
            index.checkpoint()
    assert not disk.exists(SUMMARY)


def test_index_closes_on_a_disk_without_room_for_its_summary(disk):
    index = open_index(disk, DIRECTORY)
    disk.limit = disk.used() + 10
    index.close()
    assert not disk.exists(SUMMARY)


@pytest.mark.parametrize("offset", [0, 9, FILE_HEAD_SIZE + 30, -1])
def test_damaged_summary_costs_only_a_scan(disk, damage, offset):
    disk.contents(SUMMARY)[offset] ^= 1
    with reopened(disk, damage) as index:
        assert all_entries(index) == entries(SEQS)
    assert not damage.pending


@pytest.mark.parametrize("seed", range(5))
def test_power_loss_after_a_close_loses_nothing(disk, damage, seed):
    with reopened(disk.after_power_loss(random.Random(seed)), damage) as index:
        assert all_entries(index) == entries(SEQS)
    assert not damage.pending


@pytest.mark.parametrize("fault", ["missing segment", "truncated segment", "header", "missing journal"])
def test_missing_or_truncated_file_is_noticed_at_the_start(disk, damage, fault):
    if fault == "missing segment":
        disk.unlink(SECOND_SEGMENT)
    elif fault == "truncated segment":
        del disk.contents(FIRST_SEGMENT)[-1:]
    elif fault == "header":
        disk.contents(FIRST_SEGMENT)[0] ^= 1
    else:
        disk.unlink(next(f"{DIRECTORY}/{name}" for name in disk.names(DIRECTORY) if name.endswith(".journal")))
    disk.settle()
    with reopened(disk, damage):
        assert damage.pending


def read(index):
    index.read(SEQS)


def verify(index):
    while index.unverified:
        index.verify_next()


def compact(index):
    index.acknowledge(range(SEQS.start, ENTRIES - 10))  # With the damaged entry, so that it is not copied.
    index.checkpoint()
    assert index.stats.compactions == 1


def list_references(index):
    list(index.references())


@pytest.mark.parametrize(
    ("use", "finding"),
    [(read, Finding(messages=1)), *((use, Finding(records=1)) for use in (verify, compact, list_references))],
)
def test_damage_that_the_start_has_not_read_is_reported_later(disk, damage, use, finding):
    corrupt(disk)
    with reopened(disk, damage) as index:
        assert (len(index), damage.pending) == (len(SEQS), False)
        use(index)
        assert damage.take().by_owner == {DIRECTORY: finding}
        assert (index.stats.damaged, index.report.damaged) == finding


@pytest.mark.parametrize("use", [read, verify])
def test_known_damage_is_reported_by_each_later_start(disk, damage, use):
    corrupt(disk)
    with opened(disk) as index:
        use(index)
    for _ in range(2):
        with opened(disk) as index:
            assert index.report.damaged == 1


@pytest.mark.parametrize("fault", ["missing", "truncated", "last record"])
def test_verification_notices_a_lost_end(disk, damage, fault):
    with reopened(disk, damage) as index:
        if fault == "missing":
            disk.unlink(FIRST_SEGMENT)
        elif fault == "truncated":
            del disk.contents(FIRST_SEGMENT)[FILE_HEAD_SIZE:]
        else:
            corrupt(disk, ENTRIES - 1)
        verify(index)
        assert index.report.damaged == 1


async def test_scrubber_verifies_one_file_at_a_time_after_a_pause(disk, damage):
    corrupt(disk)
    clock = FakeClock()
    with reopened(disk, damage) as index:
        background = scrubber.Scrubber(lambda: [index])
        background.start(clock)
        await settle()
        clock.advance(scrubber.PAUSE_SECONDS)
        await eventually(lambda: clock.sleepers)
        assert not damage.pending
        clock.advance(1)
        await asyncio.wait_for(damage.wait(), 60)
        await background.stop()
