import errno
import random

import pytest

from forebay.msgstore.disk import replace, settle
from support.common.power_loss import PowerLoss, PowerLossDisk


def written(disk, name, *, sync=True, directory=True):
    file = disk.create(name)
    file.append([b"data"])
    if sync:
        file.datasync()
    if directory:
        disk.sync_folder()
    return file


def content(disk, name):
    return disk.open(name).pread(100, 0)


def test_synced_file_in_a_synced_directory_survives_power_loss():
    disk = PowerLossDisk()
    written(disk, "f")
    assert content(disk.after_power_loss(), "f") == b"data"


def test_file_in_an_unsynced_directory_is_lost_on_power_loss():
    disk = PowerLossDisk()
    written(disk, "f", directory=False)
    assert disk.after_power_loss().names() == []


def test_unsynced_file_data_is_lost_on_power_loss():
    disk = PowerLossDisk()
    written(disk, "f", sync=False)
    assert content(disk.after_power_loss(), "f") == b""


def test_power_loss_undoes_unsynced_renames_and_unlinks():
    disk = PowerLossDisk()
    written(disk, "a")
    written(disk, "b")
    disk.rename("a", "c")
    disk.unlink("b")
    assert disk.names() == ["c"]
    assert disk.after_power_loss().names() == ["a", "b"]


def test_randomized_power_loss_may_preserve_or_zero_unsynced_data():
    def survivors(seed):
        disk = PowerLossDisk()
        file = written(disk, "f")
        file.append([b"more"])
        disk.create("g")
        after = disk.after_power_loss(random.Random(seed))
        return content(after, "f"), tuple(after.names())

    seen = {survivors(seed) for seed in range(200)}
    assert {(b"data", ("f",)), (b"datamore", ("f", "g"))} <= seen
    assert any(data.startswith(b"data\0") for data, _ in seen)
    assert all(data.startswith(b"data") for data, _ in seen)


def test_simulated_disk_fails_from_the_chosen_operation_onward():
    disk = PowerLossDisk(crash_at=2)
    file = disk.create("f")
    with pytest.raises(PowerLoss):
        file.append([b"data"])
    with pytest.raises(PowerLoss):
        file.pread(1, 0)
    with pytest.raises(PowerLoss):
        disk.sync_folder()


def test_full_simulated_disk_raises_enospc_and_writes_nothing():
    disk = PowerLossDisk(limit=6)
    file = written(disk, "f")
    with pytest.raises(OSError, match="no space") as caught:
        file.append([b"more"])
    assert caught.value.errno == errno.ENOSPC
    assert (file.size(), disk.free_bytes()) == (4, 2)


def test_injected_sync_error_fails_exactly_one_sync():
    disk = PowerLossDisk()
    file = disk.create("f")
    disk.sync_errors = 1
    with pytest.raises(OSError, match="sync failed"):
        file.datasync()
    file.datasync()


def failed_sync(*, killed):
    disk = PowerLossDisk()
    file = written(disk, "f")
    file.append([b"more"])
    disk.sync_errors, disk.killed_in_sync = 1, killed
    with pytest.raises(OSError, match="sync failed"):
        file.datasync()
    return disk.after_kill()


def test_failed_sync_drops_its_pages_although_they_stay_readable_and_the_next_sync_succeeds():
    disk = failed_sync(killed=True)
    disk.open("f").datasync()
    assert content(disk, "f") == b"datamore"
    assert content(disk.after_power_loss(), "f") == b"data\0\0\0\0"


@pytest.mark.parametrize(("killed", "expected"), [(False, b"datamore"), (True, b"data\0\0\0\0")])
def test_after_a_failed_sync_a_settled_file_reads_as_the_disk_has_it(killed, expected):
    disk = failed_sync(killed=killed)
    settle(disk.open("f"))
    assert content(disk, "f") == expected
    assert content(disk.after_power_loss(), "f") == expected


@pytest.mark.parametrize("crash_at", range(1, 7))
def test_file_replace_is_atomic_across_power_loss(crash_at):
    disk = PowerLossDisk()
    replace(disk, "f", b"old")
    disk.operations, disk.crash_at = 0, crash_at
    done = True
    try:
        replace(disk, "f", b"new")
    except PowerLoss:
        done = False
    for seed in range(20):
        found = content(disk.after_power_loss(random.Random(seed)), "f")
        assert found == b"new" if done else found in (b"old", b"new")
    assert done == (crash_at > 5)
