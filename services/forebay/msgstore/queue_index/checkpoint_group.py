"""Runs the checkpoints of many indexes side by side, so that their number of syncs does not depend on how many.

A checkpoint has three steps, each of which must be durable before the next: write the segments, write a new journal,
and remove the old journal. A group takes one step for all its indexes, and then syncs the file system once.
"""

from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from threading import Event
from typing import Protocol, TypeGuard

from forebay.msgstore.barrier import Barrier, BarrierDisk
from forebay.msgstore.disk import Disk
from forebay.msgstore.disk_health import DiskFault
from forebay.msgstore.errors import DiskFullError, StoreFailedError
from forebay.msgstore.scan import PAGE

MIN_MEMBERS = 16
"""Fewer indexes sync their own files, because a barrier also waits for what other programs have written."""


class SteppedCheckpoint(Protocol):
    """A checkpoint that leaves its syncs to the caller."""

    def advance(self) -> bool:
        """Take the next step, once the previous one is durable. Returns whether another follows."""
        ...

    def fail(self, error: StoreFailedError) -> None:
        """End it, because its last step may not have reached the disk."""


class CheckpointGroup:
    """Takes one step of each checkpoint, then syncs them all with a barrier. Methods block.

    They raise `StoreFailedError`. A checkpoint that does not fit on the disk is passed to `on_full`, and ends.
    Once `stopping` is set, it leaves the checkpoints to their indexes, which finish or cancel them when they close.
    """

    def __init__(
        self, disk: Disk, barrier: Barrier, fault: DiskFault, on_full: Callable[[Exception], None], stopping: Event
    ) -> None:
        self._stopping = stopping
        self._disk = disk
        self._barrier = barrier
        self._fault = fault
        self._on_full = on_full
        self._members: list[SteppedCheckpoint] = []
        self._space_floor = 0

    def add(self, checkpoint: SteppedCheckpoint, size: int) -> None:
        """Start a checkpoint that writes about `size` bytes."""
        free = self._disk.free_bytes()
        if not self._members:
            self._space_floor = free // 2
        self._space_floor += size + 2 * PAGE
        if self._advance(checkpoint):
            self._members.append(checkpoint)
        # Checkpoints free their old files last, so that all at once could fill the disk.
        if free <= self._space_floor:
            self.finish()

    def finish(self) -> None:
        """Complete the checkpoints that have been added."""
        while self._members and not self._stopping.is_set():
            self._sync()
            if not self._stopping.is_set():
                self._members = [member for member in self._members if self._advance(member)]

    def _advance(self, checkpoint: SteppedCheckpoint) -> bool:
        try:
            return checkpoint.advance()
        except DiskFullError as error:
            self._on_full(error)
            return False

    def _sync(self) -> None:
        try:
            self._barrier.sync(self._stopping)
        except OSError as error:
            problem = f"the volume failed to sync ({error}): check the disk, then restart"
            failure = self._fault.record(StoreFailedError(problem))
            for member in self._members:
                member.fail(failure)
            raise failure from error


def _forms_group(disk: Disk, members: int) -> TypeGuard[BarrierDisk]:
    """Return whether this many checkpoints should share their syncs."""
    return members >= MIN_MEMBERS and isinstance(disk, BarrierDisk) and disk.has_barrier


@contextmanager
def checkpoint_group(
    disk: Disk, fault: DiskFault, members: int, on_full: Callable[[Exception], None], stopping: Event
) -> Iterator[CheckpointGroup | None]:
    """Provide a group that is finished with the block, or None if each index should sync for itself."""
    barrier = disk.barrier() if _forms_group(disk, members) else None
    if barrier is None:
        yield None
        return
    with closing(barrier):
        group = CheckpointGroup(disk, barrier, fault, on_full, stopping)
        yield group
        group.finish()
