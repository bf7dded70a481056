"""Lets a queue take part, as source or target, in atomic transfers of messages between queues (moves)."""

from collections.abc import Callable, Sequence
from functools import partial

from forebay.msgstore import JournalPosition
from forebay.msgstore.wal.logged_index import LoggedIndex
from forebay.store.backing.protocol import Batch
from forebay.store.backing.run import Span
from forebay.store.queueing.commit.group_committer import Followers
from forebay.store.queueing.commit.moves import Move, Moves
from forebay.store.queueing.commit.participant import CommitParticipant
from forebay.store.queueing.commit.waiters import CommitWaiter
from forebay.store.queueing.queue_core import QueueCore


class QueueMoves:
    """Lets one queue take part in atomic transfers of messages between queues (moves), as source or target.

    If the queue uses the write-ahead log, `indexes` has its index for each priority level.
    """

    __slots__ = ("_core", "_followers", "_indexes", "_queue", "all")

    def __init__(
        self,
        queue: CommitParticipant,
        core: QueueCore,
        indexes: Sequence[LoggedIndex],
        moves: Moves,
        followers: Followers | None,
    ) -> None:
        self.all = moves
        """The Store-wide collection of atomic message transfers between queues that are not committed yet."""
        self._queue = queue
        self._core = core
        self._indexes = indexes
        self._followers = followers

    def receive(self, move: Move, waiter: CommitWaiter) -> None:
        """Add the queue's new messages to the atomic transfer `move`, and notify `waiter` of their commit.

        A durable queue that does not use the write-ahead log makes the transfer non-atomic.
        """
        core = self._core
        if self._queue.logged:
            move.add_target(self._queue, self._indexes[0])
            move.after_commit(self._queue, waiter.committed)
            core.request_commit()
            return
        if core.spec.durable:  # Other queues are empty after a crash, whatever was written.
            move.atomic = False
        core.wait(waiter)

    def remove(self, move: Move, spans: Sequence[Span], on_removed: Callable[[], None] | None = None) -> None:
        """Remove messages as part of the atomic transfer `move`. They stay unacknowledged until it is committed."""
        move.sources[self._queue] = None
        if self._queue.logged:
            for span in spans:
                self._add_removal(move, span)
        elif self._core.spec.durable:
            move.stores_removals = False
        move.after_commit(self._queue, partial(self._acknowledge, move, spans, on_removed))

    def _add_removal(self, move: Move, span: Span) -> None:
        runs = self._core.backing.held([span])
        if not any(run.persistent for run in runs):
            return
        index = self._indexes[span.level]
        seqs = range(span.first, span.first + span.count)
        move.removals.append((index, seqs))
        index.moved[seqs] = [id for run in runs if run.persistent for id in run.released()]

    def _acknowledge(self, move: Move, spans: Sequence[Span], on_removed: Callable[[], None] | None) -> None:
        # Also in a queue that has crashed, because this releases the bodies before it closes.
        self._core.ack(spans)
        if self._followers and not self._followers.store_moves:
            move.stores_removals = False
        if on_removed:
            on_removed()

    def take_tied(self) -> Batch | None:
        """Return a crashed queue's unwritten changes if a pending transfer between queues needs them, or else None.

        The transfer is atomic, so the messages that it has added to this queue must still be committed with it.
        """
        if not (self._indexes and self._indexes[0].tied):
            return None
        taken = tuple(index.take() or JournalPosition(0) for index in self._indexes)
        return Batch(taken, (0,) * len(taken), (0,) * len(taken))
