"""A start reports the directories of queues that have vanished, and no others."""

import shutil

import pytest

from forebay.msgstore.damage_log import DamageLog, Finding
from forebay.msgstore.disk_observers import OBSERVERS
from forebay.store.backing import queue_directory
from forebay.store.backing.scratch_disk import SCRATCH
from forebay.store.backing.witnessed_disk import WITNESSES, WitnessedDisk

QUEUE = "queues/jobs"
LEVELS = [f"{QUEUE}/p{level}" for level in range(3)]
NOTHING = (set(), {})


@pytest.fixture
def disk(tmp_path):
    disk = WitnessedDisk(tmp_path / "data")
    for directory in LEVELS:
        disk.make_folder(directory)
    return disk


def start(path):
    disk, damage = WitnessedDisk(path), DamageLog()
    disk.clear_scratch()
    return disk.report_vanished(damage), damage.take().by_owner


def test_vanished_queue_is_reported_once(disk):
    shutil.rmtree(disk.path / "queues")
    assert start(disk.path) == ({"jobs"}, dict.fromkeys([QUEUE, *LEVELS], Finding()))
    assert start(disk.path) == NOTHING


def test_vanished_priority_level_is_damage_of_its_queue(disk):
    shutil.rmtree(disk.path / LEVELS[-1])
    assert start(disk.path) == (set(), {LEVELS[-1]: Finding(records=1)})


def test_start_deletes_scratch_files_but_no_witness(disk):
    disk.create(f"{SCRATCH}/file").close()
    assert start(disk.path) == NOTHING
    assert list((disk.path / SCRATCH).iterdir()) == [disk.path / WITNESSES]


def test_changes_of_an_earlier_release_raise_no_alarm_and_are_witnessed_afterwards(disk):
    shutil.rmtree(disk.path / SCRATCH)
    (disk.path / QUEUE).rename(disk.path / "queues/other")
    assert start(disk.path) == NOTHING
    shutil.rmtree(disk.path / "queues/other")
    assert start(disk.path)[0] == {"other"}


def test_no_crash_during_an_erasure_or_a_creation_raises_an_alarm(disk, tmp_path):
    images = []

    class Crashes:
        def before_write(self, path):
            images.append(shutil.copytree(disk.path, tmp_path / str(len(images))))

        before_remove = before_write

    OBSERVERS.add(observer := Crashes())
    try:
        queue_directory.erase(disk, QUEUE)
        disk.make_folder(LEVELS[0])
    finally:
        OBSERVERS.discard(observer)
    assert len(images) > 2 * len(LEVELS)
    assert all(start(image) == NOTHING for image in images)


def test_erasure_syncs_once_while_the_directories_still_exist(disk, monkeypatch):
    syncs = []
    monkeypatch.setattr(disk, "sync_folder", lambda name: syncs.append((name, disk.names(name), disk.names(QUEUE))))
    queue_directory.erase(disk, QUEUE)
    assert syncs == [(WITNESSES, [], ["p0", "p1", "p2"])]
