"""Swarms survive a restart through snapshots."""

import asyncio
import random
import struct
from contextlib import suppress

import pytest
from hypothesis import given
from hypothesis import strategies as some

from forebay.announcer.announce import Event
from forebay.announcer.persistence.snapshot_file import DAMAGED, NAME, TEMPORARY, SnapshotReader, SnapshotWriter
from forebay.announcer.persistence.swarm_store import SwarmStore
from forebay.announcer.swarms.snapshot import HEAD, pack_block, pack_swarm
from support.announcer.swarms import V6, announce, padded_id, swarm_table
from support.common.eventually import eventually
from support.common.fake_clock import FakeClock
from support.common.power_loss import PowerLoss, PowerLossDisk


class SnapshotHarness:
    """Saves and restores swarm tables in one directory."""

    def __init__(self, directory, **limits):
        self.directory = directory
        self.clock = FakeClock()
        self.limits = limits

    @property
    def file(self):
        return self.directory / NAME

    def store(self, table, interval=60.0):
        return SwarmStore(table, self.directory, interval, self.clock)

    def handle_announce(self, table, *args, **fields):
        table.announce(announce(*args, **fields), self.clock.monotonic())

    async def save(self, table):
        saving = asyncio.create_task(self.store(table).save())
        await eventually(lambda: self.clock.advance(0) or saving.done(), every=0)
        await saving

    def restart(self, monotonic=5.0, downtime=0.0):
        """Simulate a reboot, with a new monotonic clock, and return the restored table."""
        self.clock = FakeClock(monotonic, self.clock.wall() + downtime)
        table = swarm_table(**self.limits)
        self.peers = self.store(table).load()
        return table


@pytest.fixture
def harness(tmp_path):
    return SnapshotHarness(tmp_path)


def content(table):
    """Return the contents of a table without timestamps."""
    found = {}
    for info_hash, swarm in table:
        record = swarm.record()
        families = [
            (sorted(family.clients[: family.seeders]), sorted(family.clients), family.paused, len(family.packed))
            for family in record.families
        ]
        found[info_hash] = swarm.stats(), families
    return found


def fill(harness, table):
    for host in range(30):
        harness.handle_announce(table, host, "one", left=host % 3)
        harness.handle_announce(table, host, "two", family=V6, left=5, key=b"key")
    harness.handle_announce(table, 50, "one", left=7, event=Event.PAUSED)
    harness.handle_announce(table, 1, "one", left=0, event=Event.COMPLETED)


async def test_snapshot_restores_all_peers_and_counts(harness):
    table = swarm_table()
    fill(harness, table)
    await harness.save(table)
    restored = harness.restart()
    assert content(restored) == content(table)
    assert (harness.peers, restored.peers) == (61, 61)


async def test_restored_swarm_handles_announces_like_the_original(harness):
    table = swarm_table()
    fill(harness, table)
    await harness.save(table)
    restored = harness.restart()
    for other in (table, restored):
        harness.handle_announce(other, 1, "one", event=Event.STOPPED, port=0)
        harness.handle_announce(other, 50, "one", left=0, event=Event.COMPLETED)
        harness.handle_announce(other, 2, "two", family=V6, key=b"key", port=7000)
        harness.handle_announce(other, 99, "one")
    assert content(restored) == content(table)
    assert restored.peers == table.peers


async def test_swarm_table_starts_empty_without_a_snapshot(harness):
    assert content(harness.restart()) == {}
    assert harness.peers == 0


async def test_empty_table_produces_a_valid_snapshot(harness):
    await harness.save(swarm_table())
    assert content(harness.restart()) == {}
    assert not (harness.directory / DAMAGED).exists()


async def test_peers_age_by_wall_clock_during_downtime(harness):
    harness.limits = {"peer_age": 100.0}
    table = swarm_table(peer_age=100.0)
    harness.handle_announce(table, 1)
    harness.clock.advance(50)
    harness.handle_announce(table, 2)
    await harness.save(table)
    restored = harness.restart(downtime=60.0)
    assert harness.peers == 1
    (record,) = [swarm.record() for _, swarm in restored]
    assert record.families[0].seen[0] == pytest.approx(harness.clock.monotonic() - 60.0)


