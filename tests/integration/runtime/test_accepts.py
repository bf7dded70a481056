"""How a server accepts calls, with and without the private names of grpcio."""

import asyncio
import threading
from contextlib import asynccontextmanager
from itertools import count

import grpc
import pytest

from forebay.runtime.grpc import accepts
from forebay.runtime.grpc.server import GrpcSettings, make_server
from support.common.direct import blocking_channel

pytestmark = pytest.mark.slow


@asynccontextmanager
async def serving(behavior, **settings):
    """Yield a server with the methods Busy and Other, and a blocking channel to it."""
    server = make_server(GrpcSettings(memory_limit=65 << 20, **settings), [])
    handler = grpc.unary_unary_rpc_method_handler(behavior)
    server.add_registered_method_handlers("test.Service", {"Busy": handler, "Other": handler})
    port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    try:
        with blocking_channel(f"127.0.0.1:{port}") as channel:
            yield server, channel
    finally:
        await server.stop(0)


async def echo(request, context):
    return request


def start_calls(channel, method, number):
    """Start calls, and block the event loop until the server's library has received them."""
    calls = [channel.unary_unary(f"/test.Service/{method}").future(b"hello") for _ in range(number)]
    # The library itself refuses oversized metadata, after it has read the earlier calls of the connection.
    with pytest.raises(grpc.RpcError):
        channel.unary_unary("/test.Service/Other")(b"", metadata=[("filler", "x" * 20_000)], timeout=30)
    return calls


async def results(calls):
    return await asyncio.to_thread(lambda: [call.exception() or call.result() for call in calls])


@pytest.mark.quick
async def test_waiting_calls_are_accepted_together():
    handled = []

    async def record(request, context):
        handled.append(request)
        return request

    async with serving(record) as (_, channel):
        calls = start_calls(channel, "Busy", 50)
        for iterations in count():  # noqa: B007 - it is the result
            if len(handled) == len(calls):
                break
            threading.Event().wait(0.02)  # An iteration of a busy service is long.
            await asyncio.sleep(0)
        await results(calls)
    assert iterations < 2 * len(calls)  # grpc.aio alone takes at least three for each.


@pytest.mark.parametrize(("concurrent_calls", "is_saturated"), [(5, False), (50, False), (500, True)])
async def test_server_is_saturated_only_if_calls_use_up_its_accepts(concurrent_calls, is_saturated):
    async with serving(echo) as (server, channel):
        for _ in range(500 // concurrent_calls):
            await results(start_calls(channel, "Busy", concurrent_calls))
        assert [server.take_saturation(500), server.take_saturation(0)] == [is_saturated, False]


async def test_flood_of_one_method_cancels_no_call_of_another():
    async with serving(echo) as (_, channel):
        flood = start_calls(channel, "Busy", 1100)
        others = start_calls(channel, "Other", 20)
        assert await results(others) == [b"hello"] * 20
        await results(flood)


async def test_burst_of_one_connection_waits_in_its_client_and_cancels_no_call():
    async with serving(echo, limits_each_connection=True) as (_, channel):
        method = channel.unary_unary("/test.Service/Busy")
        # The event loop is blocked meanwhile, so the server accepts none of them.
        burst = [method.future(b"hello") for _ in range(1500)]
        assert set(await results(burst)) == {b"hello"}


@pytest.mark.quick
@pytest.mark.parametrize("difference", ["release", "name"])
async def test_server_works_with_another_grpcio(monkeypatch, difference):
    if difference == "release":
        monkeypatch.setattr(grpc, "__version__", "1.999.0")
    else:
        monkeypatch.setattr(grpc, "_cython", object(), raising=False)
    async with serving(echo) as (server, channel):
        assert not isinstance(server, accepts.AcceptingServer)
        assert await results(start_calls(channel, "Busy", 10)) == [b"hello"] * 10
