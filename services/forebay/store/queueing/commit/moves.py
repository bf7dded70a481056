"""Atomic transfers of messages between queues, called moves.

A move adds messages to its target queues and removes messages from its source queues, in one record of the write-ahead
log. The additions enter the targets like any new messages. The removals are kept in the `Move` object until the record
is written, so a separate write of a source queue cannot store them too early. Until then, the targets' changes can be
written only together with the move.
"""

import asyncio
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

from forebay.msgstore.wal.logged_index import LoggedIndex
from forebay.store.queueing.commit.participant import CommitParticipant


class Move:
    """An atomic transfer of messages: additions to some queues and removals from others, in one commit.

    It is used for dead letters, for delayed messages that have become due, and for transactions. Each queue adds its
    part through `QueueMoves`.
    """

    def __init__(self) -> None:
        self.targets: dict[CommitParticipant, LoggedIndex] = {}
        """The queues that receive messages in this atomic transfer, each with its index.

        Only queues that use the write-ahead log are listed. Until the transfer is written to the log, their new
        messages cannot be written separately from it.
        """
        self.sources: dict[CommitParticipant, None] = {}
        self.removals: list[tuple[LoggedIndex, range]] = []
        self.atomic = True
        """Whether a single write-ahead log record covers all messages that this transfer adds to durable queues.

        It is False if a durable target queue does not use the log, or if a message of a transaction was refused. The
        source queues must then keep their messages until the target queues have confirmed them.
        """
        self.stores_removals = True
        """Whether this transfer's write-ahead log record also removes its messages from their source queues.

        It is true only if that holds for all of the messages, on every replica. Otherwise, the next commit of the
        source queues stores the removals.
        """
        self.logged = False
        self._callbacks: list[tuple[CommitParticipant, Callable[[], None]]] = []
        self._finished = asyncio.Event()

    def add_target(self, queue: CommitParticipant, index: LoggedIndex) -> None:
        """Add a queue that receives messages in this atomic transfer between queues.

        Until the transfer is in the write-ahead log, the queue's new messages cannot be written there without it.
        """
        if queue not in self.targets:
            self.targets[queue] = index
            index.tie()

    def after_commit(self, queue: CommitParticipant, callback: Callable[[], None]) -> None:
        """Call `callback` once this atomic transfer of messages is committed, even if `queue` has crashed by then.

        An exception in the callback crashes `queue`.
        """
        self._callbacks.append((queue, callback))

    def note_logged(self) -> None:
        """Record that this atomic transfer of messages has been written to the write-ahead log.

        The queues that receive its messages may then be written independently of each other again.
        """
        self.logged = True
        for index in self.targets.values():
            index.untie()

    def finish(self) -> None:
        """Run the callbacks and wake the tasks that wait for this atomic transfer to be committed."""
        callbacks, self._callbacks = self._callbacks, []
        for queue, callback in callbacks:
            try:
                callback()
            except Exception as error:  # noqa: BLE001 - only this queue crashes
                queue.crash(error)
        self._finished.set()

    async def committed(self) -> None:
        """Wait until this atomic transfer of messages is committed. It cannot fail, but a full disk delays it."""
        await self._finished.wait()


class Moves:
    """The atomic transfers of messages between a store's queues (moves) that are not committed yet."""

    def __init__(self, request_commit: Callable[[], None]) -> None:
        self.current: Move | None = None
        """The atomic transfer between queues that is being built, or None.

        While it is set, published messages and acknowledgements become part of it.
        """
        self.pending: dict[Move, None] = {}
        self._request_commit = request_commit

    @contextmanager
    def open(self) -> Iterator[Move]:
        """Collect what a `with` block publishes and acknowledges into one atomic commit (move).

        The block must not await.
        """
        move = self.current = Move()
        try:
            yield move
        finally:
            self.current = None
            if move.targets or move.sources:
                self.pending[move] = None
                self._request_commit()
            else:
                move.finish()

    def finish(self, moves: Iterable[Move]) -> None:
        """Complete the atomic transfers in `moves` that are in the write-ahead log, and run their callbacks.

        Transfers that could not be written stay pending.
        """
        for move in moves:
            if move.logged:
                del self.pending[move]
                move.finish()

    async def wait_for(self, queue: CommitParticipant) -> None:
        """Wait until all atomic transfers of messages into or out of a queue are committed."""
        for move in [m for m in self.pending if queue in m.targets or queue in m.sources]:
            await move.committed()


class TiedQueues(NamedTuple):
    """A group of queues whose changes must be written together, in one write-ahead log record.

    They are linked by `moves`, the atomic transfers that put messages into them.
    """

    queues: list[CommitParticipant]
    moves: list[Move]


def tie_queues(queues: Iterable[CommitParticipant], moves: Iterable[Move]) -> list[TiedQueues]:
    """Group the queues that must be written together because one atomic transfer adds messages to them all.

    Groups that share a queue are merged. Every other queue forms a group of its own.
    """
    groups = {queue: TiedQueues([queue], []) for queue in queues}
    for move in moves:
        group = None
        for target in move.targets:
            other = groups.setdefault(target, TiedQueues([target], []))
            if group is None:
                group = other
                group.moves.append(move)
            elif other is not group:
                group.queues.extend(other.queues)
                group.moves.extend(other.moves)
                groups.update(dict.fromkeys(other.queues, group))
    return [group for queue, group in groups.items() if queue is group.queues[0]]
