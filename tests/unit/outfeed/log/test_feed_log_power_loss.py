"""The feed log with a power loss injected at every disk operation."""

import errno
import random
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import count
from unittest.mock import patch

import pytest

from forebay.feed_log_format.log_segment import SEGMENT_ENTRIES, segment_name
from forebay.msgstore import RealDisk
from forebay.msgstore.errors import MessageStoreError, StoreFailedError
from forebay.outfeed.log import ownership_journal
from forebay.outfeed.log.feed_log import FeedLog
from support.common.power_loss import PowerLossDisk
from support.common.sync_recorder import recorded_syncs
from support.outfeed.feed_logs import SETTINGS, close_log, key, open_feed_log, record, records, replayed, tokens

SECOND = SEGMENT_ENTRIES
"""Seq of the first article after the restart."""


@pytest.fixture(autouse=True)
def short_journal(monkeypatch):
    monkeypatch.setattr(ownership_journal, "MIN_GROWTH", 60)


@dataclass
class ConfirmedState:
    """The state that the feed log confirmed before the power loss."""

    confirmed: dict[int, int] = field(default_factory=dict)
    """Number of the article, by seq."""
    released: set[tuple[int, int]] = field(default_factory=set)
    """(peer, seq) that may be gone."""
    durably_released: set[tuple[int, int]] = field(default_factory=set)
    """(peer, seq) whose references may be gone."""
    checkpoint: int = -1
    requested_checkpoint: int = -1

    async def append(self, log: FeedLog, first: int, count: int) -> None:
        seq = await log.append([record(number, 0b11) for number in range(first, first + count)])
        self.confirmed.update(zip(range(seq, seq + count), range(first, first + count), strict=True))

    def release(self, log: FeedLog, peer: int, seqs: range) -> None:
        self.released |= {(peer, seq) for seq in seqs}
        log.release(peer, tokens(seqs.start, len(seqs), self.confirmed[seqs.start]))

    async def flush(self, log: FeedLog) -> None:
        await log.flush()
        self._flushed()

    async def close(self, log: FeedLog) -> None:
        await log.close()
        self._flushed()

    def advance(self, log: FeedLog, seq: int) -> None:
        self.requested_checkpoint = seq
        log.advance(0, seq)

    def _flushed(self) -> None:
        self.durably_released |= self.released
        self.checkpoint = self.requested_checkpoint


async def scenario(disk: PowerLossDisk, state: ConfirmedState) -> None:
    log = FeedLog.open(disk, SETTINGS)
    try:
        await log.add_peer("a")
        await log.add_peer("b")
        await state.append(log, 0, 60)
        await state.append(log, 60, 20)
        state.release(log, 0, range(80))
        state.release(log, 1, range(5))
        state.advance(log, 40)
        await state.flush(log)
        state.release(log, 1, range(10, 72))
        state.advance(log, 79)
        await state.close(log)
        log = FeedLog.open(disk, SETTINGS)
        await state.append(log, 80, 5)
        log.history_mark = log.head - 1
        await log.maintain()
        assert log.size_bytes < 4096, "it was compacted"
        for seq in range(72, 80):
            state.release(log, 1, range(seq, seq + 1))
            await state.flush(log)
        await log.maintain()
        assert "0000000001.journal" in disk.names("ownership"), "it was replaced"
        state.release(log, 1, range(5, 10))
        await state.flush(log)
        await log.maintain()
        assert disk.names("log") == ["0000000001.log"], "one was deleted"
        state.release(log, 0, range(SECOND, SECOND + 3))
        await state.flush(log)
    finally:
        await close_log(log)


async def assert_recovered(disk: PowerLossDisk, state: ConfirmedState, *, exact: bool) -> None:
    log = FeedLog.open(disk, SETTINGS)
    try:
        for peer in log.peers.values():
            owed = {(peer, t.seq) for t in replayed(log, peer)}
            assert owed == {(peer, seq) for seq in log.owed(peer)}, "what is owed can be read"
            required = {(peer, seq) for seq in state.confirmed} - state.released
            assert required <= owed
            assert not owed & state.durably_released
        bits = sum(log.count_owed(peer) for peer in log.peers.values())
        assert sum(count for _, count in log.references()) == bits
        if state.confirmed:
            assert state.checkpoint <= log.checkpoint(0) <= state.requested_checkpoint
        if exact:
            assert log.damage == []
        head = log.head
        assert await log.append(records(1000, 3)) >= max(head, *state.confirmed, 0)
    finally:
        await close_log(log)


