"""Declarations during an outage that a session outlasts."""

import pytest

from forebay.protocols.conduit.audience import describe_suspension
from forebay.protocols.conduit.declarations.events import DeclarationKind
from support.conduit.simulated_network import SimNet
from unit.protocols.conduit.declarations.programs import Program, connect_all


@pytest.fixture
def net():
    return SimNet(4)


@pytest.fixture
def nodes(net):
    nodes = [Program(net, name, lease=1.0, session={"resume_period": 60.0}) for name in ("hub", "near", "far")]
    connect_all(net, *nodes)
    return nodes


def cut(net):
    net.part(["far"], ["hub", "near"])
    net.run(3.0)


@pytest.mark.slow
def test_tokens_disappear_with_the_lease_and_return_with_the_session(net, nodes):
    hub, _, far = nodes
    far.call("declare_token", "/alive")
    net.run(0.1)
    cut(net)
    net.heal()
    net.run(10.0)
    cut(net)
    net.run(70.0)
    changes = [each.change.value for each in hub.sim.listener.declarations if each.kind is DeclarationKind.LIVELINESS]
    assert changes == ["declared", "forgotten"] * 2


def test_definitions_and_queries_do_not_wait_for_a_suspended_peer(net, nodes):
    hub, near, _ = nodes
    near.subscribe("/*")
    cut(net)
    replies = []
    hub.write(hub.publish("/new"), b"1")
    hub.participant.query("/any", b"", net.now, replies.append)
    net.pump(hub.sim)
    net.run(0.1)
    assert near.received == {"/new": [b"1"]}
    assert [(each.final, each.unanswered) for each in replies] == [(True, ())]


@pytest.mark.slow
def test_a_resource_defined_during_an_outage_reaches_its_only_subscriber_afterwards(net, nodes):
    hub, _, far = nodes
    far.subscribe("/*")
    net.run(0.1)
    cut(net)
    hub.write(hub.publish("/new"), b"1")
    net.run(40.0)
    net.heal()
    net.run(10.0)
    assert far.received == {"/new": [b"1"]}


def star(net):
    options = {"lease": 1.0, "session": {"resume_period": 60.0}, "group": None}
    hub = Program(net, "hub", **options)
    near, far = (Program(net, name, peers=["hub"], **options) for name in ("near", "far"))
    net.run(1.0)
    return hub, near, far


def test_samples_that_skip_a_suspended_peer_are_reported_as_lost(net):
    hub, near, far = star(net)
    near.subscribe("/*")
    far.subscribe("/*")
    net.run(0.1)
    cut(net)
    publisher = hub.publish("/new")
    hub.write(publisher, b"1", b"2")
    net.run(0.1)
    net.heal()
    net.run(5.0)
    hub.write(publisher, b"3")
    net.run(0.1)
    assert (near.received, far.received) == ({"/new": [b"1", b"2", b"3"]}, {"/new": [b"3"]})
    (loss,) = hub.sim.listener.failures
    assert (loss.publisher, loss.uri, loss.peer_id, loss.count) == (publisher, "/new", far.sim.peer_id, 2)


def test_peer_that_would_be_skipped_is_an_obstacle_to_delivery(net):
    hub, near, far = star(net)
    near.subscribe("/*")
    far.subscribe("/*")
    net.run(0.1)
    cut(net)
    publisher = hub.publish("/new")
    net.run(0.1)
    assert hub.participant.audience(publisher).obstacle(durable=False) == describe_suspension(far.sim.peer_id)
    assert hub.participant.audience(publisher).obstacle(durable=False, skip_suspended=True) == ""
    net.heal()
    net.run(5.0)
    assert hub.participant.audience(publisher).obstacle(durable=False) == ""


def test_samples_that_skip_a_peer_suspended_after_its_history_was_sent_are_reported_as_lost(net):
    hub, near, far = star(net)
    near.subscribe("/map")
    publisher = hub.publish("/map", history=1)
    net.run(0.5)
    hub.write(publisher, b"1")
    net.run(0.1)
    far.subscribe("/map", history=1)
    net.run_until(lambda: far.received)
    cut(net)
    hub.write(publisher, b"2")
    net.heal()
    net.run(5.0)
    hub.write(publisher, b"3")
    net.run(0.1)
    assert (near.received, far.received) == ({"/map": [b"1", b"2", b"3"]}, {"/map": [b"1", b"3"]})
    assert [(each.peer_id, each.count) for each in hub.sim.listener.failures] == [(far.sim.peer_id, 1)]
