import asyncio
from struct import pack, unpack

import pytest

from forebay.announcer.frontends.udp_server import UdpServer
from forebay.common.errors import AddressError
from forebay.common.network.address import Address
from support.announcer.swarms import padded_id, split
from support.common.eventually import eventually

pytestmark = pytest.mark.slow

V4, V6 = 4, 16


class Client(asyncio.DatagramProtocol):
    """A UDP client that queues received packets."""

    def __init__(self):
        self.packets = asyncio.Queue()

    def connection_made(self, transport):
        self.transport = transport

    def datagram_received(self, data, addr):
        self.packets.put_nowait(data)

    async def exchange(self, packet):
        self.transport.sendto(packet)
        return await asyncio.wait_for(self.packets.get(), 30)

    async def connect(self):
        answer = await self.exchange(pack(">QI4s", 0x41727101980, 0, b"tran"))
        assert answer[:8] == b"\0\0\0\0tran"
        return answer[8:]

    async def announce(self, connection_id, port, torrent="torrent"):
        head = connection_id + pack(">I4s", 1, b"tran") + padded_id(torrent) + padded_id(f"peer-{port}")
        return await self.exchange(head + pack(">QQQIIIiH", 0, 5, 0, 2, 0, 0, -1, port))


@pytest.fixture
async def client(udp):
    transports = []

    async def client(host):
        transport, protocol = await asyncio.get_running_loop().create_datagram_endpoint(
            Client, remote_addr=(host, udp.port)
        )
        transports.append(transport)
        return protocol

    yield client
    for transport in transports:
        transport.close()


@pytest.mark.parametrize(
    ("host", "family", "address"), [("127.0.0.1", V4, bytes([127, 0, 0, 1])), ("::1", V6, bytes(15) + b"\x01")]
)
async def test_udp_response_lists_only_peers_of_the_same_address_family(client, host, family, address):
    first, second = await client(host), await client(host)
    other = await client("::1" if family == V4 else "127.0.0.1")
    await other.announce(await other.connect(), 1003)
    await first.announce(await first.connect(), 1001)
    answer = await second.announce(await second.connect(), 1002)
    assert answer[:8] == b"\0\0\0\1tran"
    assert unpack(">III", answer[8:20]) == (1800, 3, 0)
    assert split(answer[20:], family) == [address + (1001).to_bytes(2)]


async def test_connection_id_is_valid_for_two_minutes_from_any_port_of_its_address(client, clock):
    first, second = await client("127.0.0.1"), await client("127.0.0.1")
    connection_id = await first.connect()
    clock.advance(119.0)
    assert (await second.announce(connection_id, 1001))[3] == 1
    clock.advance(2.0)
    assert await second.announce(connection_id, 1001) == b"\0\0\0\3tranreconnect"
    assert (await second.announce(await second.connect(), 1001))[3] == 1


async def test_malformed_udp_packets_are_ignored(udp, client):
    peer = await client("127.0.0.1")
    for packet in (b"", b"x", bytes(1400), b"\xff" * 65_507):
        peer.transport.sendto(packet)
    connection_id = await peer.connect()
    assert len(connection_id) == 8
    assert peer.packets.empty()


async def test_udp_server_keeps_serving_after_an_internal_error(udp, client, announce_handler, capfd):
    def fail(announce):
        raise RuntimeError("a fault")

    peer = await client("127.0.0.1")
    connection_id = await peer.connect()
    original, announce_handler.numwant = announce_handler.numwant, fail
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(0.2):
            await peer.announce(connection_id, 1001)
    announce_handler.numwant = original
    assert (await peer.announce(connection_id, 1001))[3] == 1


async def test_unsendable_udp_response_is_dropped_and_counted(udp, client):
    peer = await client("127.0.0.1")
    answer, udp.handler.handle = udp.handler.handle, lambda packet, address, now: bytes(70_000)
    peer.transport.sendto(pack(">QI4s", 0x41727101980, 0, b"lost"))
    await eventually(lambda: udp.handler.counters.ignored)
    udp.handler.handle = answer
    assert len(await peer.connect()) == 8
    assert peer.packets.empty()


async def test_burst_of_udp_requests_is_answered_completely(client):
    peer = await client("127.0.0.1")
    for number in range(150):
        peer.transport.sendto(pack(">QII", 0x41727101980, 0, number))
    answers = [await asyncio.wait_for(peer.packets.get(), 30) for _ in range(150)]
    assert [unpack(">II", answer[:8]) for answer in answers] == [(0, number) for number in range(150)]


async def test_udp_server_start_fails_when_the_port_is_in_use(udp, clock):
    with pytest.raises(AddressError, match="UDP announces"):
        await UdpServer(udp.handler, clock).start(Address("::", udp.port))


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"])
async def test_listener_on_localhost_answers_on_both_of_its_addresses(udp, client, host):
    udp.stop()
    udp.port = await udp.start(Address(host, 0))
    for each in ("127.0.0.1", "::1"):
        peer = await client(each)
        assert (await peer.announce(await peer.connect(), 1001))[3] == 1
