"""Keeps signal handlers from interrupting gRPC's callbacks."""

import asyncio
import signal
import threading
from collections.abc import Callable
from types import FrameType

from forebay.client.running_loop import running_loop

SignalHandler = Callable[[int, FrameType | None], object]

BLOCKED_SECONDS = 0.5
"""Time after which an event loop that has not handled a signal counts as blocked."""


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
        loop = running_loop()
        if waiting or loop is None or asyncio.current_task(loop) is not None:
            handler(number, frame)
        else:
            waiting = True
            loop.call_soon_threadsafe(resume, number)

    return on_signal


def between_steps(handler: SignalHandler) -> SignalHandler:
    """Like `between_callbacks`, but also wait for a task's current step, unless that is blocked.

    A step runs finalizers and weak references' callbacks, in which Python prints an exception and then ignores it.
    """
    at_once = between_callbacks(handler)
    repetition: threading.Timer | None = None

    def stop_waiting() -> bool:
        nonlocal repetition
        timer, repetition = repetition, None
        if timer:
            timer.cancel()
        return timer is not None

    def resume(number: int) -> None:
        if stop_waiting():
            handler(number, None)

    def on_signal(number: int, frame: FrameType | None) -> None:
        nonlocal repetition
        loop = running_loop()
        if stop_waiting() or loop is None or not hasattr(signal, "pthread_kill"):
            at_once(number, frame)
            return
        # Only a signal interrupts a blocking call.
        repetition = threading.Timer(BLOCKED_SECONDS, signal.pthread_kill, [threading.get_ident(), number])
        repetition.daemon = True
        repetition.start()
        loop.call_soon_threadsafe(resume, number)

    return on_signal
