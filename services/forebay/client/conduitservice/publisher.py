"""Publishes batches through the service's Publish stream, and resends unconfirmed ones after a reconnect.

- Batches without an outcome are resent before new ones, and marked `again`, because they may have been published.
- Samples that a lost attachment had accepted are not resent. Their outcome is unknown, so `drained` reports them.
- `deliver` repeats its samples if the attachment has ended meanwhile, or any sample was lost. Otherwise it repeats them
  from the first that no subscriber took. With `skip_suspended`, the node decides which losses need a repetition.
- Batches that wait for the stream share a request, and each keeps its own outcome. The node checks the subscribers of a
  `deliver`, and confirms it with the outcome if it can. A node before 0.10.0 needs a request or a call for each step.
- After a cut that a proxy's size limit may have caused, batches are resent one at a time. A batch that a proxy keeps
  refusing is given up, because it would block all later ones.
"""

import asyncio
import sys
from collections import OrderedDict, deque
from collections.abc import Awaitable, Callable, Iterable, Sequence
from functools import partial
from typing import Any

from grpc import StatusCode
from grpc.aio import AioRpcError

from forebay.client.channels import channel_of, service_errors
from forebay.client.conduitservice.attachment_stream import TIMEOUT, StreamLostCallback, is_lost
from forebay.client.conduitservice.merger import BatchMerger
from forebay.client.conduitservice.results import PublishResult
from forebay.client.conduitservice.shared_drain import SharedDrain, Span
from forebay.client.errors import ClosedError, ProtocolError
from forebay.client.failures import explain, is_proxy_refusal
from forebay.client.resending import Resending, may_be_cut, may_be_too_large
from forebay.client.size_probe import probe_size
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.pb.conduit.v1.conduit_pb2_grpc import ConduitServiceStub
from forebay.protocols.conduit.audience import (
    NO_AUDIENCE,
    POLL_INTERVAL,
    UNRELIABLE,
    Audience,
    describe_suspension,
    next_attempt_size,
)
from forebay.protocols.conduit.errors import SamplesLostError
from forebay.protocols.conduit.unmatched import UnmatchedWarning
from forebay.runtime.ending import hand_over, is_successful, log_unfinished
from forebay.runtime.grpc.cancellation import cancel_requests, cancellable, failed, raise_if_interrupted
from forebay.runtime.grpc.heartbeats import HeartbeatWriter
from forebay.util.cancellation import cleaning_up
from forebay.util.library_log import LibraryLogger
from forebay.util.misuse import check_payloads

PUBLISH = f"/{pb.DESCRIPTOR.services_by_name['ConduitService'].full_name}/Publish"
CLOSE_TIMEOUT = 1.0
"""Seconds for which closing after an error waits until merged batches are written. The service may be unreachable."""
SHARED_REQUEST_BYTES = 64 * 1024
"""Size up to which waiting batches share one request."""

log = LibraryLogger(__name__)


class _PendingBatch:
    """A batch whose outcome has not arrived."""

    __slots__ = ("again", "audience", "position", "samples", "settled", "was_cut")

    def __init__(self, samples: Sequence[bytes], audience: pb.Audience | None = None) -> None:
        self.samples = samples
        self.audience = audience
        """The subscribers without which the node refuses it."""
        self.settled: asyncio.Future[PublishResult] = asyncio.get_running_loop().create_future()
        self.again = False
        self.position = 0
        """The node's position for its first sample, once it is settled."""
        self.was_cut = False
        """Whether a proxy may have cut a stream while this was the oldest batch."""

    @property
    def size_bytes(self) -> int:
        return sum(map(len, self.samples))


