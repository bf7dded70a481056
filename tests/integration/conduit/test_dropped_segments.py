"""A node stops using `UDP_SEGMENT` on a path that drops such bursts. The path is a fake, in the socket's `sendmsg`."""

import socket

import pytest

from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.protocols.conduit.transport.segment_backoff import PROVEN_DATAGRAMS, SegmentBackoff
from forebay.protocols.conduit.transport.udp import UDP_SEGMENT
from integration.conduit.service.waiting import collect

pytestmark = pytest.mark.slow


async def test_transfer_loses_few_datagrams_on_a_path_that_drops_segments(monkeypatch):
    dropped, send = [], socket.socket.sendmsg

    def drop_segments(sock, buffers, ancillary=(), *arguments):
        if any(each[:2] == (socket.IPPROTO_UDP, UDP_SEGMENT) for each in ancillary):
            dropped.extend(buffers)
            return sum(map(len, buffers))
        return send(sock, buffers, ancillary, *arguments)

    monkeypatch.setattr(socket.socket, "sendmsg", drop_segments)
    samples = [b"%-1000d" % number for number in range(1000)]
    async with Node(ConduitNodeSettings(listen="udp/127.0.0.1:0")) as hub:
        subscription = hub.subscribe("/camera")
        peers = ("udp/{}:{}".format(*hub.address),)
        async with Node(ConduitNodeSettings(listen="udp/127.0.0.1:0", peers=peers)) as device:
            await device.publisher("/camera").deliver(samples)
        assert await collect(subscription, len(samples)) == samples
    assert 0 < len(dropped) < len(samples) / 3


def test_pause_grows_while_segments_fail_and_ends_once_they_have_passed():
    backoff, now = SegmentBackoff(), 0
    for pause in (1, 10, 100, 600, 600):
        backoff.record_segments("peer", 10)
        backoff.record_loss("peer", now)
        backoff.record_loss("peer", now)
        now += pause
        assert (backoff.allows("peer", now - 0.1), backoff.allows("peer", now)) == (False, True)
        assert backoff.allows("another peer", now - 0.1)
    backoff.record_segments("peer", PROVEN_DATAGRAMS)
    backoff.record_loss("peer", now)
    assert backoff.allows("peer", now)
