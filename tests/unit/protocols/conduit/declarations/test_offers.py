"""Nodes that ask for only the declarations that concern them, as embedded nodes do."""

import pytest

from forebay.protocols.conduit.declarations.declared_qos import DeclaredQos
from forebay.protocols.conduit.declarations.settings import DeclarationSettings
from forebay.protocols.conduit.wire.messages import SubscriptionMode
from support.conduit.collisions import colliding
from support.conduit.simulated_network import Impairments, SimNet
from unit.protocols.conduit.declarations.programs import Program


def node(net, name, lease=20.0, **options):
    session = {"all_declarations": False, "resume_period": 60.0}
    return Program(net, name, lease=lease, group=None, peers=["hub"][: name != "hub"], session=session, **options)


def star(net, *names, **options):
    programs = [node(net, name, **options) for name in ("hub", *names)]
    net.run_until(lambda: sum(each.caught_up for each in programs[0].register.remotes.values()) == len(names))
    return programs


@pytest.fixture(params=[0.0, 0.2], ids=["no loss", "loss"])
def net(request):
    return SimNet(9, Impairments(request.param, delay=(0.001, 0.02)))


def test_device_receives_no_declarations_for_the_uris_of_other_devices():
    net = SimNet(record_sent=True)
    hub, device, other = star(net, "device", "other")
    other.subscribe("/commands/other/*")
    net.run(1.0)
    hub.sim.sent.clear()
    for number in range(20):
        hub.write(hub.publish(f"/commands/other/{number}"), b"go")
    net.run(1.0)
    assert len(other.received) == 20
    assert "device" not in {each.address for each in hub.sim.sent}
    late = node(net, "late")
    net.run(1.0)
    assert late.sim.peers
    assert device.participant.known() == late.participant.known() == []


@pytest.mark.parametrize("publisher_first", [True, False])
def test_no_sample_overtakes_its_definition(net, publisher_first):
    hub, old, new = star(net, "old", "new")
    old.subscribe("/a")
    publisher = hub.publish("/a") if publisher_first else None
    net.run(5.0)
    new.subscribe("/*")
    net.run_until(lambda: len(hub.register.routing.subscriptions(-1, "/a")) == 2)
    hub.write(publisher if publisher_first else hub.publish("/a"), b"1", b"2")
    net.run(10.0)
    assert old.received == new.received == {"/a": [b"1", b"2"]}


@pytest.mark.parametrize("up", [True, False], ids=["up", "down"])
def test_id_chosen_by_both_nodes_resolves_to_the_uri_of_each(net, up):
    nodes, uris = star(net, "device")[:: -1 if up else 1], colliding()
    publishers = [each.publish(uri) for each, uri in zip(nodes, uris, strict=True)]
    assert nodes[0].knows(uris[0]) == nodes[1].knows(uris[1])
    nodes[0].subscribe(uris[1])
    nodes[1].subscribe("/fleet/**")
    net.run(10.0)
    for each, publisher in zip(nodes, publishers, strict=True):
        each.write(publisher, each.sim.address.encode())
    net.run(10.0)
    first, second = ([each.sim.address.encode()] for each in nodes)
    assert (nodes[0].received, nodes[1].received) == ({uris[1]: second}, {uris[0]: first, uris[1]: second})


def test_history_and_pulled_samples_arrive_with_their_uris(net):
    hub, device = star(net, "device")
    hub.write(hub.publish("/kept/a", history=1), b"1")
    device.subscribe("/kept/*", history=1)
    puller = device.subscribe("/pulled/*", mode=SubscriptionMode.PULL)
    net.run(10.0)
    hub.participant.write_uri("/pulled/a", [b"2"], net.now)
    device.call("pull", puller)
    net.run(10.0)
    assert device.received == {"/kept/a": [b"1"], "/pulled/a": [b"2"]}


def test_a_peer_receives_resource_declarations_and_their_withdrawals(net):
    hub, device = star(net, "device")
    device.subscribe("/*")
    definition, publisher = hub.define("/x/y", qos=DeclaredQos(reliable=False)), hub.publish("/a")
    net.run_until(lambda: definition.status == 0 and device.knows("/a") and device.knows("/x/y"))
    hub.call("forget_publisher", publisher)
    hub.call("forget_resource", definition.number)
    net.run_until(lambda: not device.knows("/a") and not device.knows("/x/y"))


@pytest.mark.slow
@pytest.mark.parametrize("lease", [2.0, 100.0], ids=["suspended", "overdue"])
def test_an_unreachable_subscriber_delays_a_new_publisher_for_a_limited_time(lease):
    net = SimNet()
    hub, unreachable, device = star(net, "gone", "device", lease=lease)
    unreachable.subscribe("/*")
    device.subscribe("/*")
    net.run(1.0)
    net.part(["hub"], ["gone"])
    publisher = hub.publish("/a")
    hub.write(publisher, b"1")
    assert net.run_until(lambda: device.received) < min(lease, 30.0) + 0.1
    assert [loss.peer_id for loss in hub.sim.listener.failures] == [unreachable.sim.peer_id]
    net.heal()
    net.run(30.0)
    hub.write(publisher, b"2")
    net.run_until(lambda: unreachable.received == {"/a": [b"2"]})


def test_samples_for_a_node_that_refuses_their_definition_are_reported_as_lost():
    net = SimNet()
    hub, device = node(net, "hub"), node(net, "device", declarations=DeclarationSettings(max_uri=16))
    device.subscribe("/*")
    net.run(1.0)
    hub.write(hub.publish("/" + "long" * 5), b"1")
    net.run(1.0)
    assert [loss.count for loss in hub.sim.listener.failures] == [1]
    assert "limits.uriLength" in device.sim.listener.problems[0].cause
