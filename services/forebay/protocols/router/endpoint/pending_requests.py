"""Tracks a thread's requests until they are answered, fail or expire."""

import asyncio
from collections.abc import Container

from forebay.protocols.router.endpoint.errors import ThreadEndedError, delivery_error
from forebay.protocols.router.events import Undelivered
from forebay.protocols.router.message import Message
from forebay.protocols.router.skal import (
    DROP_EXPIRED,
)

MessageId = tuple[int, int]
"""Incarnation and sequence number of a message."""
Reply = asyncio.Future[Message]


class PendingRequests:
    """Requests of one thread that await a reply, by correlation number."""

    def __init__(self) -> None:
        self._last = 0
        self._open: dict[int, tuple[Reply, MessageId, asyncio.TimerHandle]] = {}
        self._by_id: dict[MessageId, int] = {}
        self._recipients: dict[int, str] = {}
        """The thread from which each reply is expected, if that is known."""

    def begin(self, message_id: MessageId, timeout: float) -> tuple[int, Reply]:
        """Register a request, and return its correlation number and a future for the reply.

        The future fails with `TimeoutError` after `within` seconds. The caller must call `end`.
        """
        self._last = number = self._last + 1
        loop = asyncio.get_running_loop()
        reply: Reply = loop.create_future()
        self._open[number] = reply, message_id, loop.call_later(timeout, _expire, reply)
        self._by_id[message_id] = number
        return number, reply

    def expect(self, number: int, recipient: str) -> None:
        """Record the thread that owes the reply to a request, unless the request has ended."""
        if number in self._open:
            self._recipients[number] = recipient

    def owed_by(self, recipients: Container[str]) -> list[tuple[MessageId, str]]:
        """Return the requests that one of these threads has yet to answer, each with that thread."""
        return [(self._open[number][1], name) for number, name in self._recipients.items() if name in recipients]

    def end(self, number: int) -> None:
        """Forget a request."""
        _, message_id, timer = self._open.pop(number)
        timer.cancel()
        self._recipients.pop(number, None)
        self._by_id.pop(message_id, None)

    def complete(self, message: Message) -> None:
        """Deliver a reply. Late replies are discarded."""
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
        """Fail all requests, because the thread `name` has ended."""
        for reply, _, _ in self._open.values():
            if not reply.done():
                reply.set_exception(ThreadEndedError(f"thread {name} has ended before the reply arrived"))


def _expire(reply: Reply) -> None:
    if not reply.done():
        reply.set_exception(TimeoutError())
