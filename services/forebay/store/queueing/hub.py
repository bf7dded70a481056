"""Owns all queues of a Store, and handles publishers, consumers and configuration changes.

- A queue that is removed from the configuration is detached: it is closed, but its files stay on disk. Only `erase`
  deletes them. Its failed jobs are opened, closed, counted and erased with it.
- A queue that cannot be opened is retried while the others run. If the Store has to recount the references to message
  bodies at that start, it reclaims no disk space until it restarts, because the unopened queue may refer to any body.
- Dead letters wait while the configuration changes or the hub closes, because their target queues may be briefly
  absent.
- A publisher treats the result of `last_number` as a confirm of its messages up to that number. The call therefore
  fails while a queue is not running. If it finds a number, it also fails while too few replicas are in sync.
"""

import asyncio
import builtins
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

import structlog
from google.protobuf.message import DecodeError

from forebay.api.queue_settings import IMMUTABLE
from forebay.api.v1alpha1 import StoreSpec
from forebay.common.clock import Clock, wall_ms
from forebay.common.errors import (
    FailedPreconditionError,
    FieldViolation,
    NotFoundError,
    Resource,
    UnavailableError,
)
from forebay.common.qualified_names import qualify, split
from forebay.common.turns import in_turns
from forebay.msgstore import MessageStoreError
from forebay.msgstore.damage_log import message_place
from forebay.msgstore.queue_index.records import EMBED_BELOW
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.memory import PROCESS, ProcessMemory, resident_bytes
from forebay.runtime.monitoring.throttled_log import NoticeLog
from forebay.runtime.tasks import Supervisor
from forebay.store.backing.queue_directory import queue_path
from forebay.store.budgets.alarms import Alarms, NullAlarms, PressureAlarms
from forebay.store.budgets.intake import Intake
from forebay.store.budgets.memory_shares import MemoryShares
from forebay.store.queueing.accounting.memory_control import MemoryControl
from forebay.store.queueing.commit.group_committer import FsyncPolicy, GroupCommitter
from forebay.store.queueing.dead_letters import failed_jobs
from forebay.store.queueing.dead_letters.forwarder import LetterForwarder
from forebay.store.queueing.dead_letters.publisher import DELETIONS
from forebay.store.queueing.live_queue import HubLinks, LiveQueue, MemoryHooks, QueueListeners
from forebay.store.queueing.loop_pass import LoopPass
from forebay.store.queueing.publishing.batch_routing import MessageRouter
from forebay.store.queueing.publishing.incoming_batch import IncomingBatch
from forebay.store.queueing.publishing.messages import Messages, malformed_messages
from forebay.store.queueing.publishing.session import HubPublisher
from forebay.store.queueing.publishing.topology import TOPIC_EXCHANGE, Binding
from forebay.store.queueing.queue_process import QueueProcess, not_found
from forebay.store.queueing.spec import QueueSpec
from forebay.store.queueing.store_snapshot import StoreSnapshot
from forebay.store.replication.minimum_replicas import MinimumReplicas
from forebay.store.replication.primary.followers import Followers
from forebay.store.storage import Storage, StoredQueue

log = structlog.stdlib.get_logger(__name__)

TICK_SECONDS = 2.5
"""Interval between checks of rates, memory and disk."""
PROCESS_SECONDS, PUBLISHING_SECONDS = 0.1, 0.025
"""Seconds between checks of the process's size: normally, and while publishers can make it grow quickly."""
PRELOAD_MESSAGES = 4096
"""Total number of messages that the queues load from disk while they open, if there is enough memory."""
MIN_PRELOAD = 4


