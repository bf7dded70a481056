"""Replays datagrams captured from zhe's C program, and checks that the node sends the same bytes as zhe."""

from random import Random

import pytest

from forebay.protocols.conduit.node import Node
from forebay.protocols.conduit.participant import Participant
from forebay.protocols.conduit.reliability.publisher import PublisherSettings
from forebay.protocols.conduit.reliability.settings import ConduitSettings
from forebay.protocols.conduit.session.settings import SessionSettings
from forebay.protocols.conduit.settings import NodeSettings
from forebay.protocols.conduit.wire.messages import ResultStatus
from support.conduit.simulated_network import GROUP, Recorder

PUBLISHER = "ded2e47b41154fe0c4a6bd5c441159db"
SUBSCRIBER = "2556d286b9d13a22369e99e67e750332"
LOCATOR = b"udp/239.255.0.1:7447".hex()
SCOUT = "0105"
HELLO = f"02040114{LOCATOR}"
OPEN = f"230110{PUBLISHER}320114{LOCATOR}010c020203"
ACCEPT = f"2410{PUBLISHER}10{SUBSCRIBER}32010c020203"


class ZeroRandom(Random):
    """Makes sequence numbers start at 0, as in the C program."""

    def getrandbits(self, bits: int) -> int:
        return 0


class Wire:
    """A node whose peer is simulated by the test."""

    def __init__(self, peer_id):
        session = SessionSettings(
            bytes.fromhex(peer_id), locators=("udp/239.255.0.1:7447",), extended=False, scout_count=1
        )
        conduit = ConduitSettings(latency_budget=0.0)
        self.now = 0.0
        self.recorder = Recorder()
        settings = NodeSettings(session, multicast=(conduit, conduit), unicast=conduit, group=GROUP)
        self.node = Node(settings, ZeroRandom(), self.recorder)
        self.sent = []
        self.settle()

    def settle(self):
        while self.node.wake_at <= self.now:
            self.node.housekeep(self.now)
        self.sent += self.node.outgoing()

    def feed(self, datagram):
        self.sent += self.node.receive(bytes.fromhex(datagram), "peer", self.now)
        self.settle()
        return self.take()

    def wait(self, seconds):
        self.now += seconds
        self.settle()
        return self.take()

    def take(self):
        sent, self.sent = self.sent, []
        return [(each.address, each.datagram.hex()) for each in sent]


@pytest.fixture
def publisher():
    """Return a node that has completed the captured handshake as the publisher."""
    wire = Wire(PUBLISHER)
    assert wire.take() == [(GROUP, SCOUT)]
    assert wire.feed(HELLO) == [("peer", OPEN)]
    wire.feed(ACCEPT)
    return wire


def subscribed(wire):
    wire.feed("b3460001030201")
    wire.feed("b3ee0101")
    wire.feed("b3660001030201")
    number = wire.node.publish(PublisherSettings(1), wire.now)
    # Both ends have acknowledged what was sent so far.
    for acknowledged in ("0f00", "930f00", "b30f01"):
        wire.feed(acknowledged)
    return number


def test_captured_handshake_establishes_a_session(publisher):
    assert publisher.recorder.changes == ["connected"]


def test_new_session_is_sent_a_synch_for_each_conduit():
    wire = Wire(PUBLISHER)
    wire.feed(HELLO)
    wire.take()
    assert wire.feed(ACCEPT) == [("peer", "ee0000"), ("peer", "93ee0000"), ("peer", "b3ee0000")]


def test_declaration_before_its_synch_is_ignored_then_nacked_then_acked(publisher):
    assert publisher.feed("b3460001030201") == []
    assert publisher.feed("b3ee0101") == [("peer", "b32f0000")]
    assert publisher.feed("b3660001030201") == [("peer", "b30f01")]
    assert publisher.node.declarations.subscribers(1)


def test_sample_is_retransmitted_when_its_synch_is_answered_with_a_nack(publisher):
    number = subscribed(publisher)
    publisher.node.write(number, [bytes.fromhex("0135")], publisher.now)
    publisher.settle()
    assert publisher.take() == [(GROUP, "670002020135")]
    # The SYNCH goes to the only lagging peer; the C program sends it to all.
    assert publisher.wait(0.011) == [("peer", "ee0101")]
    assert publisher.feed("2f0000") == [(GROUP, "670002020135")]
    assert publisher.feed("0f01") == []
    assert publisher.node.transmission.writer(0).conduit.window.unacknowledged == 0


def test_session_is_closed_when_the_lease_expires(publisher):
    subscribed(publisher)
    assert ("peer", f"0510{PUBLISHER}00") in publisher.wait(5.001)
    assert publisher.recorder.changes == ["connected", "disconnected"]


@pytest.fixture
def subscriber():
    wire = Wire(SUBSCRIBER)
    wire.take()
    wire.node.subscribe(1, lambda delivery: wire.recorder.spilled[1].extend(delivery.payloads), wire.now)
    return wire


def test_subscriber_sends_the_captured_hello_accept_and_declaration(subscriber):
    assert subscriber.feed(SCOUT) == [("peer", HELLO)]
    sent = subscriber.feed(OPEN)
    assert sent[0] == ("peer", ACCEPT)
    assert ("peer", "b3660001030201") in sent


def test_subscriber_retransmits_its_declaration_on_a_nack(subscriber):
    subscriber.feed(SCOUT)
    subscriber.feed(OPEN)
    assert subscriber.wait(0.011) == [("peer", "b3ee0101")]
    assert subscriber.feed("b32f0000") == [("peer", "b3660001030201")]


def test_subscriber_receives_and_acknowledges_captured_samples(subscriber):
    subscriber.feed(OPEN)
    assert subscriber.feed("670002020135") == []
    assert subscriber.feed("ee0101") == [("peer", "2f0000")]
    assert subscriber.feed("670002020135") == [("peer", "0f01")]
    assert subscriber.feed("670102020136") == [("peer", "0f02")]
    assert subscriber.recorder.spilled[1] == [b"\x015", b"\x016"]


def test_captured_samples_that_arrive_together_are_delivered_and_acknowledged(subscriber):
    subscriber.feed(OPEN)
    subscriber.feed("ee0101")
    datagrams = [(bytes.fromhex(each), "peer") for each in ("670002020135", "670102020136")]
    replies = [each.datagram.hex() for some in subscriber.node.receive_all(datagrams, 0.0) for each in some]
    assert (replies, subscriber.recorder.spilled[1]) == (["0f01", "0f02"], [b"\x015", b"\x016"])


def test_declaration_transaction_is_answered_with_a_result(publisher):
    publisher.feed("b3ee0000")
    sent = publisher.feed("b30600020102022f610607")
    assert ("peer", "b3660001070700") in sent
    assert publisher.node.declarations.routing.names.resources.uri(1) == "/a"


def test_resource_definition_is_proposed_and_then_confirmed(publisher):
    for acknowledged in ("0f00", "930f00", "b30f00"):
        publisher.feed(acknowledged)
    publisher.feed("b3ee0000")
    definition = Participant(publisher.node).declare_resource("/a", publisher.now, rid=1)
    publisher.settle()
    assert ("peer", "b32600020102022f610600") in publisher.take()
    assert definition.status is None
    sent = publisher.feed("b3460001070000")
    assert definition.status is ResultStatus.OK
    assert ("peer", "b34601010102022f61") in sent
