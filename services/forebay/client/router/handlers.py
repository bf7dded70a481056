"""A thread as its blocking handler sees it, which runs in a thread of the operating system."""

import asyncio
import time
from collections import deque
from collections.abc import Awaitable, Callable, Coroutine
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from inspect import isawaitable
from typing import Any, TypeAlias, TypeVar

from forebay.client.router.thread import Thread
from forebay.router.core.events import Event
from forebay.router.core.flags import NOTIFY_DROP
from forebay.router.core.message import Fields, Message
from forebay.router.core.skal import DEFAULT_TTL

R = TypeVar("R")


TURN_SECONDS = 0.005
"""How long one thread handles messages before others have their turn."""
CLOCK_CHECK_MESSAGES = 16
"""Messages between two looks at the time."""


class BlockingThread:
    """The methods of `Thread`, for a blocking handler. What waits there blocks here."""

    def __init__(self, thread: Thread, loop: asyncio.AbstractEventLoop) -> None:
        self.name = thread.name
        self.address = thread.address
        self._thread = thread
        self._loop = loop
        self._calls: deque[Callable[[], None]] = deque()

    def send(
        self,
        recipient: str,
        name: str,
        body: bytes = b"",
        fields: Fields | None = None,
        *,
        flags: int = NOTIFY_DROP,
        ttl: int = DEFAULT_TTL,
    ) -> None:
        """As `Thread.send`. What that would raise ends the thread."""
        self._calls.append(partial(self._thread.send, recipient, name, body, fields, flags=flags, ttl=ttl))

    def multicast(self, group: str, name: str, body: bytes = b"", fields: Fields | None = None) -> None:
        """As `Thread.multicast`."""
        self._calls.append(partial(self._thread.multicast, group, name, body, fields))

    def reply(self, request: Message, name: str, body: bytes = b"", fields: Fields | None = None) -> None:
        """As `Thread.reply`."""
        self._calls.append(partial(self._thread.reply, request, name, body, fields))

    def request(
        self, recipient: str, name: str, body: bytes = b"", fields: Fields | None = None, *, within: float = 30.0
    ) -> Message:
        """As `Thread.request`."""
        self.flush()
        return self._wait(self._thread.request(recipient, name, body, fields, within=within))

    def drain(self) -> None:
        """As `Thread.drain`."""
        self.flush()
        self._wait(self._thread.drain())

    def stop(self) -> None:
        """As `Thread.stop`."""
        self._calls.append(self._thread.stop)

    def flush(self) -> None:
        """Do what was asked for since the last time, on the event loop."""
        if self._calls:
            self._wait(self._run_calls())

    settle = flush

    async def _run_calls(self) -> None:
        while self._calls:
            self._calls.popleft()()

    def _wait(self, work: Coroutine[Any, Any, R]) -> R:
        return asyncio.run_coroutine_threadsafe(work, self._loop).result()


Handler: TypeAlias = Callable[[Thread, Message], Awaitable[None]]
BlockingHandler: TypeAlias = Callable[[BlockingThread, Message], None]
OnEvent: TypeAlias = Callable[[Thread, Event], Awaitable[None] | None]


async def run(thread: Thread, handler: Handler | None, on_event: OnEvent | None) -> None:
    """Handle what comes until the thread stops. Without a handler messages stay in the queue."""
    while not thread.ending:
        if thread.queue.internal:
            await _handle_events(thread, on_event)
        if handler is not None and not thread.gate.held and len(thread.queue):
            await _take_turn(thread, handler)
            if len(thread.queue):
                await asyncio.sleep(0)
        elif not thread.ending and not thread.queue.internal:
            await thread.gate.sleep()


async def _handle_events(thread: Thread, on_event: OnEvent | None) -> None:
    while not thread.ending and (event := thread.queue.take_internal()) is not None:
        if on_event is not None:
            result = on_event(thread, event)
            if isawaitable(result):
                await result


async def _take_turn(thread: Thread, handler: Handler) -> None:
    """Handle messages for a while, as long as nothing else is to be done."""
    queue, gate, monotonic = thread.queue, thread.gate, time.monotonic
    end = monotonic() + TURN_SECONDS
    number = 0
    while not (gate.held or thread.ending or queue.internal):
        message = queue.take()
        if message is None:
            return
        if thread.gate.waiters and queue.low:
            thread.release()
        await handler(thread, message)
        number += 1
        if not number % CLOCK_CHECK_MESSAGES and monotonic() > end:
            return


async def run_blocking(thread: Thread, handler: BlockingHandler, on_event: OnEvent | None) -> None:
    """The same with a handler that blocks, which runs in a thread of the operating system."""
    loop = asyncio.get_running_loop()
    facade = BlockingThread(thread, loop)
    pool = ThreadPoolExecutor(1, thread_name_prefix=thread.name)
    try:
        while not thread.ending:
            await _handle_events(thread, on_event)
            if not thread.gate.held and len(thread.queue):
                await loop.run_in_executor(pool, _take_blocking_turn, thread, facade, handler)
                if thread.gate.waiters and thread.queue.low:
                    thread.release()
            elif not thread.ending and not thread.queue.internal:
                await thread.gate.sleep()
    finally:
        # A handler that is still running may wait for the event loop, which therefore does not wait for it.
        pool.shutdown(wait=False)


def _take_blocking_turn(thread: Thread, facade: BlockingThread, handler: BlockingHandler) -> None:
    queue, gate, end = thread.queue, thread.gate, time.monotonic() + TURN_SECONDS
    while not (gate.held or thread.ending or queue.internal):
        message = queue.take()
        if message is None:
            return
        handler(facade, message)
        # What the handler has sent may make the thread wait: it shall be looked at first.
        facade.flush()
        if time.monotonic() > end:
            return
