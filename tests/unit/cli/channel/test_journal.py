"""The channel's journal of unconfirmed lines."""

import asyncio
import errno
import os

import pytest

from forebay.cli.channel import journal as module
from forebay.cli.channel.journal import Journal


async def test_journal_lines_survive_reopening(tmp_path):
    async with Journal(tmp_path / "j") as journal:
        assert journal.read(10) == []
        journal.add(["one", "two"])
        journal.add(["thr\udcffee"])
    async with Journal(tmp_path / "j") as journal:
        assert journal.read(10) == ["one", "two", "thr\udcffee"]


async def test_rewrite_replaces_only_the_lines_that_have_been_read(tmp_path):
    async with Journal(tmp_path / "j") as journal:
        journal.add(["one", "two", "three"])
        assert journal.read(2) == ["one", "two"]
        journal.rewrite(["two"])
        journal.add(["four"])
        assert (tmp_path / "j").read_text() == "two\nthree\nfour\n"
        assert journal.read(10) == ["three", "four"]
        journal.rewrite([])
        assert (tmp_path / "j").read_text() == ""


async def test_journal_ignores_a_partial_last_line(tmp_path):
    (tmp_path / "j").write_bytes(b"one\ntw")
    async with Journal(tmp_path / "j") as journal:
        journal.add(["three"])
        assert journal.read(10) == ["one", "three"]


async def test_journal_needs_compaction_above_the_size_threshold(tmp_path, monkeypatch):
    monkeypatch.setattr(module, "COMPACT_BYTES", 10)
    async with Journal(tmp_path / "j") as journal:
        journal.add(["123456789", "1"])
        journal.read(1)
        assert not journal.needs_compaction
        journal.read(1)
        assert journal.needs_compaction
        journal.add(["a longer unread rest"])
        assert not journal.needs_compaction


async def test_second_journal_user_waits_for_the_lock_and_sees_the_remaining_lines(tmp_path):
    async def second():
        async with Journal(tmp_path / "j") as journal:
            return journal.read(10)

    async with Journal(tmp_path / "j") as journal:
        waiting = asyncio.ensure_future(second())
        await asyncio.sleep(0.05)
        assert not waiting.done()
        journal.rewrite(["left"])
    assert await waiting == ["left"]


async def test_journal_writes_complete_lines_despite_short_writes(tmp_path, monkeypatch):
    write = os.write
    async with Journal(tmp_path / "j") as journal:
        with monkeypatch.context() as patched:
            patched.setattr(os, "write", lambda file, data: write(file, data[:3]))
            journal.add(["@one@", "@two@"])
        assert journal.read(10) == ["@one@", "@two@"]


async def test_failed_append_leaves_no_part_of_a_line(tmp_path, monkeypatch):
    write = os.write

    def write_until_full(file, data):
        if os.fstat(file).st_size >= 6:
            raise OSError(errno.ENOSPC, "No space left on device")
        return write(file, data[:2])

    async with Journal(tmp_path / "j") as journal:
        journal.add(["one"])
        with monkeypatch.context() as patched:
            patched.setattr(os, "write", write_until_full)
            with pytest.raises(OSError, match="No space"):
                journal.add(["two"])
        assert (journal.unread, (tmp_path / "j").read_text()) == (1, "one\n")
