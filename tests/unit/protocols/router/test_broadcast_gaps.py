"""A process counts the broadcasts that a reconnect has lost."""

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint.broadcast_gaps import BroadcastGaps


def receive(gaps, first, **fields):
    return gaps.missed_before(pb.Parcel(first=first, count=1, **fields), "news")


def test_only_the_gap_at_a_reconnect_is_counted():
    gaps = BroadcastGaps()
    assert [receive(gaps, 5), receive(gaps, 10)] == [0, 0]
    gaps.reconnected([])
    assert [receive(gaps, 14), receive(gaps, 20)] == [3, 0]


def test_urgent_broadcast_neither_hides_nor_causes_a_gap_in_a_backlog():
    gaps = BroadcastGaps()
    receive(gaps, 1)
    gaps.reconnected(["slow"])
    gaps.overtook(pb.Parcel(first=5, count=1), "news")
    assert [receive(gaps, first, held_for="slow") for first in (2, 4, 6)] == [0, 1, 0]
    assert (gaps.backlog_ended("slow"), receive(gaps, 7)) == (0, 0)
