"""A directory image keeps the state of one moment, whatever is written afterwards."""

import errno
import os
from contextlib import closing
from random import Random

import pytest

from forebay.api.v1alpha1 import Store
from forebay.backup.archive import CHUNK_BYTES
from forebay.backup.errors import BackupError
from forebay.backup.export import NEGLIGIBLE_BYTES, BackupExport, BackupSource
from forebay.backup.image import RETAINED, DirectoryImage
from forebay.msgstore import RealDisk, replace


@pytest.fixture
def disk(tmp_path):
    return RealDisk(tmp_path / "data")


def append(disk, name, data):
    with closing(disk.open(name) if disk.exists(name) else disk.create(name)) as file:
        file.append([data])


def change_randomly(disk, random, times):
    for _ in range(times):
        directory = random.choice("abc")
        name, other = (f"{directory}/{number}" for number in random.sample(range(4), 2))
        disk.make_folder(directory)
        match random.choice(["append", "append", "append", "replace", "rename", "unlink", "erase"]):
            case "append":
                append(disk, name, random.randbytes(5))
            case "replace":
                replace(disk, name, random.randbytes(7))
            case "rename" if disk.exists(name):
                disk.rename(name, other)
            case "unlink" if disk.exists(name):
                disk.unlink(name)
            case "erase":
                for each in disk.names(directory):
                    disk.unlink(f"{directory}/{each}")
                disk.remove_folder(directory)


def read(image, name, size):
    with image.open(name) as file:
        return file.read(size)


@pytest.mark.quick("18")
@pytest.mark.parametrize("seed", range(20))
def test_directory_image_does_not_see_later_changes(disk, seed):
    random = Random(seed)
    change_randomly(disk, random, 20)
    paths = disk.path.rglob("*")
    expected = {str(path.relative_to(disk.path)): path.read_bytes() if path.is_file() else None for path in paths}
    found = {}
    with DirectoryImage(disk.path) as image:
        change_randomly(disk, random, 10)
        for name, size in image.scan().items():
            change_randomly(disk, random, 3)
            found[name] = None if size is None else read(image, name, size)
        assert (image.retained_bytes, disk.names(RETAINED)) == (0, [])
    assert found == expected
    assert not disk.exists(RETAINED)


def test_excluded_paths_and_other_directories_are_ignored(disk, tmp_path):
    neighbor = RealDisk(tmp_path / "data2")
    disk.make_folder("cache")
    for target, name in ((disk, "cache/a"), (disk, "cached"), (neighbor, "b")):
        append(target, name, b"x")
    with DirectoryImage(disk.path, ["cache"]) as image:
        disk.unlink("cache/a")
        neighbor.unlink("b")
        assert (image.scan(), image.retained_bytes) == ({"cached": 1}, 0)


def test_image_is_invalidated_only_by_truncation_below_its_recorded_size(disk):
    append(disk, "a", b"1234")
    with DirectoryImage(disk.path) as image, closing(disk.open("a")) as file:
        file.append([b"56"])
        file.truncate(4)
        assert image.scan() == {"a": 4}
        with pytest.raises(BackupError, match="rolled back"), image.open("a"):
            file.truncate(2)


def test_a_failure_to_retain_a_file_fails_the_image_and_not_the_writer(disk, monkeypatch):
    def fake_link(source, _):
        raise OSError(errno.EPERM, "no hard links", source)

    monkeypatch.setattr(os, "link", fake_link)
    append(disk, "a", b"x")
    with DirectoryImage(disk.path) as image:
        disk.unlink("a")
        assert not disk.exists("a")
        with pytest.raises(BackupError, match="no hard links"):
            image.scan()


def test_a_file_replaced_by_another_program_is_detected(disk):
    append(disk, "a", b"x")
    with DirectoryImage(disk.path) as image:
        image.scan()
        (disk.path / "b").write_bytes(b"y")
        (disk.path / "b").replace(disk.path / "a")
        with pytest.raises(BackupError, match="replaced"):
            read(image, "a", 1)


def test_backup_aborts_and_releases_deleted_files_when_the_volume_is_full(disk):
    append(disk, "a", bytes(NEGLIGIBLE_BYTES + CHUNK_BYTES))
    store = Store.model_validate({"apiVersion": "forebay.dev/v1alpha1", "metadata": {"name": "main"}, "spec": {}})
    chunks = BackupExport(disk.path, BackupSource(store, (), min_free_bytes=1 << 62)).chunks()
    assert all(next(chunks) for _ in range(3))
    disk.unlink("a")
    with pytest.raises(BackupError, match="nearly full"):
        next(chunks)
    assert disk.names() == []
