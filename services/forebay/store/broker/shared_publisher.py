"""Merges the publishes of all connections into one batch per iteration of the event loop."""

import asyncio
from collections import defaultdict, deque
from collections.abc import Callable, Hashable, Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass
from functools import cached_property, partial
from itertools import chain
from operator import itemgetter
from typing import NamedTuple, Protocol

from google.protobuf.message import DecodeError

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.requests import Request, merge, share_outcomes
from forebay.store.queueing.commit.moves import Move
from forebay.store.queueing.hub import QueueHub
from forebay.store.queueing.loop_pass import INPUT, LoopPass
from forebay.store.queueing.publishing.messages import Messages, malformed_messages
from forebay.store.queueing.publishing.pending_confirm import PendingConfirm
from forebay.store.queueing.publishing.publishers import ADAPTER
from forebay.store.queueing.publishing.session import HubPublisher

MAX_BATCH_BYTES = 1 << 20
MAX_MERGED_MESSAGES, MAX_MERGED_BYTES = 16, 16 << 10
"""A larger request is worth a batch of its own."""


class Sender(Protocol):
    """Receives the outcomes of its messages, in publish order."""

    @property
    def independent(self) -> bool:
        """Whether only its own messages are ordered. All other senders share one order."""
        ...

    def confirm(self, count: int, refusal: str | None) -> None:
        """Handle the outcome of the next messages: None if every target has stored them, or else the reason."""
        ...


class Origin(NamedTuple):
    """The identity by which queues deduplicate a message; see `pb.Origin`."""

    publisher: str
    number: int
    ordered: bool


class OnConfirm:
    """The `Sender` of a single message."""

    __slots__ = ("_done",)
    independent = False

    def __init__(self, done: Callable[[str | None], None]) -> None:
        self._done = done

    def confirm(self, count: int, refusal: str | None) -> None:
        """See `Sender`."""
        self._done(refusal)


@dataclass(slots=True)
class _Share:
    """Consecutive messages of one sender in a batch."""

    sender: Sender
    order: Sender | None
    """The sender, if it is independent."""
    start: int
    count: int
    outcomes: PendingConfirm | None = None


_Pending = tuple[Sender, pb.Message, bytes, tuple[str, ...]]
_TARGETS = itemgetter(3)


class SharedPublisher:
    """One publisher session for many senders. A batch costs far more than a message."""

    def __init__(self, hub: QueueHub, loop_pass: LoopPass) -> None:
        self._hub = hub
        self._intake = hub.intake
        self._loop_pass = loop_pass
        self._pending: list[_Pending] = []
        self._pending_bytes = 0
        self._origins: list[Origin] = []
        self._requests: dict[Hashable, Request] = {}
        """The pending requests, by their order; see `publish_request`."""
        self._unconfirmed: dict[Sender | None, deque[_Share]] = defaultdict(deque)
        """By `_Share.order`."""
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
        """Whether senders must wait, because of an alarm, a pause, or too much that is unconfirmed."""
        return bool(self._hub.blocked) or self._intake.exhausted

    def wait(self, resume: Callable[[], None]) -> None:
        """Call `resume` once, when the congestion has ended."""
        self._waiting[resume] = None

    def cancel_wait(self, resume: Callable[[], None]) -> None:
        """Undo `wait`."""
        self._waiting.pop(resume, None)

    def resume(self) -> None:
        """Let the waiting senders continue, in order, for as long as there is capacity."""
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
        """Add a routed message. `attributes` has at least its `transient`, `priority`, `ttl_ms` and `delay_ms`."""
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

    def publish_request(self, request: Request, order: Hashable) -> None:
        """Add messages that are not routed yet. Raises `InvalidArgumentError`, and adds none, if one is malformed.

        Requests with an equal `order` reach the queues in separate batches, and in the order of the calls.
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
        """Like `publish_request`, for a caller without other requests. Returns outcomes that may be reported."""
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
        """Return whether a request is small and waits for the disk anyway, so that sharing a batch delays nothing."""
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
        messages.targets = routes = list(map(router.route, read))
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
        self._session.submit(merge(requests), partial(self._finish_requests, confirms))

    def _finish_requests(self, confirms: Sequence[PendingConfirm], outcomes: PendingConfirm) -> None:
        share_outcomes(confirms, outcomes)
        if self._waiting:
            asyncio.get_running_loop().call_soon(self.resume)

    @contextmanager
    def in_one_move(self) -> Iterator[Move]:
        """Store what a block publishes and acknowledges together. It must not await.

        After a `flush`, the move is `atomic` unless a message was refused, or a queue stores it separately.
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
            self._submit([each for each in pending if each[0] not in quick])
            pending = [each for each in pending if each[0] in quick]
        self._submit(pending)

    def _senders_without_sync(self, pending: list[_Pending]) -> set[Sender]:
        """Return the senders that use only temporary queues, if a common batch would make them wait for the disk."""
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
        """Pass on the outcomes whose predecessors are known. A sender may publish from within `confirm`."""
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
