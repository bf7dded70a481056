"""Writes that wait for a route, and writes by URI to pull subscribers."""

import pytest

from forebay.protocols.conduit.declarations.settings import DeclarationSettings
from forebay.protocols.conduit.errors import WindowFullError
from forebay.protocols.conduit.reliability.publisher import Congestion
from forebay.protocols.conduit.reliability.settings import ConduitSettings
from forebay.protocols.conduit.wire.messages import SubscriptionMode
from support.conduit.simulated_network import SimNet, numbered
from unit.protocols.conduit.declarations.programs import Program, connect_all


@pytest.fixture
def net():
    return SimNet(43)


def programs(net, **options):
    source, sink = Program(net, "source", lease=20.0, **options), Program(net, "sink", lease=20.0)
    connect_all(net, source, sink)
    return source, sink


@pytest.mark.parametrize(
    ("congestion", "dropped"),
    [pytest.param(Congestion.ERROR, 0, id="error"), pytest.param(Congestion.DROP, 12, id="drop")],
)
def test_congestion_policy_applies_to_a_write_that_waited_for_its_route(net, congestion, dropped):
    source, sink = programs(net, conduit=ConduitSettings(window_samples=8))
    sink.subscribe("/a")
    net.run(0.5)
    publisher = source.publish("/a", congestion=congestion)
    write, done = source.participant.write(publisher, numbered(20), net.now), []
    write.done = done.append
    assert write.pending == 20
    net.run_until(lambda: done)
    net.run(0.5)
    assert (write.written, write.dropped, write.failed) == (8, dropped, 12 - dropped)
    assert source.node.publisher(publisher).dropped == dropped
    assert sink.received["/a"] == numbered(8)
    if congestion is Congestion.ERROR:
        assert isinstance(write.error, WindowFullError)
        assert (write.error.accepted, write.error.refused) == (8, 12)
    else:
        assert write.error is None


def test_samples_written_by_uri_are_buffered_for_pull_subscribers(net):
    source, sink = programs(net)
    subscriber = sink.subscribe("/a/*", mode=SubscriptionMode.PULL)
    net.run(1.0)
    for sample in numbered(3):
        source.participant.write_uri("/a/b", [sample], net.now)
    net.pump(source.sim)
    net.run(1.0)
    source.participant.write_uri("/a/b", [b"last"], net.now)
    net.pump(source.sim)
    sink.call("pull", subscriber)
    net.run(1.0)
    assert sink.received == {"/a/b": [*numbered(3), b"last"]}


def test_write_by_uri_defines_no_id_without_pull_subscribers(net):
    source, sink = programs(net)
    sink.subscribe("/a/*")
    net.run(1.0)
    source.participant.write_uri("/a/b", [b"1"], net.now)
    assert not source.knows("/a/b")


def test_samples_of_a_uri_refused_by_the_peer_are_not_buffered(net):
    source = Program(net, "source", lease=20.0)
    sink = Program(net, "sink", lease=20.0, declarations=DeclarationSettings(max_declarations=1))
    connect_all(net, source, sink)
    source.define("/other")
    subscriber = sink.subscribe("/a/*", mode=SubscriptionMode.PULL)
    net.run(1.0)
    source.participant.write_uri("/a/b", [b"1"], net.now)
    net.run(1.0)
    sink.call("pull", subscriber)
    net.run(1.0)
    assert sink.deliveries == []
    assert "NO_SPACE" in source.refusals[0].reason
