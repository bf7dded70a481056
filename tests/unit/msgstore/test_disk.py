import errno
import os

import pytest

from forebay.msgstore import disk as disk_module
from forebay.msgstore.disk import RealDisk, replace
from support.common.sync_recorder import recorded_syncs


@pytest.fixture
def disk(tmp_path):
    return RealDisk(tmp_path / "deep" / "root")


@pytest.fixture
def nowait(monkeypatch):
    """The flag, for tests that fake `preadv`, also on Python builds that lack it."""
    monkeypatch.setattr(os, "RWF_NOWAIT", 8, raising=False)


@pytest.mark.parametrize("feature", ["RWF_NOWAIT", "copy_file_range", "preadv", "pwritev", "fdatasync"])
def test_file_operations_work_without_optional_system_calls(disk, monkeypatch, feature):
    monkeypatch.delattr(os, feature, raising=False)
    source, target = disk.create("a"), disk.create("b")
    source.append([b"abc", b"def"])
    target.copy_from(source, 4, 1)
    target.datasync()
    assert read_into(source, 10, 2) == b"cdef"
    assert read_into(target, 10, 0, wait=True) == b"bcde"
    source.close()
    target.close()


def test_append_returns_its_start_offset(disk):
    file = disk.create("f")
    assert file.append([b"abc"]) == 0
    assert file.append([b"de", memoryview(b"fg"), bytearray(b"h")]) == 3
    assert (file.size(), file.pread(100, 0)) == (8, b"abcdefgh")
    file.close()


def test_append_accepts_more_buffers_than_one_system_call_allows(disk):
    file = disk.create("f")
    chunks = [b"%06d" % n for n in range(5000)]
    file.append(chunks)
    assert file.pread(30_000, 0) == b"".join(chunks)
    file.close()


def test_append_continues_at_the_end_of_a_reopened_file(disk):
    file = disk.create("f")
    file.append([b"abc"])
    file.close()
    file = disk.open("f")
    assert file.append([b"d"]) == 3
    file.close()


def test_append_completes_after_a_short_write(disk, monkeypatch):
    real = os.pwritev
    monkeypatch.setattr(os, "pwritev", lambda fd, chunks, at: real(fd, [b"".join(chunks)[:5]], at))
    file = disk.create("f")
    file.append([b"abc", b"defg", b"hij"])
    assert file.pread(100, 0) == b"abcdefghij"
    file.close()


def test_failed_append_leaves_no_partial_data(disk, monkeypatch):
    def full(fd, data, at):
        raise OSError(errno.ENOSPC, "full")

    real = os.pwritev
    monkeypatch.setattr(os, "pwritev", lambda fd, chunks, at: real(fd, [b"".join(chunks)[:5]], at))
    monkeypatch.setattr(os, "pwrite", full)
    file = disk.create("f")
    with pytest.raises(OSError, match="full"):
        file.append([b"abcdefgh"])
    assert (file.size(), file.pread(100, 0)) == (0, b"")
    file.close()


def read_into(file, size, offset, *, wait=False):
    buffer = bytearray(size)
    done = file.pread_into(memoryview(buffer), offset, wait=wait)
    return None if done is None else bytes(buffer[:done])


def test_pread_stops_at_end_of_file(disk):
    file = disk.create("f")
    file.append([b"abc"])
    assert (file.pread(10, 1), file.pread(10, 3)) == (b"bc", b"")
    file.close()


@pytest.mark.parametrize("wait", [True, False])
def test_pread_into_stops_at_end_of_file(disk, wait):
    file = disk.create("f")
    file.append([b"abc"])
    assert [read_into(file, size, 1, wait=wait) for size in (1, 2, 10)] == [b"b", b"bc", b"bc"]
    file.close()


def test_nonblocking_read_returns_none_if_it_would_block(disk, monkeypatch, nowait):
    def cold(*_):
        raise BlockingIOError

    file = disk.create("f")
    file.append([b"abc"])
    monkeypatch.setattr(os, "preadv", cold)
    assert read_into(file, 3, 0) is None
    file.close()


def test_nonblocking_read_returns_none_after_a_partial_read(disk, monkeypatch, nowait):
    file = disk.create("f")
    file.append([b"abc"])
    monkeypatch.setattr(os, "preadv", lambda *_: 1)
    assert read_into(file, 3, 0) is None
    file.close()


def test_blocking_file_read_continues_after_a_short_preadv(disk, monkeypatch):
    real = os.preadv
    file = disk.create("f")
    file.append([b"abcdef"])
    monkeypatch.setattr(os, "preadv", lambda fd, buffers, at: real(fd, [buffers[0][:2]], at))
    assert read_into(file, 10, 1, wait=True) == b"bcdef"
    file.close()


def test_nonblocking_read_falls_back_to_blocking_if_unsupported(disk, monkeypatch, nowait):
    real = os.preadv

    def reject_flags(fd, buffers, at, *flags):
        if flags:
            raise OSError(errno.EOPNOTSUPP, "no")
        return real(fd, buffers, at)

    file = disk.create("f")
    file.append([b"abc"])
    monkeypatch.setattr(os, "preadv", reject_flags)
    assert [read_into(file, 3, 0), read_into(file, 2, 1)] == [b"abc", b"bc"]
    file.close()


