"""Deletes the files of a queue index in a way that is safe against crashes.

Recovery would report a partly deleted index as data loss. So the journal is first moved to the root of the data
directory and renamed to `erasing.DIRECTORY`, which needs no free space. That file is deleted last. If the next start
finds it, the start completes the deletion.

An index that was created in the same directory in the meantime is left alone. It is recognized by having a journal.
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
    """Finish deleting the queue indexes whose deletion was interrupted by a crash.

    Call it before any index is opened. Blocks, and raises `OSError`.
    """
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