async def test_restore_skips_expired_peers_and_preserves_seeder_status(harness):
    harness.limits = {"peer_age": 100.0}
    table = swarm_table(peer_age=100.0)
    for host in range(10):
        harness.handle_announce(table, host, left=host % 2)
        harness.clock.advance(10)
    await harness.save(table)
    restored = harness.restart(downtime=45.0)
    assert restored.stats(padded_id("torrent"))[::2] == (2, 3)


async def test_future_peer_timestamps_are_clamped_to_now(harness):
    table = swarm_table()
    harness.handle_announce(table, 1)
    await harness.save(table)
    restored = harness.restart(downtime=-86_400.0)
    (record,) = [swarm.record() for _, swarm in restored]
    assert record.families[0].seen[0] == harness.clock.monotonic()


async def test_restore_respects_max_peers_and_max_swarms(harness):
    table = swarm_table()
    for torrent in "abc":
        for host in range(4):
            harness.handle_announce(table, host, torrent)
    await harness.save(table)
    harness.limits = {"max_peers": 9}
    assert harness.restart().peers == 8
    harness.limits = {"max_swarms": 1}
    assert len(harness.restart()) == 1


async def test_restore_does_not_overwrite_an_existing_swarm(harness):
    table = swarm_table()
    fill(harness, table)
    await harness.save(table)
    other = swarm_table()
    harness.handle_announce(other, 77, "one")
    assert harness.store(other).load() == 30
    assert other.stats(padded_id("one")).incomplete == 1


def add_many_swarms(harness, table, swarms=300):
    for number in range(swarms):
        for host in range(40):
            harness.handle_announce(table, host, f"t{number}")


async def restore_corrupted(harness, change):
    table = swarm_table()
    add_many_swarms(harness, table)
    await harness.save(table)
    data = bytearray(harness.file.read_bytes())
    harness.file.write_bytes(change(data))
    return harness.restart()


@pytest.mark.slow
@pytest.mark.parametrize("offset", [0, HEAD.size + 1000], ids=["head", "body"])
async def test_corrupt_snapshot_is_partly_restored_and_quarantined(harness, offset, capsys):
    def flip(data):
        data[offset] ^= 1
        return data

    restored = await restore_corrupted(harness, flip)
    assert 0 < restored.peers < 12_000
    assert (harness.directory / DAMAGED).exists()
    assert not harness.file.exists()
    assert str(harness.directory / DAMAGED) in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.parametrize("missing_bytes", [1, 30, 1000], ids=["last", "end", "some"])
async def test_truncated_snapshot_is_partly_restored_and_quarantined(harness, missing_bytes):
    restored = await restore_corrupted(harness, lambda data: data[:-missing_bytes])
    assert restored.peers > 0
    assert (harness.directory / DAMAGED).exists()


async def test_blocks_after_a_corrupt_length_field_are_still_restored(harness):
    def lengthen(data):
        data[8:12] = b"\xff\xff\xff\x7f"
        return data

    assert (await restore_corrupted(harness, lengthen)).peers > 0


@pytest.mark.parametrize(
    "content", [b"", b"\0" * 5000, b"nonsense", b"FBsw" * 100], ids=["empty", "zeros", "text", "heads"]
)
async def test_unrecognizable_snapshot_file_is_quarantined(harness, content):
    harness.file.write_bytes(content)
    assert len(harness.restart()) == 0
    assert (harness.directory / DAMAGED).exists()


