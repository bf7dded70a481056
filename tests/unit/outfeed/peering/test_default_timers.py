"""A failing peer, with the default timers of a Peerfeed."""

from unittest.mock import Mock

import pytest

from forebay.api.v1alpha1 import PeerfeedSpec
from forebay.outfeed.peering.connection_pool import ConnectionPool
from forebay.outfeed.peering.peer_degradations import connection_failure
from forebay.outfeed.peering.peer_options import _reconnect
from support.common.fake_clock import FakeClock
from support.outfeed.connection_pools import RecordingSource, settings


async def test_peer_is_reported_after_ten_seconds_and_retried_every_five_minutes(fake_connections):
    clock, reconnect = FakeClock(), _reconnect(PeerfeedSpec.model_construct())
    pool = ConnectionPool("peer", RecordingSource(), settings(reconnect=reconnect), clock)

    def fail():
        pool.connect_if_needed()
        fake_connections.last.end("cannot connect")

    fail()
    clock.advance(9.5)
    assert connection_failure(Mock(pool=pool)) is None
    clock.advance(0.5)
    assert connection_failure(Mock(pool=pool)).reason == "NotReached"
    for _ in range(12):
        clock.advance(400)
        fail()
    assert pool.next_try_in == pytest.approx(300, rel=reconnect.jitter)
