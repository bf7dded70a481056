"""`Turn`: one run of a thread's handlers, and the threads for which they wait meanwhile."""

import asyncio
from collections.abc import Iterable, Sized
from contextvars import ContextVar
from typing import Any, Protocol


class Destination(Protocol):
    """A thread or a load-balanced group to which messages were sent."""

    def threads(self) -> Iterable[str]:
        """Return the addresses of the threads that have to handle the messages."""


class Turn:
    """Lasts for one time slice, or until a handler that exceeds the slice returns."""

    __slots__ = ("awaited", "is_over", "started", "unsettled")

    def __init__(self, started: float, unsettled: Sized = ()) -> None:
        self.unsettled = unsettled
        """The thread's unsettled messages, on which the tasks that a handler has started may still work."""
        self.started = started
        self.is_over = False
        self.awaited: dict[Destination, asyncio.Future[Any]] = {}
        """The latest reply, confirmation or `drain` that a handler has asked of each destination."""

    def awaited_threads(self) -> set[str]:
        """Return the addresses of the threads that the running handler is waiting for."""
        pending = (destination for destination, outcome in self.awaited.items() if not outcome.done())
        return {address for destination in pending for address in destination.threads()}


CURRENT_TURN: ContextVar[Turn | None] = ContextVar("forebay_router_turn", default=None)


def current_turn() -> Turn | None:
    """Return the turn of the calling handler. A task that a handler has started belongs to it until the turn ends."""
    turn = CURRENT_TURN.get()
    return None if turn is None or turn.is_over else turn


def works_on_message() -> bool:
    """Return whether the caller is a running handler, or a task of one whose thread has messages to acknowledge."""
    turn = CURRENT_TURN.get()
    return turn is not None and (not turn.is_over or len(turn.unsettled) > 0)


def note_wait(destination: Destination, outcome: asyncio.Future[Any]) -> None:
    """Record that the calling handler, if there is one, may wait for a destination."""
    if turn := current_turn():
        turn.awaited[destination] = outcome
