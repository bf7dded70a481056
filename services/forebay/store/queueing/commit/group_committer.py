"""Group commit: the changes of all queues are made durable together, then become visible and are confirmed.

One commit runs at a time. Changes made meanwhile accumulate for the next, so batches grow with load.
A commit is one record in the write-ahead log. Large contents go to the message store before it, and plug-in queues
write their own changes after it.

New messages that do not fit on the disk are postponed and retried. Meanwhile the acknowledgements of their queues are
committed without them, because those free the space.
"""

import asyncio
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from math import inf
from time import perf_counter
from typing import Literal, NamedTuple, Protocol

import structlog

from forebay.msgstore import DiskFullError, JournalPosition, MessageStore, Put, StoreFailedError
from forebay.msgstore.queue_index.journal import Removals, Urgent
from forebay.msgstore.wal.logged_index import LoggedPosition
from forebay.runtime.clock import Clock
from forebay.runtime.errors import UnavailableError
from forebay.store.backing.protocol import Batch
from forebay.store.storage import Storage

log = structlog.stdlib.get_logger(__name__)

RETRY_SECONDS = 1.0
"""Interval between retries while the disk is full."""
LAZY_COMMIT_SECONDS = 0.01
"""Maximum delay of a change that nobody waits for, so that it can share a commit."""
SETTLEMENT_SECONDS = 0.003
"""The same for a settlement that is reported to its consumer."""
WRITERS = 4
"""Number of threads for checkpoints, and for the writes of queues that are not logged."""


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


class Followers(Protocol):
    """Replicas that must store a change before it is committed; see `replication.primary.followers`."""

    def ship(self, puts: Sequence[Put]) -> None:
        """Send them the changes so far, with these bodies."""
        ...

    async def commit(self) -> None:
        """Return when they have stored what was sent."""
        ...

    def leads(self, resume: Callable[[], None]) -> bool:
        """Return whether this is certainly still their primary. If not, call `resume` once it is."""
        ...


@dataclass(frozen=True)
class FsyncPolicy:
    """The Store's fsync mode, which determines when a write counts as committed."""

    mode: Literal["always", "interval", "none"] = "always"
    interval: float = 0.2
    """Seconds between syncs in `interval` mode."""


class _Contents:
    """Contents that await a commit, for the persistent and the transient message store."""

    def __init__(self) -> None:
        self.new: tuple[list[Put], list[Put]] = ([], [])
        self.taken: tuple[list[Put], list[Put]] = ([], [])
        """Those of the current commit, and those that earlier commits have postponed."""

    def take(self) -> list[Put]:
        """Include the new contents in the current commit, and return the persistent ones."""
        new, self.new = self.new, ([], [])
        for taken, puts in zip(self.taken, new, strict=True):
            taken.extend(puts)
        return new[0]

    @property
    def waiting(self) -> bool:
        """Whether taken contents are not stored yet."""
        return any(self.taken)

    @property
    def empty(self) -> bool:
        """Whether there are neither taken nor new contents."""
        return not (any(self.taken) or any(self.new))


class _WriteResult(NamedTuple):
    participant: CommitParticipant
    error: Exception | None
    seconds: float


class CommitWaiter(Protocol):
    """Receives exactly one notification about a commit: `committed` or `failed`."""

    def committed(self) -> None:
        """Report that the awaited changes are committed."""
        ...

    def failed(self, reason: str) -> None:
        """Report that the queue crashed or was removed, so the awaited changes may be lost."""
        ...


class FutureWaiter(NamedTuple):
    """A `CommitWaiter` that resolves a future."""

    future: "asyncio.Future[None]"

    def committed(self) -> None:
        """See `CommitWaiter`."""
        if not self.future.done():
            self.future.set_result(None)

    def failed(self, reason: str) -> None:
        """See `CommitWaiter`."""
        if not self.future.done():
            self.future.set_exception(UnavailableError(reason, reason="QUEUE_CRASHED", retry_after=1.0))


