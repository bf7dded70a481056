"""Group commit: the changes of all queues are made durable together, then become visible and are confirmed."""

import asyncio
from collections.abc import Callable, Coroutine, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Literal, Protocol

import structlog

from forebay.common.clock import Clock
from forebay.msgstore import DiskFullError, Put, StoreFailedError
from forebay.store.queueing.commit.checkpoints import Checkpoints
from forebay.store.queueing.commit.contents import PendingContents
from forebay.store.queueing.commit.full_disk import FullDisk
from forebay.store.queueing.commit.moves import Move, Moves
from forebay.store.queueing.commit.participant import Batches, CommitParticipant
from forebay.store.queueing.commit.schedule import CommitSchedule
from forebay.store.queueing.commit.unlogged_writer import WRITERS, UnloggedWriter
from forebay.store.queueing.commit.writer import CommitWriter, Outcome
from forebay.store.storage import Storage

log = structlog.stdlib.get_logger(__name__)


class Followers(Protocol):
    """The primary's interface to its mirror pods, which must store a change before it counts as committed.

    See `replication.primary.followers`.
    """

    @property
    def store_moves(self) -> bool:
        """Whether every mirror can store an atomic transfer of messages between queues as one record.

        The record has both the removals from the source queues and the additions to the target queues.
        """
        ...

    def ship(self, puts: Sequence[Put]) -> None:
        """Send all changes made so far to the mirrors, together with the message bodies in `puts`."""
        ...

    async def commit(self) -> None:
        """Wait until every in-sync mirror has stored what was sent."""
        ...

    def take_pause(self) -> float:
        """Return for how many seconds publishers should pause, as requested by mirror pods since the last call."""
        ...

    def leads(self, resume: Callable[[], None]) -> bool:
        """Return whether this pod is certainly still the primary. If not, call `resume` once it is."""
        ...


@dataclass(frozen=True)
class FsyncPolicy:
    """The Store's fsync mode, which determines when a write counts as committed."""

    mode: Literal["always", "interval", "none"] = "always"
    interval: float = 0.2
    """Seconds between syncs in `interval` mode."""


