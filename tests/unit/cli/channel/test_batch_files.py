"""A batch file of innd is deleted only once the journal has its lines on disk."""

from unittest.mock import Mock

import pytest

from forebay.cli.channel.batch_files import BatchFiles


@pytest.mark.parametrize("step", ["add", "sync"])
def test_batch_file_stays_if_the_journal_fails(tmp_path, step):
    line = f"@{'0' * 36}@ <1@x> east\n"
    (tmp_path / "batch").write_text(line)
    journal = Mock(beside=tmp_path.joinpath)
    getattr(journal, step).side_effect = OSError("the disk is full")
    with pytest.raises(OSError, match="the disk is full"):
        BatchFiles(tmp_path / "batch").move_into(journal)
    assert [file.read_text() for file in tmp_path.iterdir()] == [line]
