"""Handles the Declare requests of gRPC clients."""

import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial

from forebay.common.errors import AlreadyExistsError, NotFoundError, invalid_field
from forebay.conduit.errors import translate_errors
from forebay.conduit.node import ServiceNode
from forebay.conduit.request_parsing import parse_mode, parse_publisher, parse_qos, parse_queue, parse_resource
from forebay.conduit.spilling.publisher_spill_queue import PublisherHandle
from forebay.conduit.streams.answer_stream import AnswerStream
from forebay.conduit.streams.attachments import Attachment, Declared, Quota
from forebay.conduit.streams.declarations import Resource, SimpleDeclaration, Subscriber
from forebay.conduit.streams.publisher import Publisher
from forebay.conduit.streams.subscriber_queue import GuardedQueue, SubscriberQueue
from forebay.pb.conduit.v1 import conduit_pb2 as pb

MAX_GUARDED_WRITES = 16


class DeclarationHandler:
    """Makes declarations on behalf of one client. All methods raise `ServiceError`."""

    def __init__(self, node: ServiceNode, client: Attachment) -> None:
        self._node = node
        self._client = client
        self._participant = node.runtime.participant

    async def resource(self, request: pb.DeclareResourceRequest) -> pb.DeclareResourceResponse:
        """Assign a numeric ID to a URI, and wait until the peer nodes have accepted or refused the assignment."""
        qos = parse_qos(request)

        def make() -> Resource:
            definition = self._participant.declare_resource(
                request.uri,
                time.monotonic(),
                rid=request.rid if request.HasField("rid") else None,
                qos=qos,
                unicast=request.unicast,
            )
            return Resource(self._node.runtime, definition)

        number = self._declare(Quota.RESOURCES, self._node.limits.resources, make, "uri")
        resource = self._node.attachments.get(self._client, number, Resource)
        try:
            await resource.settled()
            _check(resource, request.uri)
        except BaseException:
            with suppress(NotFoundError):
                self._node.attachments.undeclare(self._client, number)
            raise
        self._node.redefined(resource.definition)
        return pb.DeclareResourceResponse(declaration=number, rid=resource.definition.rid)

    def selection(self, request: pb.DeclareSelectionRequest) -> pb.DeclareSelectionResponse:
        """Declare a selection, which is a numeric ID that stands for a URI pattern."""
        declare = partial(self._participant.declare_selection, request.pattern, globally=request.globally)
        number, rid = self._declare_id(declare, "pattern")
        return pb.DeclareSelectionResponse(declaration=number, rid=rid)

    def binding(self, request: pb.DeclareBindingRequest) -> pb.DeclareBindingResponse:
        """Declare an additional numeric ID for a resource or for a selection (a URI pattern)."""
        declare = partial(self._participant.declare_binding, request.rid, globally=request.globally)
        number, rid = self._declare_id(declare, "rid")
        return pb.DeclareBindingResponse(declaration=number, rid=rid)

    def publisher(self, request: pb.DeclarePublisherRequest) -> pb.DeclarePublisherResponse:
        """Declare a publisher."""
        node = self._node
        options, conduits = parse_publisher(request, node.limits), len(node.runtime.core.settings.multicast)
        if options.conduit >= conduits:
            raise invalid_field("conduit", f"is {options.conduit}: must be between 0 and {conduits - 1}")
        number = self._declare(
            Quota.PUBLISHERS,
            node.limits.publishers,
            lambda: node.publisher(options),
            request.WhichOneof("resource") or "",
        )
        return pb.DeclarePublisherResponse(declaration=number)

    def subscriber(self, request: pb.DeclareSubscriberRequest) -> pb.DeclareSubscriberResponse:
        """Declare a subscriber."""
        node = self._node
        resource, (mode, period) = parse_resource(request), parse_mode(request)
        limit, slow = parse_queue(request, node.limits.queued_samples)
        guard = self._guard(request.guard)
        queue = SubscriberQueue(limit, slow, node.limits.queued_bytes)

        def make() -> Subscriber:
            subscriber = Subscriber(node.runtime, queue, str(resource), node.discards)
            subscriber.number = self._participant.declare_subscriber(
                resource,
                GuardedQueue(subscriber.queue, partial(self._admits, guard)) if guard else subscriber.queue,
                time.monotonic(),
                mode=mode,
                period=period,
                history=request.history,
            )
            return subscriber

        number = self._declare(Quota.SUBSCRIBERS, node.limits.subscribers, make, request.WhichOneof("resource") or "")
        return pb.DeclareSubscriberResponse(declaration=number)

    def token(self, request: pb.DeclareTokenRequest) -> pb.DeclareTokenResponse:
        """Declare a liveliness token, which announces the client's presence under a URI."""

        def make() -> SimpleDeclaration:
            token = self._participant.declare_token(request.uri, time.monotonic())
            return SimpleDeclaration(self._node.runtime, token, self._participant.forget_token)

        number = self._declare(Quota.RESOURCES, self._node.limits.resources, make, "uri")
        return pb.DeclareTokenResponse(declaration=number)

    def answering(self, uri: str, stream: AnswerStream) -> int:
        """Register an `Answer` stream as the handler of the queries for a URI.

        Return the number that identifies this registration among the clients' declarations.
        """
        return self._declare(stream.quota, self._node.limits.resources, lambda: stream.open(uri), "uri")

    def _declare_id(self, declare: Callable[[float], int], field: str) -> tuple[int, int]:
        """Declare a numeric ID for a URI pattern (a selection), or an additional ID (a binding).

        Returns the number that identifies the declaration among the clients' declarations, and the declared ID.
        """

        def make() -> SimpleDeclaration:
            return SimpleDeclaration(self._node.runtime, declare(time.monotonic()), self._participant.forget_selection)

        number = self._declare(Quota.RESOURCES, self._node.limits.resources, make, field)
        return number, self._node.attachments.get(self._client, number, SimpleDeclaration).number

    def _guard(self, writes: Sequence[pb.GuardedWrite]) -> list[tuple[PublisherHandle, int]]:
        if len(writes) > MAX_GUARDED_WRITES:
            raise invalid_field("guard", f"has {len(writes)} writes: must have at most {MAX_GUARDED_WRITES}")
        attachments = self._node.attachments
        return [(attachments.get(self._client, write.publisher, Publisher).handle, write.size) for write in writes]

    def _admits(self, guard: list[tuple[PublisherHandle, int]]) -> bool:
        # The number of a publisher that was removed may belong to another by now.
        writes = tuple((handle.number, size) for handle, size in guard if handle.exists)
        return self._node.runtime.core.admits(writes)

    def _declare(self, quota: Quota, limit: int, make: Callable[[], Declared], field: str) -> int:
        with translate_errors(field):
            number = self._node.attachments.declare(self._client, quota, limit, make)
        self._node.runtime.advance()
        return number


def _check(resource: Resource, uri: str) -> None:
    """Raise `AlreadyExistsError` if a client's attempt to assign a numeric ID to `uri` was refused."""
    definition = resource.definition
    if definition.status:
        problem = f"the resource {uri} was refused: {definition.reason}"
        raise AlreadyExistsError(problem, reason=definition.status.name)
