from math import inf
from random import Random

import pytest

from forebay.protocols.conduit.reliability.item_encoder import SampleEncoder
from forebay.protocols.conduit.reliability.settings import ConduitSettings
from forebay.protocols.conduit.reliability.transmit_manager import TransmitManager
from forebay.protocols.conduit.session.peer import Peer
from forebay.protocols.conduit.session.settings import SessionSettings
from forebay.protocols.conduit.settings import NodeSettings
from forebay.protocols.conduit.wire.messages import AckNack

CONDUIT = ConduitSettings(window_samples=2, latency_budget=1.0, synch_interval=5.0)
ENCODER = SampleEncoder(9, reliable=True)
PEERS = 3


class TransmitHarness:
    """A TransmitManager and its peers."""

    def __init__(self):
        settings = NodeSettings(SessionSettings(b"own"), multicast=(CONDUIT,), unicast=CONDUIT)
        self.transmission = TransmitManager(settings, Random(1))
        self.peers = [Peer(index, f"peer-{index}", 0) for index in range(PEERS)]
        for peer in self.peers:
            self.transmission.join(peer)
        self.housekeep(0.0)

    def writer(self, peer):
        return self.transmission.find(-peer - 1)

    def write(self, peer, count, now):
        return self.transmission.use(self.writer(peer)).write(ENCODER, [b"sample"] * count, now, large=False)

    def acknowledge(self, peer, now):
        """Acknowledge everything sent to a peer."""
        sent = self.writer(peer).conduit.window.sent & 0x3FFF
        return self.transmission.acknowledge(self.peers[peer], AckNack(1, sent, None), now)

    def housekeep(self, now):
        return [each.peer for each in self.transmission.housekeep(now)]


@pytest.fixture
def harness():
    return TransmitHarness()


def test_idle_manager_has_no_timer_and_no_busy_conduits(harness):
    assert harness.transmission.due() == inf
    assert harness.transmission.busy() == []


def test_housekeeping_flushes_only_the_conduits_that_are_due(harness):
    harness.write(1, 1, 10.0)
    assert harness.transmission.due() == 11.0
    harness.write(2, 1, 10.5)
    assert harness.transmission.due() == 11.0
    assert harness.housekeep(11.0) == [1]
    assert harness.transmission.due() == 11.5
    assert harness.housekeep(11.5) == [2]


def test_fully_acknowledged_conduit_is_no_longer_scheduled(harness):
    harness.write(1, 1, 10.0)
    harness.housekeep(11.0)
    assert harness.transmission.due() == pytest.approx(12.0)
    harness.acknowledge(1, 12.0)
    assert harness.transmission.due() == inf
    assert harness.housekeep(12.0) == []
    assert harness.transmission.busy() == []


def test_unacknowledged_samples_are_counted_for_each_peer_until_it_acknowledges_them(harness):
    harness.write(1, 2, 10.0)
    harness.write(2, 1, 10.0)
    harness.housekeep(11.0)
    assert [harness.transmission.unacknowledged_by(peer) for peer in harness.peers] == [0, 2, 1]
    harness.acknowledge(1, 11.5)
    assert [harness.transmission.unacknowledged_by(peer) for peer in harness.peers] == [0, 0, 1]


def test_acknowledgement_resumes_blocked_writes(harness):
    write = harness.write(1, 3, 10.0)
    assert write.pending == 1
    harness.housekeep(10.0)
    assert harness.transmission.due() > 10.0
    harness.acknowledge(1, 10.5)
    assert harness.transmission.due() == -inf
    harness.housekeep(10.5)
    assert write.pending == 0
    assert harness.transmission.due() == 11.5


def test_conduit_of_a_departed_peer_is_no_longer_scheduled(harness):
    harness.write(1, 1, 10.0)
    removed = harness.writer(1)
    harness.transmission.leave(harness.peers[1], 10.0)
    harness.transmission.use(removed)
    harness.housekeep(10.0)
    assert harness.transmission.due() == inf
    assert removed not in harness.transmission.busy()
