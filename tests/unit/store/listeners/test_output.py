"""The order and the memory of a connection's output."""

from random import Random

import pytest

from forebay.store.broker.payloads import Payloads
from forebay.store.listeners.output import Output


class FakeTransport:
    """Its buffer is full after every write."""

    def __init__(self, payloads):
        self.output, self.data, self.closed = Output(self, payloads), b"", False

    def write(self, data):
        self.data += data
        self.output.writable = False

    def drain(self):
        self.output.writable = True
        self.output.flush()

    def close(self):
        self.closed = True

    def is_closing(self):
        return self.closed

    def get_write_buffer_size(self):
        return 0


@pytest.mark.parametrize("seed", range(10))
def test_everything_is_written_in_order_before_the_close(seed):
    random, transport = Random(seed), FakeTransport(Payloads())
    parts = [random.randbytes(random.randrange(1, 10)) for _ in range(50)]
    for part in parts:
        if len(part) > 4:
            transport.output.write_payload(part, 3)
        else:
            transport.output.write(part)
        for _ in range(random.randrange(4)):
            transport.drain()
    transport.output.close()
    for _ in range(200):
        transport.drain()
    assert (transport.data, transport.closed, transport.output.buffered_bytes) == (b"".join(parts), True, 0)


def test_equal_payloads_count_once_among_their_remaining_readers():
    payloads = Payloads()
    transports = [FakeTransport(payloads) for _ in range(3)]
    for each in transports:
        each.output.write_payload(bytes(600), 300)
    assert [each.output.buffered_bytes for each in transports] == [200, 200, 200]
    transports[0].drain()
    transports[1].output.discard()
    assert [each.output.buffered_bytes for each in transports] == [0, 0, 600]
