"""UDP sockets."""

import errno
import socket
import sys
from contextlib import closing

import pytest

from forebay.protocols.conduit.transport.udp import READ_BATCH, UDP_SEGMENT, UdpSocket, open_unicast

SIZES = [1200] * 56 + [700] + [10] * 66 + [0] * 2
"""More bytes, and then more datagrams, than one system call can take."""
BURST = [bytes([index]) * size for index, size in enumerate(SIZES)]
needs_segments = pytest.mark.skipif(sys.platform != "linux", reason="only Linux has UDP_SEGMENT")


class FakeKernelSocket(socket.socket):
    """A real socket that counts its calls of `sendmsg`, and pretends that the kernel lacks or refuses segments."""

    knows_segments = True
    refusal = 0
    calls = 0

    def getsockopt(self, level, option, *rest):
        if (level, option) == (socket.IPPROTO_UDP, UDP_SEGMENT) and not self.knows_segments:
            raise OSError(errno.ENOPROTOOPT, "unknown option")
        return super().getsockopt(level, option, *rest)

    def sendmsg(self, *arguments):
        self.calls += 1
        if self.refusal:
            raise OSError(self.refusal, "refused")
        return super().sendmsg(*arguments)


def send_burst(**kernel):
    """Check that a burst arrives as it was sent, and return the number of calls of `sendmsg`."""
    with FakeKernelSocket(type=socket.SOCK_DGRAM) as sock, closing(open_unicast("127.0.0.1", 0, 1 << 20)) as other:
        vars(sock).update(kernel)
        sock.bind(("127.0.0.1", 0))
        one = UdpSocket(sock)
        one.send_all(BURST, other.address)
        assert (other.read(), one.lost) == ([(datagram, one.address) for datagram in BURST], 0)
        return sock.calls


@pytest.fixture
def pair():
    one, other = (open_unicast("127.0.0.1", 0, 1 << 20) for _ in range(2))
    with closing(one), closing(other):
        yield one, other


def test_read_returns_all_pending_datagrams(pair):
    one, other = pair
    datagrams = [bytes([index]) for index in range(50)]
    for datagram in datagrams:
        one.send(datagram, other.address)
    assert other.read() == [(datagram, one.address) for datagram in datagrams]
    assert other.read() == []


def test_read_returns_at_most_one_batch_of_datagrams(pair):
    one, other = pair
    for _ in range(READ_BATCH + 1):
        one.send(b"", other.address)
    assert len(other.read()) == READ_BATCH
    assert len(other.read()) == 1


def test_datagram_rejected_by_the_kernel_is_counted_as_lost(pair):
    one, other = pair
    one.send(bytes(70_000), other.address)
    assert one.lost == 1
    assert other.read() == []


@needs_segments
def test_datagrams_of_one_size_share_system_calls():
    assert send_burst() == 4


@pytest.mark.parametrize("refusal", [errno.EIO, errno.EINVAL, errno.EMSGSIZE], ids=errno.errorcode.get)
def test_datagrams_leave_singly_if_the_kernel_refuses_segments(refusal):
    send_burst(refusal=refusal)


def test_segments_are_not_offered_to_a_kernel_that_would_ignore_their_size():
    assert send_burst(knows_segments=False) == 0


def test_segments_are_not_offered_on_other_systems(monkeypatch):
    monkeypatch.setattr(sys, "platform", "darwin")
    assert send_burst() == 0


@needs_segments
def test_segments_come_from_the_address_that_the_peer_has_contacted(pair):
    device = pair[0]
    with closing(open_unicast("0.0.0.0", 0, 1 << 20)) as gateway:
        contacted = "127.0.0.2", gateway.address[1]
        device.send(b"call", contacted)
        gateway.read()
        gateway.send_all([b"one", b"two"], device.address)
        assert device.read() == [(b"one", contacted), (b"two", contacted)]