async def count_operations() -> int:
    disk = PowerLossDisk()
    await scenario(disk, ConfirmedState())
    return disk.operations


@pytest.mark.slow
@pytest.mark.parametrize("room", [0, 3], ids=["at the boundary", "across the boundary"])
async def test_batch_that_begins_a_segment_survives_a_power_loss_right_after_its_append(room):
    disk = PowerLossDisk()
    async with open_feed_log(disk) as log:
        await log.append([record(0, peers=0)] * (SEGMENT_ENTRIES - room))
        first = await log.append(records(1, 6))
        survivor = disk.after_power_loss()
    async with open_feed_log(survivor) as log:
        assert replayed(log, start=first) == tokens(first, 6, 1)


@pytest.mark.parametrize("seed", [None, 1, 2, 3])
@pytest.mark.slow
async def test_confirmed_records_survive_a_power_loss_at_every_operation(seed):
    total = await count_operations()
    assert total > 50
    for crash_at in range(1, total + 1):
        disk, state = PowerLossDisk(crash_at=crash_at), ConfirmedState()
        with suppress(OSError, MessageStoreError):
            await scenario(disk, state)
        assert disk.crashed
        rng = None if seed is None else random.Random(seed * 1000 + crash_at)
        await assert_recovered(disk.after_power_loss(rng), state, exact=rng is None)


@pytest.mark.quick("24-None", "66-4")
@pytest.mark.parametrize("seed", [None, 4])
@pytest.mark.parametrize("first_crash", range(12, 72, 6))
async def test_power_loss_during_recovery_loses_no_confirmed_record(first_crash, seed):
    disk, state = PowerLossDisk(crash_at=first_crash), ConfirmedState()
    with suppress(OSError, MessageStoreError):
        await scenario(disk, state)
    rng = None if seed is None else random.Random(seed)
    for crash_at in range(1, 8):
        again = disk.after_power_loss(rng)
        again.crash_at = crash_at
        with suppress(OSError, MessageStoreError):
            await assert_recovered(again, state, exact=False)
        await assert_recovered(again.after_power_loss(rng), state, exact=False)


@pytest.mark.slow
async def test_removing_a_peer_survives_a_power_loss_at_every_operation():
    async def remove(disk: PowerLossDisk, durably_released: set[bytes]) -> None:
        log = FeedLog.open(disk, SETTINGS)
        try:
            await log.add_peer("a")
            await log.add_peer("b")
            await log.append([record(n, 0b11) for n in range(5)])
            async for keys in log.remove_peer("b"):
                durably_released.update(keys)
            assert await log.add_peer("c") == 1
        finally:
            await close_log(log)

    disk = PowerLossDisk()
    await remove(disk, set())
    for crash_at in range(1, disk.operations + 1):
        disk, durably_released = PowerLossDisk(crash_at=crash_at), set()
        with suppress(OSError, MessageStoreError):
            await remove(disk, durably_released)
        log = FeedLog.open(disk.after_power_loss(), SETTINGS)
        owed = {key(seq) for seq in log.owed(1)}
        assert not owed & durably_released
        assert log.count_owed(1) == 0 or "b" in log.peers
        await close_log(log)


async def test_records_that_a_restart_has_recovered_after_a_kill_survive_a_power_loss():
    """The restarted service refuses these articles as duplicates, and deletes the bodies that nobody is owed."""
    for crash_at in count(1):
        disk = PowerLossDisk()
        with suppress(OSError, MessageStoreError):
            async with open_feed_log(disk) as log:
                disk.crash_at = disk.operations + crash_at
                await log.append(records(0, 3))
                await log.append(records(3, 3))
                log.release(0, tokens(0, 2))
                await log.flush()
        if not disk.crashed:
            break
        async with open_feed_log(disk.after_kill()) as log:
            recovered = replayed(log)
            survivor = disk.after_power_loss()
        async with open_feed_log(survivor) as log:
            assert (replayed(log), log.damage) == (recovered, []), crash_at
    assert crash_at > 8


