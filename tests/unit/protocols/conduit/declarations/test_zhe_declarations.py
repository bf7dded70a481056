"""Declarations sent to zhe programs, which have fixed-size tables and refuse some declarations."""

import pytest

from forebay.protocols.conduit.session.problems import ProblemKind
from support.conduit.collisions import colliding
from support.conduit.fake_zhe import FakeZhe
from support.conduit.simulated_network import SimNet
from unit.protocols.conduit.declarations.programs import Program


@pytest.fixture
def hub():
    return Program(SimNet(record_sent=True), "hub", group=None)


@pytest.mark.parametrize("client", [True, False], ids=["client", "peer"])
@pytest.mark.parametrize("early", [True, False], ids=["subscribed before", "subscribed after"])
@pytest.mark.parametrize("defined_by", ["device", "node"])
def test_a_pattern_subscription_gets_the_samples_of_matching_ids_only(hub, client, early, defined_by):
    resources = {1: "/plant/oven", 2: "/other"}
    for rid, uri in resources.items() if defined_by == "node" else ():
        hub.define(uri, rid)
    if early:
        hub.subscribe("/plant/**")
    device = FakeZhe(hub.sim, "device", client=client)
    device.declare(resources if defined_by == "device" else None, publishes=[1, 2])
    if not early:
        hub.subscribe("/plant/**")
    device.exchange()
    device.write(1, b"17")
    assert (device.wanted, hub.received) == ({1}, {"/plant/oven": [b"17"]})
    assert hub.sim.listener.changes == ["connected"]


def test_clients_may_use_the_same_ids_for_their_own_uris(hub):
    hub.subscribe("/plant/**")
    publishers = {name: hub.publish(f"/commands/{name}") for name in "ab"}
    devices = [FakeZhe(hub.sim, name, client=True) for name in "ab"]
    for device in devices:
        device.declare({1: f"/plant/{device.name}", 2: f"/commands/{device.name}"}, publishes=[1], subscribes=[2])
        device.write(1, b"17")
    for device in devices:
        hub.write(publishers[device.name], device.name.encode())
        device.exchange()
    assert hub.received == {"/plant/a": [b"17"], "/plant/b": [b"17"]}
    assert [device.received for device in devices] == [[(2, b"a")], [(2, b"b")]]


def test_a_peer_is_sent_only_the_resources_that_it_subscribes_to(hub):
    device = FakeZhe(hub.sim, "device", client=False)
    device.declare({1: "/commands/*"}, subscribes=[1])
    for number in range(30):
        hub.publish(f"/other/{number}")
        hub.subscribe(f"/more/{number}")
    hub.write(hub.publish("/commands/stop"), b"now")
    device.exchange()
    assert sorted(device.resources.values()) == ["/commands/*", "/commands/stop"]
    assert [(device.resources[rid], payload) for rid, payload in device.received] == [("/commands/stop", b"now")]


def test_a_full_peer_loses_only_its_own_samples_and_is_reported(hub):
    device, other = (
        FakeZhe(hub.sim, "device", client=False, room=1),
        Program(hub.net, "other", group=None, peers=["hub"]),
    )
    other.subscribe("/commands/*")
    device.declare({1: "/commands/*"}, subscribes=[1])
    hub.write(hub.publish("/commands/stop"), b"now")
    device.exchange()
    assert (other.received, device.received) == ({"/commands/stop": [b"now"]}, [])
    (loss,) = hub.sim.listener.failures
    assert (loss.peer_id, loss.count, "refused" in loss.reason) == (b"device", 1, True)
    (problem,) = hub.sim.listener.problems
    assert (problem.kind, "NO_SPACE" in problem.cause) == (ProblemKind.DECLARATION_REFUSED, True)


def test_id_that_a_zhe_peer_cannot_release_is_not_reused(hub):
    device = FakeZhe(hub.sim, "device", client=False)
    device.declare({1: "/fleet/**"}, subscribes=[1])
    first, second = colliding()
    publisher = hub.publish(first)
    device.exchange()
    hub.call("forget_publisher", publisher)
    hub.publish(second)
    device.exchange()
    assert sorted(device.resources.values()) == sorted(["/fleet/**", first, second])
