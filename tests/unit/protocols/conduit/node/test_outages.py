"""A reliable sample arrives once and in order, or is reported to its publisher, through outages and NAT rebinding."""

import pytest

from forebay.protocols.conduit.authenticator import Authentication
from forebay.protocols.conduit.reliability.publisher import Congestion
from forebay.protocols.conduit.wire.decoder import decode
from forebay.protocols.conduit.wire.encoder import encode
from forebay.protocols.conduit.wire.messages import KeepAlive, Open
from support.conduit.simulated_network import GROUP, Impairments, SimNet, numbered
from support.conduit.wan import RESUME_PERIOD, RID, pair, start, subscribe

KEYS = {1: b"a secret of sixteen bytes"}


def trickle(net, node, publisher, samples, events=None):
    """Write one sample every 10 ms, and run `events[index]` before the sample with that index."""
    for index, sample in enumerate(samples):
        (events or {}).get(index, lambda: None)()
        node.write(publisher, sample)
        net.run(0.01)
    net.run_until(lambda: node.node.settled)


@pytest.mark.slow
@pytest.mark.parametrize("group", [None, GROUP])
@pytest.mark.parametrize("seconds", [3.0, 8.0, RESUME_PERIOD])
def test_all_reliable_samples_arrive_after_an_outage(seconds, group):
    net = SimNet(1, Impairments(0.05, delay=(0.05, 0.05)))
    device, hub = pair(net, group=group)
    publisher, samples = device.publish(RID), [*numbered(500, 200), bytes(50_000), b"last"]
    net.part(["device"], ["hub"])
    write, receipt = device.write(publisher, *samples), device.node.receipt(publisher)
    net.run(seconds)
    assert write.pending
    assert not receipt.settled
    net.heal()
    net.run_until(lambda: device.node.settled, limit=15.0)
    assert hub.received[RID] == samples
    assert (receipt.settled, receipt.lost, device.listener.failures) == (True, False, [])


def test_a_suspended_peer_is_reported_as_disconnected_and_then_as_resumed():
    net = SimNet()
    device, hub = pair(net)
    net.part(["device"], ["hub"])
    net.run(6.0)
    assert device.peers == hub.peers == set()
    net.heal()
    net.run(2.0)
    for node in (device, hub):
        assert node.listener.changes == ["connected", "disconnected", "connected"]
        assert node.listener.events[-1].resumed
        assert node.node.sessions.resumed == 1


def test_peer_that_is_configured_while_it_is_suspended_counts_as_reached_once_it_resumes():
    net = SimNet()
    device, _ = pair(net)
    (peer,) = device.node.sessions.peers
    net.part(["device"], ["hub"])
    net.run(6.0)
    device.node.seek(())
    device.node.seek([peer.address])
    assert not device.node.sessions.reaches(peer.address)
    net.heal()
    net.run(2.0)
    assert device.node.sessions.reaches(peer.address)


@pytest.mark.quick("0.0-None")
@pytest.mark.parametrize("group", [None, GROUP])
@pytest.mark.parametrize("resume_period", [0.0, 20.0])
def test_unacknowledged_samples_are_reported_when_the_session_ends(resume_period, group):
    net = SimNet()
    device, hub = pair(net, group=group, session={"resume_period": resume_period})
    publisher = device.publish(RID)
    trickle(net, device, publisher, numbered(10))
    acknowledged = device.node.receipt(publisher)
    net.part(["device"], ["hub"])
    device.write(publisher, bytes(5000), *numbered(500, 200))
    receipt = device.node.receipt(publisher)
    assert net.run_until(lambda: device.node.settled) == pytest.approx(5.0 + resume_period, abs=0.1)
    (failure,) = device.listener.failures
    assert (failure.publisher, failure.peer_id, failure.count) == (publisher, hub.peer_id, 501)
    assert device.node.publisher(publisher).lost == device.node.transmission.lost == 501
    assert (receipt.settled, receipt.lost, acknowledged.lost) == (True, True, False)
    assert device.listener.changes == ["connected", "disconnected"]


