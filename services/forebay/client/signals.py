"""Keeps signal handlers from interrupting gRPC's callbacks."""

import asyncio
from collections.abc import Callable
from types import FrameType

SignalHandler = Callable[[int, FrameType | None], object]


def between_callbacks(handler: SignalHandler) -> SignalHandler:
    """Wrap a signal handler that cancels a task or raises, so that it waits for the event loop's current callback.

    Python can run a handler inside gRPC's callback, after that has checked that a future is not cancelled and before it
    completes the future. gRPC then prints a traceback, and swallows any exception of the handler. A task is still
    interrupted at once, because it may be blocked, and so is a callback that lasts until the next signal.
    """
    waiting = False

    def resume(number: int) -> None:
        nonlocal waiting
        waiting = False
        handler(number, None)

    def on_signal(number: int, frame: FrameType | None) -> None:
        nonlocal waiting
        loop = asyncio._get_running_loop()
        if waiting or loop is None or asyncio.current_task(loop) is not None:
            handler(number, frame)
        else:
            waiting = True
            loop.call_soon_threadsafe(resume, number)

    return on_signal
