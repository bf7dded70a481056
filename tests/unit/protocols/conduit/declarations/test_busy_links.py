"""Declarations and history on a link that is never idle."""

import pytest

from forebay.protocols.conduit.declarations.events import DeclarationKind
from forebay.protocols.conduit.wire.extras import LONG_NUMBER_BITS, Extras
from support.conduit.simulated_network import Impairments, SimNet
from support.conduit.wan import OFFERED
from unit.protocols.conduit.declarations.programs import Program, connect_all

OPTIONS = {"offers": Extras(OFFERED, LONG_NUMBER_BITS, 1 << 20), "group": None, "session": {"resume_period": 60.0}}


@pytest.fixture
def net():
    return SimNet(4, Impairments(delay=(0.1, 0.1)))


def saturate(device, samples=30, **options):
    """Keep two writes in progress, each of which is larger than the window."""

    def feed(publisher):
        write = device.write(publisher, *[bytes(1000)] * samples)
        write.done = lambda _: device.net.at(device.net.now, lambda: feed(publisher))
        if not write.pending:
            write.done(write)

    publishers = [device.publish("/bulk", **options) for _ in range(2)]
    device.net.run(1.0)
    for publisher in publishers:
        feed(publisher)
    device.net.run(1.0)


@pytest.fixture
def slow_pair(net):
    net.connect("device", "hub", bandwidth=256_000, rtt=0.2)
    hub, device = Program(net, "hub", **OPTIONS), Program(net, "device", peers=["hub"], **OPTIONS)
    hub.subscribe("/bulk")
    connect_all(net, hub, device)
    return device, hub


def test_a_pattern_is_served_while_the_unicast_conduit_carries_a_steady_stream(net):
    device = Program(net, "device", peers=["hub"], **OPTIONS)
    stream, event = device.publish("/stream", switching=True), device.publish("/events/door")
    hub = Program(net, "hub", **OPTIONS)
    hub.subscribe("/stream")
    hub.subscribe("/events/*")
    for tick in range(120):
        device.write(stream, b"tick")
        if tick == 100:
            device.write(event, b"open")
        net.run(0.05)
    assert hub.received["/events/door"] == [b"open"]


@pytest.mark.slow
def test_history_is_replayed_while_other_topics_saturate_the_link(net, slow_pair):
    device, hub = slow_pair
    publisher = device.publish("/map", history=1)
    device.write(publisher, b"old")
    saturate(device)
    hub.subscribe("/map", history=1)
    net.run_until(lambda: hub.received["/map"], limit=20.0)
    device.write(publisher, b"new")
    net.run_until(lambda: hub.received["/map"] == [b"old", b"new"], limit=20.0)


def test_peer_receives_the_next_sample_once_its_liveliness_token_is_seen(net):
    near, source = Program(net, "near", **OPTIONS), Program(net, "source", peers=["near", "far"], **OPTIONS)
    near.subscribe("/*")
    publisher = source.publish("/work")
    net.run(2.0)
    far = Program(net, "far", **OPTIONS)
    far.subscribe("/*")
    far.call("declare_token", "/ready")
    net.run_until(lambda: any(each.kind is DeclarationKind.LIVELINESS for each in source.sim.listener.declarations))
    source.write(publisher, b"1")
    net.run(2.0)
    assert near.received == far.received == {"/work": [b"1"]}


@pytest.mark.slow
def test_declarations_outlast_an_outage_within_a_long_lease(net):
    hub = Program(net, "hub", lease=120.0, **OPTIONS)
    device = Program(net, "device", peers=["hub"], lease=120.0, **OPTIONS)
    hub.subscribe("/up/*")
    connect_all(net, hub, device)
    net.part(["hub"], ["device"])
    device.subscribe("/down/*")
    device.write(device.publish("/up/new"), b"1")
    net.run(31.0)
    net.heal()
    net.run(5.0)
    hub.write(hub.publish("/down/new"), b"2")
    net.run(2.0)
    assert (hub.received, device.received, device.refusals) == ({"/up/new": [b"1"]}, {"/down/new": [b"2"]}, [])


@pytest.mark.slow
def test_declarations_reach_a_peer_whose_unicast_conduit_is_saturated(net, slow_pair):
    device, hub = slow_pair
    saturate(device, 100, switching=True)
    device.subscribe("/commands")
    device.call("declare_token", "/ready")
    net.run_until(
        lambda: any(each.kind is DeclarationKind.LIVELINESS for each in hub.sim.listener.declarations), limit=20.0
    )
    hub.write(hub.publish("/commands"), b"stop")
    net.run_until(lambda: device.received["/commands"] == [b"stop"], limit=20.0)
