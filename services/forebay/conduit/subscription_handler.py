"""Handles the gRPC requests that concern durable subscriptions."""

import asyncio
import re
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING

from forebay.common.errors import FailedPreconditionError, NotFoundError, invalid_field
from forebay.conduit.durable.formats import Overflow, SubscriptionState
from forebay.conduit.durable.subscription import DurableSubscription
from forebay.conduit.errors import translate_errors
from forebay.conduit.streams.consume_stream import MAX_PREFETCH, ConsumeStream
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.spill import SpillError

if TYPE_CHECKING:
    from forebay.conduit.node import ServiceNode

NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,127}")
LIMITS = {"max_samples": 10_000_000, "max_bytes": 1 << 40, "max_stored_bytes": 1 << 40}
DEFAULT_STORED_BYTES = 64 << 20
"""It exceeds the 50 MB at which the manual's Compaction starts a run."""
AGE_SECONDS = 1.0
"""Seconds for which a request for a status waits for Redis, to learn the age of the oldest samples."""
OVERFLOWS = {pb.OVERFLOW_BLOCK: Overflow.BLOCK, pb.OVERFLOW_DROP_OLDEST: Overflow.DROP_OLDEST}
OVERFLOW_VALUES = {policy: value for value, policy in OVERFLOWS.items()}


class SubscriptionHandler:
    """Handles the requests for a node's durable subscriptions. Its constructor and methods can raise `ServiceError`."""

    def __init__(self, node: ServiceNode) -> None:
        if node.durable is None:
            raise FailedPreconditionError(
                "durable subscriptions need a Spill: set spillRef on the ConduitNode, and check the Spill's status",
                reason="NO_SPILL",
            )
        self._durable = node.durable
        self._limit = node.limits.durable_subscriptions
        self._replicas = node.replicas

    async def create(self, request: pb.CreateSubscriptionRequest) -> pb.CreateSubscriptionResponse:
        """Create a durable subscription or change its limits, and wait until its settings are stored in Redis."""
        _validate(request)
        with translate_errors("uri"):
            state = SubscriptionState(max_stored_bytes=0 if request.max_bytes else DEFAULT_STORED_BYTES)
            _configure(state, request)
            subscription = self._durable.create(request.name, request.uri, state, self._limit)
        await subscription.ready()
        _configure(subscription.log.state, request)
        await subscription.save()
        [status] = await _statuses([(request.name, subscription)])
        return pb.CreateSubscriptionResponse(subscription=status)

    async def get(self, request: pb.GetSubscriptionRequest) -> pb.GetSubscriptionResponse:
        """Return one subscription."""
        [status] = await _statuses([(request.name, self._find(request.name))])
        return pb.GetSubscriptionResponse(subscription=status)

    async def list(self) -> pb.ListSubscriptionsResponse:
        """Return all subscriptions."""
        self._durable.check_recovered()
        statuses = await _statuses([*self._durable])
        return pb.ListSubscriptionsResponse(subscriptions=statuses, replicas=self._replicas)

    async def delete(self, request: pb.DeleteSubscriptionRequest) -> pb.DeleteSubscriptionResponse:
        """Delete a subscription and its samples."""
        subscription = await self._durable.delete(request.name)
        return pb.DeleteSubscriptionResponse(samples=subscription.log.samples)

    @contextmanager
    def consuming(self, request: pb.ConsumeRequest) -> Iterator[ConsumeStream]:
        """Make a new stream the subscription's only consumer for the duration of the context."""
        if request.prefetch > MAX_PREFETCH:
            raise invalid_field("prefetch", f"is {request.prefetch}: must be at most {MAX_PREFETCH}")
        subscription = self._find(request.name)
        if subscription.consumed:
            raise FailedPreconditionError(
                f"another consumer is reading subscription {request.name}: close it first", reason="CONSUMER_ATTACHED"
            )
        subscription.consumed = True
        try:
            yield ConsumeStream(subscription, request)
        finally:
            subscription.consumed = False

    async def acknowledge(self, request: pb.AcknowledgeRequest) -> pb.AcknowledgeResponse:
        """Delete a durable subscription's consumed samples, up to the sequence number in the request."""
        subscription = self._find(request.name)
        if request.incarnation != (current := subscription.identity.incarnation):
            raise FailedPreconditionError(
                f"incarnation is {request.incarnation[:64]!r}, but subscription {request.name} now has {current!r}: "
                "consume it again",
                reason="OTHER_INCARNATION",
            )
        await subscription.acknowledge(request.position)
        return pb.AcknowledgeResponse()

    def _find(self, name: str) -> DurableSubscription:
        try:
            return self._durable.get(name)
        except NotFoundError as error:
            error.facts["replicas"] = str(self._replicas)  # Tells the client whether another pod can have it.
            raise


def _validate(request: pb.CreateSubscriptionRequest) -> None:
    if not NAME.fullmatch(request.name):
        rule = "must be 1 to 128 letters, digits, '.', '_' and '-', starting with a letter or digit"
        raise invalid_field("name", f"is {request.name[:140]!r}: {rule}")
    for field, limit in LIMITS.items():
        if getattr(request, field) > limit:
            raise invalid_field(field, f"is {getattr(request, field)}: must be at most {limit}")
    for field in request.remove_limits:
        if field not in LIMITS:
            raise invalid_field("remove_limits", f"contains {field[:40]!r}: use {', '.join(LIMITS)}")
        if value := getattr(request, field):
            raise invalid_field(field, f"is {value}, but remove_limits contains it: omit one of the two")
    if request.overflow and request.overflow not in OVERFLOWS:
        raise invalid_field("overflow", f"is {request.overflow}: must be an Overflow value")


def _configure(state: SubscriptionState, request: pb.CreateSubscriptionRequest) -> None:
    """Apply the limits and the overflow policy that `request` sets or removes to `state`."""
    for field in LIMITS:
        if (value := getattr(request, field)) or field in request.remove_limits:
            setattr(state, field, value)
    state.overflow = OVERFLOWS.get(request.overflow, state.overflow)


async def _statuses(subscriptions: Sequence[tuple[str, DurableSubscription]]) -> list[pb.SubscriptionStatus]:
    statuses = [_status(name, subscription) for name, subscription in subscriptions]

    async def add_age(status: pb.SubscriptionStatus, subscription: DurableSubscription) -> None:
        with suppress(SpillError):
            if taken_at := await subscription.log.oldest_time():
                status.oldest_age.FromMicroseconds(max(0, time.time_ns() // 1000 - taken_at))

    pairs = zip(statuses, subscriptions, strict=True)
    with suppress(TimeoutError):
        async with asyncio.timeout(AGE_SECONDS):
            await asyncio.gather(*(add_age(status, each) for status, (_, each) in pairs if status.samples))
    return statuses


def _status(name: str, subscription: DurableSubscription) -> pb.SubscriptionStatus:
    identity, log, state = subscription.identity, subscription.log, subscription.log.state
    status = pb.SubscriptionStatus(
        name=name, uri=identity.uri, incarnation=identity.incarnation, problem=subscription.obstacle
    )
    if log.known:
        status.max_samples, status.max_bytes = state.max_samples, state.max_bytes
        status.max_stored_bytes, status.stored_bytes = state.max_stored_bytes, log.batches.memory
        status.overflow = OVERFLOW_VALUES[state.overflow]
        status.stored, status.samples, status.payload_bytes = log.stored, log.samples, log.nbytes
        status.acknowledged, status.dropped, status.consumed = state.acknowledged, state.dropped, subscription.consumed
    return status
