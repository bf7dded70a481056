import asyncio
import errno
import socket
from contextlib import ExitStack

import pytest

from forebay.announcer.frontends import http_connection, http_server
from forebay.announcer.frontends.http_connection import READ_BYTES
from forebay.announcer.frontends.http_server import HttpLimits, HttpServer
from forebay.announcer.frontends.proxies import TrustedProxies
from forebay.announcer.wire.bencode import decode
from forebay.common.errors import AddressError
from forebay.common.network.address import Address
from forebay.runtime.grpc.refusals import Refusals
from forebay.runtime.network.acceptor import BATCH
from support.announcer.swarms import NOW, announce, split
from support.common.eventually import eventually
from support.common.http_client import parse
from support.common.open_files import open_files

pytestmark = pytest.mark.slow

QUERY = "info_hash=torrent.............&left=5"


def request(port, more="", head=""):
    return f"GET /announce?{QUERY}&peer_id=peer-{port:015}&port={port}{more} HTTP/1.1\r\nHost: x\r\n{head}\r\n".encode()


class Client:
    """A raw HTTP client connection."""

    def __init__(self, reader, writer):
        self.reader = reader
        self.writer = writer

    async def read_response(self):
        head = await self.reader.readuntil(b"\r\n\r\n")
        size = int(head.lower().partition(b"content-length: ")[2].partition(b"\r\n")[0])
        return parse(head + await self.reader.readexactly(size))[0]

    async def exchange(self, data):
        self.writer.write(data)
        return await self.read_response()

    async def is_closed(self):
        """Wait until the connection is closed or reset."""
        try:
            return await self.reader.read() == b""
        except ConnectionError:
            return True


@pytest.fixture
async def connect(http):
    clients = []

    async def connect(host="127.0.0.1", **options):
        client = Client(*await asyncio.open_connection(host, http.port, **options))
        clients.append(client)
        return client

    yield connect
    for client in clients:
        client.writer.transport.abort()
        await asyncio.gather(client.writer.wait_closed(), return_exceptions=True)


async def test_ipv4_and_ipv6_http_clients_find_each_other(connect):
    four, six = await connect("127.0.0.1"), await connect("::1")
    first = decode((await four.exchange(request(1001))).body)
    second = decode((await six.exchange(request(1002))).body)
    assert (first[b"external ip"], second[b"external ip"]) == (bytes([127, 0, 0, 1]), bytes(15) + b"\x01")
    assert second[b"peers"] == bytes([127, 0, 0, 1]) + (1001).to_bytes(2)
    third = decode((await four.exchange(request(1001))).body)
    assert third[b"peers6"] == bytes(15) + b"\x01" + (1002).to_bytes(2)


async def test_pipelined_requests_are_answered_in_order(connect):
    client = await connect()
    client.writer.write(b"".join(request(1000 + number, "&numwant=200") for number in range(100)))
    for number in range(100):
        assert len(split(decode((await client.read_response()).body)[b"peers"])) == number


async def test_x_forwarded_for_is_honored_only_from_a_trusted_proxy(connect):
    head = "X-Forwarded-For: 192.0.2.1\r\n"
    proxy = await connect(local_addr=("127.0.0.2", 0))
    other = await connect(local_addr=("127.0.0.3", 0))
    assert decode((await proxy.exchange(request(1, head=head))).body)[b"external ip"] == bytes([192, 0, 2, 1])
    assert decode((await other.exchange(request(1, head=head))).body)[b"external ip"] == bytes([127, 0, 0, 3])


async def test_last_response_is_sent_before_the_connection_closes(connect):
    client = await connect()
    assert (await client.exchange(request(1, head="Connection: close\r\n"))).status == 200
    assert await client.is_closed()


async def test_last_response_reaches_the_client_despite_unread_input(http):
    with socket.create_connection(("127.0.0.1", http.port), timeout=30) as client:
        client.sendall(request(1, head="Connection: close\r\n") + bytes(READ_BYTES))
        assert parse(await asyncio.to_thread(client.recv, 4096))[0].status == 200


class NarrowSocket(socket.socket):
    """Fakes a send buffer that takes few bytes at a time."""

    def send(self, data, flags):
        return super().send(data[:50], flags)


async def test_last_response_arrives_whole_after_partial_sends(connect, monkeypatch):
    data = request(1, head="Connection: close\r\n")
    whole = await (await connect()).exchange(data)

    def accept_narrow(listener):
        accepted, peer = socket.socket.accept(listener)
        return NarrowSocket(fileno=accepted.detach()), peer

    monkeypatch.setattr(http_server._Listener, "accept", accept_narrow)
    client = await connect()
    assert await client.exchange(data) == whole
    assert await client.is_closed()


async def test_repeated_announce_that_arrives_in_pieces_is_answered_alike(http, connect):
    data = request(1, head="Connection: close\r\n")
    whole = await (await connect()).exchange(data)
    client = await connect()
    client.writer.write(data[:-3])
    await eventually(lambda: http.connections)
    assert await client.exchange(data[-3:]) == whole


