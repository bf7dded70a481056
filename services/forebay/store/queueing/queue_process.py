"""Supervises one queue: opens it, runs it, and restarts it after a crash without affecting other queues.

- While the queue is not running, messages for it are refused and calls raise `UnavailableError`, so that clients retry.
- After a crash, the consumers and the publishers that await a confirm get an error. Pending changes are written if
  possible. The queue then recovers from its files, so it keeps the messages that it had confirmed as durable.
- Before `detach` closes the queue, it waits for the calls in progress and for a last commit. Every publisher thus
  learns the result of its messages.
- `get`, `purge` and `commit_positions` return only when the removal of their messages is durable. Otherwise a crash
  could bring the messages back.
"""

import asyncio
import sys
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from dataclasses import replace
from math import inf

import structlog

from forebay.common.backoff import BackoffSettings
from forebay.common.errors import FailedPreconditionError, NotFoundError, Resource, ServiceError, UnavailableError
from forebay.msgstore import MessageStoreError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.flag import Flag
from forebay.runtime.grpc.response_size import BATCH_BYTES, receive_limit
from forebay.runtime.monitoring.logs import log_debug
from forebay.runtime.tasks import Supervisor, in_thread
from forebay.store.backing import queue_directory
from forebay.store.backing.arrivals import Arrivals
from forebay.store.backing.protocol import BackingQueue, QueueDamage, get_damage
from forebay.store.backing.registry import QueueEnvironment
from forebay.store.backing.run import Run
from forebay.store.errors import UnknownDeliveryError
from forebay.store.queueing import prequeue, queue_status
from forebay.store.queueing.commit.group_committer import GroupCommitter
from forebay.store.queueing.dead_letters import failed_jobs
from forebay.store.queueing.dead_letters.resending import Resend
from forebay.store.queueing.delivery import ordering_keys
from forebay.store.queueing.delivery.consumers import Consumer, Settlement
from forebay.store.queueing.delivery.responses import deliveries
from forebay.store.queueing.live_queue import HubLinks, LiveQueue
from forebay.store.queueing.message_errors import ANNOTATION_BYTES
from forebay.store.queueing.message_states import count_messages
from forebay.store.queueing.publishing.admission import Admission
from forebay.store.queueing.publishing.incoming_batch import IncomingBatch
from forebay.store.queueing.publishing.pending_confirm import REFUSED, PendingConfirm
from forebay.store.queueing.selection import deletion
from forebay.store.queueing.selection.matching import Matcher, Visibility
from forebay.store.queueing.selection.search import Search
from forebay.store.queueing.selection.trace import Trace
from forebay.store.queueing.shedding import SourceOf
from forebay.store.queueing.spec import QueueSpec
from forebay.store.replication.primary.followers import Followers
from forebay.store.storage import StoredQueue

log = structlog.stdlib.get_logger(__name__)

RESTART = BackoffSettings(first=0.1, max_delay=30.0)
RETRY_SECONDS = 1.0
OLDEST_SECONDS = 0.5
"""Seconds for which a request for the status waits for the oldest message to be read."""


class _CrashGuard:
    """Context manager that yields a running queue, and marks the queue as crashed on an unexpected exception.

    It passes the exception to the callback `crash`, and raises the error that this returns. It is a class for speed.
    Each message passes through it several times, and a generator-based context manager would cost three times as much.
    """

    __slots__ = ("_crash", "_live")

    def __init__(self, live: LiveQueue, crash: Callable[[LiveQueue, Exception], UnavailableError]) -> None:
        self._live = live
        self._crash = crash

    def __enter__(self) -> LiveQueue:
        return self._live

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        if isinstance(error, Exception) and not isinstance(error, ServiceError | UnknownDeliveryError):
            raise self._crash(self._live, error) from error


