"""Barriers on a multicast conduit."""

from threading import RLock

from forebay.protocols.conduit.reliability.barrier import Barrier
from forebay.protocols.conduit.reliability.item_encoder import SampleEncoder
from forebay.protocols.conduit.reliability.settings import ConduitSettings
from forebay.protocols.conduit.reliability.transmit import Link, TransmitConduit
from forebay.protocols.conduit.reliability.writer import ConduitWriter
from forebay.protocols.congestion import CongestionController


def test_barrier_does_not_wait_for_a_new_session_to_ack_old_fragments():
    settings = ConduitSettings(window_samples=8)
    conduit = TransmitConduit(0, settings, 0, Link(CongestionController(settings.mtu), RLock()), 1 << 20)
    writer = ConduitWriter(conduit)
    conduit.join(0, 1 << 20)
    writer.write(SampleEncoder(1, reliable=True), [bytes(200_000)], 0.0, large=True)
    barrier = Barrier([writer])
    assert not barrier.passed()
    writer.leave(0)
    conduit.join(0, 1 << 20)
    assert barrier.passed()