class QueueHub:
    """All queues of a store, on one event loop. Create it with `open_hub`, or with `open` for any storage."""

    def __init__(
        self,
        storage: Storage,
        spec: StoreSpec,
        tasks: Supervisor,
        clock: Clock,
        alarms: Alarms,
        followers: Followers | None = None,
        process: ProcessMemory = PROCESS,
        *,
        minimum: MinimumReplicas,
        on_blocked: Callable[[str], None],
    ) -> None:
        """Create the hub that owns the queues in `storage`.

        Publishers get confirms only while as many replicas are in sync as `minimum` requires. `on_blocked` is called
        whenever the reason for blocking publishers changes, with the new reason or "".
        """
        self.listeners = QueueListeners()
        self.loop_pass = LoopPass()
        self._on_blocked = on_blocked
        self._storage = storage
        self._tasks = tasks
        self._clock = clock
        self._alarms = alarms
        self._minimum = minimum
        self._full = {False: "", True: ""}
        """The current disk-full error messages, keyed by whether they concern the temporary queues.

        The key False stands for all other queues. A value is "" if there is no error.
        """
        self._blocked = ""
        self.memory = MemoryControl(MemoryShares.of(spec), process, clock, self._check_resources)
        self._committer = GroupCommitter(
            storage,
            clock,
            fsync_policy(spec),
            followers,
            on_full=partial(self._on_disk_full, False),
            write_output=self.loop_pass.write_now,
            pause_publishers=self.memory.intake.pause,
        )
        self.moves = self._committer.moves
        self._followers = followers
        self._temporary_committer: GroupCommitter | None = None
        self.router = MessageRouter(self._committer_of)
        self.letters = LetterForwarder(self.router, lambda: self._now_ms, self._keeper_of)
        memory = self.memory
        hooks = MemoryHooks(memory.queues.changed, memory.grew, memory.deliveries, memory.process.expect)
        deletions = {reason: NoticeLog(event, clock.monotonic) for reason, event in DELETIONS.items()}
        self._links = HubLinks(self.letters.forward, self.moves, self.router.topology, hooks, self.listeners, deletions)
        self.unmanaged: set[str] = set()
        """UIDs of the queues that were started with `add`, rather than from the Store's configuration.

        Applying a configuration leaves these queues running. If it lists one of them, that queue is removed from this
        set and is managed by the configuration from then on.
        """
        self.keepers = 0
        """Number of the open internal queues that keep failed jobs."""
        self._bindings: list[Binding] = []
        self._queues: dict[str, QueueProcess] = {}
        """All configured and added queues, by UID."""
        self._detached: dict[str, StoredQueue] = {}
        """Cached results of `inspect`, by UID, for queues that are still on disk but no longer configured.

        Such a queue is closed, so its contents cannot change.
        """
        self._lifecycle = asyncio.Lock()
        """Lock that keeps the methods `apply`, `inspect` and `erase` from opening one queue's directory at once."""
        self._publishers: dict[HubPublisher, None] = {}
        self._running: list[asyncio.Task[None]] = []
        self._apply_settings(spec)

    @classmethod
    async def open(
        cls,
        storage: Storage,
        spec: StoreSpec,
        queues: Sequence[QueueSpec],
        tasks: Supervisor,
        clock: Clock,
        alarms: Alarms | None = None,
        followers: Followers | None = None,
        process: ProcessMemory = PROCESS,
        *,
        minimum: MinimumReplicas | None = None,
        on_blocked: Callable[[str], None] = lambda _: None,
    ) -> QueueHub:
        """Recover all queues. One that fails to open is retried while the others run."""
        hub = cls(
            storage,
            spec,
            tasks,
            clock,
            alarms or NullAlarms(),
            followers,
            process,
            minimum=minimum or MinimumReplicas(clock),
            on_blocked=on_blocked,
        )
        start_gate = asyncio.Event()
        hub._start(queues, start_gate)
        await hub._recount()
        start_gate.set()
        hub._running = [
            tasks.spawn("group commit", hub._committer.run),
            tasks.spawn("disk errors", storage.fault.watch),
            tasks.spawn("syncs", hub._committer.run_syncs),
            tasks.spawn("memory and disk monitor", hub._watch),
        ]
        await hub._bind_when_ready()
        return hub

    async def _recount(self) -> None:
        processes = self._queues.values()
        for process in processes:
            await process.opened.wait()
        opened = [process.backing for process in processes if process.backing is not None]
        if not self._storage.recount_needed:
            return
        if len(opened) < len(self._queues):
            log.error("some queues are unreadable: no disk space is reclaimed until the next start")
            return
        try:
            missing = await self._storage.recount(opened, [uid for uid in self.stored() if uid not in self._queues])
        except (MessageStoreError, OSError) as error:
            log.error("a queue cannot be read: no disk space is reclaimed until the next start", problem=str(error))
        else:
            for process, ids in zip(processes, missing, strict=True):
                process.missing = len(ids)
                path = queue_path(process.spec.uid)
                self._storage.damage.add_places(path, [message_place(path, id) for id in ids])

    # Publishing
    @property
    def blocked(self) -> str:
        """The reason why publishers are blocked; empty if they are not."""
        return self._blocked

    @property
    def disk_full(self) -> bool:
        """Whether messages of durable queues are waiting for disk space."""
        return bool(self._full[False])

    def held_up(self) -> set[str]:
        """Return the UIDs of the queues that cannot be closed until the disk has space."""
        if not self.disk_full:
            return set()
        running = (
            (uid.removesuffix(failed_jobs.SUFFIX), process.live)
            for uid, process in self._queues.items()
            if process.live
        )
        return {uid for uid, live in running if live.core.uncommitted or self._committer.is_held_up(live)}

    @property
    def intake(self) -> Intake:
        """The memory budget for the messages that the Store receives from gRPC, AMQP and MQTT publishers."""
        return self.memory.intake

    def publisher(self, wake: Callable[[], None]) -> HubPublisher:
        """Open a publisher session."""
        session = HubPublisher(
            wake,
            self.router.publish,
            self._parse_batch,
            lambda closed: self._publishers.pop(closed, None),
            self.intake.pin,
            self._minimum,
        )
        self._publishers[session] = None
        return session

    def _parse_batch(self, messages: Messages) -> IncomingBatch:
        try:
            incoming = IncomingBatch(messages, self._now_ms)
        except DecodeError:
            raise malformed_messages() from None
        self.memory.process.expect(incoming.size_bytes)
        if incoming.largest > (limit := self.max_message_bytes):
            sizes = enumerate(map(len, messages.contents))
            incoming.oversized = {at: self.too_large(size) for at, size in sizes if size > limit}
        return incoming

    def too_large(self, size: int) -> str:
        """Return the reason and remedy for refusing a message above `max_message_bytes`."""
        limit = self.max_message_bytes
        field = "spec.messages.maxSize" if limit == self._spec.messages.max_size else "spec.memory.limit"
        return f"its {size} bytes exceed the limit of {limit}: split it, or raise {field} of the Store"

    async def last_number(self, publisher: str) -> int | None:
        """Return the highest sequence number that a queue has durably accepted from a publisher, or None."""
        name = publisher.encode()
        # A queue that is not running raises an error, since it may hold the highest number.
        known = [q for q in self.served() if not q.live or q.live.deduplication.highest(name) is not None]
        numbers = await asyncio.gather(*(process.last_number(name) for process in known))
        highest = max((number for number in numbers if number is not None), default=None)
        # The publisher will not send that message again, so the answer counts as a confirm.
        if highest is not None and (problem := self._minimum.problem):
            raise UnavailableError(problem, reason="TOO_FEW_REPLICAS", retry_after=1.0)
        return highest

    def minimum_changed(self) -> None:
        """Block or unblock publishers, after the Store has lost or regained its minimum of in-sync replicas."""
        self._update_blocked()
        for publisher in [*self._publishers]:
            publisher.wake()

    @property
    def _now_ms(self) -> int:
        return wall_ms(self._clock)

    async def resend(self, queue: QueueProcess, source: str, count: int) -> pb.ResendResponse:
        """Resend up to `count` messages from the head of `queue`, a queue of undeliverable dead letters.

        If `source` is not empty, only the dead letters that came from the queue of that name are resent.
        """
        return await queue.resend(count, partial(self.letters.resend, queue.spec, source))

    async def replay_failed(self, request: pb.ReplayFailedRequest) -> pb.ReplayFailedResponse:
        """Move failed jobs back into their queue."""
        queue = self.queue(request.queue)
        return await queue.replay_failed(request, partial(self.letters.move, queue))

    # Inspection
    @property
    def storage(self) -> Storage:
        """The Store's disk storage, including the message stores that hold message bodies."""
        return self._storage

    def list(self) -> Sequence[pb.QueueStatus]:
        """Return the status of all queues, sorted by name."""
        return _statuses(self.served())

    def served(self) -> Iterable[QueueProcess]:
        """Return the configured queues, and all other queues that clients can address by name."""
        shown = (queue for queue in self.router.internal.values() if queue.spec.delays or queue.spec.sets_aside)
        named = {*self.router.queues.values(), *shown}
        return (queue for uid, queue in self._queues.items() if uid not in self.unmanaged or queue in named)

    def check_progress(self) -> None:
        """Sample the progress of every running queue, to detect stalls, and the end of its refusals."""
        for process in self._queues.values():
            if process.live:
                process.live.dispatcher.check_progress()
                process.live.refusals.problem()

    def unhealthy_queues(self) -> Sequence[pb.QueueStatus]:
        """Return the status of the queues that report a problem, such as a crash or lost messages."""
        return _statuses(process for process in self._queues.values() if process.unhealthy)

    def hanging_queues(self) -> Sequence[pb.QueueStatus]:
        """Return the status of the queues whose consumers may be stuck."""
        return _statuses(q for q in self._queues.values() if q.live and q.live.dispatcher.may_hang)

    def snapshot(self) -> StoreSnapshot:
        """Return the current store-wide statistics."""
        self._storage.trimmer.report_usage()
        logged = self._storage.wal.stats
        return StoreSnapshot(
            persistent=self._storage.persistent.stats,
            transient=self._storage.transient.stats,
            index_writes=self._committer.writes,
            index_syncs=self._committer.unlogged.syncs + logged.syncs,
            index_sync_seconds=self._committer.unlogged.sync_seconds + logged.sync_seconds,
            unconfirmed=sum(publisher.unconfirmed for publisher in self._publishers),
            disk_free=self._storage.disk.free_bytes(),
            disk_limit=self._spec.storage.free_limit,
            memory=self.memory.queues.used(),
            memory_limit=self.memory.shares.messages,
            resident=resident_bytes(),
            resident_limit=self.memory.process.limit,
            publisher_bytes=self.memory.queues.publishers,
            publishers_forgotten=self.memory.queues.forgotten,
            alarms=[*self._alarms.raised(), *self._minimum.raised()],
            indexes=self._storage.indexes.total,
            reserve=self._storage.reserve.size,
        )

    def spec_of(self, uid: str) -> QueueSpec | None:
        """Return the settings of the queue with this UID, or None if the hub has closed or deleted that queue."""
        process = self._queues.get(uid)
        return process.spec if process else None

    def queue(self, name: str) -> QueueProcess:
        """Return a queue. Raises `NotFoundError`."""
        process = self.router.queues.get(name)
        if process is None:
            raise not_found(name)
        return process

    # Configuration
    async def apply(self, spec: StoreSpec, queues: Sequence[QueueSpec]) -> dict[str, FieldViolation]:
        """Apply the settings and the list of queues; return the violations by uid.

        A queue that is not listed is detached: it is closed and its durable messages stay on disk. Listing its uid
        again, under any name, reopens it.
        """
        async with self._lifecycle:
            self._apply_settings(spec)
            wanted = {queue.uid: queue for queue in queues}
            self.unmanaged -= wanted.keys()
            removed = [self._queues.pop(uid) for uid in self._configured() if self._must_close(uid, wanted.get(uid))]
            self.letters.reconfiguring = True
            if removed:
                self._bind()
                await asyncio.gather(*map(self._detach, removed))
            violations: dict[str, FieldViolation] = {}
            async for uid, known in in_turns(self._configured().items()):
                if wanted[uid] is not known.spec:
                    violations.update(_change(known, wanted[uid]))
            self._start([queue for uid, queue in wanted.items() if uid not in self._queues])
            await self._bind_when_ready()
            return violations

    def _configured(self) -> dict[str, QueueProcess]:
        return {uid: process for uid, process in self._queues.items() if uid not in self.unmanaged}

    async def add(self, queues: Sequence[QueueSpec]) -> builtins.list[QueueProcess]:
        """Start queues that are not part of the configuration, and return them.

        Clients cannot reach such a queue by its name until `set_name` is called for it.
        """
        self.unmanaged.update(queue.uid for queue in queues)
        self._start(queues)
        processes = [self._queues[queue.uid] for queue in queues]
        await _until_ready(processes)
        return processes

    def set_name(self, name: str, process: QueueProcess | None) -> None:
        """Make a queue that was started with `add` reachable under `name`. With None, remove that name."""
        if process is None:
            del self.router.queues[name]
        else:
            (self.router.internal if process.spec.internal else self.router.queues)[name] = process
        self.router.topology.changed()

    async def remove(self, process: QueueProcess) -> None:
        """Stop and close a queue that was started with `add`, after its name has been removed."""
        spec = process.spec
        await self._detach(process)
        del self._queues[spec.uid]
        self.unmanaged.remove(spec.uid)
        if spec.temporary:
            for level in ("", *(f"/p{level}" for level in range(spec.max_priority + 1))):
                self._storage.indexes.forget(queue_path(spec.uid) + level)

    async def _detach(self, process: QueueProcess) -> None:
        await process.detach()
        if keeper := self._queues.get(process.spec.uid + failed_jobs.SUFFIX):
            await self.remove(keeper)
            self.keepers -= 1

    def _keeper_of(self, queue: QueueSpec) -> QueueProcess:
        """Return the internal queue for the failed jobs of an open queue, and create it if necessary."""
        process = self._queues[queue.uid]
        keeper = self._queues.get(queue.uid + failed_jobs.SUFFIX) or self._start_keeper(queue)
        if not process.failed and keeper.ready.is_set():  # Until then it is empty, and reading it would fail.
            process.failed = keeper
            process.name_failed_jobs(queue)
        return keeper

    def _start_keeper(self, queue: QueueSpec, start_gate: asyncio.Event | None = None) -> QueueProcess:
        spec = failed_jobs.keeper_spec(queue)
        self.unmanaged.add(spec.uid)
        self._start([spec], start_gate)
        self.keepers += 1
        return self._queues[spec.uid]

    def _committer_of(self, queue: QueueSpec) -> GroupCommitter:
        if not queue.temporary:
            return self._committer
        if self._temporary_committer is None:
            self._temporary_committer = GroupCommitter(
                self._storage,
                self._clock,
                FsyncPolicy("none"),
                on_full=partial(self._on_disk_full, True),
                uses_log=False,
            )
            self._running.append(self._tasks.spawn("commit of temporary queues", self._temporary_committer.run))
        return self._temporary_committer

    def _must_close(self, uid: str, wanted: QueueSpec | None) -> bool:
        """Return whether to close a queue: it is no longer configured, or failed to open and has new settings."""
        process = self._queues[uid]
        return wanted is None or (process.backing is None and wanted != process.spec)

    def stored(self) -> builtins.list[str]:
        """Return the uids of all queues with a directory on disk, running or detached."""
        return self._storage.stored()

    def is_stored(self, uid: str) -> bool:
        """Return whether the queue with this UID has a directory on disk, whether or not it is running."""
        return self._storage.has(uid)

    async def inspect(self, uid: str) -> StoredQueue:
        """Return the message count and size of a queue that is running, or is on disk but no longer configured.

        Raises `NotFoundError` for an unknown uid, and `UnavailableError` for a queue that is crashed or unreadable.
        """
        async with self._lifecycle:
            if process := self._queues.get(uid):
                return process.inspect()
            if uid not in self._detached:
                self._detached[uid] = await self._read_detached(uid)
            return self._detached[uid]

    async def _read_detached(self, uid: str) -> StoredQueue:
        stored, failed = await self._read_directory(uid), uid + failed_jobs.SUFFIX
        if self._storage.has(failed) and (jobs := await self._read_directory(failed)):
            return stored.including(jobs) if stored else jobs
        if stored is None:
            raise NotFoundError(f"no queue is stored under the id {uid}", resource=Resource("StoreQueue", uid))
        return stored

    async def _read_directory(self, uid: str) -> StoredQueue | None:
        try:
            stored = await self._storage.inspect(uid) if self._storage.has(uid) else None
        except (MessageStoreError, OSError) as error:
            raise UnavailableError(f"detached queue {uid} cannot be read: {error}", reason="QUEUE_CRASHED") from error
        # An empty queue would be erased, on the mirrors too.
        if not (stored and stored.messages) and self._followers and not self._followers.check_empty(uid):
            raise UnavailableError(f"the files of detached queue {uid} have vanished", reason="QUEUE_CRASHED")
        return stored

    async def erase(self, uid: str) -> None:
        """Delete the data of a queue that is no longer configured, from this pod and its mirrors.

        An unknown `uid` is ignored.

        Raises `FailedPreconditionError` if the queue is configured.
        """
        async with self._lifecycle:
            if process := self._queues.get(uid):
                problem = f"queue {process.spec.name} is in use: remove it from the configuration first"
                raise FailedPreconditionError(problem, reason="NOT_DETACHED")
            self._detached.pop(uid, None)
            failed = uid + failed_jobs.SUFFIX
            for data_id in (failed, uid) if self._storage.has(failed) else (uid,):
                if self._followers:
                    self._followers.forget(data_id)
                if self._storage.has(data_id):
                    await self._storage.erase(data_id)
            if self._followers:
                await self._committer.barrier()

    def _start(self, queues: Sequence[QueueSpec], start_gate: asyncio.Event | None = None) -> None:
        levels = len(self._queues) + sum(queue.max_priority + 1 for queue in queues)
        preload = min(PRELOAD_MESSAGES, self.memory.shares.cache // EMBED_BELOW)
        environment = replace(self._storage.environment, preload=max(MIN_PRELOAD, preload // max(levels, 1)))
        for queue in queues:
            self._detached.pop(queue.uid, None)
            own = self._storage.temporary_environment() if queue.temporary else environment
            process = QueueProcess(
                queue,
                own,
                self._committer_of(queue),
                self._links,
                self._followers,
                on_started=self._queue_started,
                start_gate=start_gate,
            )
            self._queues[queue.uid] = process
            process.start(self._tasks)
            if queue.durable and self._storage.has(queue.uid + failed_jobs.SUFFIX):
                process.failed = self._start_keeper(queue, start_gate)

    def _queue_started(self, process: QueueProcess, live: LiveQueue) -> None:
        if not process.spec.internal:
            epoch = self._followers.epoch if self._followers else 0
            crashed = bool(process.reason) or not (epoch or self._storage.persistent.report.clean)
            live.dispatcher.restore(crashed=crashed, epoch=epoch)
        if (owner := self._queues.get(process.spec.uid.removesuffix(failed_jobs.SUFFIX))) and owner.live:
            owner.live.dead_letters.retry_now()  # Its failed jobs may be waiting for this start.
        for listener in self.listeners.started:
            listener(live)

    async def _bind_when_ready(self) -> None:
        await _until_ready(self._configured().values())
        self._bind()
        self.letters.reconfiguring = False
        self.retry_dead_letters()

    def retry_dead_letters(self) -> None:
        """Retry the waiting dead letters of all queues now, without waiting for their back-off to end."""
        for process in self._queues.values():
            if process.live and process.live.core.dead_lettering:
                process.live.dead_letters.retry_now()

    def _bind(self) -> None:
        queues, configured = self.router.queues, self._configured().values()
        for name in [name for name, process in queues.items() if process.spec.uid not in self.unmanaged]:
            del queues[name]
        queues.update({process.spec.name: process for process in reversed(configured)})
        old, self._bindings = self._bindings, [route for process in configured for route in _bindings(process.spec)]
        self.router.topology.rebind(old, self._bindings)
        self.router.topology.changed()

    def _apply_settings(self, spec: StoreSpec) -> None:
        self._spec = spec
        self._committer.policy = fsync_policy(spec)
        self._storage.configure(spec)
        self.memory.shares = MemoryShares.of(spec)
        self.max_message_bytes = min(spec.messages.max_size, self.memory.shares.largest_message)
        self.memory.check_process()
        self._alarms.set_limits(self.memory.shares.messages, spec.storage.free_limit)
        self._update_blocked()

    # Memory and disk
    async def _watch(self) -> None:
        while True:
            await self._watch_process(self._clock.monotonic() + TICK_SECONDS)
            self._check_resources()
            self.memory.queues.reclaim(self.memory.present)

    async def _watch_process(self, until: float) -> None:
        if not self.memory.process.limit:
            await self._clock.sleep(TICK_SECONDS)
        while self.memory.process.limit and self._clock.monotonic() < until:
            await self._clock.sleep(PUBLISHING_SECONDS if self._publishers else PROCESS_SECONDS)
            self.memory.check_process()
            self._alarms.check_process(self.memory.problem)
            self._update_blocked()

    def _check_resources(self) -> None:
        """Measure memory use and free disk space, adjust the memory limits, and raise or clear the alarms."""
        self._alarms.check(self.memory.check(), self._storage.disk.free_bytes())
        self._storage.limit_unsaved(self.memory.present.unsaved)
        self._update_blocked()

    def _on_disk_full(self, temporary: bool, problem: str) -> None:
        self._full[temporary] = f"DISK: {problem}" if problem else ""
        self._update_blocked()

    def _update_blocked(self) -> None:
        full = self._full[False] or self._full[True]
        blocked = "; ".join(filter(None, (self._alarms.blocked or full, self._minimum.blocked)))
        if blocked != self._blocked:
            self._blocked = blocked
            self._on_blocked(blocked)

    # Shutdown
    def prepare_handover(self) -> None:
        """Prepare a primary to hand over to a mirror: stop delivering, and record that in the queues.

        Only durable queues with messages need the record. It is written by the next commit.
        """
        if self._followers:
            self._followers.stop_leading()
            for process in self._queues.values():
                if process.live and not process.spec.internal:
                    process.live.dispatcher.record_handover(self._followers.epoch)

    async def flush(self) -> None:
        """Return when everything so far is committed, or committing has failed permanently."""
        barrier = asyncio.ensure_future(self._committer.barrier())
        try:
            await asyncio.wait([barrier, self._running[0]], return_when=asyncio.FIRST_COMPLETED)
        finally:
            barrier.cancel()

    async def close(self) -> None:
        """Flush and close all queues. All sessions must have been closed."""
        await self.flush()
        self.letters.reconfiguring = True  # Further dead letters wait for the next start.
        await self.flush()  # The last moves,
        await self.flush()  # and the release of the bodies that their sources had.
        self.memory.stop()
        self._storage.logged.begin_stop()
        await asyncio.gather(*(process.stop() for process in self._queues.values()))
        for task in self._running:
            task.cancel()
        await asyncio.gather(*self._running, return_exceptions=True)
        try:
            if self._temporary_committer:
                await self._temporary_committer.close()
            await self._committer.close()
        except MessageStoreError as error:
            log.error("disk error during shutdown", problem=str(error))
        await self._storage.close()


def fsync_policy(spec: StoreSpec) -> FsyncPolicy:
    """Return the fsync policy that a Store specifies."""
    return FsyncPolicy(spec.fsync.mode.value, spec.fsync.interval.total_seconds())


async def _until_ready(processes: Iterable[QueueProcess]) -> None:
    for process in processes:
        await process.ready.wait()
        if process.failed:
            await process.failed.ready.wait()


def _statuses(processes: Iterable[QueueProcess]) -> list[pb.QueueStatus]:
    return [process.status() for process in sorted(processes, key=lambda process: process.spec.name)]


def _change(process: QueueProcess, queue: QueueSpec) -> dict[str, FieldViolation]:
    for setting in IMMUTABLE:
        if getattr(queue, setting.attribute) != getattr(process.spec, setting.attribute):
            problem = "cannot be changed: create a new StoreQueue, and delete this one when it is empty"
            return {queue.uid: FieldViolation(f"spec.{setting.field}", problem)}
    if queue != process.spec:
        process.change(queue)
    return {}


def _bindings(queue: QueueSpec) -> list[Binding]:
    topics = qualify(split(queue.name)[0], TOPIC_EXCHANGE)
    return [*(Binding(topics, queue.name, pattern) for pattern in queue.bindings), *queue.exchange_bindings]


async def open_hub(
    directory: Path,
    spec: StoreSpec,
    queues: Sequence[QueueSpec],
    tasks: Supervisor,
    clock: Clock,
    followers: Followers | None = None,
    storage: Storage | None = None,
    *,
    minimum: MinimumReplicas,
    on_blocked: Callable[[str], None],
) -> QueueHub:
    """Open and recover the queues in a directory. Background tasks run under the supervisor.

    A mirror that becomes the primary passes its `followers` and its open `storage`.
    """
    storage = storage or await Storage.open(directory, clock, spec.index)
    return await QueueHub.open(
        storage, spec, queues, tasks, clock, PressureAlarms(clock), followers, minimum=minimum, on_blocked=on_blocked
    )
