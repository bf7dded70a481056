from math import inf

import pytest

from forebay.protocols.conduit.reliability.packer import Packer, with_ack_request
from forebay.protocols.conduit.wire import header
from forebay.protocols.conduit.wire.decoder import decode
from forebay.protocols.conduit.wire.encoder import encode
from forebay.protocols.conduit.wire.messages import Data, Fragment
from forebay.protocols.conduit.wire.samples import encode_samples

BUDGET = 0.01


def samples(count, *, size=4):
    return encode_samples(0, 127, 1, [b"x" * size] * count, reliable=False)


def make_packer(*, marker=b"", mtu=50, budget=BUDGET):
    return Packer(marker, mtu, budget)


def contents(datagram):
    messages, malformed = decode(datagram, 14)
    assert malformed is None
    return [(message.conduit, message.number, message.s) for message in messages]


def test_small_samples_are_packed_into_one_datagram():
    batcher = make_packer()
    batcher.add(samples(3), 1.0)
    assert batcher.full == []
    batcher.close()
    assert contents(batcher.full[0]) == [(0, 0, False), (0, 1, False), (0, 2, False)]


def test_latency_budget_starts_with_the_first_sample_of_a_datagram():
    batcher = make_packer()
    assert batcher.due == inf
    batcher.add(samples(1), 1.0)
    batcher.add(samples(1), 1.005)
    assert batcher.due == 1.0 + BUDGET
    batcher.close()
    assert batcher.due == inf


def test_zero_latency_budget_closes_the_datagram_immediately():
    batcher = make_packer(budget=0.0)
    batcher.add(samples(3), 1.0)
    assert len(batcher.full) == 1
    assert batcher.empty is False


def test_infinite_latency_budget_holds_a_datagram_until_it_is_full():
    batcher = make_packer(budget=inf)
    batcher.add(samples(3), 1.0)
    assert batcher.due == inf
    assert batcher.full == []
    batcher.add(samples(5), 1.0)
    assert len(batcher.full) == 1


def test_a_datagram_is_as_large_as_the_mtu_allows():
    batcher = make_packer(mtu=24)
    batcher.add(samples(7), 1.0)
    batcher.close()
    assert [len(contents(datagram)) for datagram in batcher.full] == [3, 3, 1]
    assert max(map(len, batcher.full)) == 24


def test_every_datagram_begins_with_the_marker_of_its_conduit():
    batcher = make_packer(marker=b"\xb3", mtu=24)
    batcher.add(samples(5), 1.0)
    batcher.close()
    assert [[conduit for conduit, _, _ in contents(datagram)] for datagram in batcher.full] == [[2, 2], [2, 2], [2]]


def test_closing_an_empty_packer_produces_no_datagram():
    batcher = make_packer()
    batcher.close()
    assert batcher.empty


def test_ack_request_leaves_a_message_without_an_s_flag_unchanged():
    message = bytes((header.MIGRATE, 1, 2))
    assert with_ack_request(message) == message


@pytest.mark.parametrize("base", [5, 300, 1 << 27], ids=str)
def test_ack_request_on_a_fragment_sets_the_flag_of_the_inner_message(base):
    out = bytearray()
    encode(out, Fragment(base, 200, Data(0, True, False, base, 1, None, b"x")))
    (message,), malformed = decode(with_ack_request(bytes(out)), 28)
    assert malformed is None
    assert message == Fragment(base, 200, Data(0, True, True, base, 1, None, b"x"))
