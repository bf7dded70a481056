"""Which backups a new one makes unnecessary."""

from datetime import timedelta
from unittest.mock import Mock

import pytest

from forebay.backup.repository import BackupRepository
from forebay.backup.retention import StoredBackup, expired, source_of
from forebay.common.object_storage.transfer import MAX_PARTS, part_size
from support.backup.archives import INFO


def stored(day, verified=True, source="a" * 12):
    return StoredBackup(f"202601{day:02}T030000Z-{source}", 1, verified)


def expired_days(backups, new, keep_last, days=0):
    return [each.created.day for each in expired(backups, stored(new), keep_last, timedelta(days))]


@pytest.mark.parametrize(
    ("keep_last", "days", "deleted"), [(1, 0, [1, 2, 3, 4]), (3, 0, [1, 2]), (9, 0, []), (1, 3, [1]), (4, 1, [1])]
)
def test_backup_is_deleted_only_if_neither_count_nor_age_keeps_it(keep_last, days, deleted):
    assert expired_days([stored(day) for day in range(1, 6)], 5, keep_last, days) == deleted


def test_unverified_archives_are_deleted_and_do_not_displace_verified_ones():
    assert expired_days([stored(1, False), stored(2), stored(3, False), stored(4)], 4, 2, 30) == [1, 3]


def test_backups_of_another_source_and_concurrent_newer_ones_are_kept():
    assert expired_days([stored(1, source="b" * 12), stored(2), stored(3), stored(4)], 3, 1) == [2]


def test_concurrent_newer_backup_that_is_not_verified_yet_is_kept():
    assert expired_days([stored(2), stored(3), stored(4, False)], 3, 1) == [2]


def test_backup_that_a_restore_names_is_not_pruned():
    fake = Mock(backups=lambda: [stored(day) for day in (1, 2, 3)])
    assert BackupRepository.prune(fake, stored(3), 1, timedelta(), keep=stored(1).name) == [stored(2)]
    fake._delete.assert_called_once_with(stored(2))


@pytest.mark.parametrize("field", ["kind", "namespace", "name", "origin"])
def test_source_depends_on_the_service_and_its_data(field):
    assert source_of(INFO.model_copy(update={field: "other"})) != source_of(INFO)


@pytest.mark.parametrize("volume", [1 << 30, 100 << 30, 4 << 40])
def test_backup_of_a_full_volume_fits_in_one_upload(volume):
    assert part_size(volume) * MAX_PARTS > volume * 1.2
