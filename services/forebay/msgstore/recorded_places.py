"""The file that lists where damage has been recorded as a loss, so that a later start does not count it again.

It has one place per line. If it is lost or incomplete, the only effect is that damage is counted once more.
"""

from collections.abc import Collection
from contextlib import closing, suppress

from forebay.msgstore.disk import Disk

NAME = "damaged.recorded"
MAX_PLACES = 100_000
"""Only the latest are kept."""


def read(disk: Disk) -> list[str]:
    """Return the places, oldest first. Blocks."""
    with suppress(OSError):
        if disk.exists(NAME):
            with closing(disk.open(NAME)) as file:
                return file.pread(file.size(), 0).decode(errors="replace").split("\n")[:-1]
    return []


def write(disk: Disk, places: Collection[str]) -> None:
    """Replace the places, as far as the disk allows. Blocks."""
    with suppress(OSError):
        if disk.exists(NAME):
            disk.unlink(NAME)
        if places:
            with closing(disk.create(NAME)) as file:
                file.append(["".join(f"{place}\n" for place in list(places)[-MAX_PLACES:]).encode()])
                file.datasync()
        disk.sync_folder()
