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
    """Wrap a signal handler so that it runs only after the event loop's current callback has finished.

    This is for handlers that cancel a task or raise an exception. Python could otherwise run the handler inside a gRPC
    callback, between its check that a future is not cancelled and its completion of that future. gRPC would then print
    a traceback, and swallow the handler's exception.

    The handler still runs at once if the signal interrupts a task, because the task may be blocked. It also runs at
    once if a second signal arrives before the callback has finished.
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
    """Wrap a signal handler so that it runs only after the event loop's current callback or task step.

    A task step may be running a finalizer or a weak reference's callback. If the handler raised an exception there,
    Python would print and ignore it. If the loop stays blocked for `BLOCKED_SECONDS`, the handler interrupts it anyway.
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
