"""Runs the checkpoints of many queue indexes in lockstep, so that they share their disk syncs.

A checkpoint has three steps: write the segment files, write a new journal, and remove the old journal. Each step must
be durable before the next begins. A group runs one step for all its indexes, and then syncs the whole file system once.
The number of syncs therefore does not grow with the number of indexes.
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
"""Minimum number of queue index checkpoints for which one shared sync of the whole file system is used.

With fewer checkpoints, each syncs its own files, because a shared sync also waits for other programs' writes.
"""


class SteppedCheckpoint(Protocol):
    """A queue index checkpoint that runs one step at a time, so that the caller can sync between steps."""

    def advance(self) -> bool:
        """Run the next step of a queue index checkpoint, and return whether another step follows.

        The caller must first sync what the previous step wrote.
        """
        ...

    def fail(self, error: StoreFailedError) -> None:
        """Abort the checkpoint, because its last step may not have reached the disk."""


class CheckpointGroup:
    """Runs the checkpoints of many queue indexes in lockstep, so that each step needs only one sync.

    Methods block, and raise `StoreFailedError`. A checkpoint that runs out of disk space leaves the group, and the
    callback `on_full` is called.

    The event `stopping` signals a shutdown. Once it is set, the group runs no more steps. Each index then finishes or
    cancels its own checkpoint when it closes.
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
        """Add a queue index's checkpoint to the group, and run its first step.

        The checkpoint writes about `size` bytes.
        """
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
    """Return whether `members` queue index checkpoints should share one sync of the whole file system.

    There must be enough of them, and the disk must support it.
    """
    return members >= MIN_MEMBERS and isinstance(disk, BarrierDisk) and disk.has_barrier


@contextmanager
def checkpoint_group(
    disk: Disk, fault: DiskFault, members: int, on_full: Callable[[Exception], None], stopping: Event
) -> Iterator[CheckpointGroup | None]:
    """Yield a `CheckpointGroup`, in which the checkpoints of several queue indexes share their disk syncs.

    The checkpoints are completed when the `with` block exits normally, unless `stopping` is set. Yield None if there
    are too few `members`, or if the disk cannot sync all files at once. Each index then syncs its own files.
    """
    barrier = disk.barrier() if _forms_group(disk, members) else None
    if barrier is None:
        yield None
        return
    with closing(barrier):
        group = CheckpointGroup(disk, barrier, fault, on_full, stopping)
        yield group
        group.finish()
