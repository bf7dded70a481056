"""A recording thread handler that can be stalled, and client processes that can be killed."""

import asyncio
import sys
from contextlib import asynccontextmanager, suppress

import pytest

from forebay.client.router import UndeliveredError
from support.common.environment import TESTS
from support.common.eventually import eventually


class Inbox:
    """A handler that records messages and events. It stalls while `open` is cleared."""

    def __init__(self, *, stalled=False):
        self.messages = []
        self.events = []
        self.open = asyncio.Event()
        if not stalled:
            self.open.set()
        self.changed = asyncio.Event()
        self.called = asyncio.Event()

    async def __call__(self, thread, message):
        self.called.set()
        await self.open.wait()
        self.messages.append(message)

    def on_event(self, thread, event):
        self.events.append(event)

    @property
    def bodies(self):
        return [message.body for message in self.messages]

    async def wait_for_messages(self, count):
        """Wait until that many messages have been handled."""

        def has_enough():
            assert len(self.messages) >= count, f"the handler has received {len(self.messages)} of {count} messages"
            return True

        await eventually(has_enough)
        return self.messages

    async def wait_for_events(self, kind, count=1):
        """Wait for `count` events of a kind and return them."""
        await eventually(lambda: len(self.events_of(kind)) >= count)
        return self.events_of(kind)

    def events_of(self, kind):
        return [event for event in self.events if isinstance(event, kind)]


async def start_held(process, name, **options):
    """Start a thread that takes no message from its queue, as if flow control had paused it."""
    thread = await process.thread(name, Inbox(), **options)
    thread.gate.held = True
    return thread


@asynccontextmanager
async def undelivered(count):
    """Expect `UndeliveredError` for `count` messages. Name it before a process in the same `async with`."""
    with pytest.raises(UndeliveredError) as raised:
        yield
    assert raised.value.count == count, raised.value


@asynccontextmanager
async def cut_short(process):
    """Open a process for a test that ends while its messages are still on their way."""
    with suppress(UndeliveredError):
        async with process:
            try:
                yield process
            except UndeliveredError as error:
                pytest.fail(f"messages were lost before the end: {error}")


@asynccontextmanager
async def thread_process(router, name, *threads):
    """Run threads in a subprocess attached to a router, and kill it on exit."""
    pipe = asyncio.subprocess.PIPE
    process = await asyncio.create_subprocess_exec(
        sys.executable,
        "-m",
        "support.programs.thread_process",
        router,
        name,
        *threads,
        stdin=pipe,
        stdout=pipe,
        cwd=TESTS,
    )
    try:
        assert await process.stdout.readline() == b"ready\n"
        yield process
    finally:
        with suppress(ProcessLookupError):
            process.kill()
        await process.communicate()