async def test_flood_of_connections_lets_other_tasks_run(http):
    flood, counters = 3 * BATCH, http.handler.counters
    with ExitStack() as stack:
        for _ in range(flood):
            client = stack.enter_context(socket.create_connection(("127.0.0.1", http.port)))
            client.sendall(request(1, head="Connection: close\r\n"))
        while (before := counters.announces) + counters.ignored < flood:
            await asyncio.sleep(0)
            assert counters.announces - before <= BATCH


async def test_internal_error_closes_only_the_affected_connection(http, connect, announce_handler, monkeypatch):
    failing, other = await connect(), await connect()
    with monkeypatch.context() as patch:
        patch.setattr(announce_handler, "numwant", lambda _: 1 / 0)
        failing.writer.write(request(1))
        assert await failing.is_closed()
    assert (await other.exchange(request(1))).status == 200
    assert len(http.connections) == 1


async def test_accepting_resumes_after_the_file_descriptors_ran_out(connect, monkeypatch):
    errors, accept = [OSError(errno.EMFILE, "Too many open files")], http_server._Listener.accept

    def fake_accept(listener):
        if errors:
            raise errors.pop()
        return accept(listener)

    monkeypatch.setattr(http_server._Listener, "accept", fake_accept)
    assert (await (await connect()).exchange(request(1))).status == 200
    assert not errors


async def test_malformed_request_gets_400_and_closes_the_connection(connect):
    client = await connect()
    assert (await client.exchange(b"\x16\x03\x01 is TLS\r\n\r\n")).status == 400
    assert await client.is_closed()


async def test_connection_without_a_complete_request_is_closed_after_idle_timeout(http, connect, clock):
    idle, busy = await connect(), await connect()
    idle.writer.write(b"G")
    await busy.exchange(request(1))
    await eventually(lambda: len(http.connections) == 2)
    for _ in range(4):
        idle.writer.write(b"G")
        await busy.exchange(request(1))
        await clock.run(25.0)
    assert await idle.is_closed()
    assert (await busy.exchange(request(1))).status == 200
    assert len(http.connections) == 1


async def test_silent_client_connects_at_once_but_is_accepted_later_and_then_served(http, connect):
    silent = await connect()
    (listener,) = http._acceptor._listeners
    assert listener.getsockopt(socket.IPPROTO_TCP, socket.TCP_DEFER_ACCEPT)
    await eventually(lambda: http.connections)
    assert (await silent.exchange(request(1))).status == 200


@pytest.fixture(params=["no options", "refused option", "default timeout"])
def other_system(request, monkeypatch):
    if request.param == "no options":
        monkeypatch.delattr(socket, "TCP_DEFER_ACCEPT")
        monkeypatch.setattr(http_connection, "MSG_DONTWAIT", 0)
    elif request.param == "refused option":
        monkeypatch.setattr(socket, "TCP_DEFER_ACCEPT", 9999)
    else:
        monkeypatch.delattr(socket, "TCP_DEFER_ACCEPT")
        socket.setdefaulttimeout(3600.0)
    yield
    socket.setdefaulttimeout(None)


async def test_silent_client_does_not_block_the_others_on_any_system(other_system, http, connect):
    await connect()
    assert (await (await connect()).exchange(request(1))).status == 200


async def test_connections_beyond_the_limit_are_closed(http, connect):
    clients = [await connect() for _ in range(http.limits.max_connections)]
    for client in clients:
        await client.exchange(request(1))
    refused = await connect()
    refused.writer.write(request(1))
    assert await refused.is_closed()
    assert http.handler.counters.ignored == 1
    clients[0].writer.close()
    await eventually(lambda: len(http.connections) < http.limits.max_connections)
    assert (await (await connect()).exchange(request(1))).status == 200


async def test_send_buffer_is_bounded_when_a_client_does_not_read(http, announce_handler, connect):
    for host in range(300):
        announce_handler.register(announce(host), NOW)
    client = await connect()
    requests = request(1, "&numwant=200") * 200
    client.writer.transport.set_write_buffer_limits(high=len(requests))

    async def send():
        while True:
            client.writer.write(requests)
            await client.writer.drain()

    sending = asyncio.create_task(send())
    (connection,) = await eventually(lambda: http.connections)
    await eventually(lambda: connection.unsent and not connection.is_reading)
    assert len(connection.unsent) < 8 << 20
    sending.cancel()
    answers = 0
    while connection.unsent:
        assert (await client.read_response()).status == 200
        answers += 1
    assert answers
    assert await eventually(lambda: connection.is_reading)


async def test_stopping_the_http_server_closes_the_listener_and_all_connections(http, connect):
    client = await connect()
    await client.exchange(request(1))
    before = open_files()
    await http.stop()
    assert await client.is_closed()
    client.writer.close()
    await client.writer.wait_closed()
    assert http.connections == set()
    await eventually(lambda: open_files() <= before - 3)  # the listener and both ends of the connection
    with pytest.raises(OSError):  # noqa: PT011 the error depends on the system
        await connect()


async def test_http_server_start_fails_when_the_port_is_in_use(http):
    frontend = HttpServer(http.handler, TrustedProxies(), HttpLimits(), Refusals(http.clock), http.clock)
    with pytest.raises(AddressError, match="HTTP announces"):
        await frontend.start(Address("::", http.port))
    await frontend.stop()
