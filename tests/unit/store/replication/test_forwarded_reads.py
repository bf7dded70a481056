"""A response that reaches a mirror after its client has left is still taken from gRPC, which frees it only then."""

import asyncio
from types import SimpleNamespace

import grpc
import pytest

from forebay.common.grpc.intercepted_channel import with_plain_streams
from forebay.store.replication.mirror import forwarding
from forebay.store.replication.mirror.forwarding import CONSUME, Forwarder
from forebay.store.replication.mirror.referrals import Referrals
from support.common.direct import insecure_channel
from support.common.eventually import eventually


class LateCancellation:
    """A real call that ignores `cancel`, as if its next response had already arrived."""

    def __init__(self, call):
        self._call = call
        self.read = call.read

    def __aiter__(self):
        return aiter(self._call)

    def cancel(self):
        pass


@pytest.fixture
async def primary(monkeypatch):
    """A fake primary that answers twice. `forward` returns the responses as a mirror passes them on."""
    primary = SimpleNamespace(may_answer=asyncio.Event(), taken=[], calls=[])

    async def serve(_, context):
        await context.write(b"first")
        await primary.may_answer.wait()
        await context.write(b"late")

    def box(message):
        primary.taken.append(message)
        return [message]

    async def forward(wrap):
        def stream_stream(*method, **serializers):
            def invoke(*requests, **options):
                primary.calls.append(channel.stream_stream(*method, **serializers)(*requests, **options))
                return wrap(primary.calls[-1])

            return invoke

        # `ClientChannel.get` wraps its channel in the same way.
        upstream = SimpleNamespace(get=lambda: with_plain_streams(SimpleNamespace(stream_stream=stream_stream)))
        forwarder = Forwarder("mirror", lambda _: upstream, Referrals("mirror", str, str, int))
        forwarder.set_primary("primary")
        details = SimpleNamespace(method=CONSUME, invocation_metadata=())
        handler = await forwarder.route(details, grpc.stream_stream_rpc_method_handler(None))
        return handler.stream_stream(None, SimpleNamespace(invocation_metadata=tuple, time_remaining=lambda: None))

    monkeypatch.setattr(forwarding, "_box", box)
    monkeypatch.setattr(forwarding, "current_call", lambda: SimpleNamespace(metadata={}))
    primary.forward = forward
    handlers = {"Consume": grpc.stream_stream_rpc_method_handler(serve)}
    server = grpc.aio.server(handlers=[grpc.method_handlers_generic_handler(forwarding.SERVICES[0], handlers)])
    port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    try:
        async with insecure_channel(f"127.0.0.1:{port}") as channel:
            yield primary
    finally:
        await server.stop(None)


async def cancel_next_read(responses):
    reading = asyncio.ensure_future(anext(responses))
    await asyncio.sleep(0)
    reading.cancel()
    with pytest.raises(asyncio.CancelledError):
        await reading


async def test_mirror_takes_the_response_for_a_client_that_has_left(primary):
    responses = await primary.forward(LateCancellation)
    assert await anext(responses) == b"first"
    await cancel_next_read(responses)
    assert not primary.calls[0].cancelled(), "gRPC has abandoned the read"
    primary.may_answer.set()
    await eventually(lambda: primary.taken == [b"first", b"late"])


@pytest.mark.parametrize("has_begun", [False, True])
async def test_client_that_leaves_cancels_the_forwarded_call_without_an_error(primary, has_begun, caplog):
    responses = await primary.forward(lambda call: call)
    if has_begun:
        await anext(responses)
    await cancel_next_read(responses)
    assert primary.calls[0].cancelled()
    # By the time that another call is answered, the first one's read has ended.
    primary.may_answer.set()
    assert [each async for each in await primary.forward(lambda call: call)] == [b"first", b"late"]
    assert not [each for each in caplog.records if each.name == "asyncio"]
