"""A gRPC call that takes long lets other tasks run."""

import asyncio
from types import SimpleNamespace

from forebay.announcer import servicer
from forebay.announcer.frontends.grpc_handler import GrpcHandler
from forebay.pb.announcer.v1 import announcer_pb2 as pb
from support.announcer.swarms import NOW, make_announce_handler
from support.common.fake_clock import FakeClock

CALLER = bytes([203, 0, 113, 1])


def announce(torrent, peer):
    return pb.ClientAnnounce(info_hash=b"%020d" % torrent, peer_id=b"%020d" % peer, port=1000 + peer, left=1)


async def with_turns(call):
    """Return the result of a call, and the number of times that it let other tasks run."""
    work, turns = asyncio.ensure_future(call), -1
    while not work.done():
        await asyncio.sleep(0)
        turns += 1
    return work.result(), turns


async def test_slow_batch_of_announces_is_answered_in_order_and_in_turns(monkeypatch):
    monkeypatch.setattr("forebay.common.turns.TURN_SECONDS", 0)
    handler = GrpcHandler(make_announce_handler())

    answers, turns = await with_turns(handler.announce_all([announce(1, peer) for peer in range(10)], CALLER, NOW))

    assert [answer.incomplete for answer in answers] == list(range(1, 11))
    assert turns >= 4


async def test_listing_searches_many_swarms_in_turns(monkeypatch):
    monkeypatch.setattr(servicer, "HASHES_PER_TURN", 10)
    handler, listing = make_announce_handler(), servicer.AnnouncerServicer(FakeClock())
    await GrpcHandler(handler).announce_all([announce(number * 37 % 50, 1) for number in range(50)], CALLER, NOW)
    listing.tracker = SimpleNamespace(table=handler.table)
    request = pb.ListSwarmsRequest(page_size=15, page_token=(b"%020d" % 4).hex())

    page, turns = await with_turns(listing.ListSwarms(request, None))

    assert [int(swarm.info_hash) for swarm in page.swarms] == list(range(5, 20))
    assert turns == 4
