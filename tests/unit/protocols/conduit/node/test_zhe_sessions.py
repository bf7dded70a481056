"""Sessions with zhe programs, replayed from the datagrams that the C program sends."""

import pytest

from forebay.protocols.conduit.wire.decoder import decode
from forebay.protocols.conduit.wire.messages import Role
from support.conduit.simulated_network import SimNet
from support.conduit.wan import start

GROUP, LOCATOR = ("239.255.0.1", 7447), "udp/239.255.0.1:7447"
LOCATORS = f"0114{LOCATOR.encode().hex()}"
SCOUT, HELLO, KEEPALIVE, OPEN = "0105", f"0204{LOCATORS}", "1002beef", f"030102beef32{LOCATORS}"
CLIENT_SCOUT, CLIENT_OPEN = "0101", "230102beef32000104010b"
"""The client uses 11-bit sequence numbers."""
RESET = ["Close", "Close", "Hello"]


class ZhePeer:
    """The zhe side of a wire to one node."""

    def __init__(self, **session):
        self.net = SimNet(record_sent=True)
        self.hub = start(self.net, "hub", group=GROUP, session={"peer_id": b"hub", **session})
        self.messages = []

    def send(self, datagram, source="zhe"):
        """Return the names of the messages that the node sends to the program in response."""
        self.hub.sent.clear()
        self.hub.sent += self.hub.node.receive(bytes.fromhex(datagram), source, self.net.now)
        self.net.pump(self.hub)
        return self.received_names(source)

    def received_names(self, address="zhe"):
        self.messages = [
            message for to, datagram, *_ in self.hub.sent if to == address for message in decode(datagram, 14)[0]
        ]
        return [type(message).__name__ for message in self.messages]


@pytest.fixture
def zhe():
    return ZhePeer()


def accept(opener):
    return f"04{len(opener):02x}{opener.hex()}02beef32"


@pytest.mark.parametrize("greeting", [SCOUT, HELLO])
def test_hello_and_open_name_the_multicast_group(zhe, greeting):
    zhe.send(greeting)
    assert zhe.messages[-1].locators == (LOCATOR,)


def test_zhe_scout_is_answered_with_close_to_reset_any_stale_session(zhe):
    assert zhe.send(SCOUT + KEEPALIVE) == RESET
    assert zhe.send(OPEN)[0] == "Accept"
    assert zhe.hub.peers == {b"\xbe\xef"}


@pytest.mark.parametrize("opener", [b"hub", b"the former ID"])
def test_an_accept_within_an_old_session_is_not_trusted(zhe, opener):
    assert zhe.send(KEEPALIVE) == ["Open"]
    assert zhe.send(accept(opener)) == RESET
    assert not zhe.hub.peers
    zhe.send(OPEN)
    (peer,) = zhe.hub.node.sessions.peers
    assert (peer.connected, peer.client, peer.in_group) == (True, False, True)


@pytest.mark.parametrize(("incarnation", "reset"), [(0, False), (7, True)], ids=["random ID", "fixed ID"])
def test_a_node_that_reuses_its_id_resets_a_session_from_another_address(incarnation, reset):
    zhe = ZhePeer(incarnation=incarnation)
    zhe.send(HELLO)
    assert (zhe.send(accept(b"hub")) == RESET) is reset


def test_zhe_program_that_restarts_at_its_address_gets_a_new_session(zhe):
    zhe.send(OPEN)
    zhe.net.run(2.0)
    assert zhe.send(SCOUT) == ["Scout"]
    assert zhe.send(HELLO) == ["Open"]
    zhe.send(accept(b"hub"))
    assert zhe.hub.listener.changes == ["connected", "reconnected"]


def test_zhe_program_that_restarts_immediately_on_another_port_loses_no_sample(zhe):
    zhe.hub.subscribe(1)
    for source in ("zhe", "zhe-again"):
        zhe.send(OPEN, source)
        zhe.send("ee0101" + "6700020161", source)
    assert zhe.hub.received[1] == [b"a", b"a"]


def test_zhe_program_that_restarts_from_sequence_number_0_loses_no_sample(zhe):
    zhe.hub.subscribe(1)
    for _ in range(2):
        zhe.send(OPEN)
        zhe.send("ee0101" + "6700020161")
        zhe.net.run(3.0)
    assert zhe.hub.received[1] == [b"a", b"a"]


def test_a_client_exchanges_samples_on_conduit_0_with_its_own_number_width(zhe):
    zhe.hub.subscribe(2)
    assert zhe.send(CLIENT_SCOUT) == RESET
    assert zhe.messages[-1].mask & Role.BROKER
    assert zhe.send(CLIENT_OPEN) == ["Accept", "Synch"]
    assert zhe.send("4600020204030201") == ["Declare"]
    zhe.send("0f01" + "6701040161")
    assert zhe.hub.received[2] == [b"a"]
    zhe.hub.write(zhe.hub.publish(1, conduit=1), b"b")
    zhe.net.run(0.011)
    zhe.received_names()
    assert {message.conduit for message in zhe.messages} == {0}
    assert [(each.number, each.payload) for each in zhe.messages if hasattr(each, "payload")] == [(1, b"b")]
    assert zhe.hub.node.transmission.find(-1).conduit.numbers.bits == 11


def test_zhe_client_that_scouts_again_is_treated_as_restarted(zhe):
    for _ in range(2):
        assert zhe.send(CLIENT_SCOUT) == RESET
        zhe.send(CLIENT_OPEN)
        zhe.net.run(3.0)
    assert zhe.hub.listener.changes == ["connected", "disconnected", "connected"]
