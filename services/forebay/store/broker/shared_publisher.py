"""Merges the publishes of all connections into one batch per iteration of the event loop."""

import asyncio
from collections import defaultdict, deque
from collections.abc import Callable, Hashable, Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from functools import cached_property, partial
from itertools import chain
from operator import itemgetter
from typing import NamedTuple, Protocol

from google.protobuf.message import DecodeError

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.requests import Request, merge, share_outcomes
from forebay.store.broker.unrouted import UnroutedMessages
from forebay.store.queueing.commit.moves import Move
from forebay.store.queueing.hub import QueueHub
from forebay.store.queueing.loop_pass import INPUT, LoopPass
from forebay.store.queueing.publishing.messages import Messages, malformed_messages
from forebay.store.queueing.publishing.pending_confirm import PendingConfirm
from forebay.store.queueing.publishing.publishers import ADAPTER
from forebay.store.queueing.publishing.session import HubPublisher
from forebay.store.queueing.publishing.sliced_routing import route_in_turns

MAX_BATCH_BYTES = 1 << 20
MAX_MERGED_MESSAGES, MAX_MERGED_BYTES = 16, 16 << 10
"""Maximum message count and size of a request that is merged with others. A larger one gets its own batch."""


class Sender(Protocol):
    """A client of `SharedPublisher`, which is notified in publish order whether its messages were stored."""

    @property
    def independent(self) -> bool:
        """Whether this sender's confirms may be reported without waiting for those of other senders.

        The senders for which it is False get their confirms in one common publish order.
        """
        ...

    def confirm(self, count: int, refusal: str | None) -> None:
        """Receive the result for this sender's next `count` published messages.

        `refusal` is the reason why they were refused, or None if they were not refused.
        """
        ...


class Origin(NamedTuple):
    """The publisher name and sequence number by which queues deduplicate a message; see `pb.Origin`."""

    publisher: str
    number: int
    ordered: bool


class OnConfirm:
    """Adapts a callback to the `Sender` interface, to receive the outcome of one published message."""

    __slots__ = ("_done",)
    independent = False

    def __init__(self, done: Callable[[str | None], None]) -> None:
        self._done = done

    def confirm(self, count: int, refusal: str | None) -> None:
        """Pass the message's outcome to the callback: the reason why it was refused, or None if it was not."""
        self._done(refusal)


@dataclass(slots=True)
class _Share:
    """The part of a merged publish batch that came from one sender: `count` messages from index `start`."""

    sender: Sender
    order: Sender | None
    """The key of the FIFO in which these messages wait for their confirms to be reported.

    It is the sender itself if the sender has its own FIFO (see `Sender.independent`), or None for the common FIFO.
    """
    start: int
    count: int
    outcomes: PendingConfirm | None = None


_Pending = tuple[Sender, pb.Message, bytes, tuple[str, ...]]
_TARGETS = itemgetter(3)