def test_a_loss_is_not_blamed_on_the_next_publisher_with_that_number():
    net = SimNet()
    device, _ = pair(net, session={"resume_period": 0.0})
    net.kill("hub")
    publisher = device.publish(RID)
    device.write(publisher, b"x")
    device.node.unpublish(publisher, net.now)
    assert device.publish(RID + 1) == publisher
    net.run(6.0)
    assert [(each.publisher, each.count) for each in device.listener.failures] == [(None, 1)]


def test_dead_group_member_without_a_subscription_causes_no_reported_loss():
    net = SimNet()
    device, hub = pair(net, group=GROUP)
    start(net, "bystander", group=GROUP)
    net.run(1.0)
    net.kill("bystander")
    device.write(device.publish(RID), *numbered(500, 200))
    assert net.run_until(lambda: device.node.settled) < 6.0
    assert (len(hub.received[RID]), device.listener.failures) == (500, [])


def test_the_loss_of_another_topic_in_the_group_does_not_affect_a_receipt():
    net = SimNet()
    device, hub = pair(net, group=GROUP)
    subscribe(net, device, start(net, "other", group=GROUP), rid=RID + 1)
    ours, theirs = device.publish(RID), device.publish(RID + 1)
    net.kill("other")
    device.write(theirs, b"lost")
    device.write(ours, b"delivered")
    receipts = device.node.receipt(ours), device.node.receipt(theirs)
    net.run_until(lambda: device.node.settled, limit=70.0)
    assert hub.received[RID] == [b"delivered"]
    assert [each.lost for each in receipts] == [False, True]


def test_peer_restart_during_an_outage_reports_a_loss_and_opens_a_new_session():
    net = SimNet()
    device, _ = pair(net)
    net.kill("hub")
    device.write(device.publish(RID), *numbered(3))
    net.run(10.0)
    hub = start(net, "hub")
    net.run_until(lambda: device.peers == {hub.peer_id}, limit=3.0)
    net.run(0.1)
    assert [each.count for each in device.listener.failures] == [3]
    assert device.listener.changes == ["connected", "disconnected", "connected"]
    assert not device.listener.events[-1].resumed


def test_a_session_that_only_one_side_has_kept_is_replaced():
    net = SimNet()
    hub, device = start(net, "hub", session={"resume_period": 1.0}), start(net, "device", "hub")
    subscribe(net, device, hub)
    publisher = device.publish(RID)
    net.part(["device"], ["hub"])
    device.write(publisher, b"lost")
    net.run(10.0)
    net.heal()
    net.run(3.0)
    trickle(net, device, publisher, [b"new"])
    assert (hub.received[RID], device.node.publisher(publisher).lost) == ([b"new"], 1)


def test_a_subscriber_that_closes_acknowledges_what_it_received():
    net = SimNet()
    device, hub = pair(net)
    publisher = device.publish(RID)
    for sample in numbered(2):
        device.node.write(publisher, [sample], net.now)
        device.node.flush(net.now)
    net.pump(device)
    net.run_until(lambda: len(hub.received[RID]) == 2)
    hub.node.acknowledge_all(net.now)
    hub.node.shutdown()
    net.pump(hub)
    net.run(1.0)
    assert (device.peers, device.listener.failures) == (set(), [])


def test_a_suspended_session_gives_up_its_slot_to_a_new_peer():
    net = SimNet()
    hub = start(net, "hub", session={"max_peers": 1})
    start(net, "old", "hub")
    net.run(1.0)
    net.kill("old")
    net.run(6.0)
    new = start(net, "new", "hub")
    net.run_until(lambda: hub.peers == {new.peer_id}, limit=10.0)


@pytest.mark.quick("Congestion.DROP")
@pytest.mark.parametrize("congestion", [Congestion.BLOCK, Congestion.DROP])
def test_a_suspended_subscriber_catches_up_without_holding_up_the_others(congestion):
    net = SimNet()
    hub, near, far = start(net, "hub"), start(net, "near", "hub"), start(net, "far", "hub")
    subscribe(net, hub, near, far)
    publisher, samples = hub.publish(RID, congestion), numbered(300, 200)
    net.part(["hub"], ["far"])
    net.run(6.0)
    for sample in samples:
        hub.write(publisher, sample)
        net.run(0.001)
    net.run(0.1)
    assert len(near.received[RID]) + hub.node.publisher(publisher).dropped == 300
    assert hub.node.publisher(publisher).dropped <= 1
    net.heal()
    net.run_until(lambda: hub.node.settled)
    assert far.received[RID] == near.received[RID]


