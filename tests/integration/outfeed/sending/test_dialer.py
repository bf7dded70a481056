"""The dialer applies the network settings, tested over loopback."""

import asyncio
import socket

import pytest

from forebay.outfeed.sending.dialer import SO_MAX_PACING_RATE, NetworkSettings, dial
from support.common.servers import stop_server

pytestmark = pytest.mark.slow


@pytest.fixture
async def listener():
    """Yield a listening loopback port and a queue of accepted connections."""
    accepted = asyncio.Queue()

    async def serve(reader, writer):
        accepted.put_nowait(writer)

    def close_all():
        while not accepted.empty():
            accepted.get_nowait().close()

    server = await asyncio.start_server(serve, "127.0.0.1", 0)
    yield server.sockets[0].getsockname()[1], accepted
    await stop_server(server, close_all)


async def test_dial_binds_to_the_configured_source_address(listener):
    port, accepted = listener
    with await dial("127.0.0.1", port, NetworkSettings(("127.0.0.9", "::1"))):
        peer = await accepted.get()
        assert peer.get_extra_info("peername")[0] == "127.0.0.9"
        peer.close()


async def test_dial_fails_when_the_source_address_is_not_local(listener):
    port, _ = listener
    with pytest.raises(OSError, match="Cannot assign"):
        await dial("127.0.0.1", port, NetworkSettings(("192.0.2.1",)))


async def test_dial_uses_only_the_configured_address_family(listener):
    port, _ = listener
    with pytest.raises(OSError, match=r"family|not known|No address"):
        await dial("127.0.0.1", port, NetworkSettings(family=socket.AF_INET6))
    with await dial("localhost", port, NetworkSettings(family=socket.AF_INET)) as connection:
        assert connection.family == socket.AF_INET


async def test_dial_sets_pacing_rate_send_buffer_and_congestion_control(listener):
    port, _ = listener
    settings = NetworkSettings(pacing_rate=5_000_000, congestion_control="reno", send_buffer=65_536)
    with await dial("127.0.0.1", port, settings) as connection:
        pacing = connection.getsockopt(socket.SOL_SOCKET, SO_MAX_PACING_RATE, 8)
        assert int.from_bytes(pacing, "little") == 5_000_000
        assert connection.getsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF) >= 65_536
        algorithm = connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, 16)
        assert algorithm.rstrip(b"\0") == b"reno"


@pytest.mark.parametrize(
    ("address", "level", "option"),
    [("127.0.0.1", socket.IPPROTO_IP, socket.IP_TOS), ("::1", socket.IPPROTO_IPV6, socket.IPV6_TCLASS)],
    ids=["IPv4", "IPv6"],
)
async def test_dial_sets_the_configured_dscp_on_the_socket(address, level, option):
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    with (
        socket.create_server((address, 0), family=family) as server,
        await dial(address, server.getsockname()[1], NetworkSettings(dscp=8)) as connection,
    ):
        assert connection.getsockopt(level, option) == 8 << 2


async def test_dial_fails_for_an_unavailable_congestion_control_algorithm(listener):
    port, _ = listener
    with pytest.raises(OSError, match="algorithm mystery is unavailable or not permitted"):
        await dial("127.0.0.1", port, NetworkSettings(congestion_control="mystery"))


async def test_dial_tries_the_next_address_after_a_refused_connection(listener, monkeypatch):
    port, _ = listener
    loop = asyncio.get_running_loop()
    found = await loop.getaddrinfo("127.0.0.1", port, type=socket.SOCK_STREAM)
    refusing = [(*found[0][:4], ("127.0.0.1", 1))]

    async def look_up(*arguments, **options):
        return refusing + found

    monkeypatch.setattr(loop, "getaddrinfo", look_up)
    with await dial("two.example", port, NetworkSettings()) as connection:
        assert connection.getpeername() == ("127.0.0.1", port)


async def test_dial_resolves_the_host_name_for_every_connection(monkeypatch):
    loop = asyncio.get_running_loop()
    with socket.create_server(("127.0.0.1", 0)) as old, socket.create_server(("127.0.0.2", 0)) as new:
        answers = [server.getsockname() for server in (old, new)]

        async def look_up(*arguments, **options):
            return [(socket.AF_INET, socket.SOCK_STREAM, 0, "", answers.pop(0))]

        monkeypatch.setattr(loop, "getaddrinfo", look_up)
        for server in (old, new):
            with await dial("moved.example", 119, NetworkSettings()) as connection:
                assert connection.getpeername() == server.getsockname()


@pytest.mark.usefixtures("no_names")
async def test_dial_fails_for_an_unresolvable_host_name():
    with pytest.raises(OSError, match=r"."):
        await dial("host.invalid", 119, NetworkSettings())
