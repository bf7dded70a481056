"""A node recognizes a configured peer that is connected at another of its addresses."""

import pytest

from forebay.protocols.conduit.authenticator import Authentication
from forebay.protocols.conduit.wire.encoder import encode
from forebay.protocols.conduit.wire.messages import Pong
from support.conduit.simulated_network import SimNet, numbered
from support.conduit.wan import RID, pair, start, subscribe

KEYS = {1: b"a secret of sixteen bytes"}


def start_pair(net, session=None, **options):
    """Start a node that lists `hub` and `absent`, and a hub whose datagrams come from another address."""
    net.public["hub"] = "second address"
    node = net.start("node", group=None, peers=["absent", "hub"], session=session, **options)
    net.run(0.5)
    hub = net.start("hub", group=None, peers=["node"], **options)
    net.run(0.5)
    assert [peer.address for peer in node.node.sessions.peers] == ["second address"]
    return node, hub


def reached(node):
    return [address for address in node.node.sessions.static_peers if node.node.sessions.reaches(address)]


@pytest.mark.parametrize("signed", [False, True], ids=["plain", "signed"])
def test_peer_is_recognized_when_its_session_opens_and_until_it_ends(signed):
    net = SimNet()
    authentication = Authentication(KEYS, 1, lambda: net.now) if signed else None
    node, _ = start_pair(net, {"scout_count": 1}, authentication=authentication)
    assert reached(node) == ["hub"]
    net.kill("hub")
    net.run(6.0)
    assert reached(node) == []


def test_peer_is_recognized_if_it_is_configured_while_it_sends_without_a_break():
    net = SimNet()
    node, hub = start_pair(net)
    node.subscribe(RID)
    publisher = hub.publish(RID)
    node.node.seek(())
    net.run(0.5)
    hub.write(publisher, b"first")
    net.run(0.05)
    node.node.seek(["absent", "hub"])
    net.pump(node)
    for _ in range(10):
        hub.write(publisher, b"sample")
        net.run(0.05)
    assert len(node.received[RID]) == 11
    assert reached(node) == ["hub"]


def test_late_pong_is_not_attributed_to_the_address_that_has_replaced_the_pinged_one():
    net = SimNet()
    node, _ = start_pair(net)
    node.node.seek(["absent"])
    (ping,) = node.node.sessions.identifying_pings()
    node.node.seek(["other"])
    encode(pong := bytearray(), Pong(ping.message.hash))
    node.node.receive(bytes(pong), "second address", net.now)
    assert reached(node) == []


def test_session_stays_at_its_address_if_the_peer_also_answers_through_a_nat(monkeypatch):
    net = SimNet()
    device, hub = pair(net)
    send = net._send
    translations = {("hub", "service"): ("masked hub", "device"), ("device", "masked hub"): ("service", "hub")}
    monkeypatch.setattr(net, "_send", lambda *path: send(*translations.get(path[:2], path[:2]), path[2]))
    publisher, samples = device.publish(RID), numbered(100)
    hub.node.seek(["service"])
    net.pump(hub)
    for sample in samples:
        device.write(publisher, sample)
        net.run(0.05)
    assert (hub.node.sessions.moved, device.node.sessions.moved) == (0, 0)
    assert hub.received[RID] == samples
    assert reached(hub) == ["service"]
    net.part(["device"], ["hub"])
    net.run(12.0)
    assert [peer.address for peer in hub.node.sessions.peers if peer.connected] == ["service"]


def add_second_path(net, monkeypatch):
    """Let the device also reach the hub at `service`, through a NAT."""
    send = net._send
    translations = {("device", "service"): ("masked device", "hub"), ("hub", "masked device"): ("service", "device")}
    monkeypatch.setattr(net, "_send", lambda *path: send(*translations.get(path[:2], path[:2]), path[2]))


@pytest.mark.parametrize("lease", [5.0, 0.0])
@pytest.mark.parametrize("scout_count", [0, 1])
def test_session_moves_to_a_second_path_before_its_lease_ends_if_the_first_is_dead(monkeypatch, lease, scout_count):
    net = SimNet()
    device, hub = pair(net, lease=lease, session={"scout_count": scout_count})
    subscribe(net, hub, device)
    add_second_path(net, monkeypatch)
    net.part(["device"], ["hub"])
    device.node.seek(["hub", "service"])
    net.pump(device)
    hub.write(hub.publish(RID), b"sample")
    net.run(3.0)
    assert device.received[RID] == [b"sample"]
    assert (hub.node.sessions.moved, device.node.sessions.moved) == (1, 1)
    assert device.listener.changes == ["connected"]


def test_idle_session_without_keepalives_stays_on_a_path_that_works(monkeypatch):
    net = SimNet()
    device, hub = pair(net, lease=0.0)
    add_second_path(net, monkeypatch)
    device.node.seek(["hub", "service"])
    net.pump(device)
    net.run(30.0)
    assert (hub.node.sessions.moved, device.node.sessions.moved) == (0, 0)
    assert reached(device) == ["hub", "service"]


def test_ping_of_a_restarted_peer_does_not_resume_its_former_session():
    net = SimNet()
    _, hub = pair(net)
    net.kill("device")
    net.run(6.0)
    net.part(["device"], ["hub"])
    start(net, "third")
    device = start(net, "device", "hub", "third")
    net.run(1.0)
    net.heal()
    device.node.restart_scouting()
    net.pump(device)
    net.run(3.0)
    assert hub.listener.changes == ["connected", "disconnected", "connected"]
    assert hub.node.sessions.resumed == 0