@pytest.mark.slow
def test_a_suspended_subscriber_that_holds_up_the_others_loses_its_session():
    net = SimNet()
    hub, near, far = start(net, "hub"), start(net, "near", "hub"), start(net, "far", "hub")
    subscribe(net, hub, near, far)
    net.kill("far")
    samples = numbered(4000, 1400)
    write = hub.write(hub.publish(RID), *samples)
    assert net.run_until(lambda: not write.pending) < 6.0
    net.run_until(lambda: hub.node.settled)
    assert near.received[RID] == samples
    assert [(each.peer_id, each.count) for each in hub.listener.failures] == [(far.peer_id, 4000)]


@pytest.mark.slow
@pytest.mark.parametrize("signed", [False, True], ids=["plain", "signed"])
@pytest.mark.parametrize("loss", [0.0, 0.1])
def test_a_session_follows_nat_rebinding_in_both_directions(loss, signed):
    net = SimNet(2, Impairments(loss, delay=(0.05, 0.05)))
    device, hub = pair(net, authentication=Authentication(KEYS, 1, lambda: net.now) if signed else None)
    subscribe(net, hub, device, rid=RID + 1)
    net.public["device"], samples = "port-0", numbered(500, 50)
    net.run(3.0)
    rebindings = {index: lambda index=index: net.public.update(device=f"port-{index}") for index in (50, 300)}
    trickle(net, device, device.publish(RID), samples, rebindings)
    trickle(net, hub, hub.publish(RID + 1), samples, {70: lambda: net.public.update(device="port-last")})
    assert hub.received[RID] == device.received[RID + 1] == samples
    assert hub.listener.changes == device.listener.changes == ["connected"]
    assert hub.node.sessions.moved == 4


def test_a_session_resumes_at_a_new_address():
    net = SimNet()
    device, hub = pair(net)
    net.part(["device"], ["hub"])
    device.write(device.publish(RID), *numbered(100))
    net.run(20.0)
    net.public["device"] = "elsewhere"
    net.heal()
    net.run_until(lambda: device.node.settled, limit=5.0)
    assert hub.received[RID] == numbered(100)


def test_a_session_does_not_move_to_an_address_that_does_not_answer():
    net = SimNet()
    device, hub = pair(net)
    keepalive = bytearray()
    encode(keepalive, KeepAlive(device.peer_id))
    (challenge,) = hub.node.receive(keepalive, "stranger", net.now)
    assert isinstance(decode(challenge.datagram, 14)[0][0], Open)
    net.pump(hub)
    net.run(10.0)
    assert [peer.address for peer in hub.node.sessions.peers] == ["device"]
    assert hub.listener.changes == ["connected"]


def test_lost_connection_suspends_the_session_immediately():
    net = SimNet()
    device, _ = pair(net)
    device.node.connection_lost("hub", "reset")
    net.pump(device)
    assert device.listener.events[-1].reason == "reset"
    net.run(2.0)
    assert device.listener.events[-1].resumed


@pytest.mark.parametrize("error", [-3600.0, 3600.0])
def test_a_node_whose_clock_is_corrected_gets_a_session(error):
    net, skew = SimNet(), [error]
    hub = start(net, "hub", authentication=Authentication(KEYS, 1, lambda: 1e9 + net.now))
    start(net, "device", "hub", authentication=Authentication(KEYS, 1, lambda: 1e9 + net.now + skew[0]))
    net.run(5.0)
    assert not hub.peers
    skew[0] = 0.0
    net.run_until(lambda: hub.peers, limit=4.0)


def test_a_node_that_restarts_with_its_clock_set_back_gets_a_session():
    net = SimNet()
    hub = start(net, "hub")
    start(net, "device", "hub", session={"peer_id": b"device", "incarnation": 9000})
    net.run(1.0)
    again = start(net, "device", "hub", session={"peer_id": b"device", "incarnation": 5})
    hub.subscribe(RID)
    net.run_until(lambda: again.node.declarations.subscribers(RID), limit=5.0)
