"""Only an intact archive is restored, and never over data."""

import hashlib
import tarfile
from io import BytesIO

import pytest

from forebay.backup.errors import ArchiveError, BackupError, TargetExistsError
from forebay.backup.reader import ArchiveReader
from forebay.backup.restore import STAGING, restore
from forebay.cli.backup.save import save_archive
from forebay.cli.options import Output
from support.backup.archives import FILES, archive
from support.common.sync_recorder import recorded_syncs


def header(name, kind=tarfile.REGTYPE):
    member = tarfile.TarInfo(name)
    member.type = kind
    return member.tobuf()


def test_files_and_empty_directories_are_restored_after_a_killed_restore(tmp_path):
    (tmp_path / STAGING / "files-left" / "a").mkdir(parents=True)
    target = tmp_path / "main"
    restore(ArchiveReader(BytesIO(archive())), target)
    assert [(name, (target / name).read_bytes()) for name, _ in FILES] == FILES
    assert (target / "queue").is_dir()
    assert list(tmp_path.iterdir()) == [target]


def test_an_archive_is_a_standard_tar_with_standard_checksums():
    with tarfile.open(fileobj=BytesIO(archive())) as tar:
        files = {member.name: tar.extractfile(member).read() for member in tar if member.isreg()}
    listed = files.pop("SHA256SUMS").decode().splitlines()
    assert list(files) == ["backup.json", "files/a/b", "files/empty"]
    assert listed == [f"{hashlib.sha256(data).hexdigest()}  {name}" for name, data in files.items()]


def test_archive_truncation_at_any_offset_is_detected():
    data = archive()
    for size in (*range(0, len(data), 64), len(data) - 1):
        with pytest.raises(ArchiveError):
            ArchiveReader(BytesIO(data[:size])).verify()


@pytest.mark.slow
def test_flipped_bit_anywhere_in_an_archive_is_detected():
    data = archive()
    with tarfile.open(fileobj=BytesIO(data)) as tar:
        unused = {member.offset + 155 for member in tar}  # follows the NUL that ends a header's checksum
    for offset in set(range(len(data))) - unused:
        damaged = bytearray(data)
        damaged[offset] ^= 1
        with pytest.raises(ArchiveError):
            ArchiveReader(BytesIO(damaged)).verify()


INVALID = {
    "parent path": (archive([("../../escaped", b"x")]), "outside the data directory"),
    "empty component": (archive([("a//b", b"x")]), "outside the data directory"),
    "no prefix": (archive(inserted=header("escaped")), "outside the data directory"),
    "symbolic link": (archive(inserted=header("files/a", tarfile.SYMTYPE)), "not a regular file"),
    "hard link": (archive(inserted=header("files/c", tarfile.LNKTYPE)), "not a regular file"),
    "unlisted file": (archive(inserted=header("files/c")), "not those listed"),
    "duplicate": (archive(FILES * 2), "twice"),
    "content": (archive().replace(b"message", b"massage"), "checksum mismatch for 'files/a/b'"),
    "truncated": (archive()[:-1], "truncated"),
    "concatenated": (archive() * 2, "after its end"),
    "version": (archive(format_version=2), "format version 2"),
    "namespace": (archive(namespace="../x"), "invalid namespace"),
    "text": (b"hello", "not a Forebay backup"),
}


@pytest.mark.parametrize(("data", "problem"), INVALID.values(), ids=INVALID)
def test_an_invalid_archive_leaves_nothing_behind(tmp_path, data, problem):
    with pytest.raises(ArchiveError, match=problem):
        restore(ArchiveReader(BytesIO(data)), tmp_path / "main")
    assert not list(tmp_path.iterdir())


def test_data_that_appears_during_a_restore_is_not_overwritten(tmp_path):
    target, data = tmp_path / "main", archive()

    def start_service(done):
        if done == len(data):
            (target / "queues").mkdir(parents=True)

    with pytest.raises(TargetExistsError):
        restore(ArchiveReader(BytesIO(data), start_service), target)
    assert sorted(tmp_path.rglob("*")) == [target, target / "queues"]


def test_a_concurrent_restore_is_refused_without_disturbing_the_first(tmp_path):
    data = archive()

    def restore_another(done):
        if done == len(data):
            with pytest.raises(BackupError, match="another restore"):
                restore(ArchiveReader(BytesIO(data)), tmp_path / "other")

    restore(ArchiveReader(BytesIO(data), restore_another), tmp_path / "main")
    assert (tmp_path / "main/a/b").read_bytes() == b"message"


def test_power_loss_leaves_no_restore_or_a_complete_one(tmp_path):
    def restored(tree):
        return {name: content for name, content in tree.items() if name.startswith("main")}

    with recorded_syncs(tmp_path) as syncs:
        restore(ArchiveReader(BytesIO(archive())), tmp_path / "main")
        complete = restored(syncs.current())
        assert restored(syncs.durable()) == complete
        assert all(restored(tree) in ({}, complete) for tree in syncs.interrupted)


async def test_saved_archive_appears_whole_and_survives_a_power_loss(tmp_path):
    async def copy(sink):
        sink.write(archive())

    with recorded_syncs(tmp_path) as syncs:
        await save_archive("Backed up", copy, tmp_path / "main.tar", Output.JSON)
        assert syncs.durable() == {"main.tar": archive()}
        assert syncs.versions("main.tar") == {None, archive()}
