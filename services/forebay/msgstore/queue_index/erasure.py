"""Erases an index so that a crash leaves all of it or nothing, because recovery would report a part as a loss.

The journal first moves to the top of the disk, as `erasing.DIRECTORY`, and is deleted last. That needs no space, and
cannot condemn an index that has been created again since, because that one has a journal.
"""

from contextlib import suppress
from urllib.parse import quote, unquote

from forebay.msgstore.disk import Disk
from forebay.msgstore.queue_index import summary
from forebay.msgstore.queue_index.files import UNFINISHED, Kind

PREFIX = "erasing."
_REMAINS = (Kind.SEGMENT.value, UNFINISHED, summary.NAME)


def erase(disk: Disk, directory: str) -> None:
    """Delete the directory of a closed index. Blocks, and raises `OSError`."""
    marker = PREFIX + quote(directory, safe="")
    for name in disk.names(directory):
        if name.endswith(Kind.JOURNAL.value):
            with suppress(OSError):  # A full disk must not prevent the deletion.
                disk.rename(f"{directory}/{name}", marker)
    _delete(disk, directory)
    with suppress(FileNotFoundError):
        disk.unlink(marker)


def finish_interrupted(disk: Disk) -> None:
    """Complete the erasures that a crash has interrupted, before any index is opened. Blocks, and raises `OSError`."""
    for marker in disk.names():
        if marker.startswith(PREFIX):
            directory = unquote(marker.removeprefix(PREFIX))
            if all(name.endswith(_REMAINS) for name in disk.names(directory)):
                with suppress(FileNotFoundError):
                    _delete(disk, directory)
            disk.unlink(marker)


def _delete(disk: Disk, directory: str) -> None:
    for name in disk.names(directory):
        disk.unlink(f"{directory}/{name}")
    disk.remove_folder(directory)