class RemovalFuture(FutureWaiter):
    """A `FutureWaiter` that awaits only the removal of messages, and so need not wait for disk space."""


class GroupCommitter:
    """Runs the commits of a store. `on_full` receives the error while the disk is full, and "" afterwards."""

    def __init__(
        self,
        storage: Storage,
        clock: Clock,
        policy: FsyncPolicy,
        followers: Followers | None = None,
        *,
        uses_log: bool = True,
    ) -> None:
        self._uses_log = uses_log
        self._stores = (storage.persistent, storage.transient)
        self._wal = storage.wal
        self._trimmer = storage.trimmer
        self._published = _Contents()
        self._letters = _Contents()
        self._has_contents = False
        """Whether either of them may have any."""
        self._postponed: dict[CommitParticipant, None] = {}
        """Participants with changes that wait for disk space."""
        self._full = ""
        """The last error, while anything is postponed."""
        self._retry: asyncio.Task[None] | None = None
        self._retry_due = False
        self._checkpoints_from = -inf
        """The time before which no checkpoint starts, because the disk is full."""
        self._clock = clock
        self.policy = policy
        self.on_full: Callable[[str], None] = lambda _: None
        self.write_output: Callable[[], None] = lambda: None
        """Called after a commit's confirms, so that publishers go on during its deliveries, and again after those."""
        self.writes = 0
        """Number of index writes since startup."""
        self.syncs = 0
        """Number of syncs since startup, except those of the log."""
        self.sync_seconds = 0.0
        """Total duration of those syncs."""
        self.followers = followers
        self._dirty: dict[CommitParticipant, None] = {}
        self._written: dict[CommitParticipant, None] = {}
        """Participants that were written without a sync."""
        self._checkpoints: dict[CommitParticipant, asyncio.Task[None]] = {}
        self._loop = asyncio.get_running_loop()
        self._requested = False
        self._idle: asyncio.Future[None] = self._loop.create_future()
        """What `run` waits for while no commit is requested."""
        self._lazy_delay = inf
        """The shortest delay that was asked for since the last commit began."""
        self._lazy_deadline = inf
        self._timer_deadline = inf
        self._lazy_timer: asyncio.TimerHandle | None = None
        self._waiting: list[asyncio.Future[None]] = []
        self._writer = storage.writer
        self._pool = ThreadPoolExecutor(WRITERS, "store-index")

    def add(self, participant: CommitParticipant) -> None:
        """Include a changed queue in the next commit, and start that commit."""
        self._dirty[participant] = None
        if not self._requested:
            self._request()

    def _request(self) -> None:
        self._requested = True
        if not self._idle.done():
            self._idle.set_result(None)

    def add_lazy(self, participant: CommitParticipant, seconds: float = LAZY_COMMIT_SECONDS) -> None:
        """Include a changed queue in a commit that starts within some time."""
        self._dirty[participant] = None
        if seconds < self._lazy_delay and not self._requested:
            self._lazy_delay = seconds
            self._lazy_deadline = min(self._lazy_deadline, self._loop.time() + seconds)
            if self._lazy_deadline < self._timer_deadline:
                self._set_timer()

    def _set_timer(self) -> None:
        """Set the timer. Commits leave it running, because replacing it costs more than a needless call."""
        if self._lazy_timer:
            self._lazy_timer.cancel()
        self._timer_deadline = self._lazy_deadline
        if self._lazy_deadline < inf:
            self._lazy_timer = self._loop.call_at(self._lazy_deadline, self._on_timer)

    def _on_timer(self) -> None:
        if self._lazy_deadline <= self._timer_deadline:
            self._lazy_deadline = inf
            self._request()
        self._set_timer()

    def put(self, puts: Sequence[Put], *, persistent: bool, letters: bool = False) -> None:
        """Add contents to write in the next commit, before the indexes that refer to them."""
        (self._letters if letters else self._published).new[0 if persistent else 1].extend(puts)
        self._has_contents = True
        self._request()

    async def barrier(self) -> None:
        """Wait until all earlier changes are committed, except those that a full disk postpones."""
        future = self._loop.create_future()
        self._waiting.append(future)
        self._request()
        await future

    def leave(self, participant: CommitParticipant) -> None:
        """Remove a queue from future commits."""
        self._dirty.pop(participant, None)
        self._written.pop(participant, None)
        self._postponed.pop(participant, None)

    async def wait_for_checkpoint(self, participant: CommitParticipant) -> None:
        """Wait until a queue's running checkpoint, if any, has finished."""
        if task := self._checkpoints.get(participant):
            await asyncio.wait([task])

    async def run(self) -> None:
        """Commit until cancelled.

        Raises `StoreFailedError` if the disk fails, because its contents are then unknown.
        """
        while True:
            if not self._requested:
                self._idle = self._loop.create_future()
                await self._idle
            self._requested = False
            self._lazy_delay = self._lazy_deadline = inf
            await self._commit()

    async def run_syncs(self) -> None:
        """Sync periodically in `interval` mode, until cancelled. Raises like `run`."""
        while True:
            await self._clock.sleep(self.policy.interval)
            if self.policy.mode == "interval":
                await self._sync_all()

    async def close(self) -> None:
        """Wait for checkpoints, sync everything, and stop the threads."""
        if self._lazy_timer:
            self._lazy_timer.cancel()
        if self._retry:
            self._retry.cancel()
        if self._checkpoints:
            await asyncio.wait(self._checkpoints.values())
        try:
            await self._sync_all()
        finally:
            self._pool.shutdown()

    # One commit
    async def _commit(self) -> None:
        may_store = self._retry_due or not (self._has_contents and self._published.waiting)
        waiting, self._waiting = self._waiting, []
        batches = self._take()
        if self._has_contents:
            await self._log_contents(batches)
            await self._store_contents(published=may_store)
            self._has_contents = not (self._published.empty and self._letters.empty)
        postponed = [each for each in batches if self._must_wait(each[0])] if self._full else []
        ready = [each for each in batches if not self._must_wait(each[0])] if postponed else batches
        failed = await self._write(ready)
        removals = await self._write_on_full_disk(ready, postponed, failed) if failed or postponed else []
        if self._uses_log and (trimming := self._trimmer.check()):
            await asyncio.wait([trimming])
        if self.followers:
            await self.followers.commit()
        if filled := [each for each, batch in ready if each not in failed and each.settle(batch)]:
            self.write_output()
            for participant in filled:
                participant.dispatch()
            self.write_output()
        for participant, batch in removals:
            participant.settle_removals(batch)
        self._finish_commit(batches, failed)
        for future in waiting:
            if not future.done():
                future.set_result(None)

    def _take(self) -> Batches:
        """Take the changes and contents of a commit, and send them to the mirrors."""
        if self._retry_due:
            self._dirty |= self._postponed
            self._postponed = {}
            self._retry_due = False
        batches = []
        for participant in [*self._dirty]:
            if participant.logged or participant not in self._checkpoints:
                batches.append((participant, participant.take()))
                self._dirty.pop(participant, None)
        puts = self._published.take() + self._letters.take() if self._has_contents else []
        if self.followers:
            # A queue that skips this commit has its messages shipped too, and they need their numbers.
            for participant in list(self._dirty):
                participant.mark_sequences()
            self.followers.ship(puts)
        return batches

    async def _log_contents(self, batches: Batches) -> None:
        """Write the persistent contents in one record with the changes that refer to them, if the log takes them."""
        published, transient = self._published.taken
        letters, transient_letters = self._letters.taken
        puts = published + letters
        # A queue that writes its own files could make them durable before the log.
        all_logged = not self._dirty and all(participant.logged for participant, _ in batches)
        if self._full or transient or transient_letters or not (puts and all_logged and self._trimmer.accepts(puts)):
            return
        with suppress(DiskFullError):
            if written := self._append(batches, puts, JournalPosition):
                await written
            published.clear()
            letters.clear()

    def _append(
        self, batches: Batches, puts: Sequence[Put], mode: type[JournalPosition]
    ) -> "asyncio.Future[None] | None":
        """Start writing the record of the logged queues, if there is anything to write."""
        indexes = []
        sync = self.policy.mode == "always"
        for participant, batch in batches:
            if batch and participant.logged:
                sync = sync or participant.has_letters
                for position in batch.taken:
                    if type(position) is LoggedPosition and position.owner.unlogged:
                        indexes.append(position.owner)  # noqa: PERF401 - mostly there is one
        if not (indexes or puts):
            return None
        self.writes += len(indexes)
        return self._writer.run(partial(self._wal.append, indexes, puts, sync=sync, mode=mode))

    async def _store_contents(self, *, published: bool) -> None:
        """Commit the taken contents, or leave them for a retry. Without `published`, only dead letters are tried."""
        for store, puts, letters in zip(self._stores, self._published.taken, self._letters.taken, strict=True):
            if not (puts or letters):
                continue
            if published and puts and await self._put(store, puts + letters, urgent=False):
                puts.clear()
                letters.clear()
            if letters and await self._put(store, letters, urgent=True):
                letters.clear()
            store.postponed = {put.id: put for put in (*puts, *letters)}

    async def _put(self, store: MessageStore, puts: list[Put], *, urgent: bool) -> bool:
        try:
            await store.put(puts, urgent=urgent)
        except DiskFullError as error:
            self._report_full(error)
            return False
        return True

    def _must_wait(self, participant: CommitParticipant) -> bool:
        """Return whether a queue's changes wait for the next retry, or may refer to contents that do."""
        return (
            participant in self._postponed
            or (self._published.waiting and participant.has_publishes)
            or (self._letters.waiting and participant.has_letters)
        )

    async def _write_on_full_disk(
        self, batches: Batches, postponed: Batches, failed: dict[CommitParticipant, Exception]
    ) -> list[tuple[CommitParticipant, Batch]]:
        """Write what frees space, out of the batches that did not fit. Returns the removals that were written.

        Participants whose whole batch has been written after all are removed from `failed`.
        """
        urgent = [
            (participant, batch)
            for participant, batch in batches
            if isinstance(failed.get(participant), DiskFullError) and not participant.has_publishes
        ]
        for participant, batch in urgent:  # One by one, because the dead letters of another may not fit.
            del failed[participant]
            failed |= await self._write([(participant, batch)], Urgent)
        postponed = [*postponed, *(each for each in batches if isinstance(failed.get(each[0]), DiskFullError))]
        self._postponed |= dict.fromkeys(participant for participant, _ in postponed)
        removals = [(each, batch._replace(arrivals=(0,) * len(batch.arrivals))) for each, batch in postponed if batch]
        unwritten = await self._write(removals, Removals)
        failed |= unwritten
        return [(participant, batch) for participant, batch in removals if participant not in unwritten]

    def _report_full(self, error: DiskFullError) -> None:
        if not self._full:
            log.warning("disk full; publishers are blocked", problem=str(error))
            self.on_full(str(error))
        self._full = str(error)

    async def _retry_later(self) -> None:
        await self._clock.sleep(RETRY_SECONDS)
        self._retry = None
        self._retry_due = True
        self._request()

    async def _write(
        self, batches: Batches, mode: type[JournalPosition] = JournalPosition
    ) -> dict[CommitParticipant, Exception]:
        """Write the batches that need it, and return the errors."""
        failed: dict[CommitParticipant, Exception] = {}
        if written := self._append(batches, (), mode):
            try:
                await written
            except DiskFullError as error:
                failed = {each: error for each, batch in batches if each.logged and batch and batch.needs_disk}
        others = []
        for participant, batch in batches:
            if not participant.logged and batch and batch.needs_disk:
                taken = batch.taken if mode is JournalPosition else tuple(mode(*each) for each in batch.taken)
                others.append((participant, batch._replace(taken=taken)))
        return failed | await self._write_separately(others) if others else failed

    async def _write_separately(
        self, batches: Sequence[tuple[CommitParticipant, Batch]]
    ) -> dict[CommitParticipant, Exception]:
        """Let queues that are not logged write their batches, and return the errors."""
        sync = self.policy.mode == "always"
        self.writes += len(batches)
        written: list[_WriteResult] = []
        parts = [batches[start::WRITERS] for start in range(min(WRITERS, len(batches)))]
        for write in [self._loop.run_in_executor(self._pool, _write_part, part, sync, written) for part in parts]:
            await write
        if sync:
            self._count_syncs(len(written), sum(each.seconds for each in written))
        else:
            self._written.update(dict.fromkeys(participant for participant, _ in batches))
        return {each.participant: each.error for each in written if each.error}

    def _count_syncs(self, number: int, seconds: float) -> None:
        self.syncs += number
        self.sync_seconds += seconds

    def _finish_commit(self, batches: Batches, failed: dict[CommitParticipant, Exception]) -> None:
        """Handle write errors, start the checkpoints that are due, and schedule the retry of what was postponed."""
        for participant, error in failed.items():
            if isinstance(error, StoreFailedError):
                raise error
            if isinstance(error, DiskFullError):
                self._report_full(error)
            else:
                participant.crash(error)
        for participant, _ in batches if self._clock.monotonic() >= self._checkpoints_from else ():
            if participant not in failed and participant.checkpoint_due and participant not in self._checkpoints:
                self._checkpoints[participant] = asyncio.ensure_future(self._checkpoint(participant))
        if not self._full:
            return
        if self._postponed or self._published.waiting or self._letters.waiting:
            self._retry = self._retry or asyncio.ensure_future(self._retry_later())
        else:
            self._full = ""
            log.info("the disk has space again")
            self.on_full("")

    async def _checkpoint(self, participant: CommitParticipant) -> None:
        try:
            await self._loop.run_in_executor(self._pool, participant.checkpoint)
        except DiskFullError as error:
            # The queue's commits go on meanwhile, because its acknowledgements make the checkpoint smaller.
            log.warning("not enough disk space for a checkpoint; retrying", problem=str(error))
            self._checkpoints_from = self._clock.monotonic() + RETRY_SECONDS
        except Exception as error:  # noqa: BLE001 - the queue reports it
            participant.crash(error)
        finally:
            if participant in self._postponed:  # its unwritten changes can keep a checkpoint due
                self._checkpoints_from = self._clock.monotonic() + RETRY_SECONDS
            del self._checkpoints[participant]
            self.add(participant)

    async def _sync_all(self) -> None:
        participants = [participant for participant in self._written if participant.unsynced]
        self._written.clear()
        if self._wal.unsynced:
            await self._loop.run_in_executor(None, self._wal.sync)
        for participant in participants:
            started = perf_counter()
            try:
                await self._loop.run_in_executor(self._pool, participant.sync)
            except DiskFullError:
                self._written[participant] = None
            self._count_syncs(1, perf_counter() - started)


def _write_part(batches: Sequence[tuple[CommitParticipant, Batch]], sync: bool, written: list[_WriteResult]) -> None:
    """Write batches in a worker thread, and append each result to `written`."""
    for participant, batch in batches:
        started = perf_counter()
        error: Exception | None = None
        try:
            participant.write(batch, sync=sync)
        except Exception as failure:  # noqa: BLE001 - it affects only that queue
            error = failure
        written.append(_WriteResult(participant, error, perf_counter() - started))