def test_nonblocking_read_propagates_io_errors(disk, monkeypatch):
    def broken(*_):
        raise OSError(errno.EIO, "bad block")

    file = disk.create("f")
    file.append([b"abc"])
    monkeypatch.setattr(os, "preadv", broken)
    with pytest.raises(OSError, match="bad block"):
        read_into(file, 3, 0)
    file.close()


@pytest.mark.parametrize("kernel", [True, False], ids=["copy_file_range", "through memory"])
def test_copy_from_appends_a_range_of_another_file(disk, monkeypatch, kernel):
    if not kernel:

        def other_device(*_):
            raise OSError(errno.EXDEV, "no")

        monkeypatch.setattr(os, "copy_file_range", other_device, raising=False)
        monkeypatch.setattr(disk_module, "COPY_BLOCK", 1000)
    source, target = disk.create("a"), disk.create("b")
    source.append([bytes(range(256)) * 40])
    target.append([b"head"])
    assert target.copy_from(source, 5000, 100) == 4
    assert target.pread(10_000, 0) == b"head" + source.pread(5000, 100)
    source.close()
    target.close()


def test_copy_past_the_source_end_fails_and_leaves_no_partial_data(disk):
    source, target = disk.create("a"), disk.create("b")
    source.append([b"abc"])
    with pytest.raises(OSError, match="ends before"):
        target.copy_from(source, 10, 0)
    assert target.size() == 0
    source.close()
    target.close()


def test_append_after_truncate_starts_at_the_new_end(disk):
    file = disk.create("f")
    file.append([b"abcdef"])
    file.truncate(2)
    assert file.append([b"z"]) == 2
    assert file.pread(10, 0) == b"abz"
    file.close()


def test_create_fails_if_the_file_exists(disk):
    disk.create("f").close()
    with pytest.raises(FileExistsError):
        disk.create("f")


def test_open_fails_if_the_file_is_missing(disk):
    with pytest.raises(FileNotFoundError):
        disk.open("f")


def test_directories_can_be_created_listed_and_removed(disk):
    disk.make_folder("a/b")
    disk.make_folder("a/b")
    disk.create("a/f").close()
    assert (disk.names(), disk.names("a"), disk.names("none")) == (["a"], ["b", "f"], [])
    assert (disk.exists("a/b"), disk.exists("a/f"), disk.exists("a/c")) == (True, True, False)
    disk.remove_folder("a/b")
    assert disk.names("a") == ["f"]


def test_rename_replaces_and_unlink_removes(disk):
    for name in ("a", "b"):
        file = disk.create(name)
        file.append([name.encode()])
        file.close()
    disk.rename("a", "b")
    disk.sync_folder()
    file = disk.open("b")
    assert file.pread(5, 0) == b"a"
    file.close()
    disk.unlink("b")
    assert disk.names() == []


def test_replace_creates_or_overwrites_a_file_and_leaves_no_temporary(disk):
    disk.make_folder("x")
    replace(disk, "x/f", b"one")
    disk.create("x/f.new").close()
    replace(disk, "x/f", b"two")
    file = disk.open("x/f")
    assert file.pread(10, 0) == b"two"
    file.close()
    assert disk.names("x") == ["f"]


def test_free_bytes_is_positive_on_a_real_disk(disk):
    assert disk.free_bytes() > 0


def test_created_files_are_accessible_only_to_their_owner(disk, tmp_path):
    disk.create("f").close()
    assert (tmp_path / "deep" / "root" / "f").stat().st_mode & 0o077 == 0


def test_replaced_file_in_new_directories_is_whole_and_survives_a_power_loss(tmp_path):
    with recorded_syncs(tmp_path) as syncs:
        disk = RealDisk(tmp_path)
        disk.make_folder("a/b")
        for content in (b"old", b"new"):
            replace(disk, "a/b/file", content)
            assert syncs.durable() == {"a": None, "a/b": None, "a/b/file": content}
        assert syncs.versions("a/b/file") == {None, b"old", b"new"}


def test_failed_sync_writes_the_unsynced_part_again(tmp_path, monkeypatch):
    file = RealDisk(tmp_path).create("f")
    file.append([b"synced"])
    file.datasync()
    file.append([b" and new"])
    writes = []
    write = os.pwrite

    def fail(descriptor):
        raise OSError(errno.EIO, "sync failed")

    monkeypatch.setattr(os, "fdatasync", fail)
    monkeypatch.setattr(os, "pwrite", lambda *arguments: writes.append(arguments[1:]) or write(*arguments))
    with pytest.raises(OSError, match="sync failed"):
        file.datasync()
    assert writes == [(b" and new", 6)]
    assert file.append([b"."]) == 14
    file.close()
    assert (tmp_path / "f").read_bytes() == b"synced and new."