class SharedPublisher:
    """Batches the messages of many senders through one publisher session, because each batch has a high fixed cost."""

    def __init__(self, hub: QueueHub, loop_pass: LoopPass, unrouted: UnroutedMessages) -> None:
        self._unrouted = unrouted
        self._hub = hub
        self._intake = hub.intake
        self._loop_pass = loop_pass
        self._pending: list[_Pending] = []
        self._pending_bytes = 0
        self._origins: list[Origin] = []
        self._requests: dict[Hashable, Request] = {}
        """The gRPC publish requests that wait to be merged into one batch.

        The key is the `order` argument of `publish_request`. Requests with the same key must not share a batch.
        """
        self._unconfirmed: dict[Sender | None, deque[_Share]] = defaultdict(deque)
        """FIFOs of the published messages whose confirms have not been reported to their senders yet.

        A sender that is `independent` has its own FIFO. All other senders share the one under the key None.
        """
        self._finished: deque[_Share] = deque()
        self._reporting = False
        self._waiting: dict[Callable[[], None], None] = {}
        self._intake.resume_listeners.append(self.resume)

    @cached_property
    def _session(self) -> HubPublisher:
        # Opened late, because the hub checks its memory more often while it has a publisher.
        return self._hub.publisher(self._report)

    @property
    def congested(self) -> bool:
        """Whether publishers must wait before they send more messages.

        The causes are a memory or disk alarm, a pause in reading from publishers, or too many unconfirmed bytes.
        """
        return bool(self._hub.blocked) or self._intake.exhausted

    def wait(self, resume: Callable[[], None]) -> None:
        """Call `resume` once, when the congestion has ended."""
        self._waiting[resume] = None

    def cancel_wait(self, resume: Callable[[], None]) -> None:
        """Cancel a callback that was registered with `wait`."""
        self._waiting.pop(resume, None)

    def resume(self) -> None:
        """Resume the senders that wait for congestion to end, oldest first.

        Stop if publishing becomes congested again.
        """
        while self._waiting and not self.congested:
            resume = next(iter(self._waiting))
            del self._waiting[resume]
            resume()

    def publish(
        self,
        sender: Sender,
        attributes: pb.Message,
        content: bytes,
        targets: tuple[str, ...],
        origin: Origin | None = None,
    ) -> None:
        """Add a message to the next publish batch, for the queues named in `targets`.

        `content` is the serialized message. `attributes` is a parsed copy that must have at least the fields
        `transient`, `priority`, `ttl_ms` and `delay_ms`.
        """
        if origin:
            last = self._origins[-1] if self._origins else None
            if not (last and last.publisher == origin.publisher and last.number < origin.number):
                self.flush()
            self._origins.append(origin)
        elif self._origins:
            self.flush()
        if not self._pending:
            self._loop_pass.add(INPUT, self.flush)
        self._pending.append((sender, attributes, content, targets))
        self._pending_bytes += len(content)
        if self._pending_bytes >= MAX_BATCH_BYTES:
            self.flush()

    async def route(self, messages: Messages) -> None:
        """Route the messages of a gRPC request in turns. The caller must publish them before it awaits again."""
        with suppress(DecodeError):  # Publishing reports it.
            if not messages.targets and messages.plain_address is None:
                messages.routes = await route_in_turns(self._hub.router, messages.read)

    def publish_request(self, request: Request, order: Hashable) -> None:
        """Route the messages of a gRPC publish request, and add them to a batch.

        Requests with the same `order` value are never merged into one batch, and reach the queues in the order of the
        calls. Raises `InvalidArgumentError`, and publishes nothing, if a message is malformed.
        """
        if order in self._requests or (self._requests and request.messages.origin):
            self._flush_requests()
        if not self._route_if_mergeable(request):
            self._submit_requests([request])
            return
        if not self._requests:
            self._loop_pass.add(INPUT, self.flush)
        self._requests[order] = request
        self._pending_bytes += request.confirm.size_bytes
        if self._pending_bytes >= MAX_BATCH_BYTES:
            self.flush()

    async def publish_call(self, messages: Messages) -> PendingConfirm:
        """Publish the messages of a unary gRPC call, and return their outcomes.

        If too few replicas are in sync, wait for more before returning.
        """
        done: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        size = sum(map(len, messages.contents))
        confirm = PendingConfirm(0, len(messages.contents), size, partial(_resolve, done))
        self.publish_request(Request(messages, confirm, None), done)
        await done
        if not self._session.may_confirm:
            await self._wait_for_replicas(confirm.count)
        return confirm

    async def _wait_for_replicas(self, count: int) -> None:
        changed = asyncio.Event()
        with closing(self._hub.publisher(changed.set)) as session:
            session.unconfirmed = count
            while not session.check_may_confirm():
                await changed.wait()
                changed.clear()

    def _route_if_mergeable(self, request: Request) -> bool:
        """Find a publish request's target queues, and return whether it can be merged with other requests.

        Only a small request for durable queues with persistent messages is merged. Its confirm has to wait for a disk
        write anyway, so merging does not delay it.
        """
        messages = request.messages
        if request.confirm.count > MAX_MERGED_MESSAGES or request.confirm.size_bytes > MAX_MERGED_BYTES:
            return False
        if messages.origin or messages.faults or messages.targets:  # A migration has chosen its queue.
            return False
        if messages.forwarding:  # It applies to a whole batch.
            return False
        try:
            read = messages.read
        except DecodeError:
            raise malformed_messages() from None
        router = self._hub.router
        messages.targets = routes = messages.routes or list(map(router.route, read))
        for message, names in zip(read, routes, strict=True):
            if message.transient or not names:
                return False
            for name in names:
                # The Store's own queues serve all tenants, and give one reason for all refusals of a batch.
                if name not in router.queues or not router.queues[name].spec.durable:
                    return False
        return True

    def _flush_requests(self) -> None:
        requests = list(self._requests.values())
        self._requests = {}
        self._submit_requests(requests)

    def _submit_requests(self, requests: Sequence[Request]) -> None:
        confirms = [request.confirm for request in requests]
        messages = merge(requests)
        for at in self._session.submit(messages, partial(self._finish_requests, confirms)).unrouted():
            self._unrouted.add("gRPC", messages.read[at])

    def _finish_requests(self, confirms: Sequence[PendingConfirm], outcomes: PendingConfirm) -> None:
        share_outcomes(confirms, outcomes)
        if self._waiting:
            asyncio.get_running_loop().call_soon(self.resume)

    @contextmanager
    def in_one_move(self) -> Iterator[Move]:
        """Context manager that commits the block's publishes and acknowledgements together.

        The block must not await. It gets a `Move`, which describes the commit. After `flush`, `Move.atomic` tells
        whether the commit is atomic. It is not if a message was refused, or if a queue writes its own files instead of
        the shared write-ahead log.
        """
        self.flush()
        with self._hub.moves.open() as move:
            yield move
            self.flush()

    def flush(self) -> None:
        """Pass the pending messages to their queues."""
        self._pending_bytes = 0
        if self._requests:
            self._flush_requests()
        if not self._pending:
            return
        pending = self._pending
        self._pending = []
        if len(pending) > 1 and (quick := self._senders_without_sync(pending)):
            self._submit([item for item in pending if item[0] not in quick])
            pending = [item for item in pending if item[0] in quick]
        self._submit(pending)

    def _senders_without_sync(self, pending: list[_Pending]) -> set[Sender]:
        """Return the independent senders whose pending messages all go to temporary queues.

        These messages need no disk sync, but would wait for one in a common batch. The result is empty unless the
        pending messages go to both temporary and other queues.
        """
        queues = self._hub.router.queues
        names = set(chain.from_iterable(map(_TARGETS, pending)))
        temporary = {name for name in names if name in queues and queues[name].spec.temporary}
        if len(temporary) in (0, len(names)):
            return set()
        syncing = {sender for sender, _, _, targets in pending if not temporary.issuperset(targets)}
        return {sender for sender, _, _, _ in pending if sender.independent} - syncing

    def _submit(self, pending: list[_Pending]) -> None:
        shares = []
        share = None
        attributes = []
        contents: list[bytes] = []
        targets = []
        for sender, message, content, names in pending:
            if share and share.sender is sender:
                share.count += 1
            else:
                share = _Share(sender, sender if sender.independent else None, len(contents), 1)
                self._unconfirmed[share.order].append(share)
                shares.append(share)
            attributes.append(message)
            contents.append(content)
            targets.append(names)
        messages = Messages.routed(contents, attributes, targets, ADAPTER)
        if self._origins:
            names, numbers, ordered = zip(*self._origins, strict=True)
            messages.origin = pb.Origin(publisher=names[0], numbers=numbers, ordered=all(ordered))
            self._origins = []
        outcomes = self._session.submit(messages, partial(self._finish, shares))
        if (move := self._hub.moves.current) and outcomes.has_refusals:
            move.atomic = False

    def _finish(self, shares: list[_Share], outcomes: PendingConfirm) -> None:
        for share in shares:
            share.outcomes = outcomes
        self._finished += shares
        shares.clear()  # The outcomes refer to this list, and collecting such cycles would pause the Store.
        self._report()

    def _report(self) -> None:
        """Tell each sender, in publish order, whether its finished messages were stored or refused.

        Nothing is reported while too few replicas are in sync. A sender may publish again from within its `confirm`
        callback.
        """
        if self._reporting or not self._session.may_confirm:
            return
        self._reporting = True
        try:
            while self._finished:
                order = self._finished.popleft().order
                shares = self._unconfirmed.get(order)
                while shares and (outcomes := shares[0].outcomes):
                    share = shares.popleft()
                    if not shares:
                        del self._unconfirmed[order]
                    for count, refusal in outcomes.refusals(share.start, share.count):
                        share.sender.confirm(count, refusal)
        finally:
            self._reporting = False
        if self._waiting:
            asyncio.get_running_loop().call_soon(self.resume)


def _resolve(done: asyncio.Future[None], _: PendingConfirm) -> None:
    if not done.cancelled():
        done.set_result(None)
