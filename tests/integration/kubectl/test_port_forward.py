"""Port forwarding, with a fake kubectl subprocess."""

import asyncio
import os
import sys
from contextlib import asynccontextmanager

import pytest

from forebay.cli.kubectl.errors import KubectlError
from forebay.cli.kubectl.port_forward import PortForward, tunnel
from integration.kubectl.command import STANDIN
from support.common.eventually import eventually
from support.common.ports import free_port

pytestmark = pytest.mark.slow

LOOPBACK = "127.0.0.1"


def command(remote, local=0):
    return [sys.executable, str(STANDIN), "port-forward", "pod/hub-outfeed-0", f"{local or ''}:{remote}"]


async def echo_uppercase(reader, writer):
    writer.write((await reader.readline()).upper())
    writer.close()
    await writer.wait_closed()


@asynccontextmanager
async def uppercase_server(port=0):
    """Run a server that echoes in uppercase, and yield its port."""
    server = await asyncio.start_server(echo_uppercase, LOOPBACK, port)
    async with server:
        yield server.sockets[0].getsockname()[1]


async def answer(port):
    """Return the server's reply through a port, or empty bytes if it is unreachable."""
    try:
        reader, writer = await asyncio.open_connection(LOOPBACK, port)
        writer.write(b"hello\n")
        line = await reader.read()
        writer.close()
        await writer.wait_closed()
    except OSError:
        return b""
    return line


def alive(pid):
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    return True


async def test_port_forward_reaches_the_pod_until_closed():
    async with uppercase_server() as port:
        forward = await PortForward.start(command(port))
        assert await answer(forward.port) == b"HELLO\n"
        await forward.end()
        assert await answer(forward.port) == b""


async def test_port_forward_to_a_stopped_pod_raises_the_kubectl_error():
    with pytest.raises(KubectlError, match="pod is not running"):
        await PortForward.start(command(free_port()))


async def test_canceled_port_forward_start_leaves_no_process(tmp_path):
    file = tmp_path / "pid"
    starting = asyncio.ensure_future(PortForward.start(["sh", "-c", f"echo $$ > {file}; exec sleep 1000"]))
    pid = int(await eventually(lambda: file.exists() and file.read_text()))
    starting.cancel()
    await asyncio.gather(starting, return_exceptions=True)
    assert starting.cancelled()
    assert not alive(pid)


async def test_tunnel_keeps_working_while_kubectl_prints_output():
    async with uppercase_server() as port, tunnel(lambda local: command(port, local)) as local_port:
        for _ in range(50):
            assert await answer(local_port) == b"HELLO\n"


async def test_tunnel_reconnects_to_a_restarted_pod_on_the_same_local_port():
    # An ephemeral port could go to another process's connection while nobody listens on it.
    async with uppercase_server(free_port()) as port:
        context = tunnel(lambda local: command(port, local))
        local_port = await context.__aenter__()
        assert await answer(local_port) == b"HELLO\n"
    try:
        await eventually(lambda: lost(local_port))
        async with uppercase_server(port):
            assert await eventually(lambda: answer(local_port)) == b"HELLO\n"
    finally:
        await context.__aexit__(None, None, None)
    assert await answer(local_port) == b""


async def lost(local_port):
    return not await answer(local_port)


async def test_a_tunnel_that_cannot_be_opened_at_first_is_an_error():
    port = free_port()
    with pytest.raises(KubectlError, match="pod is not running"):
        async with tunnel(lambda local: command(port, local)):
            pass
