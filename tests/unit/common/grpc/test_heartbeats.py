"""The writer that fills the silences of a stream."""

import asyncio

import pytest

from forebay.common.grpc import heartbeats
from forebay.common.grpc.heartbeats import HeartbeatWriter


class Stream:
    """Records each write, and finishes it only when the test allows."""

    def __init__(self):
        self.started = asyncio.Queue()
        self.finish = asyncio.Semaphore(0)

    async def write(self, message):
        self.started.put_nowait(message)
        await self.finish.acquire()


@pytest.fixture
def stream(monkeypatch):
    monkeypatch.setattr(heartbeats, "HEARTBEAT_SECONDS", 0)
    return Stream()


async def run_timers():
    for _ in range(10):
        await asyncio.sleep(0)


async def test_heartbeats_and_messages_are_never_written_at_the_same_time(stream):
    writer = HeartbeatWriter(stream.write)
    writer.start(lambda: "heartbeat")
    assert await stream.started.get() == "heartbeat"
    writing = asyncio.create_task(writer.write("message"))
    for following in ("message", "heartbeat"):
        await run_timers()
        assert stream.started.empty()
        stream.finish.release()
        assert await stream.started.get() == following
    await writing
    writer.abort()


async def test_leaving_the_context_finishes_the_current_heartbeat_and_sends_no_other(stream):
    async def write():
        async with HeartbeatWriter(stream.write) as writer:
            writer.start(lambda: "heartbeat")
            await stream.started.get()

    writing = asyncio.create_task(write())
    await run_timers()
    assert not writing.done()
    stream.finish.release()
    await writing
    await run_timers()
    assert stream.started.empty()
