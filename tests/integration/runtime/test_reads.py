"""A message that arrives after its reader was cancelled is still taken from gRPC, which frees it only then."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest

from forebay.common.grpc.channel import ClientChannel
from forebay.common.grpc.reads import read_message
from forebay.common.network.proxy import GRPC_DIRECT
from integration.runtime.relaying import StreamStreamInterceptor, UnaryStreamInterceptor
from support.common.eventually import eventually
from support.common.fake_clock import settle


@pytest.mark.parametrize("is_malformed", [False, True])
async def test_cancelled_read_takes_its_request_out_of_grpc(is_malformed, caplog):
    taken = []
    readers = []
    may_end = asyncio.Event()

    def parse(request):
        taken.append(request)
        if is_malformed:
            raise ValueError(request)

    async def serve(_, context):
        readers.append(asyncio.ensure_future(read_message(context)))
        await asyncio.sleep(0)
        readers[0].cancel()
        await may_end.wait()

    handlers = {"Write": grpc.stream_stream_rpc_method_handler(serve, parse)}
    server = grpc.aio.server(handlers=[grpc.method_handlers_generic_handler("Test", handlers)])
    port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    try:
        async with grpc.aio.insecure_channel(f"127.0.0.1:{port}", [GRPC_DIRECT]) as channel:
            call = channel.stream_stream("/Test/Write")()
            await eventually(lambda: readers and readers[0].cancelled())
            await call.write(b"late")
            await eventually(lambda: taken == [b"late"])
            may_end.set()
            assert await call.code() is grpc.StatusCode.OK
    finally:
        may_end.set()
        await server.stop(None)
    assert "Exception in callback" not in caplog.text


@pytest.mark.quick("iteration-unary_stream-plain", "iteration-stream_stream-intercepted")
@pytest.mark.parametrize(
    "interceptors", [[], [UnaryStreamInterceptor(), StreamStreamInterceptor()]], ids=["plain", "intercepted"]
)
@pytest.mark.parametrize("shape", ["unary_stream", "stream_stream"])
@pytest.mark.parametrize("read", [lambda call: call.read(), lambda call: anext(aiter(call))], ids=["read", "iteration"])
async def test_cancelled_client_takes_its_response_out_of_grpc_and_ends_the_call(shape, read, interceptors):
    may_respond = threading.Event()
    has_responded = threading.Event()

    def serve(_, context):
        context.send_initial_metadata(())
        may_respond.wait(60)
        yield b"late"
        has_responded.set()

    with ThreadPoolExecutor(1) as threads:
        handlers = {"Read": getattr(grpc, f"{shape}_rpc_method_handler")(serve)}
        server = grpc.server(threads, [grpc.method_handlers_generic_handler("Test", handlers)])
        channel = ClientChannel(f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}", interceptors=interceptors)
        server.start()
        try:
            taken = []
            method = getattr(channel.get(), shape)("/Test/Read", response_deserializer=taken.append)
            call = method(b"") if shape == "unary_stream" else method()
            await call.initial_metadata()
            reading = asyncio.ensure_future(read(call))
            await settle()
            # The event loop is blocked until the response has arrived, and the server has closed the connection.
            may_respond.set()
            assert has_responded.wait(60)
            assert server.stop(60).wait(60)
            reading.cancel()
            await eventually(lambda: taken == [b"late"], within=10)
            assert (reading.cancelled(), call.cancelled()) == (True, True)
        finally:
            may_respond.set()
            server.stop(None).wait()
            await channel.close()
