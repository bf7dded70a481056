"""The memory of the Consume responses that a mirror forwards, with fakes of gRPC and of the memory pressure."""

from contextlib import AsyncExitStack, aclosing
from types import SimpleNamespace

import grpc
import pytest

from forebay.common.errors import UnavailableError
from forebay.runtime.memory import PROCESS, Pressure
from forebay.store.replication.mirror import forwarding
from forebay.store.replication.mirror.forwarding import CONSUME, Forwarder
from forebay.store.replication.mirror.referrals import Referrals

LARGE = 2 << 20


class FakeCall:
    """Has one response."""

    def __init__(self, size):
        self.response = [bytes(size)]
        self.cancelled = False

    async def read(self):
        return self.response

    def cancel(self):
        self.cancelled = True


@pytest.fixture
async def deliver(monkeypatch):
    """Forward a call's response to a client that does not read it. Returns the stream."""
    monkeypatch.setattr(PROCESS, "limit", 128 << 20)
    monkeypatch.setattr(PROCESS, "expect", int)
    monkeypatch.setattr(forwarding, "current_call", lambda: SimpleNamespace(metadata={}))
    # The fake channel returns the request as the call.
    channel = SimpleNamespace(stream_stream=lambda *_, **__: lambda call, **_: call)
    referrals = Referrals("mirror", str, str, int)
    forwarder = Forwarder("mirror", lambda _: SimpleNamespace(get=lambda: channel), referrals)
    forwarder.set_primary("primary")
    context = SimpleNamespace(invocation_metadata=tuple, time_remaining=lambda: None)
    details = SimpleNamespace(method=CONSUME, invocation_metadata=())
    handler = await forwarder.route(details, grpc.stream_stream_rpc_method_handler(None))

    async def deliver(call):
        stream = await streams.enter_async_context(aclosing(handler.stream_stream(call, context)))
        await anext(stream)
        return stream

    async with AsyncExitStack() as streams:
        yield deliver


async def test_a_large_response_is_dropped_while_unread_ones_exhaust_the_memory(deliver, monkeypatch):
    monkeypatch.setattr(PROCESS, "pressure", lambda: Pressure.HIGH)
    unread = [await deliver(FakeCall(LARGE)) for _ in range(4)]
    call = FakeCall(LARGE)
    with pytest.raises(UnavailableError, match="mirror is out of memory"):
        await deliver(call)
    assert call.cancelled
    assert not call.response
    await deliver(FakeCall(100))
    await unread[0].aclose()
    await deliver(FakeCall(LARGE))


async def test_no_response_is_dropped_without_memory_pressure(deliver, monkeypatch):
    monkeypatch.setattr(PROCESS, "pressure", lambda: Pressure.NORMAL)
    calls = [FakeCall(LARGE) for _ in range(10)]
    for call in calls:
        await deliver(call)
    assert not any(call.cancelled for call in calls)
