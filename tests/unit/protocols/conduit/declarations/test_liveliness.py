"""Liveliness tokens under datagram loss, restarts and lost sessions."""

import pytest

from forebay.protocols.conduit.declarations.events import DeclarationChange, DeclarationKind
from forebay.protocols.conduit.wire.extras import Extra, Extras
from support.conduit.simulated_network import Impairments, SimNet
from unit.protocols.conduit.declarations.programs import Program, connect_all

LOSSES = [pytest.param(loss, id=f"{loss:.0%}") for loss in (0.0, 0.1, 0.3)]
CHANGE_SIGNS = {DeclarationChange.DECLARED: "+", DeclarationChange.FORGOTTEN: "-"}


@pytest.fixture(params=LOSSES)
def net(request):
    return SimNet(71, Impairments(request.param, duplication=0.05, delay=(0.0002, 0.004)))


def pair(net, **options):
    found = [Program(net, name, lease=8.0, **options) for name in ("source", "sink")]
    connect_all(net, *found)
    return found


def alive(program):
    """Return the URIs of the peers' liveliness tokens."""
    known = program.participant.known()
    return sorted(each.uri for each in known if each.kind is DeclarationKind.LIVELINESS and each.peer_id)


def token_events(program):
    """Return the token events reported to the application, in order."""
    events = program.sim.listener.declarations
    return [
        CHANGE_SIGNS[event.change] + event.uri
        for event in events
        if event.kind is DeclarationKind.LIVELINESS and event.peer_id
    ]


def test_token_declaration_and_withdrawal_are_each_reported_once(net):
    source, sink = pair(net)
    token = source.call("declare_token", "/here")
    net.run_until(lambda: alive(sink) == ["/here"])
    source.call("forget_token", token)
    net.run_until(lambda: alive(sink) == [])
    net.run(10.0)
    assert token_events(sink) == ["+/here", "-/here"]


def test_token_is_withdrawn_when_the_lease_of_its_node_expires(net):
    source, sink = pair(net)
    source.call("declare_token", "/here")
    net.run_until(lambda: alive(sink) == ["/here"])
    net.kill("source")
    assert 1.0 < net.run_until(lambda: alive(sink) == []) < 8.1
    assert token_events(sink) == ["+/here", "-/here"]


def test_restart_within_the_lease_replaces_the_tokens_of_a_node(net):
    source, sink = pair(net)
    source.call("declare_token", "/old")
    source.call("declare_token", "/both")
    net.run_until(lambda: alive(sink) == ["/both", "/old"])
    source = Program(net, "source", lease=8.0)
    source.call("declare_token", "/both")
    source.call("declare_token", "/new")
    net.run_until(lambda: alive(sink) == ["/both", "/new"])
    assert sorted(token_events(sink)[:4]) == ["+/both", "+/old", "-/both", "-/old"]
    assert sorted(token_events(sink)[4:]) == ["+/both", "+/new"]


@pytest.mark.quick("0%-sink")
@pytest.mark.parametrize("loser", ["source", "sink"])
def test_tokens_are_redeclared_after_a_lost_session(net, loser):
    source, sink = pair(net)
    source.call("declare_token", "/here")
    net.run_until(lambda: alive(sink) == ["/here"])
    closing_node = net.nodes[loser].node
    closing_node.close_session("test", address="sink" if loser == "source" else "source")
    net.pump(net.nodes[loser])
    net.run_until(lambda: token_events(sink) == ["+/here", "-/here", "+/here"])
    net.run(10.0)
    assert alive(sink) == ["/here"]


def test_tokens_return_after_a_partition_longer_than_the_lease(net):
    source, sink = pair(net)
    source.call("declare_token", "/here")
    net.run_until(lambda: alive(sink) == ["/here"])
    net.part(["source"], ["sink"])
    net.run_until(lambda: alive(sink) == [])
    net.heal()
    net.run_until(lambda: alive(sink) == ["/here"])
    assert token_events(sink) == ["+/here", "-/here", "+/here"]


def test_late_joiner_learns_existing_tokens(net):
    source, _ = pair(net)
    source.call("declare_token", "/here")
    late = Program(net, "late", lease=8.0)
    net.run_until(lambda: alive(late) == ["/here"])


def test_peer_without_the_liveliness_extension_receives_no_tokens(net):
    source = Program(net, "source", lease=8.0)
    sink = Program(net, "sink", lease=8.0, offers=Extras(Extra.QUERIES))
    connect_all(net, source, sink)
    source.call("declare_token", "/here")
    net.run(10.0)
    assert alive(sink) == []
    assert set(sink.sim.listener.changes) == {"connected"}
