"""Merges the publishes of all connections into one batch per iteration of the event loop."""

import asyncio
from collections import deque
from collections.abc import Callable
from functools import cached_property
from itertools import groupby
from typing import NamedTuple, Protocol

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import UnavailableError
from forebay.store.broker.loop_pass import INPUT, LoopPass
from forebay.store.queueing.hub import QueueHub
from forebay.store.queueing.publishing.messages import Messages
from forebay.store.queueing.publishing.session import HubPublisher

MAX_BATCH_BYTES = 1 << 20


class Sender(Protocol):
    """Receives the outcomes of its messages, in publish order."""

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

    def __init__(self, done: Callable[[str | None], None]) -> None:
        self._done = done

    def confirm(self, count: int, refusal: str | None) -> None:
        """See `Sender`."""
        self._done(refusal)


class SharedPublisher:
    """One publisher session for many senders. A batch costs far more than a message."""

    def __init__(self, hub: QueueHub, loop_pass: LoopPass) -> None:
        self._hub = hub
        self._intake = hub.intake
        self._loop_pass = loop_pass
        self._pending: list[tuple[Sender, pb.Message, bytes, tuple[str, ...]]] = []
        self._pending_bytes = 0
        self._origins: list[Origin] = []
        self._next = 0
        self._senders: deque[tuple[Sender, int]] = deque()
        """The senders of the unconfirmed messages, each with its number of consecutive ones."""
        self._waiting: dict[Callable[[], None], None] = {}

    @cached_property
    def _session(self) -> HubPublisher:
        # Opened late, because the hub checks its memory more often while it has a publisher.
        session = self._hub.publisher("")
        session.wake = self._take_outcomes
        return session

    @property
    def congested(self) -> bool:
        """Whether senders must wait, because of an alarm or because too much is unconfirmed."""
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

    def flush(self) -> None:
        """Pass the pending messages to their queues."""
        if not self._pending:
            return
        senders, attributes, contents, targets = zip(*self._pending, strict=True)
        self._pending = []
        self._pending_bytes = 0
        for sender, group in groupby(senders):
            self._senders.append((sender, len(list(group))))
        messages = Messages(list(contents), lambda: attributes)
        if self._origins:
            names, numbers, ordered = zip(*self._origins, strict=True)
            messages.origin = pb.Origin(publisher=names[0], numbers=numbers, ordered=all(ordered))
            self._origins = []
        messages.targets = list(targets)
        first = self._next
        self._next = self._next + len(contents)
        self._session.publish(first, messages)

    def _take_outcomes(self) -> None:
        try:
            outcomes = self._session.take()
        except UnavailableError:
            return  # The service is stopping, and ends the connections.
        for outcome in outcomes:
            left = outcome.count
            refusal = outcome.reason if outcome.outcome == pb.OUTCOME_REFUSED else None
            while left:
                sender, count = self._senders.popleft()
                if count > left:
                    self._senders.appendleft((sender, count - left))
                    count = left
                left -= count
                sender.confirm(count, refusal)
        if self._waiting:
            asyncio.get_running_loop().call_soon(self.resume)
