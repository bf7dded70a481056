"""Publishes batches through the service's Publish stream, and resends unconfirmed ones after a reconnect.

- Batches without an outcome are resent before new ones, and marked `again`, because they may have been published.
- Samples that a lost attachment had accepted are not resent. Their outcome is unknown, so `drained` reports them.
- `deliver` repeats its samples if the attachment has ended meanwhile, or any sample was lost. Otherwise it repeats them
  from the first that no subscriber took. With `skip_suspended`, the node decides which losses need a repetition.
- After a cut that a proxy's size limit may have caused, batches are resent one at a time. A batch that a proxy keeps
  refusing is given up, because it would block all later ones.
"""

import asyncio
import sys
from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from typing import Any

from grpc import StatusCode
from grpc.aio import AioRpcError

from forebay.client.channels import channel_of, service_errors
from forebay.client.conduitservice.attachment_stream import TIMEOUT, StreamLostCallback, is_lost
from forebay.client.conduitservice.merger import BatchMerger
from forebay.client.conduitservice.results import PublishResult
from forebay.client.errors import ClosedError, ProtocolError
from forebay.client.failures import explain, is_proxy_refusal
from forebay.client.resending import Resending, may_be_cut, may_be_too_large
from forebay.client.size_probe import probe_size
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.pb.conduit.v1.conduit_pb2_grpc import ConduitServiceStub
from forebay.protocols.conduit.audience import (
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

log = LibraryLogger(__name__)


class _PendingBatch:
    """A batch whose outcome has not arrived."""

    __slots__ = ("again", "position", "samples", "settled", "was_cut")

    def __init__(self, samples: Sequence[bytes]) -> None:
        self.samples = samples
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
        self._order_lock = asyncio.Lock()
        self._write_lock = asyncio.Lock()
        self._writing: asyncio.Task[None] | None = None
        """The write of the latest batch."""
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

    async def _send_batch(self, samples: Sequence[bytes], *, stop_at_unmatched: bool = False) -> _PendingBatch:
        async with self._order_lock:
            await self._ready.wait()
            await self._write_lock.acquire()
            try:
                if self._error:
                    raise self._error
                # The request checks the samples and copies them, so that the caller may reuse its list.
                request = pb.PublishRequest(samples=samples, stop_at_unmatched=stop_at_unmatched)
            except BaseException:
                self._write_lock.release()
                raise
            return await self._write_batch(request)

    async def _write_batch(self, request: pb.PublishRequest) -> _PendingBatch:
        """Write a batch, and then release the write lock. Cancelling the write itself would end the whole stream."""
        batch = _PendingBatch(request.samples)
        self._pending.append(batch)
        # For each batch, this is cheaper than `asyncio.shield`.
        written: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._writing = asyncio.create_task(self._write_and_release(request, written))
        try:
            await written
        except asyncio.CancelledError:
            batch.settled.cancel()
            raise
        return batch

    async def _write_and_release(self, request: pb.PublishRequest, written: asyncio.Future[None]) -> None:
        try:
            await self._write(self._requests, request)
        except Exception as error:  # noqa: BLE001 (the caller gets it)
            if not written.done():
                written.set_exception(error)
        finally:
            self._write_lock.release()
            if not written.done():
                written.set_result(None)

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
        size = len(rest)
        while rest:
            # A node that has restarted meanwhile may have other subscribers, and gets the batch again.
            client = self.client
            if (
                await self._wait_for_subscribers(durable=durable, skip_suspended=skip_suspended)
                or self.client != client
            ):
                continue
            result, taken = await self.attempt(rest[:size], skip_suspended=skip_suspended)
            if result.refused and result.reason != "WINDOW_FULL":
                raise ValueError(result.problem)
            rest = rest[taken:]
            size = next_attempt_size(size, result.accepted, taken)
            # Samples that expired have reached the faster subscribers.
            attempts += (taken < result.accepted or result.expired > 0) + result.again
            if not taken or taken < result.accepted:
                await asyncio.sleep(POLL_INTERVAL)
        return attempts

    async def attempt(self, samples: Sequence[bytes], *, skip_suspended: bool = False) -> tuple[PublishResult, int]:
        """Publish a batch, and return its outcome and how many leading samples are delivered. Internal."""
        client, lost, unmatched = self.client, self.lost_samples, self.unmatched
        if self._merger:
            await self._merger.written()
        batch = await self._send_batch(samples, stop_at_unmatched=True)
        result = await batch.settled
        if result.refused and result.reason != "WINDOW_FULL" and not result.accepted:
            return result, 0
        drained = await self._until_outcome(client, batch.position, skip_suspended=skip_suspended)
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

    async def _until_outcome(self, client: bytes, position: int, *, skip_suspended: bool) -> pb.DrainPublisherResponse:
        """Wait for the samples from a position of an attachment, and log the suspended peer that delays them."""
        suspended = pb.SUSPENDED_SKIP if skip_suspended else pb.SUSPENDED_REPORT
        reported = b""
        while (drained := await self._until_drained(position, suspended)).waiting and self.client == client:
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
        calls = self._merger.calls() if self._merger else {each.settled: each.samples for each in self._pending}
        return {outcome: samples for outcome, samples in calls.items() if samples and not outcome.done()}

    async def declare(self, stub: ConduitServiceStub, client: bytes) -> None:
        """Declare the publisher and resend pending batches. Internal: called on each attach. Raises `AioRpcError`."""
        request = self._request()
        request.client = client
        self.number = (await stub.DeclarePublisher(request, timeout=TIMEOUT)).declaration
        self._stub, self.client = stub, client
        await self._stop()
        # A new attachment knows nothing about the samples that the previous one accepted.
        self._unknown += self._accepted - self._drained
        self._drained, self._lost_before = self._accepted, self.lost_samples
        self._discarded = 0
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

    async def _wait_for_subscribers(self, *, durable: bool, skip_suspended: bool) -> bool:
        """Wait until there is no obstacle, and return whether there was one."""
        reported = ""
        while True:
            status = await self._status()
            if status.unreliable:
                raise ValueError(UNRELIABLE)
            obstacle = _audience(status).obstacle(durable=durable, skip_suspended=skip_suspended)
            if not obstacle:
                return bool(reported)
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
        client, accepted = self.client, self._accepted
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
        return response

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
            await self._read(call)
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
                ok = ok and await self._write(requests, pb.PublishRequest(samples=batch.samples))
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

    async def _read(self, call: Any) -> None:
        """Resolve batches as their outcomes arrive. Raises `AioRpcError` when the stream ends."""
        with raise_if_interrupted(lambda: failed("the stream was cut off")):
            async for response in call:
                self._count_lost(response.lost)
                for result in response.results:
                    self._settle(result)
        raise failed("the service has ended the stream")

    def _settle(self, result: pb.BatchResult) -> None:
        self._accepted += result.accepted - result.unmatched
        self.unmatched += result.unmatched
        position = result.position
        for _ in range(result.count):
            if not self._pending:
                self.fail(ProtocolError("the service reported outcomes for batches that were not sent"))
                return
            batch = self._pending.popleft()
            batch.position = position
            position += len(batch.samples)
            if not batch.settled.done():
                batch.settled.set_result(_to_result(batch, result))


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
