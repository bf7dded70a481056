"""Tracks the requests that a Router thread has sent, until they are answered, fail or expire."""

import asyncio
import secrets
from collections.abc import Callable

from forebay.protocols.router.endpoint.errors import ThreadEndedError, delivery_error
from forebay.protocols.router.events import Failure, Undelivered, undelivered
from forebay.protocols.router.message import Marker, Message
from forebay.protocols.router.outbox import Outbox
from forebay.protocols.router.skal import DROP_EXPIRED, OUTCOME_UNKNOWN

MessageId = tuple[int, int]
"""Identifies a sent message: the ID of its stream (incarnation) and its sequence number."""
Reply = asyncio.Future[Message]

START_BITS = 48
"""The size in bits of the random number from which an endpoint starts numbering its requests.

It is small enough that JavaScript clients can represent the numbers exactly.
"""


class PendingRequests:
    """Tracks the requests that one Router thread has sent and that await a reply.

    Each request gets a correlation number, by which its reply is recognized.
    """

    def __init__(self) -> None:
        # Replies are addressed by name, so those for an earlier thread of this name arrive here too.
        self._last = secrets.randbits(START_BITS)
        self._open: dict[int, tuple[Reply, MessageId, asyncio.TimerHandle]] = {}
        self._by_id: dict[MessageId, int] = {}
        self._sent: dict[int, tuple[Outbox, int]] = {}
        """The send buffer and sequence number of each pending request, by correlation number.

        A request is listed only if its recipient is known and the request goes through the router.
        """

    def begin(self, message_id: MessageId, timeout: float) -> tuple[int, Reply]:
        """Register a request, and return its correlation number and a future for the reply.

        The future fails with `TimeoutError` after `timeout` seconds. The caller must call `end`.
        """
        self._last = number = self._last + 1
        loop = asyncio.get_running_loop()
        reply: Reply = loop.create_future()
        self._open[number] = reply, message_id, loop.call_later(timeout, _expire, reply)
        self._by_id[message_id] = number
        return number, reply

    def expect(self, number: int, outbox: Outbox, sequence: int) -> None:
        """Record how the request with the correlation number `number` was sent.

        `outbox` is its send buffer, and `sequence` is its sequence number there. This does nothing if the request is no
        longer pending.
        """
        if number in self._open:
            self._sent[number] = outbox, sequence

    def waiting_outboxes(self) -> set[Outbox]:
        """Return the send buffers (outboxes) whose recipients have received a request but not replied."""
        return {outbox for outbox, sequence in self._sent.values() if sequence < outbox.floor}

    def abandon(self, is_lost: Callable[[Outbox, int], bool], extra: str) -> None:
        """Fail the pending requests whose recipients are gone, reporting an unknown outcome.

        `is_lost` selects them by their send buffer and sequence number.
        """
        for number, (outbox, sequence) in self._sent.items():
            if is_lost(outbox, sequence):
                marker = Marker(outbox.sender, *self._open[number][1])
                self.dropped(undelivered(Failure(OUTCOME_UNKNOWN, extra), marker, outbox.recipient))

    def end(self, number: int) -> None:
        """Stop tracking the request with this correlation number, and cancel its timeout."""
        _, message_id, timer = self._open.pop(number)
        timer.cancel()
        self._sent.pop(number, None)
        self._by_id.pop(message_id, None)

    def complete(self, message: Message) -> None:
        """Pass a reply to the caller that awaits it. The reply is discarded if its request is no longer pending."""
        pending = self._open.get(message.correlation)
        if pending and not pending[0].done():
            pending[0].set_result(message)

    def dropped(self, event: Undelivered) -> bool:
        """Fail the request whose message was not delivered. Return False if the message was not a pending request."""
        marker = event.original_marker
        number = self._by_id.get((marker.incarnation, marker.sequence))
        if number is None:
            return False
        reply = self._open[number][0]
        if not reply.done():
            reply.set_exception(TimeoutError() if event.name == DROP_EXPIRED else delivery_error(event))
        return True

    def close(self, name: str) -> None:
        """Fail all requests that await a reply, because their sender, the Router thread `name`, has ended."""
        for reply, _, _ in self._open.values():
            if not reply.done():
                reply.set_exception(ThreadEndedError(f"thread {name} has ended before the reply arrived"))


def _expire(reply: Reply) -> None:
    if not reply.done():
        reply.set_exception(TimeoutError())