class Publisher:
    """Publishes batches in call order; calls may overlap. Create it with `Attachment.publisher`.

    After a reconnect, batches without an outcome are resent before any new ones.
    """

    writes = True
    last = False

    def __init__(
        self,
        request: Callable[[], pb.DeclarePublisherRequest],
        forget: Callable[["Publisher"], Awaitable[object]],
        cut: StreamLostCallback,
        *,
        merge: bool = False,
    ) -> None:
        """`request` builds the declaration; `cut` is called with the client token and cause if the stream is lost."""
        self.number = 0
        """Declaration number in the current attachment."""
        self.client = b""
        """Token of the attachment that it is declared under."""
        self.unmatched = 0
        """Number of accepted samples that no subscriber took. `drained` and `deliver` bring it up to date."""
        self.lost_samples = 0
        """Number of accepted samples that a subscribing peer had not taken when it closed or its session ended."""
        self._lost_before = 0
        """The part of `lost_samples` from earlier attachments."""
        self._accepted = self._drained = self._unknown = self._reported = 0
        """Samples accepted, confirmed by `drained`, left unconfirmed by a lost service, and raised as lost."""
        self._discarded = 0
        """The part of `unmatched` that the current attachment has reported after the outcomes."""
        self._unmatched_warning = UnmatchedWarning()
        self._has_warned_of_old_node = False
        self._stub: ConduitServiceStub
        self._request = request
        self._forget = forget
        self._on_stream_lost = cut
        self._requests: HeartbeatWriter
        """The writer of the current stream."""
        self._ready = asyncio.Event()
        self._reads_more = False
        """Whether the node takes several batches in one request, and checks their audience."""
        self._unwritten: OrderedDict[asyncio.Future[None], tuple[pb.PublishRequest, _PendingBatch]] = OrderedDict()
        """Batches in call order, each by the future that its caller awaits."""
        self._settled_stop = 0
        """The node's position after the last sample that has its outcome."""
        self._drains = {pb.SUSPENDED_REPORT: SharedDrain(), pb.SUSPENDED_SKIP: SharedDrain()}
        self._write_lock = asyncio.Lock()
        self._writing: asyncio.Task[None] | None = None
        """Writes for the callers, because cancelling a write would end the whole stream."""
        self._pending: deque[_PendingBatch] = deque()
        self._opening: _PendingBatch | None = None
        self._merger = BatchMerger(self._send, self._ready) if merge else None
        self._resending = Resending()
        self._error: Exception | None = None
        self._running: asyncio.Task[None] | None = None

    async def publish(self, samples: Sequence[bytes]) -> PublishResult:
        """Publish a batch and wait for its outcome.

        Args:
            samples: The payloads, at most 65,536.

        Returns:
            The outcome. Dropped, expired and refused samples are reported here and do not raise.

        Raises:
            ServiceError: The publisher or its attachment failed permanently.
            ClosedError: The publisher is closed.
        """
        return await (await self.send(samples))

    async def send(self, samples: Sequence[bytes]) -> asyncio.Future[PublishResult]:
        """Send a batch without waiting for its outcome.

        Args:
            samples: The payloads, at most 65,536.

        Returns:
            A future for the outcome.

        Raises:
            ServiceError: The publisher or its attachment failed permanently.
            ClosedError: The publisher is closed.
        """
        check_payloads("samples", samples)
        if self._merger is None or self._error:
            return await self._send(samples)
        outcome = await self._merger.send(samples)
        if self._error:
            raise self._error
        return outcome

    async def _send(self, samples: Sequence[bytes]) -> asyncio.Future[PublishResult]:
        return (await self._send_batch(samples)).settled

    async def _send_batch(
        self, samples: Sequence[bytes], *, stop_at_unmatched: bool = False, audience: pb.Audience | None = None
    ) -> _PendingBatch:
        """Return once the batch is written. Cancelling the call withdraws it, unless its write has begun."""
        if self._error:
            raise self._error
        # The request checks the samples and copies them, so that the caller may reuse its list.
        request = pb.PublishRequest(samples=samples, stop_at_unmatched=stop_at_unmatched, audience=audience)
        batch = _PendingBatch(request.samples, audience)
        written: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._unwritten[written] = request, batch
        if self._writing is None or self._writing.done():
            self._writing = asyncio.create_task(self._write_waiting())
        try:
            await written
        except asyncio.CancelledError:
            self._unwritten.pop(written, None)
            batch.settled.cancel()
            raise
        return batch

    async def _write_waiting(self) -> None:
        while self._unwritten:
            await self._ready.wait()
            async with self._write_lock:
                if not (callers := self._take_waiting()):
                    continue
                request, *more = callers.values()
                if more:
                    request.more.extend(more)
                try:
                    await self._write(self._requests, request)
                except Exception as error:  # noqa: BLE001 (the callers get it)
                    _wake(callers, error)
                finally:
                    _wake(callers)

    def _take_waiting(self) -> dict[asyncio.Future[None], pb.PublishRequest]:
        """Make the batches of the next request pending, and return them by their callers' futures."""
        callers: dict[asyncio.Future[None], pb.PublishRequest] = {}
        size = 0
        while self._unwritten:
            written, (request, batch) = next(iter(self._unwritten.items()))
            if callers or len(self._unwritten) > 1:  # `ByteSize` costs as much as serializing.
                size += max(1, request.ByteSize())
            if callers and (size > SHARED_REQUEST_BYTES or not self._reads_more):
                break
            del self._unwritten[written]
            if written.cancelled():
                continue
            if batch.audience is not None and not self._reads_more:
                # An older node has replaced the one for which the batch was made.
                batch.settled.set_result(PublishResult(0, refused=len(batch.samples), reason=NO_AUDIENCE))
                written.set_result(None)
                continue
            callers[written] = request
            self._pending.append(batch)
        return callers

    async def matched(self) -> bool:
        """Return whether samples would reach a subscriber now.

        Raises:
            ServiceError: The call failed.
            ClosedError: The publisher is closed.
        """
        await self._until_ready()
        request = pb.GetPublisherRequest(client=self.client, publisher=self.number)
        with service_errors(channel_of(self._stub)):
            return (await self._stub.GetPublisher(request, timeout=TIMEOUT)).matched

    async def deliver(self, samples: Sequence[bytes], *, durable: bool = False, skip_suspended: bool = False) -> int:
        """Publish samples until a subscription has taken each into its queue. They may arrive more than once.

        This waits while there is an `obstacle`, and repeats the samples if their outcome is unknown, so limit it with
        `asyncio.timeout` if necessary. Failed attempts count in `lost_samples`, and so for `drained`.

        Args:
            samples: The payloads.
            durable: Whether a durable subscription must have stored them.
            skip_suspended: Whether to stop waiting for a suspended peer once another subscription has the samples.
                What that peer misses counts in `lost_samples`. A gateway is still awaited. A node before 0.10.0
                always waits, which causes a warning.

        Returns:
            The number of attempts, which is the most times that a sample can have arrived.

        Raises:
            ValueError: The publisher is unreliable, a sample is too large, or there are more than 65,536.
            ServiceError: The publisher or its attachment failed permanently.
            ClosedError: The publisher is closed.
        """
        check_payloads("samples", samples)
        attempts, rest = 1, list(samples)
        size, audience = len(rest), pb.Audience(durable=durable, skip_suspended=skip_suspended)
        while rest:
            await self._until_ready()
            is_checked_by_node = self._reads_more
            if not is_checked_by_node and not await self._has_audience(audience):
                continue
            needed = audience if is_checked_by_node else None
            result, taken = await self.attempt(rest[:size], skip_suspended=skip_suspended, audience=needed)
            if result.reason == NO_AUDIENCE:
                attempts += result.again
                await self._has_audience(audience)
                continue
            if result.refused and result.reason != "WINDOW_FULL":
                raise ValueError(result.problem)
            rest = rest[taken:]
            size = next_attempt_size(size, result.accepted, taken)
            # Samples that expired have reached the faster subscribers.
            attempts += (taken < result.accepted or result.expired > 0) + result.again
            if not taken or taken < result.accepted:
                await asyncio.sleep(POLL_INTERVAL)
        return attempts

    async def attempt(
        self, samples: Sequence[bytes], *, skip_suspended: bool = False, audience: pb.Audience | None = None
    ) -> tuple[PublishResult, int]:
        """Publish a batch, and return its outcome and how many leading samples are delivered. Internal."""
        client, lost, unmatched = self.client, self.lost_samples, self.unmatched
        if self._merger:
            await self._merger.written()
        batch = await self._send_batch(samples, stop_at_unmatched=True, audience=audience)
        result = await batch.settled
        if result.refused and result.reason != "WINDOW_FULL" and not result.accepted:
            return result, 0
        accepted = Span(client, batch.position, batch.position + result.accepted)
        drained = await self._until_outcome(accepted, skip_suspended=skip_suspended)
        is_skipping = skip_suspended and drained.HasField("suspended_peer")
        if skip_suspended and not is_skipping and not self._has_warned_of_old_node:
            self._has_warned_of_old_node = True
            log.warning("the node cannot skip suspended peers", remedy="upgrade it to release 0.10.0 or later")
        if self.client != client or (self.lost_samples != lost and not is_skipping):
            return result, 0
        if drained.HasField("taken"):
            return result, min(result.accepted, drained.taken)
        # A node before 0.9.0 does not say which samples were unmatched.
        return result, result.accepted if self.unmatched == unmatched else 0

    async def _until_outcome(self, samples: Span, *, skip_suspended: bool) -> pb.DrainPublisherResponse:
        """Wait for accepted samples, and log the suspended peer that delays them."""
        suspended = pb.SUSPENDED_SKIP if skip_suspended else pb.SUSPENDED_REPORT
        shared, drain = self._drains[suspended], partial(self._until_drained, samples.first, suspended)
        reported = b""
        while (drained := await shared.outcome(samples, drain)).waiting and self.client == samples.client:
            if drained.suspended_peer != reported:
                reported = drained.suspended_peer
                log.warning("samples are waiting", reason=describe_suspension(reported, skip_suspended=skip_suspended))
            await asyncio.sleep(POLL_INTERVAL)
        return drained

    async def obstacle(self, *, durable: bool = False, skip_suspended: bool = False) -> str:
        """Return why samples would not be delivered now, or "".

        Args:
            durable: Whether they need a durable subscription.
            skip_suspended: See `deliver`.

        Raises:
            ServiceError: The publisher or its attachment failed permanently.
            ClosedError: The publisher is closed.
        """
        return _audience(await self._status()).obstacle(durable=durable, skip_suspended=skip_suspended)

    async def drained(self) -> None:
        """Wait until the subscribers have acknowledged all samples sent so far, including those in the Spill.

        Samples without a subscriber only cause a warning in the log. To know that samples are stored, use `deliver`.

        Raises:
            SamplesLostError: Since the previous call, a subscriber's session ended or the connection to the service
                was lost, while accepted samples were not known to be acknowledged. Also if all subscribers of a
                sample were closing, or if samples missed a durable subscription that is away.
            ServiceError: The publisher or its attachment failed permanently.
            ClosedError: The publisher is closed.
        """
        reported = self._reported
        if self._unwritten:
            await asyncio.wait(list(self._unwritten))
        await self._until_drained()
        self._unmatched_warning.check(self.unmatched)
        self._reported = self.lost_samples + self._unknown
        if self._reported > reported:
            raise SamplesLostError(self._reported - reported, "a subscriber was away, or the attachment ended")

    async def close(self) -> None:
        """Wait up to five seconds for the outcomes of the batches in flight, and undeclare the publisher.

        The samples that remain are logged, and their futures raise `ClosedError`. It does not wait for outcomes while
        the caller is handling an error or a cancellation.
        """
        has_succeeded = is_successful(sys.exception())
        async with cleaning_up(self.withdraw):
            try:
                if has_succeeded:
                    await hand_over(self.finish())
                else:
                    await self.write_merged()
            finally:
                self._give_up()

    async def finish(self) -> None:
        """Wait for the outcomes of the calls so far, except those that were cancelled. Internal."""
        if outcomes := self._open_calls():
            await asyncio.wait(outcomes)

    async def write_merged(self) -> None:
        """Wait briefly until the merged batches are written, as others are when `send` returns. Internal."""
        if self._merger:
            await self._merger.written(CLOSE_TIMEOUT)

    async def withdraw(self) -> None:
        """Close without waiting for batches. Internal."""
        self._give_up()
        await self._stop()
        await self._forget(self)

    def _give_up(self) -> None:
        if not self._error:
            samples = sum(map(len, self._open_calls().values()))
            problem = "the node had not reported their outcome"
            log_unfinished("conduit publisher", samples, problem, "await publisher.drained() before the end")
        self.fail(ClosedError("the publisher was closed"))

    def _open_calls(self) -> dict[asyncio.Future[PublishResult], Sequence[bytes]]:
        batches = [*self._pending, *(batch for _, batch in self._unwritten.values())]
        calls = self._merger.calls() if self._merger else {each.settled: each.samples for each in batches}
        return {outcome: samples for outcome, samples in calls.items() if samples and not outcome.done()}

    async def declare(self, stub: ConduitServiceStub, client: bytes) -> None:
        """Declare the publisher and resend pending batches. Internal: called on each attach. Raises `AioRpcError`."""
        request = self._request()
        request.client = client
        response = await stub.DeclarePublisher(request, timeout=TIMEOUT)
        self.number, self._reads_more = response.declaration, response.reads_more
        self._stub, self.client = stub, client
        await self._stop()
        # A new attachment knows nothing about the samples that the previous one accepted.
        self._unknown += self._accepted - self._drained
        self._drained, self._lost_before = self._accepted, self.lost_samples
        self._discarded = self._settled_stop = 0
        if not self._error:
            self._running = asyncio.ensure_future(self._run(client))

    @property
    def over(self) -> bool:
        """Whether the publisher is closed or has failed."""
        return self._error is not None

    def lost(self) -> None:
        """Pause sending. Internal: called when the connection to the service is lost."""
        if not self._error:
            self._ready.clear()

    def fail(self, error: Exception) -> None:
        """Fail all pending and future batches. Internal: called by the attachment."""
        self._error = self._error or error
        _wake(self._unwritten, self._error)
        for _, batch in self._unwritten.values():
            batch.settled.cancel()
        self._unwritten.clear()
        for batch in self._pending:
            if not batch.settled.done():
                batch.settled.set_exception(error)
                # Mark the exception as retrieved, in case nobody awaits the future.
                batch.settled.exception()
        self._pending.clear()
        self._ready.set()

    async def _until_ready(self) -> None:
        await self._ready.wait()
        if self._error:
            raise self._error

    async def _has_audience(self, needed: pb.Audience) -> bool:
        """Wait until there is no obstacle. Return False if there was one, or a restarted node has to be asked again."""
        client, reported = self.client, ""
        while True:
            status = await self._status()
            if status.unreliable:
                raise ValueError(UNRELIABLE)
            obstacle = _audience(status).obstacle(durable=needed.durable, skip_suspended=needed.skip_suspended)
            if not obstacle:
                return not reported and self.client == client
            if obstacle != reported:
                log.warning("samples are waiting", reason=obstacle)
                reported = obstacle
            await asyncio.sleep(POLL_INTERVAL)

    async def _status(self) -> pb.GetPublisherResponse:
        """Return the publisher's status, after reattaching if necessary."""
        while True:
            await self._until_ready()
            client = self.client
            try:
                request = pb.GetPublisherRequest(client=client, publisher=self.number)
                with cancellable(cancel_requests()):
                    return await self._stub.GetPublisher(request, timeout=TIMEOUT)
            except AioRpcError as error:
                self._on_call_failed(client, error)

    def _on_call_failed(self, client: bytes, error: AioRpcError) -> None:
        """Prepare to repeat a call that timed out or lost its attachment. Raises `ServiceError` for other causes."""
        if error.code() is StatusCode.DEADLINE_EXCEEDED:
            return
        if not is_lost(error):
            raise explain(error, channel_of(self._stub)) from error
        if client == self.client:
            self.lost()
            self._on_stream_lost(client, error)

    async def _until_drained(
        self, position: int | None = None, suspended: pb.Suspended = pb.SUSPENDED_UNSPECIFIED
    ) -> pb.DrainPublisherResponse:
        if self._merger:
            await self._merger.written()
        if last := next((batch for batch in reversed(self._pending) if batch.samples), None):
            await self._until_settled(last)
        while (response := await self._drain(position, suspended)) is None:
            pass
        return response

    async def _until_settled(self, batch: _PendingBatch) -> None:
        while batch in self._pending:
            # A caller that stops waiting cancels the future, but not the batch.
            if batch.settled.done():
                batch.settled = asyncio.get_running_loop().create_future()
            await asyncio.wait([batch.settled])

    async def _drain(self, position: int | None, suspended: pb.Suspended) -> pb.DrainPublisherResponse | None:
        """Return the node's confirmation, or None if the call timed out or the attachment was lost."""
        await self._until_ready()
        client, accepted, settled_stop = self.client, self._accepted, self._settled_stop
        request = pb.DrainPublisherRequest(client=client, publisher=self.number, position=position, suspended=suspended)
        try:
            with cancellable(cancel_requests()):
                response = await self._stub.DrainPublisher(request)
        except AioRpcError as error:
            self._on_call_failed(client, error)
            return None
        if client == self.client:
            self._count_lost(response.lost)
            self._count_discarded(response.discarded)
            if not response.suspended_peer:
                self._drained = max(self._drained, accepted)
            if position is not None:
                self._drains[suspended].record(Span(client, position, settled_stop), response)
        return response

    def _note_drained(self, client: bytes, position: int, response: pb.DrainPublisherResponse) -> None:
        """Apply the confirmation that has come with a stream's outcomes."""
        self._count_lost(response.lost)
        self._count_discarded(response.discarded)
        later = max(0, self._settled_stop - position - response.taken)
        self._drained = max(self._drained, self._accepted - later)
        for shared in self._drains.values():
            shared.record(Span(client, position, self._settled_stop), response)

    def _count_discarded(self, discarded: int) -> None:
        if discarded > self._discarded:
            self.unmatched += discarded - self._discarded
            self._discarded = discarded

    def _count_lost(self, lost: int) -> None:
        if self._lost_before + lost > self.lost_samples:
            log.warning("samples were lost", samples=self._lost_before + lost - self.lost_samples)
            self.lost_samples = self._lost_before + lost

    async def _stop(self) -> None:
        if self._running:
            self._running.cancel()
            await asyncio.wait([self._running])

    async def _run(self, client: bytes) -> None:
        """Run one Publish stream until it ends."""
        await self._give_up_if_refused()
        call: Any = self._stub.Publish()
        requests = HeartbeatWriter(call.write)
        beginning = asyncio.ensure_future(self._begin(requests, client))
        try:
            await self._read(call, client)
        except AioRpcError as error:
            if is_lost(error) or is_proxy_refusal(error):
                if may_be_cut(error) and (oldest := self._oldest_batch()):
                    oldest.was_cut = True
                self.lost()
                self._on_stream_lost(client, error)
            else:
                self.fail(explain(error, channel_of(self._stub)))
        finally:
            beginning.cancel()
            requests.abort()
            call.cancel()

    def _oldest_batch(self) -> _PendingBatch | None:
        return next((batch for batch in self._pending if batch.samples), None)

    async def _give_up_if_refused(self) -> None:
        """Give up the batch at which a stream was cut, if calls of its size keep being refused."""
        batch, channel = self._oldest_batch(), channel_of(self._stub)
        if batch is None or channel is None or not batch.was_cut:
            return
        size = pb.PublishRequest(samples=batch.samples).ByteSize()
        if not may_be_too_large(size):
            return
        problem = self._resending.refusal(await probe_size(channel, PUBLISH, size), batch, size)
        if problem and batch in self._pending:
            self._pending.remove(batch)
            result = PublishResult(
                accepted=0, refused=len(batch.samples), reason="SAMPLE_TOO_LARGE", problem=problem, again=True
            )
            if not batch.settled.done():
                batch.settled.set_result(result)

    async def _begin(self, requests: HeartbeatWriter, client: bytes) -> None:
        """Send the opening request and the pending batches, then allow new writes."""
        async with self._write_lock:
            self._requests = requests
            if self._pending and self._pending[0] is self._opening:
                self._pending.popleft()
            batches = list(self._pending)
            # The opening request has no samples but gets an outcome of its own.
            self._opening = _PendingBatch(())
            self._pending.extendleft([_PendingBatch(()), self._opening])
            ok = await self._write(requests, pb.PublishRequest(client=client, publisher=self.number))
            # Ask for heartbeats now, because the node reads no request while a batch waits for window space.
            ok = ok and await self._write(requests, pb.PublishRequest())
            # All at once, they would exceed the size limit of a proxy again before any had its outcome.
            size = sum(each.size_bytes for each in batches)
            is_paced = any(each.was_cut for each in batches) and may_be_too_large(size)
            for batch in batches:
                batch.again = True
                request = pb.PublishRequest(samples=batch.samples, audience=batch.audience)
                ok = ok and await self._write(requests, request)
                if ok and is_paced:
                    await self._until_settled(batch)
            if ok:
                requests.start(self._heartbeat)
                self._ready.set()

    def _heartbeat(self) -> pb.PublishRequest | None:
        """Return an empty batch. Like every request, it gets an outcome."""
        if self._write_lock.locked():
            return None  # It would overtake a batch that is already pending.
        self._pending.append(_PendingBatch(()))
        return pb.PublishRequest()

    async def _write(self, requests: HeartbeatWriter, request: pb.PublishRequest) -> bool:
        """Write a request and return whether that succeeded. On failure, the reader reports the cause."""
        try:
            with raise_if_interrupted(lambda: failed("the stream was cut off")):
                await requests.write(request)
        except (AioRpcError, asyncio.InvalidStateError):
            return False
        return True

    async def _read(self, call: Any, client: bytes) -> None:
        """Resolve batches as their outcomes arrive. Raises `AioRpcError` when the stream ends."""
        with raise_if_interrupted(lambda: failed("the stream was cut off")):
            async for response in call:
                self._count_lost(response.lost)
                for result in response.results:
                    self._settle(result)
                if response.HasField("drained"):
                    self._note_drained(client, response.drained_position, response.drained)
        raise failed("the service has ended the stream")

    def _settle(self, result: pb.BatchResult) -> None:
        self._accepted += result.accepted - result.unmatched
        self.unmatched += result.unmatched
        position = result.position
        if result.accepted:
            self._settled_stop = position + result.accepted
        for _ in range(result.count):
            if not self._pending:
                self.fail(ProtocolError("the service reported outcomes for batches that were not sent"))
                return
            batch = self._pending.popleft()
            batch.position = position
            position += len(batch.samples)
            if not batch.settled.done():
                batch.settled.set_result(_to_result(batch, result))


def _wake(callers: Iterable[asyncio.Future[None]], error: Exception | None = None) -> None:
    for written in callers:
        if written.done():
            continue
        if error:
            written.set_exception(error)
        else:
            written.set_result(None)


def _audience(status: pb.GetPublisherResponse) -> Audience:
    return Audience(
        status.matched, status.durable, status.absent_peer, status.skipped, status.isolated, status.suspended_peer
    )


def _to_result(batch: _PendingBatch, result: pb.BatchResult) -> PublishResult:
    if result.count > 1:
        return PublishResult(len(batch.samples), again=batch.again)
    return PublishResult(
        result.accepted,
        result.spilled,
        result.dropped,
        result.expired,
        result.refused,
        result.reason,
        result.problem,
        batch.again,
    )
