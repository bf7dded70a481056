"""Reads and writes the file that lists the damaged records that were already reported as a loss.

The file keeps a later start from counting the same damage again. Each line is a string that identifies one damaged
record. If the file is lost or incomplete, the only effect is that damage is counted once more.
"""

from collections.abc import Collection
from contextlib import closing, suppress

from forebay.msgstore.disk import Disk

NAME = "damaged.recorded"
MAX_PLACES = 100_000
"""Maximum number of entries in the file that lists already reported damage. The latest entries are kept."""


def read(disk: Disk) -> list[str]:
    """Return the strings that identify the damaged records already reported as lost, oldest first. Blocks."""
    with suppress(OSError):
        if disk.exists(NAME):
            with closing(disk.open(NAME)) as file:
                return file.pread(file.size(), 0).decode(errors="replace").split("\n")[:-1]
    return []


def write(disk: Disk, places: Collection[str]) -> None:
    """Rewrite the file that lists the damaged records already reported as lost.

    `places` has one identifying string per record. Blocks, and ignores disk errors.
    """
    with suppress(OSError):
        if disk.exists(NAME):
            disk.unlink(NAME)
        if places:
            with closing(disk.create(NAME)) as file:
                file.append(["".join(f"{place}\n" for place in list(places)[-MAX_PLACES:]).encode()])
                file.datasync()
        disk.sync_folder()
