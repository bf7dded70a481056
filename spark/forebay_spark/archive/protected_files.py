"""Keeps the jobs' own files of a Delta table where no other engine's vacuum deletes them.

Trino's vacuum deletes every old file that the log does not name, unless it is in `_delta_log`. Each of the directories
`_forebay...` therefore has a counterpart `_delta_log/.forebay...`. Rejected rows are stored only there. Small files
that must last, such as the positions of queues, have a copy there, which is read if the original is gone.

The dot sorts before the log's version numbers, so a listing that starts at a version skips these directories.
"""

from forebay_spark.archive.progress import LOG, WORK
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import Storage

COPY_PREFIX = "copy-"
"""Begins the name of each copy, because some engines take any file in the log that begins with digits for a commit."""


def protected(root: Location, location: Location) -> Location:
    """Return the counterpart in the table's log directory of a location in one of the directories `_forebay...`."""
    return root / LOG / f".{str(location.path.relative_to(root.path)).removeprefix('_')}"


def copy_of(root: Location, file: Location) -> Location:
    """Return the location of a file's protected copy."""
    return protected(root, file.parent) / f"{COPY_PREFIX}{file.name}"


def read_either(storage: Storage, root: Location, file: Location) -> bytes:
    """Read a file, or its protected copy if the file is gone. Raises `FileNotFoundError` or another `OSError`."""
    try:
        return storage.read(file)
    except FileNotFoundError:
        return storage.read(copy_of(root, file))


def write_copy(storage: Storage, root: Location, file: Location, data: bytes) -> None:
    """Write the protected copy of a file, unless the archive is not a Delta table. Raises `OSError`."""
    if storage.is_directory(root / LOG):
        storage.write(copy_of(root, file), data)


def table_queues(storage: Storage, root: Location) -> list[str]:
    """Return the names of the queues that jobs have archived to a Delta table. Raises `OSError`."""
    return sorted({*storage.directories(root / WORK), *storage.directories(protected(root, root / WORK))})
