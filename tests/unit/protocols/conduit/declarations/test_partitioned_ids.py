"""Nodes that gave the same ID to different resources while partitioned resolve each other's IDs correctly."""

import pytest

from forebay.protocols.conduit.declarations.events import DeclarationChange, DeclarationKind
from forebay.protocols.conduit.wire.extras import NO_EXTRAS
from forebay.protocols.conduit.wire.messages import SubscriptionMode
from support.conduit.simulated_network import Impairments, SimNet
from unit.protocols.conduit.declarations.programs import Program, connect_all

LOSSES = [pytest.param(loss, id=f"{loss:.0%}") for loss in (0.0, 0.1, 0.3)]
RID = 77


@pytest.fixture(params=LOSSES)
def net(request):
    return SimNet(81, Impairments(request.param, duplication=0.05, delay=(0.0002, 0.004)))


def start_partitioned(net, *names, **options):
    """Start programs that cannot reach each other yet."""
    for name in names:
        net.part([name], [other for other in names if other != name])
    return [Program(net, name, lease=20.0, **options) for name in names]


def heal_partition(net, *programs):
    net.heal()
    connect_all(net, *programs)


def test_samples_are_routed_both_ways_despite_conflicting_resource_ids(net):
    one, other = start_partitioned(net, "one", "other")
    one.define("/one", rid=RID)
    other.define("/other", rid=RID)
    publishers = one.publish(RID), other.publish(RID)
    one.subscribe("/other")
    one.subscribe(RID)
    other.subscribe("/one")
    other.subscribe(RID)
    heal_partition(net, one, other)
    net.run_until(lambda: one.reaches(publishers[0]) and other.reaches(publishers[1]))
    one.write(publishers[0], b"of one")
    other.write(publishers[1], b"of other")
    net.run(5.0)
    expected = {"/one": [b"of one"], "/other": [b"of other"]}
    assert one.received == other.received == expected
    assert "disconnected" not in one.sim.listener.changes + other.sim.listener.changes
    (conflict,) = {event.uri for event in one.conflicts}
    assert (conflict, one.conflicts[0].first.uri, one.conflicts[0].rid) == ("/other", "/one", RID)


@pytest.mark.slow
def test_many_resources_with_independently_chosen_ids_are_routed_correctly(net):
    """Two halves of a fleet start while partitioned, so some IDs collide by chance."""
    one, other = start_partitioned(net, "one", "other")
    uris = [f"/{half}/{number}" for half in ("one", "other") for number in range(300)]
    publishers = {}
    for position, uri in enumerate(uris):
        mine, theirs = (one, other) if position < 300 else (other, one)
        publishers[uri] = mine, mine.publish(uri)
        theirs.subscribe(uri)
    ids = [{definition.rid for definition in each.register.own.definitions.values()} for each in (one, other)]
    assert ids[0] & ids[1]
    heal_partition(net, one, other)
    net.run_until(lambda: all(source.reaches(publisher) for source, publisher in publishers.values()))
    for uri, (source, publisher) in publishers.items():
        source.write(publisher, uri.encode())
    net.run_until(lambda: len(one.received) + len(other.received) == 600)
    net.run(2.0)
    assert one.received | other.received == {uri: [uri.encode()] for uri in uris}


@pytest.mark.quick("0%")
def test_third_node_resolves_a_conflicting_id_per_peer(net):
    one, other, third = start_partitioned(net, "one", "other", "third")
    one.define("/one", rid=RID)
    other.define("/other", rid=RID)
    third.subscribe("/*")
    publishers = one.publish(RID), other.publish(RID)
    heal_partition(net, one, other, third)
    net.run_until(lambda: one.reaches(publishers[0]) and other.reaches(publishers[1]))
    one.write(publishers[0], b"of one")
    other.write(publishers[1], b"of other")
    net.run_until(lambda: third.received == {"/one": [b"of one"], "/other": [b"of other"]})


def test_history_and_pulled_samples_are_delivered_despite_conflicting_ids(net):
    one, other = start_partitioned(net, "one", "other")
    one.define("/one", rid=RID)
    other.define("/wanted/*", rid=RID)
    publisher = one.publish("/wanted/a", history=2)
    one.write(publisher, b"1", b"2", b"3")
    late = other.subscribe(RID, history=2)
    puller = other.subscribe("/wanted/?", mode=SubscriptionMode.PULL)
    heal_partition(net, one, other)
    net.run_until(lambda: one.reaches(publisher))
    net.run(3.0)
    assert other.received == {"/wanted/a": [b"2", b"3"]}
    one.write(publisher, b"4")
    net.run(3.0)
    other.call("pull", puller)
    net.run(3.0)
    assert late != puller
    assert other.received == {"/wanted/a": [b"2", b"3", b"4", b"4"]}


def test_peer_undeclaring_a_conflicting_id_leaves_the_local_definition(net):
    one, other = start_partitioned(net, "one", "other")
    one.define("/one", rid=RID)
    definition = other.define("/other", rid=RID)
    heal_partition(net, one, other)
    other.call("forget_resource", definition.number)
    withdrawn = lambda: [  # noqa: E731
        event.uri for event in one.events(DeclarationChange.FORGOTTEN) if event.kind is DeclarationKind.RESOURCE
    ]
    net.run_until(lambda: withdrawn() == ["/other"])
    assert one.knows("/one") == [RID]
    assert [(each.kind, each.uri) for each in one.participant.known()] == [(DeclarationKind.RESOURCE, "/one")]


def test_routes_for_a_conflicting_id_are_removed_with_the_peer(net):
    one, other = start_partitioned(net, "one", "other")
    one.define("/one", rid=RID)
    other.define("/other", rid=RID)
    publisher = one.publish("/other")
    other.subscribe(RID)
    heal_partition(net, one, other)
    net.run_until(lambda: one.reaches(publisher))
    net.kill("other")
    net.run_until(lambda: not one.sim.peers)
    assert not one.reaches(publisher)
    index = one.register.routing._remote
    assert (index._selected, index._by_rid) == ({}, {})


@pytest.mark.slow
def test_conflicting_id_disconnects_a_peer_without_extensions():
    net = SimNet(82)
    one, plain = start_partitioned(net, "one", "plain", offers=NO_EXTRAS)
    one.define("/one", rid=RID)
    plain.define("/plain", rid=RID)
    net.heal()
    net.run(10.0)
    assert 1 <= one.sim.listener.changes.count("disconnected") <= 20
    assert one.conflicts
