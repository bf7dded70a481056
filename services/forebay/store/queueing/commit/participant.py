"""What a group commit needs from a queue."""

from collections.abc import Sequence
from typing import Protocol

from forebay.store.backing.protocol import Batch


class CommitParticipant(Protocol):
    """A queue that takes part in group commits. Methods handle their own errors unless documented otherwise."""

    logged: bool
    """Whether the log can write its batches. `write` and `sync` are then unused, and checkpoints delay no commit."""

    def take(self) -> Batch | None:
        """Return the changes to write, or None if there are none."""
        ...

    def mark_sequences(self) -> None:
        """Record the publishers' numbers of the messages so far. `take` does so too."""
        ...

    def write(self, batch: Batch, *, sync: bool) -> None:
        """Write a batch. Blocks, and may raise."""
        ...

    def settle(self, batch: Batch | None) -> bool:
        """Handle the commit of what `take` returned, which may be None. Returns whether messages became ready."""
        ...

    def dispatch(self) -> None:
        """Offer those messages to the consumers."""
        ...

    @property
    def has_publishes(self) -> bool:
        """Whether the changes that `take` has returned include messages from publishers."""
        ...

    @property
    def has_letters(self) -> bool:
        """Whether they include dead letters."""
        ...

    def settle_removals(self, batch: Batch) -> None:
        """Like `settle`, for a batch without its new messages and marks, which wait for disk space."""
        ...

    def crash(self, error: Exception) -> None:
        """Handle a write or checkpoint error that is not a disk failure."""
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
        """Compact the journal. Blocks, and may raise."""
        ...


Batches = Sequence[tuple[CommitParticipant, Batch | None]]
Errors = dict[CommitParticipant, Exception]
"""The participants whose write has failed."""
