"""UDP sockets."""

from contextlib import closing

import pytest

from forebay.protocols.conduit.transport.udp import READ_BATCH, open_unicast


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