class GroupCommitter:
    """Makes the changes of all queues of a Store durable in shared commits (group commit).

    It takes three callbacks:

    - `on_full` is called with the error when the disk fills up, and with "" when it has space again.
    - `write_output` is called to write the client connections' buffered output to their sockets.
    - `pause_publishers` is called with the number of seconds for which the Store should accept no more messages.
    """

    def __init__(
        self,
        storage: Storage,
        clock: Clock,
        policy: FsyncPolicy,
        followers: Followers | None = None,
        *,
        on_full: Callable[[str], None],
        write_output: Callable[[], None] = lambda: None,
        pause_publishers: Callable[[float], None] = lambda _: None,
        uses_log: bool = True,
    ) -> None:
        self.policy = policy
        self.followers = followers
        self._clock = clock
        self._write_output = write_output
        self._pause_publishers = pause_publishers
        self._uses_log = uses_log
        self._wal = storage.wal
        self._trimmer = storage.trimmer
        self._fault = storage.fault
        self._pool = ThreadPoolExecutor(WRITERS, "store-index")
        self._schedule = CommitSchedule()
        self.moves = Moves(self._schedule.request)
        self._contents = PendingContents()
        self._full_disk = FullDisk(clock, self._schedule, self._contents, on_full)
        self.unlogged = UnloggedWriter(self._pool)
        self._writer = CommitWriter(storage, self._contents, self._full_disk, self.unlogged)
        self._checkpoints = Checkpoints(self._pool, clock, self._finish_checkpoint)
        self._barriers: list[asyncio.Future[None]] = []
        self.add = self._schedule.add
        self.add_lazy = self._schedule.add_lazy
        self.wait_for_checkpoint = self._checkpoints.wait_for

    @property
    def writes(self) -> int:
        """Number of times that a queue's changes were written to disk since startup, summed over all queues."""
        return self._writer.sections + self.unlogged.writes

    def put(self, puts: Sequence[Put], *, persistent: bool, letters: bool = False) -> None:
        """Add message bodies for the next commit to write, before the queue indexes that refer to them.

        `letters` means that they belong to dead letters.
        """
        self._contents.add(puts, persistent=persistent, letters=letters)
        self._schedule.request()

    def is_held_up(self, participant: CommitParticipant) -> bool:
        """Return whether a queue's changes wait for disk space, or the queue is part of an uncommitted transfer.

        A transfer (`Move`) atomically moves messages between queues.
        """
        moving = any(participant in move.targets or participant in move.sources for move in self.moves.pending)
        return moving or self._full_disk.must_wait(participant)

    async def barrier(self) -> None:
        """Wait until all earlier changes are committed, except those that a full disk postpones."""
        future = asyncio.get_running_loop().create_future()
        self._barriers.append(future)
        self._schedule.request()
        await future

    def leave(self, participant: CommitParticipant) -> None:
        """Exclude a stopped queue from future disk syncs.

        The queue still takes part in the next commit, which writes its pending changes if they are part of an atomic
        transfer of messages between queues.
        """
        self.unlogged.forget(participant)

    def run(self) -> Coroutine[None, None, None]:
        """Commit until cancelled.

        Raises `StoreFailedError` if the disk fails, because its contents are then unknown.
        """
        return self._schedule.run(self._commit)

    async def run_syncs(self) -> None:
        """Sync periodically in `interval` mode, until cancelled. Raises like `run`."""
        while True:
            await self._clock.sleep(self.policy.interval)
            if self.policy.mode == "interval":
                await self._sync_all()

    async def close(self) -> None:
        """Wait for checkpoints, sync everything, and stop the threads."""
        self._schedule.close()
        self._full_disk.close()
        await self._checkpoints.wait_for_all()
        try:
            await self._sync_all()
        finally:
            self._pool.shutdown()

    async def _sync_all(self) -> None:
        if self._wal.unsynced:
            await asyncio.get_running_loop().run_in_executor(None, self._wal.sync)
        await self.unlogged.sync()

    # One commit
    async def _commit(self) -> None:
        # Take, without awaiting: the commit is the state of all queues at one instant, here and on the mirrors.
        # Whatever happens from now on belongs to the next commit.
        barriers, self._barriers = self._barriers, []
        moves = [*self.moves.pending]
        batches = self._take(moves)

        # Write. The mirrors have been sent the changes already, so their disks work at the same time as this one.
        outcome = await self._writer.write(
            batches, moves, sync=self.policy.mode == "always", complete=not self._schedule.changed
        )

        # Replicate. Any mirror that is in sync may become the primary, so all of them need what a client will see.
        if self.followers:
            await self.followers.commit()

        # Confirm last: no crash or failover can now take back a message that is confirmed or delivered.
        self._confirm(outcome, moves)
        self._finish(batches, outcome, barriers)
        # Trimming runs in the background. If it lags on any replica, publishers slow down, and consumers go on.
        if self.followers and (seconds := self.followers.take_pause()):
            self._pause_publishers(seconds)
        if self._uses_log and (seconds := self._trimmer.check()):
            self._pause_publishers(seconds)
            await self._trimmer.wait_for_memory()

    def _take(self, moves: Sequence[Move]) -> Batches:
        """Collect the queues' changes and message bodies for a commit, and send them to any mirrors.

        Return each queue with its batch of changes.
        """
        if self._full_disk.problem:
            self._full_disk.begin_commit()
        changed = self._schedule.changed
        batches = []
        for participant in [*changed]:
            if participant.logged or participant not in self._checkpoints.running:
                batches.append((participant, participant.take()))
                changed.pop(participant, None)
        puts = self._contents.take() if self._contents.present else []
        if self.followers:
            # A queue that skips this commit has its messages shipped too, and they need their numbers.
            for participant in list(changed):
                participant.mark_sequences()
            for move in moves:  # Also a postponed one, for a mirror that has caught up since.
                for index, seqs in move.removals:
                    index.announce_move(seqs)
            self.followers.ship(puts)
        return batches

    def _confirm(self, outcome: Outcome, moves: Sequence[Move]) -> None:
        """Report a commit's written changes to the queues and to their waiters, then deliver the new messages."""
        whole, removals, _ = outcome
        filled = []
        for participant, batch in whole:
            if participant.settle(batch):
                filled.append(participant)
        if moves:
            self.moves.finish(moves)
        if filled:
            self._write_output()  # Publishers go on while the deliveries are encoded.
            for participant in filled:
                participant.dispatch()
            self._write_output()
        for participant, batch in removals:
            participant.settle_removals(batch)

    def _finish(self, batches: Batches, outcome: Outcome, barriers: Sequence[asyncio.Future[None]]) -> None:
        """Complete a commit: handle its write errors, start the checkpoints that are due, and resolve `barriers`.

        If the disk is full, also schedule a retry of the changes that did not fit.
        """
        _, _, failed = outcome
        for participant, error in failed.items():
            self._handle_write_error(participant, error)
        for participant, _ in batches:
            if participant not in failed and participant.checkpoint_due:
                self._checkpoints.start(participant)
        if self._full_disk.problem:
            self._full_disk.end_commit()
        for barrier in barriers:
            if not barrier.done():
                barrier.set_result(None)

    def _finish_checkpoint(self, participant: CommitParticipant, error: Exception | None) -> None:
        if error:
            self._handle_checkpoint_error(participant, error)
        if participant in self._full_disk.postponed:  # Its unwritten changes can keep a checkpoint due.
            self._checkpoints.pause()
        self.add(participant)

    # Errors
    def _handle_write_error(self, participant: CommitParticipant, error: Exception) -> None:
        if isinstance(error, StoreFailedError):
            raise self._fault.record(error)
        if isinstance(error, DiskFullError):
            self._full_disk.report(error)
        else:
            participant.crash(error)

    def _handle_checkpoint_error(self, participant: CommitParticipant, error: Exception) -> None:
        if isinstance(error, DiskFullError):
            # The queue's commits go on meanwhile, because its acknowledgements make the checkpoint smaller.
            log.warning("not enough disk space for a checkpoint; retrying", problem=str(error))
            self._checkpoints.pause()
        elif isinstance(error, StoreFailedError):
            self._fault.record(error)
        else:
            participant.crash(error)
