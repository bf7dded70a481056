"""Defines the interface that a queue implements to take part in group commits."""

from collections.abc import Sequence
from typing import Protocol

from forebay.store.backing.protocol import Batch


class CommitParticipant(Protocol):
    """A queue that takes part in group commits. Methods handle their own errors unless documented otherwise."""

    logged: bool
    """Whether this queue's changes are written to the Store's shared write-ahead log.

    If so, the committer does not call `write` or `sync`, and the queue's checkpoints do not delay commits.
    """

    def take(self) -> Batch | None:
        """Return the changes to write, or None if there are none."""
        ...

    def mark_sequences(self) -> None:
        """Add each publisher's highest sequence number to the data that the queue writes next.

        The numbers serve to detect duplicates after a restart. `take` also does this.
        """
        ...

    def write(self, batch: Batch, *, sync: bool) -> None:
        """Write the queue's changes that `take` has returned to disk, and fsync them if `sync` is true.

        It blocks, and may raise an exception.
        """
        ...

    def settle(self, batch: Batch | None) -> bool:
        """Notify the queue that `batch`, the result of its last `take`, has been committed.

        `batch` is None if there were no changes. Returns whether any messages have become ready for delivery.
        """
        ...

    def dispatch(self) -> None:
        """Offer the messages that have become ready to the consumers."""
        ...

    @property
    def has_publishes(self) -> bool:
        """Whether the changes that `take` has returned include messages from publishers."""
        ...

    @property
    def has_letters(self) -> bool:
        """Whether the queue's changes in the current commit include dead letters that it has received."""
        ...

    def settle_removals(self, batch: Batch) -> None:
        """Notify the queue that only the message removals in `batch` have been committed.

        The batch's new messages and counter updates still wait for disk space.
        """
        ...

    def crash(self, error: Exception) -> None:
        """Crash this queue after an unexpected error, for example in its write or checkpoint.

        The committer does not call it for a full or failed disk.
        """
        ...

    @property
    def unsynced(self) -> bool:
        """Whether there are writes that have not been synced."""
        ...

    def sync(self) -> None:
        """Sync all writes. Blocks, and may raise."""
        ...

    @property
    def checkpoint_due(self) -> bool:
        """Whether `checkpoint` should be called."""
        ...

    def checkpoint(self) -> None:
        """Compact the queue's on-disk journal of changes. It blocks, and may raise an exception."""
        ...


Batches = Sequence[tuple[CommitParticipant, Batch | None]]
Errors = dict[CommitParticipant, Exception]
"""Maps each queue that could not write its changes in a commit to the exception that it got."""
