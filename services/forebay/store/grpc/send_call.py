"""Server side of a Send call: publishes one request, and returns an outcome for each message."""

import asyncio
from collections.abc import AsyncIterator, Callable

from google.protobuf.message import DecodeError

from forebay.common.errors import InvalidArgumentError, ServiceError, UnavailableError, invalid_field
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.publisher_owners import PublisherOwners
from forebay.store.broker.session import Session
from forebay.store.broker.shared_publisher import SharedPublisher
from forebay.store.broker.stream_publisher import MAX_PUBLISHER_LENGTH, MAX_SEQUENCE_NUMBER, to_confirm
from forebay.store.budgets.intake import Intake
from forebay.store.grpc.publish_checks import CheckedBatches
from forebay.store.grpc.publish_stream import SIZE_OF, out_of_memory, shutting_down
from forebay.store.listeners.traffic import Traffic
from forebay.store.queueing.publishing.messages import PublishBatch
from forebay.store.queueing.publishing.pending_confirm import PendingConfirm

MAX_MESSAGES = 1000
"""Maximum number of messages in a Send request, which keeps the response within gRPC's default receive limit."""
BLOCKED_RETRY_SECONDS = 1.0
ONE_CONFIRMED = pb.SendResponse(results=[pb.SendResult(outcome=pb.OUTCOME_CONFIRMED)]).SerializeToString()


class SendCall:
    """Serves one Send call.

    During an alarm it refuses the request instead of waiting, so the caller knows that nothing was stored.
    """

    def __init__(self, publisher: SharedPublisher, blocked: str, intake: Intake, owners: PublisherOwners) -> None:
        """Create the call. `blocked` is the reason why publishing is blocked, or empty."""
        self._publisher = publisher
        self._intake = intake
        self._owners = owners
        self._reading: asyncio.Task[object] | None = None
        """The task that is reading this call's request, so that a refusal can cancel it; otherwise None."""
        self._refusal: ServiceError | None = None
        self.block(blocked)

    def end(self) -> None:
        """Refuse the call because the Store is shutting down, unless its messages are already published."""
        self._refuse(shutting_down())

    def block(self, reason: str) -> None:
        """Fail this Send call because publishing is blocked for the given `reason`.

        Do nothing if `reason` is empty, or if the call's messages are already published.
        """
        if reason:
            problem = f"publishing is blocked, and nothing was stored: {reason}"
            self._refuse(UnavailableError(problem, reason="PUBLISHING_BLOCKED", retry_after=BLOCKED_RETRY_SECONDS))

    def _refuse(self, error: ServiceError) -> None:
        if self._reading and self._reading is not asyncio.current_task():
            self._reading.cancel()
            self._reading = None
        self._refusal = error

    async def run(
        self,
        requests: AsyncIterator[PublishBatch],
        authorize: Callable[[], Session],
        refused: Callable[[str], None],
        traffic: Traffic | None = None,
    ) -> pb.SendResponse:
        """Read the call's request once memory allows, publish its messages, and return the outcome of each.

        `authorize` returns the caller's session, and raises if the caller has lost its access since the call began.
        `refused` is called with the reason when an invalid message is refused.
        """
        request = await self._read(requests)
        checks = CheckedBatches(requests, authorize(), refused, traffic, isolates_faults=True)
        request = await checks.check(request)
        messages = request.messages
        if is_batch := 1 < len(messages) <= MAX_MESSAGES:
            await self._route(request)
        if is_batch or checks.may_have_waited:
            authorize()
            if self._refusal:
                raise self._refusal
        _check(request)
        messages.origin = None
        if request.publisher:
            self._owners.check_unused(request.publisher)
            # Concurrent calls overtake each other, so every number that a queue has not stored may still arrive.
            numbers = range(request.first, request.first + len(messages))
            messages.origin = pb.Origin(publisher=request.publisher, numbers=numbers, ordered=False)
            messages.verified = True
        return _response(await self._publisher.publish_call(messages))

    async def _read(self, requests: AsyncIterator[PublishBatch]) -> PublishBatch:
        if self._refusal:
            raise self._refusal
        request = None
        self._reading = task = asyncio.current_task()
        try:
            request = await self._intake.read(requests, SIZE_OF, None, self._shed)
        except asyncio.CancelledError:
            if self._reading or (task and task.uncancel()):  # gRPC or the deadline has cancelled the call
                raise
        except DecodeError:
            raise InvalidArgumentError("the request cannot be parsed: send a SendRequest") from None
        finally:
            self._reading = None
        if self._refusal:
            raise self._refusal
        if request is None:
            raise InvalidArgumentError("the call has no request: send one")
        return request

    async def _route(self, request: PublishBatch) -> None:
        self._intake.pin(request.size_bytes)
        try:
            await self._publisher.route(request.messages)
        finally:
            self._intake.pin(-request.size_bytes)

    def _shed(self) -> None:
        self._refuse(out_of_memory())


def _check(request: PublishBatch) -> None:
    count = len(request.messages)
    if not 0 < count <= MAX_MESSAGES:
        raise invalid_field("messages", f"has {count} entries: send 1 to {MAX_MESSAGES} in a call")
    if len(request.publisher) > MAX_PUBLISHER_LENGTH:
        raise invalid_field("publisher", f"has {len(request.publisher)} characters: use at most {MAX_PUBLISHER_LENGTH}")
    if bool(request.publisher) != bool(request.first):
        missing = "first" if request.publisher else "publisher"
        raise invalid_field(missing, "is missing: set both publisher and first (from 1) to deduplicate, or neither")
    if request.first + count - 1 > MAX_SEQUENCE_NUMBER:
        raise invalid_field("first", f"{request.first} is too high: no number may exceed {MAX_SEQUENCE_NUMBER}")


def _response(outcomes: PendingConfirm) -> pb.SendResponse:
    if outcomes.is_confirmed:
        return pb.SendResponse.FromString(ONE_CONFIRMED * outcomes.count)
    response = pb.SendResponse()
    for run in map(to_confirm, outcomes.outcomes()):
        outcome = pb.OUTCOME_FORWARDED if run.forwarded else run.outcome
        result = pb.SendResult(outcome=outcome, reason=run.reason, too_large=run.too_large, code=run.code)
        result.transient = run.transient
        result.may_arrive = run.may_arrive
        result.full = run.full
        response.results.extend([result] * run.count)
    return response
