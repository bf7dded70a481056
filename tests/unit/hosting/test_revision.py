import errno
from unittest.mock import Mock

import pytest

from forebay.hosting.documents import next_revision
from forebay.msgstore.disk import RealFile


def test_revisions_start_at_one_and_increase(tmp_path):
    assert [next_revision(tmp_path) for _ in range(3)] == [1, 2, 3]


def test_next_revision_exceeds_the_applied_revision(tmp_path):
    next_revision(tmp_path)
    assert next_revision(tmp_path, above=40) == 41
    assert next_revision(tmp_path) == 42


def test_next_revision_creates_a_missing_directory(tmp_path):
    assert next_revision(tmp_path / "a" / "b") == 1


@pytest.mark.parametrize("content", ["", "x", "1.5"])
def test_corrupt_revision_file_is_ignored(tmp_path, content):
    (tmp_path / "revision").write_text(content)
    assert next_revision(tmp_path, above=9) == 10


def test_full_disk_does_not_prevent_a_new_revision(tmp_path, monkeypatch):
    next_revision(tmp_path)
    monkeypatch.setattr(RealFile, "append", Mock(side_effect=OSError(errno.ENOSPC, "fake full disk")))
    assert [next_revision(tmp_path), next_revision(tmp_path, above=2)] == [2, 3]
