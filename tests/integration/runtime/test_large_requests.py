"""A server learns from the kernel how much its connections have received, and can end a call that is reading."""

import asyncio
import errno
import socket
import sys
from unittest.mock import patch

import grpc
import pytest
from grpc.aio import AioRpcError

from forebay.common.errors import UnavailableError
from forebay.common.grpc.status import from_rpc_error
from forebay.runtime.grpc.connections import pause_receiving, peer_address, received_bytes
from support.common.eventually import eventually


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux reports it")
def test_received_bytes_are_reported_by_the_address_of_the_peer():
    with socket.create_server(("127.0.0.1", 0)) as listener, socket.create_connection(listener.getsockname()) as client:
        server, (host, port) = listener.accept()
        with server:
            client.sendall(bytes(1234))
            server.recv(1234, socket.MSG_WAITALL)
            assert received_bytes()[f"{host}:{port}"] == 1234


@pytest.mark.parametrize("method", ["Chat", "Write", "Collect", "Unary"])
async def test_ended_call_gets_the_error_and_leaves_nothing_behind(host, client, method, caplog):
    incoming, call = host._call_guard.incoming, client.chat(method)()
    if method in ("Chat", "Write"):
        await call.write(b"hello")
        assert await call.read() == b"hello"
    await eventually(lambda: incoming.readers)
    (reader,) = incoming.readers
    assert reader.abort(UnavailableError("too much at once", reason="MEMORY_EXHAUSTED"))
    with pytest.raises(AioRpcError) as ended:
        await call.read()
    assert ended.value.code() is grpc.StatusCode.UNAVAILABLE
    assert from_rpc_error(ended.value).reason == "MEMORY_EXHAUSTED"
    await host._calls.wait_idle()
    assert not incoming.readers
    assert await client.call(b"again") == b"again"
    assert not [record for record in caplog.records if record.levelname == "ERROR"]


@pytest.mark.skipif(sys.platform != "linux", reason="the guard needs Linux")
async def test_paused_connection_keeps_its_call_and_its_request(host, client):
    incoming, call = host._call_guard.incoming, client.chat("Chat")()
    await call.write(b"hello")
    assert await call.read() == b"hello"
    (reader,) = await eventually(lambda: incoming.readers)
    incoming.paused = {peer_address(reader.peer)}
    pause_receiving(incoming.paused, is_paused=True)
    await call.write(b"later")
    reading = asyncio.create_task(call.read())
    assert not (await asyncio.wait([reading], timeout=0.1))[0]
    watching = asyncio.create_task(host._monitor.watch_requests(0))
    assert await reading == b"later"
    assert not incoming.paused
    watching.cancel()


@pytest.mark.skipif(sys.platform != "linux", reason="the guard needs Linux")
@pytest.mark.parametrize("failing", ["open_descriptors", "_duplicate"])
async def test_pause_ends_although_no_descriptor_is_free_at_first(host, client, failing):
    incoming, call = host._call_guard.incoming, client.chat("Chat")()
    await call.write(b"hello")
    assert await call.read() == b"hello"
    (reader,) = await eventually(lambda: incoming.readers)
    incoming.paused = {peer_address(reader.peer)}
    pause_receiving(incoming.paused, is_paused=True)
    with patch(f"{pause_receiving.__module__}.{failing}", side_effect=OSError(errno.EMFILE, "Too many open files")):
        incoming.resume()
    watching = asyncio.create_task(host._monitor.watch_requests(0))
    await call.write(b"later")
    assert await asyncio.wait_for(call.read(), 10) == b"later"
    watching.cancel()
