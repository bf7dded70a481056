"""Writes the swarm snapshot file atomically, and recovers the intact blocks of a damaged one."""

from collections.abc import Iterator
from typing import TYPE_CHECKING

import structlog

from forebay.announcer.swarms.record import SwarmRecord
from forebay.announcer.swarms.snapshot import HEAD, MAGIC, pack_block, read_head, unpack_block

if TYPE_CHECKING:
    from forebay.msgstore.disk import Disk, File

NAME = "swarms"
TEMPORARY = f"{NAME}.new"
DAMAGED = f"{NAME}.damaged"
WINDOW = 1 << 20
"""Bytes to read at a time when searching a damaged snapshot file for the start of the next block."""

log = structlog.stdlib.get_logger(__name__)


class SnapshotWriter:
    """Writes a snapshot that replaces the previous one when complete. Methods block and raise `OSError`."""

    def __init__(self, disk: Disk) -> None:
        self._disk = disk
        if disk.exists(TEMPORARY):
            disk.unlink(TEMPORARY)
        self._file = disk.create(TEMPORARY)

    def write(self, block: bytes) -> None:
        """Append a block."""
        self._file.append([block])

    def finish(self) -> None:
        """Sync the file and rename it over the previous snapshot."""
        self._file.append([pack_block(b"", 0.0)])
        self._file.datasync()
        self._file.close()
        self._disk.rename(TEMPORARY, NAME)
        self._disk.sync_folder()

    def abandon(self) -> None:
        """Close the file, keeping the previous snapshot."""
        self._file.close()


class SnapshotReader:
    """Reads the intact blocks of a snapshot."""

    def __init__(self, disk: Disk, now: float, wall: float) -> None:
        """Prepare to read the snapshot. `now` and `wall` are the current monotonic and Unix times."""
        self._disk = disk
        self._now = now
        self._wall = wall
        self.damage = ""
        """Description of the first damage found in the snapshot file, or "".

        It is final once `swarms` has been read to its end.
        """

    def swarms(self) -> Iterator[tuple[bytes, SwarmRecord]]:
        """Yield every readable swarm in the snapshot.

        If the file is damaged, rename it afterward, so that it is not loaded again. Raises `OSError`.
        """
        if not self._disk.exists(NAME):
            return
        file = self._disk.open(NAME)
        try:
            yield from self._swarms(file)
        finally:
            file.close()
        if self.damage:
            self._disk.rename(NAME, DAMAGED)
            self._disk.sync_folder()

    def _swarms(self, file: File) -> Iterator[tuple[bytes, SwarmRecord]]:
        at, size, complete = 0, file.size(), False
        while at < size:
            block = read_head(file.pread(HEAD.size, at))
            body = file.pread(min(block.size, size), at + HEAD.size) if block else b""
            swarms = unpack_block(block, body, self._now, self._wall) if block else None
            if block is None or swarms is None:
                self._note(f"unreadable block near byte {at}")
                at = _next_block(file, at + 1)
                continue
            at += HEAD.size + block.size
            complete = True
            try:
                for swarm in swarms:
                    complete = False
                    yield swarm
            except ValueError as error:
                self._note(f"invalid block ending at byte {at}: {error}")
        if not complete:
            self._note("the file is truncated")

    def _note(self, problem: str) -> None:
        self.damage = self.damage or problem


def _next_block(file: File, at: int) -> int:
    """Return the offset of the next possible block, or the file size."""
    size = file.size()
    while at < size:
        found = file.pread(WINDOW, at).find(MAGIC)
        if found >= 0:
            return at + found
        at += WINDOW - len(MAGIC) + 1
    return size
