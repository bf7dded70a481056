"""Samples that transient and persistent resources retain."""

import pytest

from forebay.protocols.conduit.declarations.declared_qos import DeclaredQos
from forebay.protocols.conduit.declarations.sample_history import RetainedSamples
from forebay.protocols.conduit.declarations.settings import DeclarationSettings
from forebay.protocols.conduit.wire.properties import Durability
from support.conduit.simulated_network import Impairments, SimNet, numbered
from unit.protocols.conduit.declarations.programs import Program, connect_all


@pytest.fixture
def net():
    return SimNet(3, Impairments(0.1))


@pytest.fixture
def source(net):
    return Program(net, "source", lease=60.0, declarations=DeclarationSettings(retained_samples=3))


@pytest.fixture(params=["local", "remote"])
def sink(request, net, source):
    if request.param == "local":
        return source
    sink = Program(net, "sink", lease=60.0)
    connect_all(net, source, sink)
    return sink


@pytest.mark.quick("local-/maps/a-2-False-3", "local-/maps/*-2-True-3")
@pytest.mark.parametrize(
    ("durability", "closed", "retained"),
    [
        (Durability.VOLATILE, False, 0),
        (Durability.TRANSIENT, False, 3),
        (Durability.TRANSIENT, True, 0),
        (Durability.PERSISTENT, False, 3),
        (Durability.PERSISTENT, True, 3),
    ],
)
@pytest.mark.parametrize("declared", ["/maps/a", "/maps/*"])
def test_late_subscriber_receives_the_samples_retained_by_the_durability_level(
    net, source, sink, declared, durability, closed, retained
):
    source.define(declared, qos=DeclaredQos(durability=durability))
    publisher = source.publish("/maps/a")
    source.write(publisher, *numbered(10))
    net.run(3.0)
    if closed:
        source.call("forget_publisher", publisher)
    sink.subscribe("/maps/**", history=5)
    net.run(5.0)
    source.write(source.publish("/maps/a"), b"live")
    net.run(3.0)
    assert sink.received == {"/maps/a": [*numbered(retained, first=10 - retained), b"live"]}


def test_a_local_replay_respects_a_slow_subscriber_and_precedes_live_samples(net, source):
    publisher, found = source.publish("/a", history=5), []
    source.write(publisher, *numbered(5))

    def take_one(delivery):
        found.append(delivery.payloads[0])
        return 1

    source.call("declare_subscriber", "/a", take_one, history=5)
    source.write(publisher, b"live")
    net.run(1.0)
    assert found == [*numbered(5), b"live"]


def test_a_local_replay_leaves_out_samples_that_are_still_being_delivered(net, source):
    publisher, accepting = source.publish("/a", history=5), []
    source.write(publisher, b"1")
    source.call("declare_subscriber", "/a", lambda _: None if accepting else 0)
    source.write(publisher, b"2")
    source.subscribe("/a", history=5)
    accepting.append(True)
    net.run(1.0)
    assert source.received == {"/a": [b"1", b"2"]}


def test_the_least_recently_written_resource_is_evicted():
    retained = RetainedSamples(DeclarationSettings(max_retained=2))
    for uri in ("/a", "/b", "/a", "/c"):
        retained.keep(uri, [b"x"], 5)
    assert (retained.matching("/*"), retained.evicted, retained.nbytes) == (["/a", "/c"], 1, 3)


def test_restored_samples_precede_newer_ones():
    retained = RetainedSamples(DeclarationSettings())
    retained.keep("/a", [b"new"], 5)
    retained.restore("/a", [b"old"])
    assert retained.histories["/a"].latest(5) == [b"old", b"new"]
