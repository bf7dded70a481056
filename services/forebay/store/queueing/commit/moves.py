"""Moves: messages arrive in some queues and leave others in one record of the write-ahead log.

The arrivals are ordinary changes of the targets. The removals stay with the move, and reach the indexes of the sources
only with that record, so nothing that writes a source alone can store them early. Until then, the targets are tied:
they are written together with the move, or not at all.
"""

import asyncio
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

from forebay.msgstore.wal.logged_index import LoggedIndex
from forebay.store.queueing.commit.participant import CommitParticipant


class Move:
    """A batch of dead letters or of due messages, or a transaction. Queues add to it through `QueueMoves`."""

    def __init__(self) -> None:
        self.targets: dict[CommitParticipant, LoggedIndex] = {}
        """The logged queues that receive messages, each with the index that is tied."""
        self.sources: dict[CommitParticipant, None] = {}
        self.removals: list[tuple[LoggedIndex, range]] = []
        self.atomic = True
        """Whether the record holds all arrivals. If not, the sources must wait for their confirms instead."""
        self.stores_removals = True
        """Whether the record stores all removals, on all replicas. If not, the next commit of the sources does."""
        self.logged = False
        self._callbacks: list[tuple[CommitParticipant, Callable[[], None]]] = []
        self._finished = asyncio.Event()

    def add_target(self, queue: CommitParticipant, index: LoggedIndex) -> None:
        """Include the changes of a queue."""
        if queue not in self.targets:
            self.targets[queue] = index
            index.tie()

    def after_commit(self, queue: CommitParticipant, callback: Callable[[], None]) -> None:
        """Call back once the move is committed, even if the queue has crashed. An exception crashes that queue."""
        self._callbacks.append((queue, callback))

    def note_logged(self) -> None:
        """Untie the targets, because the record has been written."""
        self.logged = True
        for index in self.targets.values():
            index.untie()

    def finish(self) -> None:
        """Notify those who wait for the commit."""
        callbacks, self._callbacks = self._callbacks, []
        for queue, callback in callbacks:
            try:
                callback()
            except Exception as error:  # noqa: BLE001 - only this queue crashes
                queue.crash(error)
        self._finished.set()

    async def committed(self) -> None:
        """Wait for the commit. It cannot fail, but a full disk postpones it."""
        await self._finished.wait()


class Moves:
    """The moves of a store that are not committed yet."""

    def __init__(self, request_commit: Callable[[], None]) -> None:
        self.current: Move | None = None
        """The move that new messages and acknowledgements belong to."""
        self.pending: dict[Move, None] = {}
        self._request_commit = request_commit

    @contextmanager
    def open(self) -> Iterator[Move]:
        """Make one move of what a block publishes and acknowledges. The block must not await."""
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
        """Finish those moves of a commit that it has written."""
        for move in moves:
            if move.logged:
                del self.pending[move]
                move.finish()

    async def wait_for(self, queue: CommitParticipant) -> None:
        """Wait until the moves that a queue has a part in are committed."""
        for move in [each for each in self.pending if queue in each.targets or queue in each.sources]:
            await move.committed()


class TiedQueues(NamedTuple):
    """Queues that can only be written together, and the moves into them."""

    queues: list[CommitParticipant]
    moves: list[Move]


def tie_queues(queues: Iterable[CommitParticipant], moves: Iterable[Move]) -> list[TiedQueues]:
    """Divide queues and the targets of moves into the smallest groups that split no move."""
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