class QueueProcess:
    """Supervises one queue, and passes calls on to it.

    Calls that need the running queue raise `UnavailableError` while it is not running. `admit` and `enter` refuse the
    messages instead, and `status` works in every state.

    An unexpected exception in any call crashes only this queue. Its consumers and publishers are notified, and it
    restarts after a back-off.
    """

    def __init__(
        self,
        spec: QueueSpec,
        environment: QueueEnvironment,
        committer: GroupCommitter,
        links: HubLinks,
        followers: Followers | None,
        *,
        on_started: Callable[[QueueProcess, LiveQueue], None],
        start_gate: asyncio.Event | None = None,
    ) -> None:
        """Create the supervisor of one queue.

        `on_started` is called at each start, before the queue serves clients. If `start_gate` is given, the queue runs
        only once that event is set. This lets the Store first recount all queues' references to stored message bodies.
        """
        self.spec = spec
        self.live: LiveQueue | None = None
        """The running queue, or None while it is not running."""
        self.failed: QueueProcess | None = None
        """The internal queue with this queue's failed jobs, or None if it has never had one."""
        self.counters = queue_status.QueueCounters()
        self.missing = 0
        """Number of messages whose bodies were found to be missing when the Store started.

        It is tracked here because the running queue detects a missing body only when it reads that message.
        """
        self.opened = Flag()
        """Flag that is set after the first attempt to open the queue."""
        self.ready = Flag()
        """Flag that is set once the queue is running or its first start has failed."""
        self.reason = ""
        """A description of the error with which the queue last crashed; empty while the queue is running."""
        self._environment = environment
        self._committer = committer
        self._links = links
        self._memory = links.memory
        self._on_started = on_started
        self._start_gate = start_gate
        self._followers = followers
        self._task: asyncio.Task[None] | None = None
        self._restarting = asyncio.Lock()
        """Lock that is held while the queue's files are being opened, or closed after a crash.

        `detach` waits for it before it cancels the queue's task. Cancelling during that work would leave a thread
        writing to the files.
        """
        self._calls: set[asyncio.Future[None]] = set()
        """One future for each unary call in progress."""
        self._last_total = 0, 0
        """The number and size of the queue's messages when it stopped running."""
        self.backing: BackingQueue | None = None

    def start(self, tasks: Supervisor) -> None:
        """Start the queue, and restart it after each crash."""
        self._task = tasks.spawn(f"queue {self.spec.name}", self._run, RESTART)

    async def _run(self) -> None:
        try:
            async with self._restarting:
                await self._open()
        except Exception as error:
            self.reason = describe_error(error)
            self.ready.set()
            raise
        finally:
            self.opened.set()
        await self._work()

    async def _open(self) -> None:
        exists = await in_thread(lambda: self._environment.disk.exists(queue_directory.queue_path(self.spec.uid)))
        role = prequeue.decide(self.spec, exists=exists)
        (log.debug if self.spec.temporary else log.info)("starting queue", queue=self.spec.name, role=role.value)
        environment = replace(self._environment, level_order=lambda: self.spec.level_order)
        self.backing = await prequeue.open_backing(role, self.spec, environment, self._followers)

    async def _work(self) -> None:
        if self._start_gate:
            await self._start_gate.wait()
        backing = self.backing
        assert backing is not None  # noqa: S101 - it was opened
        live = LiveQueue(self.spec, backing, self.counters, self._environment.clock, self._committer, self._links)
        try:
            await live.recover()
            self._on_started(self, live)
            await live.dead_letters.recover()
            live.change(self.spec)
            self.live, self.reason = live, ""
            self.ready.set()
            await live.work()
        except Exception as error:
            self.reason = describe_error(error)
            self.ready.set()
            raise
        finally:
            await self._shut_down(live)

    async def _shut_down(self, live: LiveQueue) -> None:
        """Stop serving the queue, and send an error to its consumers and to everyone who waits for a commit.

        After a crash, also close the queue's files.
        """
        self._stop_serving()
        problem = f"queue {self.spec.name} crashed ({self.reason}): try again"
        error = UnavailableError(problem, reason="QUEUE_CRASHED", retry_after=RETRY_SECONDS)
        for consumer in [*live.dispatcher.consumers.all(), *live.dispatcher.holders]:
            consumer.fail(error)
        live.end(f"queue {self.spec.name} crashed before the message was confirmed")
        if self.reason:
            async with self._restarting:
                await self._flush_and_close(live)

    def _stop_serving(self) -> None:
        """Mark the queue as not running, and remember its last message count and size for its status.

        If a crashed queue were reported as empty, an autoscaler would stop its consumers.
        """
        live, self.live = self.live, None
        if live:
            with suppress(ValueError):  # A negative length, which may have caused the crash.
                self._last_total = max(live.core.messages, 0), max(live.core.message_bytes, 0)

    async def _flush_and_close(self, live: LiveQueue) -> None:
        """Write the queue's pending changes if possible, and close its files, after it has crashed or was stopped.

        Message bodies are committed before the index is written, so that the index never refers to a missing body.
        """
        await self._committer.wait_for_checkpoint(live)
        await self._links.moves.wait_for(live)  # They write to its index.
        await self._committer.barrier()
        backing = live.core.backing
        try:
            if batch := backing.take():
                await in_thread(lambda: backing.write(batch))
                backing.settle(batch)
        except Exception as error:  # noqa: BLE001 - it has already crashed, and confirmed data is on disk
            log.warning(
                "the last changes of a crashed queue may be lost", queue=self.spec.name, problem=describe_error(error)
            )
        await self._close()

    async def stop(self) -> None:
        """Stop the queue and close its files."""
        live = self.live
        await self._end()
        if live:
            await self._committer.wait_for_checkpoint(live)
        await self._close()

    async def _close(self) -> None:
        backing, self.backing = self.backing, None
        if backing is not None:
            damage = get_damage(backing)
            self.counters.lost += damage.messages
            self.counters.index_damage += damage.index_parts
            try:
                await in_thread(backing.close)
            except (MessageStoreError, OSError, ValueError) as error:
                log.warning("a queue could not be closed", queue=self.spec.name, problem=describe_error(error))

    async def detach(self) -> None:
        """Stop the queue after a last commit, and close its files without deleting them.

        The hub must already have stopped routing messages to it.
        """
        self._dismiss_consumers()
        if self._calls:
            await asyncio.wait(self._calls)
        # Pending publishers get their outcomes from this commit.
        with suppress(UnavailableError), self.running() as live:
            await self._links.moves.wait_for(live)
            if self.spec.temporary:  # On a full disk, the commit may need this space.
                await live.purge()
            await live.committed()
            if self.spec.temporary:  # Nothing else would release the bodies in the transient message store.
                await live.purge()
                await live.committed()
        async with self._restarting:
            running = self.live
        await self._end()
        if running:
            await self._flush_and_close(running)
        await self._close()
        if self._followers:
            self._followers.detach(self.spec.uid, clean=running is not None)
        (log.debug if self.spec.temporary else log.info)("queue detached", queue=self.spec.name)

    def _dismiss_consumers(self) -> None:
        """Disconnect all consumers with a not-found error, because the queue no longer has the name that they used.

        Their unacknowledged messages are requeued.
        """
        with suppress(UnavailableError), self.running() as live:
            live.dispatcher.dismiss_all(not_found(self.spec.name))
            for trace in live.core.traces:  # Permissions depend on the name.
                trace.fail(not_found(self.spec.name))

    async def _end(self) -> None:
        if self._task:
            self._task.cancel()
            await asyncio.wait([self._task])

    def name_failed_jobs(self, spec: QueueSpec) -> None:
        """Give the internal queue of the failed jobs the name that follows from `spec`."""
        if self.failed:
            with suppress(UnavailableError):  # It restarts with the new name.
                self.failed.change(failed_jobs.keeper_spec(spec))

    def change(self, spec: QueueSpec) -> None:
        """Apply new settings. A rename disconnects the consumers."""
        if spec.name != self.spec.name:
            self._dismiss_consumers()
            self.name_failed_jobs(spec)
        self.spec = spec
        if self.live:
            with self.running() as live:
                before = live.core.spec.expires_ms or live.core.spec.delete_after_ms
                if spec.inherits and (spec.expires_ms or spec.delete_after_ms) != before:
                    live.use()  # As in RabbitMQ, a policy does not count the idle time before it.
                live.change(spec)

    def bindings_changed(self) -> None:
        """Tell the queue that its bindings have changed, so that it does not mistake new messages for duplicates.

        The queue may now get messages of a named publisher that did not reach it before.
        """
        if self.live:
            self.live.deduplication.interrupt()

    # Publishing
    def admit(self, incoming: IncomingBatch, positions: Sequence[int]) -> Admission:
        """Decide which messages of a published batch the queue accepts, refuses or treats as duplicates.

        No message is enqueued yet. All are refused unless the queue is running.
        """
        live = self.live
        if live and not live.failed:
            try:
                return live.admit(incoming, positions)
            except Exception as error:  # noqa: BLE001 - only this queue crashes
                self._crash(live, error)
        return Admission((), refused=positions, reason=self._refusal, broken=True)

    def enter(self, arrivals: Arrivals, admitted: Admission, incoming: IncomingBatch, confirm: PendingConfirm) -> None:
        """Enqueue the messages of a batch that `admit` has just accepted.

        If the queue has crashed, record them in `confirm` as refused.
        """
        live = self.live
        if live and not (live.failed or admitted.broken):
            try:
                return live.enter(arrivals, admitted, incoming, confirm)
            except Exception as error:  # noqa: BLE001 - only this queue crashes
                self._crash(live, error)
        lost = [*admitted.kept, *admitted.duplicates, *admitted.expired, *admitted.refused, *admitted.reused]
        lost += admitted.repeated or ()
        confirm.note(lost, REFUSED, self._refusal)
        return confirm.broken.update(lost)

    def record_sequences(self, admitted: Admission, incoming: IncomingBatch, origin_first: int) -> None:
        """Record the publishers' sequence numbers of admitted messages, for deduplication."""
        live = self.live
        if live and not live.failed:
            try:
                live.record_sequences(admitted, incoming, origin_first)
            except Exception as error:  # noqa: BLE001 - only this queue crashes
                self._crash(live, error)

    # Consuming
    def attach(self, consumer: Consumer, worker: pb.WorkerStart | None = None) -> None:
        """Add a consumer. Raises `FailedPreconditionError` on a conflict over exclusive access."""
        with self.running() as live:
            live.claim.check_unclaimed()
            if worker is None:
                live.dispatcher.attach(consumer)
            else:
                live.dispatcher.attach_worker(consumer, worker, live.claim.get_incarnation())
            live.use()
            live.core.wake()
        log_debug("consumer attached", queue=self.spec.name, consumer=consumer.name, peer=consumer.peer)

    def want(self, consumer: Consumer) -> None:
        """Tell the queue that a consumer is ready for its next batch of messages.

        If the queue has crashed, the consumer finds the error in its `failure` attribute.
        """
        live = self.live
        if live and not live.failed:
            try:
                live.dispatcher.want(consumer)
            except Exception as error:  # noqa: BLE001 - only this queue crashes
                self._crash(live, error)

    def settle(self, consumer: Consumer, settlements: Iterable[Settlement]) -> None:
        """Apply a consumer's acknowledgements, rejections and requeues in order, then deliver more.

        Raises `UnknownDeliveryError` at the first one that names a delivery which is not outstanding.
        """
        with self.running() as live:
            try:
                for settlement in settlements:
                    live.dispatcher.settle(consumer, *settlement)
            finally:
                if live.dispatcher.limited:
                    consumer.wake()
                live.dispatcher.serve_settled()

    def report_acknowledgements(self, consumer: Consumer) -> None:
        """Tell a consumer, after the next commit, that its acknowledgements so far are durable.

        This is for consumers that have turned off the automatic reports of durable acknowledgements.
        """
        with self.running() as live:
            live.dispatcher.report_acknowledgements(consumer)

    def cancel(self, consumer: Consumer) -> None:
        """Stop delivering to a consumer. It may still acknowledge or reject the messages it has received."""
        with self.running() as live:
            live.use()
            live.dispatcher.cancel(consumer)

    def leave(self, consumer: Consumer, last_seen: int | None = None) -> None:
        """Remove a consumer, and requeue its unacknowledged messages.

        `last_seen` is the number of the last delivery that the application saw. Later deliveries do not count toward
        the queue's delivery limit. Without `last_seen`, the messages of a consumer that may reconnect (a worker) are
        first kept for it.
        """
        with self.running() as live:
            live.dispatcher.leave(consumer, last_seen)
            live.use()
        log_debug("consumer left", queue=self.spec.name, consumer=consumer.name, peer=consumer.peer)

    def serialize(self, runs: Sequence[Run], first: int, credit_bytes: int, *, with_expiry: bool = False) -> bytes:
        """Return a serialized Consume response with these messages, whose delivery numbers start at `first`."""
        with self.running() as live:
            core = live.core
            now_ms = core.now_ms if with_expiry and core.may_expire else None
            return deliveries(runs, first, core.backing.position, credit_bytes, now_ms)

    def use(self) -> None:
        """Mark the queue as used, which restarts the idle period after which it expires."""
        with self.running() as live:
            live.use()

    async def flush_settlements(self) -> None:
        """Wait until the consumers' acknowledgements and rejections so far are durable."""
        if self.live:
            await self.live.committed(removals_only=True)

    # Calls
    async def get(self, count: int, max_response_bytes: int = 0) -> pb.GetResponse:
        """Remove and return messages; the removal is durable on return."""
        async with self._reading_call(count) as live:
            live.claim.check_unclaimed()
            live.dispatcher.consumers.check(exclusive=False)
            live.dispatcher.check_unordered(ordering_keys.NO_ACK)
            runs = await live.get(count, receive_limit(max_response_bytes))
            response = pb.GetResponse.FromString(deliveries(runs, 1, live.core.backing.position))
            live.dispatcher.redelivery.advance_back()
            response.left = self.ready_messages
            await live.committed(removals_only=True)
            return response

    async def deliver_one(self, holder: Consumer) -> None:
        """Deliver the first available message, if any, to a client that polls, as with AMQP `basic.get`.

        `holder` represents that client. It need not be subscribed to the queue.
        """
        async with self._reading_call(1) as live:
            live.claim.check_unclaimed()
            live.use()
            await live.dispatcher.deliver_one(holder)

    async def catch_up(self) -> None:
        """Wait until the messages published so far are ready for delivery, except those that wait for disk space."""
        if self.live and self.live.core.uncommitted:
            with self._call() as live:
                await live.committed(removals_only=True)

    async def browse(self, position: int, count: int) -> pb.BrowseResponse:
        """Return messages without removing them."""
        async with self._reading_call(count) as live:
            size = BATCH_BYTES - (count * ANNOTATION_BYTES if live.core.errors.by_message else 0)
            runs, following = await live.core.backing.browse(position, count, live.response_bytes(size))
            response = pb.BrowseResponse.FromString(deliveries(runs, 0, live.core.backing.position))
            response.next = following
            live.core.errors.annotate(runs, response.deliveries)
            await self._unfenced()
            return response

    async def purge(self) -> int:
        """Delete the messages that no consumer holds; the deletion is durable on return."""
        with self._call() as live:
            live.claim.check_unclaimed()
            removed = await live.purge()
            await live.committed(removals_only=True)
            return removed

    async def find(self, request: pb.FindRequest, count: int, is_visible: Visibility = None) -> pb.FindResponse:
        """Search a part of the queue, and return up to `count` matching messages without removing them."""
        matcher = Matcher(request.selector, is_visible)
        with self._call() as live:
            return await Search(live.core.backing, self.browse, matcher, request.position, request.ends).find(count)

    async def delete_messages(
        self, request: pb.DeleteMessagesRequest, on_deleted: deletion.OnDeleted, is_visible: Visibility = None
    ) -> pb.DeleteMessagesResponse:
        """Delete or count the matching messages in a part of the queue; the deletion is durable on return."""
        matcher = deletion.checked_matcher(request, is_visible)
        with self._call() as live:
            live.claim.check_unclaimed()
            search = Search(live.core.backing, self.browse, matcher, request.position, request.ends)
            response = await deletion.delete(live, search, request, on_deleted)
            if not request.dry_run:
                await live.committed(removals_only=True)
            return response

    async def replay_failed(self, request: pb.ReplayFailedRequest, send: Resend) -> pb.ReplayFailedResponse:
        """Move the matching ones among a part of the failed jobs back into this queue, with `send`.

        The move is durable on return. The caller must not be cancelled.
        """
        matcher, response = Matcher(request.selector), pb.ReplayFailedResponse()
        if not (keeper := self.failed):
            return response
        limit = request.count or sys.maxsize
        with self._call(), keeper._call() as live:
            search = Search(live.core.backing, keeper.browse, matcher, request.position, request.ends)
            async for page in search.pages():
                if forwarded := await live.replay(page[: limit - response.replayed], send):
                    response.replayed += len(forwarded.leaving())
                    response.refusal = forwarded.problem
                if response.refusal or response.replayed == limit:
                    break
            else:
                response.next = search.next
            response.ends[:] = search.ends
            await live.committed(removals_only=True)
        return response

    @contextmanager
    def tracing(self, trace: Trace) -> Iterator[None]:
        """Report what happens to the queue's messages to `trace` during the `with` block."""
        with self.running() as live:
            core = live.core
        core.traces += (trace,)
        try:
            yield
        finally:
            core.traces = tuple(other for other in core.traces if other is not trace)

    async def read_oldest(self) -> None:
        """Read the oldest message if it is only on disk, so that `status` has its time."""
        # The status is needed most when the disk or memory is in trouble, so it does not wait for long.
        with suppress(UnavailableError), self._call() as live, suppress(TimeoutError):
            async with asyncio.timeout(OLDEST_SECONDS):
                await live.oldest.read()

    async def truncate(self, max_bytes: int) -> None:
        """Drop the oldest messages until the ready ones have at most `max_bytes`."""
        with self._call() as live:
            await live.shedder.truncate(max_bytes)

    async def shed(self, size: Callable[[], int], source_of: SourceOf) -> None:
        """Free disk space by dropping about `size()` bytes of messages.

        `source_of` groups the messages by their source, and the sources with the most bytes lose their oldest messages.
        """
        with self._call() as live:
            await live.shedder.shed(size, source_of)

    async def resend(self, count: int, send: Resend) -> pb.ResendResponse:
        """Try again to send up to `count` of this queue's oldest messages to their dead-letter targets.

        It is meant for a queue that keeps undeliverable dead letters. The result is durable on return.
        """
        async with self._reading_call(count) as live:
            response = await live.resend(count, send)
            await live.committed(removals_only=True)
            return response

    @property
    def claiming_user(self) -> str | None:
        """The user who has claimed the sole right to consume the queue.

        It is "" for an unrestricted client, and None if the queue is unclaimed or the user is unknown.
        """
        return self.live.claim.user if self.live else None

    async def claim(self, owner: str, user: str = "") -> int:
        """Give a reader the sole right to consume the queue, and return the token of that claim.

        Others can still read by position without removing messages. The claim is durable on return.
        """
        earlier_calls = set(self._calls)
        with self._call() as live:
            live.dispatcher.check_unordered(ordering_keys.CLAIM)
            if live.dispatcher.order is not None:
                raise UnavailableError(
                    "the queue's ordering key is being removed: try again", retry_after=RETRY_SECONDS
                )
            live.dispatcher.consumers.check(exclusive=True)
            if any(holder.outstanding.count for holder in live.dispatcher.holders):
                problem = "an AMQP client holds unacknowledged messages of the queue: let it finish first"
                raise FailedPreconditionError(problem, reason="EXCLUSIVE")
            token = live.claim.acquire(owner, user)
            live.dispatcher.reservations.expire(inf)
            live.dispatcher.redelivery.release(inf)
            if earlier_calls:  # a Get or Purge among them may still remove messages
                await asyncio.wait(earlier_calls)
            await live.committed()
            return token

    async def release(self) -> str:
        """End a reader's exclusive claim on the queue, and return the reader's name.

        The release is durable on return.
        """
        with self._call() as live:
            owner = live.claim.release()
            live.use()
            live.core.wake()
            await live.committed()
            return owner

    async def positions(self, request: pb.GetPositionsRequest) -> pb.GetPositionsResponse:
        """Wait until the messages published so far are durable, and return their range of queue positions.

        A position is a message's offset, by which readers such as Spark fetch it.
        """
        with self._call() as live:
            offer = live.claim.offer(request)
            if request.observe:
                live.use()
            await live.committed()
            return live.claim.positions(offer)

    async def read_range(self, request: pb.ReadRangeRequest) -> bytes:
        """Return a serialized `ReadRangeResponse` with the leading messages of a range, and remove nothing."""
        start, end = request.range.start, request.range.end
        async with self._reading_call(max(0, end - start)) as live:
            response = await live.claim.read(request)
            await self._unfenced()
            return response

    async def _unfenced(self) -> None:
        """Wait for as long as this replica's data is damaged and a mirror may have an intact copy.

        Call it before a response that needs no commit. The response could otherwise omit messages that the mirror still
        has.
        """
        if self._followers:
            await self._followers.unfenced()

    async def last_number(self, publisher: bytes) -> int | None:
        """Return the highest sequence number accepted from a publisher, once it is durable, or None."""
        with self._call() as live:
            if (number := live.deduplication.highest(publisher)) is not None:
                await live.committed()
            return number

    async def commit_positions(self, token: int, positions: Sequence[int], incarnation: str = "") -> int:
        """Remove the messages that a reader has processed, and return their number.

        `positions` has, for each priority level, the queue position before which to remove them. `token` comes from
        `claim`. The removal is durable on return.
        """
        with self._call() as live:
            removed = await live.claim.commit(token, positions, incarnation)
            await live.committed(removals_only=True)
            return removed

    def inspect(self) -> StoredQueue:
        """Return the number and size of the queue's ready and unacknowledged messages, and of its failed jobs.

        The result also says whether a reader has the sole right to consume the queue.
        """
        with self.running() as live:
            stored = StoredQueue.of([live.core.backing], self.spec.max_priority)
        return stored.including(self.failed.inspect()) if self.failed else stored

    @contextmanager
    def _call(self) -> Iterator[LiveQueue]:
        """Context manager that gives an asynchronous operation access to the running queue.

        `detach` does not close the queue until the `with` block has ended.
        """
        finished = asyncio.get_running_loop().create_future()
        self._calls.add(finished)
        try:
            with self.running() as live:
                yield live
        finally:
            self._calls.remove(finished)
            finished.set_result(None)

    @asynccontextmanager
    async def _reading_call(self, count: int) -> AsyncIterator[LiveQueue]:
        """Context manager that reserves memory for reading up to `count` messages, and yields the running queue.

        It waits until that memory is available. While the block runs, `detach` does not close the queue.
        """
        with self.running() as live:
            backing = live.core.backing
            average = backing.octets // max(len(backing), 1)
        with self._memory.deliveries.holder() as holder:
            await self._memory.deliveries.acquire(holder, max(average, min(count * average, BATCH_BYTES)))
            with self._call() as live:
                yield live
                live.core.grew(min(count * average, BATCH_BYTES))

    def running(self) -> _CrashGuard:
        """Return a context manager that yields the running queue.

        Raises `UnavailableError` if the queue is not running, or if an unexpected exception in the `with` block crashes
        it.
        """
        live = self.live
        if live is None or live.failed:
            raise self._unavailable()
        return _CrashGuard(live, self._crash)

    def _crash(self, live: LiveQueue, error: Exception) -> UnavailableError:
        if self.live is live:
            self.reason = describe_error(error)
            self._stop_serving()
        live.crash(error)
        return self._unavailable()

    @property
    def _refusal(self) -> str:
        """Why the queue takes no messages. It advises no retry, which could duplicate them in other queues."""
        return self._unavailable().message.removesuffix(": try again")

    def _unavailable(self) -> UnavailableError:
        if self.reason:
            problem = f"queue {self.spec.name} crashed ({self.reason}) and is restarting: try again"
            return UnavailableError(problem, reason="QUEUE_CRASHED", retry_after=RETRY_SECONDS)
        problem = f"queue {self.spec.name} is recovering from disk: try again"
        return UnavailableError(problem, reason="QUEUE_RECOVERING", retry_after=RETRY_SECONDS)

    # Inspection
    @property
    def state(self) -> pb.QueueState:
        """The queue's current state."""
        if self.live:
            return pb.QUEUE_STATE_RUNNING
        return pb.QUEUE_STATE_CRASHED if self.reason else pb.QUEUE_STATE_RECOVERING

    @property
    def total_messages(self) -> int:
        """The number of messages in all states; 0 unless the queue runs."""
        return self.live.core.messages if self.live else 0

    @property
    def total_bytes(self) -> int:
        """The size of the messages in all states; 0 unless the queue runs."""
        return self.live.core.message_bytes if self.live else 0

    @property
    def ready_messages(self) -> int:
        """The number of messages that are ready for delivery; 0 unless the queue runs."""
        return self.live.core.ready if self.live else 0

    @property
    def ready_bytes(self) -> int:
        """The total size in bytes of the ready messages; 0 unless the queue runs."""
        return self.live.core.ready_bytes if self.live else 0

    @property
    def consumer_count(self) -> int:
        """The number of consumers."""
        return len(self.live.dispatcher.consumers) if self.live else 0

    @property
    def unhealthy(self) -> bool:
        """Whether `status` may report a problem. Much faster than `status`."""
        counters = self.counters
        return bool(
            self.reason
            or self.missing
            or counters.lost
            or counters.index_damage
            or counters.dead_letters_dropped
            or (self.live and (self.live.dead_letters.problem or self.live.dispatcher.problem))
            or (self.live and (self.live.dispatcher.stall or self.live.refusals.problem()))
            or (self.live and self.live.deduplication.problem(self.live.core.now_ms))
            or (self.backing is not None and any(get_damage(self.backing)))
        )

    def status(self) -> pb.QueueStatus:
        """Return the queue's state and statistics."""
        spec = self.spec
        status = pb.QueueStatus(
            name=spec.name,
            uid=spec.resource_uid or spec.uid,
            state=self.state,
            reason=self.reason,
            durable=spec.durable,
            resource=spec.resource_name,
            internal=spec.internal,
            always_persistent=spec.always_persistent,
            policy=spec.policy,
            operator_policy=spec.operator_policy,
            paused=spec.pause,
            rules=pb.QUEUE_RULES_RABBITMQ if spec.has_rabbitmq_rules else pb.QUEUE_RULES_FOREBAY,
            counters=self.counters.to_proto(),
        )
        if self.failed:
            queue_status.add_failed_jobs(status, self.failed.status())
        damage = QueueDamage() if self.backing is None else get_damage(self.backing)
        status.counters.lost = max(self.counters.lost + damage.messages, self.missing)
        status.counters.index_damage += damage.index_parts
        if live := self.live:
            count_messages(status, live.core, live.dispatcher.redelivery)
            order = live.dispatcher.order
            queue_status.fill_head_time(status, live.core.backing.head() if order is None else order.oldest())
            if taken_ms := live.oldest.taken_ms():
                status.oldest_time.FromMilliseconds(taken_ms)
            status.waiting_for_key = live.dispatcher.waiting_for_key
            status.blocked_key_seconds = live.dispatcher.blocked_key_seconds
            status.dead_letter_problem = live.dead_letters.problem
            status.delivery_problem = live.dispatcher.problem
            status.stall = live.dispatcher.stall
            status.full = live.refusals.problem()
            status.remembered_ids = live.deduplication.remembered_ids
            status.deduplication_problem = live.deduplication.problem(live.core.now_ms)
            status.claimed_by = live.claim.owner
            status.consumers = len(live.dispatcher.consumers)
            status.consumer_capacity = live.dispatcher.capacity.fraction()
        else:
            status.ready, status.ready_bytes = status.messages, status.message_bytes = self._last_total
        return status

    def describe(self) -> pb.GetQueueResponse:
        """Return the status, consumers and internal state."""
        spec = self.live.core.spec if self.live else self.spec
        response = pb.GetQueueResponse(status=self.status(), ttl_ms=spec.ttl_ms)
        if live := self.live:
            response.now_ms = live.core.now_ms
            response.insides.extend(map(queue_status.level_stats_to_proto, live.core.backing.insides()))
            for consumer in live.dispatcher.consumers.all():
                seconds = live.dispatcher.busy_seconds(consumer)
                response.consumers.append(queue_status.consumer_to_proto(consumer, live.core.backing, seconds))
            response.blocked_keys.extend(live.dispatcher.blocked_keys())
        return response


def not_found(queue: str) -> NotFoundError:
    """Return the error for an unknown queue."""
    remedy = "create a StoreQueue with that name, or see `forebay store queues`"
    problem = f"queue {queue} does not exist: {remedy}; outside the virtual host /, write HOST::NAME"
    return NotFoundError(problem, resource=Resource("StoreQueue", queue))


def describe_error(error: Exception) -> str:
    """Format an exception's type and message."""
    return f"{type(error).__name__}: {error}"