def test_malformed_block_with_a_valid_checksum_is_skipped(harness):
    table = swarm_table()
    harness.handle_announce(table, 1)
    swarm = pack_swarm(padded_id("torrent"), table.record(padded_id("torrent")))
    blocks = [pack_block(swarm[:30], 0.0), pack_block(swarm, harness.clock.wall() - harness.clock.monotonic())]
    harness.file.write_bytes(b"".join([*blocks, pack_block(b"", 0.0)]))
    assert harness.restart().peers == 1
    assert (harness.directory / DAMAGED).exists()


@pytest.mark.parametrize("counts", [(1, 0xFFFFFFFF), (0xFFFFFFFF, 0)], ids=["paused", "peers"])
def test_snapshot_with_impossible_peer_counts_is_quarantined(harness, counts):
    peers, paused = counts
    swarm = padded_id("torrent") + struct.pack("<IIIII", 0, peers, 0, 0, paused) + bytes(100)
    harness.file.write_bytes(pack_block(swarm, 0.0) + pack_block(b"", 0.0))
    assert len(harness.restart()) == 0
    assert (harness.directory / DAMAGED).exists()


@pytest.mark.slow
@given(some.binary(max_size=300))
def test_arbitrary_block_contents_never_crash_the_snapshot_reader(content):
    disk = PowerLossDisk()
    file = disk.create(NAME)
    file.append([pack_block(content, 0.0)])
    list(SnapshotReader(disk, 1000.0, 1000.0).swarms())


async def test_snapshot_is_written_when_the_interval_elapses(harness):
    table = swarm_table()
    store = harness.store(table, interval=60.0)
    running = asyncio.create_task(store.run())
    harness.handle_announce(table, 1)
    await harness.clock.run(59.9)
    assert not harness.file.exists()
    await eventually(lambda: harness.clock.advance(0.1) or harness.file.exists())
    running.cancel()
    with suppress(asyncio.CancelledError):
        await running
    assert harness.restart().peers == 1


@pytest.mark.slow
async def test_snapshot_stays_valid_when_swarms_change_during_the_write(harness):
    table = swarm_table()
    add_many_swarms(harness, table)
    store = harness.store(table)
    saving = asyncio.create_task(store.save())
    await asyncio.sleep(0)
    for number in range(100, 300):
        for host in range(40):
            harness.handle_announce(table, host, f"t{number}", event=Event.STOPPED)
    harness.clock.advance(11_000)
    for _ in range(100):
        table.expire(harness.clock.monotonic())
    harness.handle_announce(table, 1, "new")
    await eventually(lambda: harness.clock.advance(0) or saving.done(), every=0)
    harness.restart()
    assert not (harness.directory / DAMAGED).exists()


async def test_write_error_is_reported_and_the_previous_snapshot_survives(harness):
    table = swarm_table()
    harness.handle_announce(table, 1)
    store = harness.store(table)
    await harness.save(table)
    (harness.directory / TEMPORARY).mkdir()
    await store.save()
    assert "cannot write the swarm snapshot" in store.problem
    (harness.directory / TEMPORARY).rmdir()
    assert harness.restart().peers == 1
    await store.save()
    assert store.problem == ""


def snapshot(disk, peers):
    table = swarm_table()
    for host in range(peers):
        table.announce(announce(host), 1000.0)
    writer = SnapshotWriter(disk)
    writer.write(pack_block(pack_swarm(padded_id("torrent"), table.record(padded_id("torrent"))), 0.0))
    writer.finish()


def peers(disk):
    return sum(record.peers for _, record in SnapshotReader(disk, 1000.0, 1000.0).swarms())


@pytest.mark.parametrize("seed", range(5))
def test_power_loss_at_any_operation_leaves_the_old_or_new_snapshot(seed):
    crash, found = 1, set()
    while True:
        disk = PowerLossDisk()
        snapshot(disk, 3)
        disk.crash_at = disk.operations + crash
        with suppress(PowerLoss):
            snapshot(disk, 5)
            break
        after = disk.after_power_loss(random.Random(seed))
        found.add(peers(after))
        snapshot(after, 7)
        assert peers(after) == 7
        crash += 1
    assert found <= {3, 5}
    assert crash > 5
