"""The disk reserve is sized for the data, serves only writes that free space, and is rebuilt."""

import errno
import os
from unittest.mock import patch

import pytest

from forebay.msgstore import DiskFullError, reserve
from forebay.msgstore.queue_index.journal import Removals, Urgent
from forebay.msgstore.reserve import Reserve
from support.common.ballast import fill, full_reserve
from support.common.power_loss import PowerLossDisk
from support.common.sync_recorder import recorded_syncs
from support.store.queue_indexes import entries, open_index, seqs


@pytest.fixture
def disk():
    return PowerLossDisk()


@pytest.mark.parametrize("fallocate", [True, False])
def test_reserve_file_is_fully_allocated_and_found_again_on_reopen(tmp_path, fallocate):
    unsupported = OSError(errno.EOPNOTSUPP, "not supported")
    with patch("os.posix_fallocate", side_effect=os.posix_fallocate if fallocate else unsupported):
        Reserve.in_directory(tmp_path).adjust(0)
    assert (tmp_path / reserve.NAME).stat().st_blocks * 512 >= reserve.MIN_BYTES
    assert Reserve.in_directory(tmp_path).size == reserve.MIN_BYTES


def test_reserve_size_scales_with_the_data_within_its_bounds(disk):
    spare = full_reserve(disk, 3 << 20)
    assert spare.size == 8 << 20
    spare.adjust(1 << 40)
    assert spare.size == reserve.MAX_BYTES
    spare.adjust(0)
    assert spare.size == reserve.MIN_BYTES


def test_compaction_leaves_a_quarter_of_the_reserve_for_acknowledgments(disk):
    spare = full_reserve(disk)
    fill(disk)
    assert not spare.make_room(spare.target * 3 // 4)
    assert (disk.free_bytes(), spare.in_use) == (0, False)
    assert spare.make_room(spare.target // 2)
    assert disk.free_bytes() >= spare.target // 2


def test_full_disk_accepts_acknowledgments_but_not_new_entries(disk):
    spare = full_reserve(disk)
    index = open_index(disk, "q", reserve=spare)
    index.publish(entries(range(3)))
    index.sync()
    fill(disk)
    index.publish(entries(range(3, 5)))
    index.mark(b"publisher", 5)
    index.acknowledge(range(2))
    taken = index.take()
    index.write(Removals(*taken))
    assert disk.free_bytes() > 1000
    with pytest.raises(DiskFullError, match="reserved for consumers"):
        index.write(taken)
    recovered = open_index(disk.after_power_loss(), "q")
    assert (seqs(recovered), recovered.marks()) == ([2], {})


def test_new_entries_are_written_once_the_reserve_is_rebuilt(disk):
    spare = full_reserve(disk)
    index = open_index(disk, "q", reserve=spare)
    fill(disk)
    index.publish(entries(range(3)))
    index.write(Urgent(*index.take()))
    assert spare.size < spare.target
    disk.limit += 10 << 20
    index.publish(entries(range(3, 5)))
    index.sync()
    assert (spare.size, spare.in_use) == (spare.target, False)
    assert seqs(open_index(disk.after_power_loss(), "q")) == [0, 1, 2, 3, 4]


def test_released_space_is_synced_so_that_the_file_system_can_reuse_it(tmp_path):
    ballast = reserve.BallastFile(tmp_path)
    ballast.resize(8192)
    with recorded_syncs(tmp_path) as syncs:
        ballast.resize(4096)
        assert syncs.durable() == {reserve.NAME: bytes(4096)}
