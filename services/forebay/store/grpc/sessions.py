"""Interfaces between the gRPC layer and the sessions of publishers, consumers and MQTT clients."""

from collections.abc import Sequence
from typing import Any, Protocol

from forebay.common.errors import ServiceError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.access.principal import Principal
from forebay.store.broker.listing import Listing
from forebay.store.broker.session import Session
from forebay.store.queueing.publishing.messages import Messages


class PublisherSession(Protocol):
    """The interface through which one Publish stream passes messages to the queues, and gets their confirms.

    Methods run on the event loop and never block. The session wakes the stream when `take` has new confirms, or when
    `unconfirmed_bytes` decreases.
    """

    unconfirmed_bytes: int

    def open(self, name: str) -> None:
        """Name the publisher, before its first batch. Raises `InvalidArgumentError` if the name is too long."""
        ...

    def keep_key_order(self, held_keys: Sequence[int]) -> None:
        """Turn on ordering by key: after a message is refused, later ones with its ordering key are refused too.

        This keeps them from overtaking the refused message. See `PublishRequest.keep_key_order` and
        `PublishRequest.held_keys`. Call it after `open`. Raises `InvalidArgumentError`.
        """
        ...

    async def route(self, messages: Messages) -> None:
        """Find the queues of a batch's messages, and let other tasks run if that takes long.

        This is optional. The result is valid only until the caller awaits anything else.
        """
        ...

    def publish(self, first: int, messages: Messages) -> None:
        """Publish a batch whose first message has sequence number `first`.

        Raises `InvalidArgumentError`, and accepts none of the batch, if the number is out of sequence or a message is
        malformed.
        """
        ...

    def take(self) -> Sequence[pb.Confirm]:
        """Return the outcomes since the last call, in publish order."""
        ...

    def close(self) -> None:
        """Release the session after its stream has ended."""
        ...


class ConsumerSession(Protocol):
    """The interface through which one Consume stream receives messages from its queue and acknowledges them.

    Methods run on the event loop and never block. The session wakes the stream when `take` has a response to send, when
    the session fails, and when `idle` becomes true.
    """

    @property
    def failure(self) -> ServiceError | None:
        """The error that ended the session, e.g. because its queue crashed or was removed."""
        ...

    def allow(self, credit: int, credit_bytes: int = 0) -> None:
        """Grant credit for more deliveries."""
        ...

    def stop_deliveries(self) -> None:
        """Assign no more messages to the consumer, which may still settle those that it has."""
        ...

    def settle(self, settlements: Sequence[pb.Settlement]) -> None:
        """Apply settlements. Raises `InvalidArgumentError` for a delivery that is not outstanding."""
        ...

    def flush(self) -> None:
        """Ask the queue to tell the client once its acknowledgements so far are durable.

        This works even if the client has turned off automatic reports of durable acknowledgements.
        """
        ...

    def take(self) -> bytes | None:
        """Return the next serialized response for the client, or None if there is nothing to send.

        A response carries deliveries, reports of durable acknowledgements, or a change in whether this consumer is the
        active one. Call it only after sending the previous response, so that at most one batch is buffered.
        """
        ...

    def leave(self, last_seen: int | None = None) -> None:
        """Stop deliveries and requeue the outstanding ones. Earlier settlements are still reported."""
        ...

    @property
    def idle(self) -> bool:
        """Whether the consumer has left and all its settlements are durable and reported."""
        ...

    def close(self) -> None:
        """Release the session after its stream has ended, calling `leave` if necessary."""
        ...


class MqttSessions(Protocol):
    """The operations with which gRPC handlers list, delete and load MQTT sessions and retained messages."""

    async def list_sessions(self, caller: Principal, request: pb.ListSessionsRequest) -> Listing[Any, pb.SessionStatus]:
        """Return the sessions that the caller may see."""
        ...

    async def delete_sessions(self, caller: Principal, request: pb.DeleteSessionRequest) -> pb.DeleteSessionResponse:
        """Delete MQTT sessions, and wait until the deletion is durable.

        The request gives either a client ID or criteria for selecting offline sessions.
        """
        ...

    async def list_retained(
        self, caller: Principal, request: pb.ListRetainedRequest
    ) -> Listing[Any, pb.RetainedMessage]:
        """Return the retained messages that the caller may read."""
        ...

    async def delete_retained(self, session: Session, request: pb.DeleteRetainedRequest) -> int:
        """Delete the retained MQTT messages that match the request's topic filter, and return their number.

        Messages that the caller may not read are kept.
        """
        ...

    async def load_state(self, session: Session, request: pb.LoadMqttStateRequest) -> pb.LoadMqttStateResponse:
        """Import MQTT sessions or messages that were exported from another broker, and store them durably."""
        ...
