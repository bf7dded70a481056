import asyncio
import socket

import pytest

from bench.programs import program

pytestmark = pytest.mark.slow

COUNT = 200


def bound_socket():
    sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    sock.bind(("127.0.0.1", 0))
    sock.setblocking(False)
    return sock


async def test_relay_drops_datagrams_in_both_directions_once_loss_is_enabled():
    loop = asyncio.get_running_loop()
    with bound_socket() as server, bound_socket() as client:
        async with program("bench.udp_relay", server.getsockname()[1], 0.5) as relay:
            relay_address = ("127.0.0.1", (await relay.read_report())["port"])
            for number in range(COUNT):
                await loop.sock_sendto(client, b"%d" % number, relay_address)
            before = [await loop.sock_recvfrom(server, 100) for _ in range(COUNT)]
            assert [data for data, _ in before] == [b"%d" % number for number in range(COUNT)]
            back = before[0][1]
            await loop.sock_sendto(server, b"back", back)
            assert (await loop.sock_recvfrom(client, 100))[0] == b"back"

            relay.resume()
            readers = [asyncio.create_task(count_until(loop, each, b"last")) for each in (server, client)]
            sent = 0
            while not all(task.done() for task in readers):
                sent += COUNT
                for _ in range(COUNT):
                    await loop.sock_sendto(client, b"more", relay_address)
                    await loop.sock_sendto(server, b"more", back)
                await loop.sock_sendto(client, b"last", relay_address)
                await loop.sock_sendto(server, b"last", back)
                await asyncio.sleep(0)
            relay.resume()
            counts = await relay.read_report()
    assert counts["lost"] + counts["passed"] > sent
    for task in readers:
        assert await task < sent


async def count_until(loop, sock, last):
    """Count the datagrams received before `last`."""
    count = 0
    while (await loop.sock_recv(sock, 100)) != last:
        count += 1
    return count