@pytest.mark.slow
@pytest.mark.parametrize("killed", [False, True], ids=["stopped", "killed"])
async def test_what_a_restart_finds_after_any_failed_sync_survives_a_power_loss(killed):
    for fail_at in count(1):
        disk, state = PowerLossDisk(), ConfirmedState()
        disk.fail_at = fail_at
        disk.killed_in_sync = killed
        with suppress(OSError, MessageStoreError):
            await scenario(disk, state)
        if disk.syncs < fail_at:
            break
        async with open_feed_log(disk.after_kill(), peers=("a", "b")) as log:
            recovered = [replayed(log, peer) for peer in (0, 1)]
            survivor = disk.after_power_loss()
        async with open_feed_log(survivor) as log:
            assert [replayed(log, peer) for peer in (0, 1)] == recovered, fail_at
        await assert_recovered(survivor, state, exact=False)
    assert fail_at > 30


async def test_full_disk_at_the_sync_of_a_rename_is_fatal():
    """The file no longer has the peer, so its later articles would belong to nobody."""
    disk = PowerLossDisk()
    async with open_feed_log(disk) as log:
        with patch.object(disk, "sync_folder", side_effect=OSError(errno.ENOSPC, "full")), suppress(MessageStoreError):
            async for _ in log.remove_peer("a"):
                pass
        with pytest.raises(StoreFailedError):
            await log.append(records(0, 1))


async def test_log_counts_as_closed_after_a_power_loss_only_if_it_was():
    disk = PowerLossDisk()
    async with open_feed_log(disk):
        pass
    disk = disk.after_power_loss()
    async with open_feed_log(disk) as log:
        assert log.was_clean
        disk = disk.after_power_loss()
    async with open_feed_log(disk) as log:
        assert not log.was_clean


@pytest.mark.parametrize("released", [79, 80], ids=["compacted", "deleted"])
async def test_segment_does_not_return_after_a_power_loss_once_maintenance_has_freed_it(tmp_path, released):
    """A later journal omits the removed records, so they would be owed again."""
    with recorded_syncs(tmp_path) as syncs:
        async with open_feed_log(RealDisk(tmp_path)) as log:
            await log.append(records(0, 80))
            log.release(0, tokens(0, released))
        async with open_feed_log(RealDisk(tmp_path)) as log:
            await log.append(records(80, 1))
            size, log.history_mark = log.size_bytes, log.head - 1
            await log.maintain()
            assert log.size_bytes < size
            segments = [
                {name: tree[name] for name in tree if name.startswith("log/")}
                for tree in (syncs.durable(), syncs.current())
            ]
            assert segments[0] == segments[1]


async def test_torn_tail_that_recovery_has_cut_off_does_not_return_as_damage():
    disk = PowerLossDisk()
    async with open_feed_log(disk) as log:
        await log.append(records(0, 3))
        disk = disk.after_power_loss()
    del disk.contents(segment_name(0))[-5:]
    disk.settle()
    async with open_feed_log(disk) as log:
        await log.append(records(3, 1))
        disk = disk.after_power_loss()
    async with open_feed_log(disk) as log:
        assert (len(replayed(log)), log.damage) == (3, [])


async def test_release_that_was_flushed_to_a_replaced_journal_survives_a_power_loss():
    disk = PowerLossDisk()
    async with open_feed_log(disk) as log:
        await log.append(records(0, 20))
        released = 0
        while "0000000001.journal" not in disk.names("ownership"):
            await log.maintain()
            log.release(0, tokens(released, 1))
            await log.flush()
            released += 1
        disk = disk.after_power_loss()
    async with open_feed_log(disk) as log:
        assert replayed(log) == tokens(released, 20 - released)


async def test_peer_that_a_restart_has_found_after_a_kill_survives_a_power_loss(tmp_path):
    volume = tmp_path / "volume"
    volume.mkdir()
    with recorded_syncs(volume) as syncs:
        async with open_feed_log(RealDisk(volume)) as killed:
            with patch.object(RealDisk, "sync_folder"):  # The kill comes between the rename and its sync.
                await killed.add_peer("b")
            async with open_feed_log(RealDisk(volume)) as log:
                await log.append(records(0, 3, peers=0b10))
                survivor = syncs.copy_durable(tmp_path / "survivor")
    async with open_feed_log(RealDisk(survivor)) as log:
        assert replayed(log, peer=1) == tokens(0, 3)
