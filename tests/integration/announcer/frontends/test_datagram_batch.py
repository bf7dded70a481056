"""Batches of UDP packets on real sockets."""

import select
import socket
from contextlib import ExitStack

import pytest

from forebay.announcer.frontends.datagram_batch import MAX_PACKET_BYTES, MAX_PACKETS, DatagramBatch

pytestmark = pytest.mark.slow


class BatchServer:
    """A server's batch, and clients that each have an address of their own."""

    def __init__(self, stack, host):
        self.stack, self.is_wildcard = stack, host != "127.0.0.1"
        family = socket.AF_INET6 if ":" in host else socket.AF_INET
        self.socket = stack.enter_context(socket.socket(family, socket.SOCK_DGRAM))
        self.socket.setblocking(False)
        self.batch = DatagramBatch(self.socket, host)
        self.socket.bind((host, 0))

    def send_request(self, number, packet=b"?"):
        """Send from a connected socket, which accepts packets only from the request's destination."""
        client = self.stack.enter_context(socket.socket(type=socket.SOCK_DGRAM))
        client.settimeout(30)
        client.bind((f"127.0.1.{number}", 0))
        client.connect((f"127.0.2.{number}" if self.is_wildcard else "127.0.0.1", self.socket.getsockname()[1]))
        client.send(packet)
        assert select.select([self.socket], [], [], 30)[0]
        return client


@pytest.fixture(params=["127.0.0.1", "0.0.0.0", pytest.param("::", marks=pytest.mark.slow)])
def server(request):
    with ExitStack() as stack:
        yield BatchServer(stack, request.param)


def test_each_client_gets_its_response_from_the_request_destination_address(server):
    numbers = range(1, MAX_PACKETS + 3)
    clients = [server.send_request(number, b"?" * number) for number in numbers]
    received = []
    while packets := server.batch.receive():
        received += packets
        assert server.batch.respond([address for _, address in packets]) == 0
    assert received == [(b"?" * number, bytes([127, 0, 1, number])) for number in numbers]
    assert [client.recv(100) for client in clients] == [address for _, address in received]


def test_a_short_response_does_not_truncate_the_next_request(server):
    server.send_request(1)
    server.batch.receive()
    server.batch.respond([b"!"])
    server.send_request(2, bytes(MAX_PACKET_BYTES + 1))
    assert server.batch.receive() == [(bytes(MAX_PACKET_BYTES), bytes([127, 0, 1, 2]))]


def test_skipped_oversized_and_deferred_responses_do_not_disturb_the_others(server):
    first, deferred, oversized, last = (server.send_request(number) for number in (1, 2, 3, 4))
    server.batch.receive()
    return_path = server.batch.return_path(1)
    assert server.batch.respond([b"first", None, bytes(MAX_PACKET_BYTES + 1), b"last"]) == 1
    server.send_request(5)
    server.batch.receive()
    assert server.batch.respond_later(return_path, b"later") == 0
    assert [client.recv(100) for client in (first, deferred, last)] == [b"first", b"later", b"last"]
    assert not select.select([first, deferred, oversized, last], [], [], 0)[0]


def test_a_response_that_the_kernel_refuses_is_counted(server):
    server.send_request(1)
    server.send_request(2)
    server.batch.receive()
    server.socket.close()
    assert server.batch.respond([b"a", b"b"]) == 2
