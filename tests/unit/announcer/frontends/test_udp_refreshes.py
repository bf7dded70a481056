"""The batch path for repeated UDP announces gives the results of the general path."""

from random import Random
from struct import pack

import pytest

from forebay.announcer.access import AccessList, AccessMode
from forebay.announcer.frontends.udp_handler import UdpHandler
from forebay.announcer.swarms.upstream_peer_cache import CacheGeneration
from forebay.announcer.wire.connection_id import ConnectionIds
from support.announcer.swarms import NOW, make_announce_handler

TORRENTS = [bytes([number]) * 20 for number in range(3)]


def random_packet(random, ids):
    peer, address = random.randrange(5), random.choice([bytes([10, 0, 0, 1]), b"\x20" * 16])

    def usually(value, *others):
        return value if random.random() < 0.93 else random.choice(others)

    head = usually(ids.make(address, NOW), bytes(8)) + pack(">I", usually(1, 2, 9)) + random.randbytes(4)
    left, event, key, port = (
        usually(peer % 2, 0, 7),
        usually(0, 1, 2, 3, 4, 9),
        usually(peer, 77),
        usually(1000 + peer, 0, 9),
    )
    numbers = pack(">QQQIIIiH", 0, left, 0, event, 0, key, random.choice([-1, 0, 1, 3, 500]), port)
    options = usually(b"", b"\2\2/a", b"\2\7", b"\0viaABCD")
    return head + random.choice(TORRENTS) + bytes([peer]) * 20 + numbers + options, address


def comparable(response, address):
    """Peers are selected at random, so only their number has to be equal, and the set if none is left out."""
    width = len(address) + 2
    peers = sorted(response[at : at + width] for at in range(20, len(response or b""), width))
    return response and (response[:20], len(response), peers if len(peers) not in (1, 3) else None)


@pytest.mark.slow
def test_batches_are_answered_and_recorded_like_single_packets():
    random, ids, handlers, answered = (
        Random(1),
        ConnectionIds(bytes(32)),
        (make_announce_handler(), make_announce_handler()),
        0,
    )
    single, batched = (UdpHandler(each, ids) for each in handlers)
    for turn in range(400):
        now, packets = NOW + turn / 10, [random_packet(random, ids) for _ in range(6)]
        for handler in handlers if turn == 200 else ():
            handler.table.add_upstream_peers(TORRENTS[0], CacheGeneration(b"abcdef", b"", 9, 9), now)
            handler.access = AccessList(AccessMode.DENY, TORRENTS[2:])
        for response, (packet, address) in zip(batched.handle_refreshes(packets, now), packets, strict=True):
            answered += response is not None
            expected = comparable(single.handle(packet, address, now), address)
            assert comparable(response or batched.handle(packet, address, now), address) == expected
        assert [handlers[0].table.record(each) for each in TORRENTS] == [
            handlers[1].table.record(each) for each in TORRENTS
        ]
    assert single.counters == batched.counters
    assert answered > 300


def test_an_announce_that_is_due_for_forwarding_takes_the_general_path():
    ids, handler, address = ConnectionIds(bytes(32)), make_announce_handler(), bytes([10, 0, 0, 1])
    udp = UdpHandler(handler, ids)
    packet = ids.make(address, NOW) + pack(">II", 1, 0) + bytes(40) + pack(">QQQIIIiH", 0, 0, 0, 0, 0, 0, -1, 1000)
    assert udp.handle(packet, address, NOW) == udp.handle_refreshes([(packet, address)], NOW)[0]
    handler.is_due = lambda *_: True
    assert udp.handle_refreshes([(packet, address)], NOW) == [None]
