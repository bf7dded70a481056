"""Defines `Turn`, one time slice in which an endpoint runs its message handler.

A turn also records which recipients the handler is waiting for, so that deadlocks can be detected.
"""

import asyncio
from collections.abc import Iterable, Sized
from contextvars import ContextVar
from typing import Any, Protocol


class Destination(Protocol):
    """Something that a handler sends to and may wait for: one Router thread, or a load-balanced group of them."""

    def threads(self) -> Iterable[str]:
        """Return the addresses of the endpoints that must handle the messages sent to this destination."""


class Turn:
    """One time slice in which an endpoint calls its handler for one queued message after another.

    A handler call is not interrupted when the usual time slice is over, so a slow call makes the turn last longer.
    """

    __slots__ = ("awaited", "is_over", "started", "unsettled")

    def __init__(self, started: float, unsettled: Sized = ()) -> None:
        self.unsettled = unsettled
        """The endpoint's unacknowledged messages.

        While there are any, background tasks that the handler started count as still working on a message, even after
        this time slice has ended.
        """
        self.started = started
        self.is_over = False
        self.awaited: dict[Destination, asyncio.Future[Any]] = {}
        """What the handler is waiting for, for deadlock detection.

        Each recipient maps to the future of the latest reply, confirmation or `drain` call that depends on that
        recipient.
        """

    def awaited_threads(self) -> set[str]:
        """Return the addresses of the threads that the running handler is waiting for."""
        pending = (destination for destination, outcome in self.awaited.items() if not outcome.done())
        return {address for destination in pending for address in destination.threads()}


CURRENT_TURN: ContextVar[Turn | None] = ContextVar("forebay_router_turn", default=None)


def current_turn() -> Turn | None:
    """Return the time slice of the handler that the calling code runs in, or None outside a handler.

    A task that a handler has started counts as part of that handler until the time slice ends.
    """
    turn = CURRENT_TURN.get()
    return None if turn is None or turn.is_over else turn


def works_on_message() -> bool:
    """Return whether the calling code is working on a received message.

    This is true inside a running handler. It is also true in a background task that a handler started, for as long as
    the handler's endpoint has unacknowledged messages.
    """
    turn = CURRENT_TURN.get()
    return turn is not None and (not turn.is_over or len(turn.unsettled) > 0)


def note_wait(destination: Destination, outcome: asyncio.Future[Any]) -> None:
    """Record that the current message handler may be waiting for `destination` until `outcome` is done.

    Deadlock detection uses this to find Router threads that wait for each other. Outside a handler, it does nothing.
    """
    if turn := current_turn():
        turn.awaited[destination] = outcome
