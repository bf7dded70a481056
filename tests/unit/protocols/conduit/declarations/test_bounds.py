"""Repeated operations by peers and applications do not grow a node's state without bound."""

import pytest

from forebay.protocols.conduit.declarations.resources import OWN
from forebay.protocols.conduit.declarations.settings import DeclarationSettings
from forebay.protocols.conduit.errors import InvalidUriError, SampleTooLargeError, WindowFullError
from forebay.protocols.conduit.loopback import MAX_SAMPLES
from forebay.protocols.conduit.reliability.publisher import MAX_BLOCKED
from forebay.protocols.conduit.reliability.settings import ConduitSettings
from forebay.protocols.conduit.wire.extras import Extra, Extras
from forebay.protocols.conduit.wire.messages import (
    Commit,
    Data,
    Query,
    ResourceDeclaration,
    ResultStatus,
    SelectionDeclaration,
    SubscriptionMode,
    WriteData,
)
from support.conduit.simulated_network import SimNet, numbered
from unit.protocols.conduit.declarations.programs import ALL_AGREED, Program, connect_all

pytestmark = pytest.mark.slow


@pytest.fixture
def net():
    return SimNet(61)


def programs(net, *names, **options):
    found = [Program(net, name, lease=20.0, **options) for name in names]
    connect_all(net, *found)
    return found


def write_uri(source, uri, *samples):
    source.participant.write_uri(uri, samples, source.net.now)
    source.net.pump(source.sim)


def test_implicit_ids_of_writes_by_uri_are_evicted_beyond_the_limit(net):
    limits = DeclarationSettings(max_implicit=20, kept_samples=5)
    source, sink = programs(net, "source", "sink", declarations=limits)
    subscriber = sink.subscribe("/a/**", mode=SubscriptionMode.PULL)
    net.run(0.5)
    for number in range(300):
        write_uri(source, f"/a/{number}", b"%d" % number)
        net.run(0.05)
    assert len(source.register.own.definitions) <= 21
    assert len(sink.register.remotes[0].resources) <= 21
    sink.call("pull", subscriber)
    net.run(0.5)
    assert sink.received == {f"/a/{number}": [b"%d" % number] for number in range(295, 300)}


def test_implicit_ids_with_buffered_samples_are_not_evicted(net):
    limits = DeclarationSettings(max_implicit=10, kept_samples=50)
    source, sink = programs(net, "source", "sink", declarations=limits)
    subscriber = sink.subscribe("/a/**", mode=SubscriptionMode.PULL)
    net.run(0.5)
    for number in range(50):
        write_uri(source, f"/a/{number}", b"%d" % number)
        net.run(0.05)
    sink.call("pull", subscriber)
    net.run(0.5)
    assert sink.received == {f"/a/{number}": [b"%d" % number] for number in range(50)}


def test_repeatedly_written_uri_keeps_its_implicit_id(net):
    limits = DeclarationSettings(max_implicit=4, kept_samples=1)
    source, sink = programs(net, "source", "sink", declarations=limits)
    sink.subscribe("/a/**", mode=SubscriptionMode.PULL)
    net.run(0.5)
    rids = set()
    for number in range(40):
        write_uri(source, "/a/again", b"x")
        net.run(0.05)
        rids |= set(source.knows("/a/again"))
        write_uri(source, f"/a/{number}", b"x")
        net.run(0.05)
    assert len(rids) == 1


def test_uris_that_wait_for_their_ids_are_bounded(net):
    limits = DeclarationSettings(max_implicit=10)
    source, sink = programs(net, "source", "sink", declarations=limits)
    sink.subscribe("/a/**", mode=SubscriptionMode.PULL)
    net.run(0.5)
    net.part(["source"], ["sink"])
    for number in range(100):
        write_uri(source, f"/a/{number}", b"x")
    assert len(source.register.own.definitions) == 10


def test_samples_buffered_for_a_pull_subscriber_are_bounded_by_bytes(net):
    limits = DeclarationSettings(kept_bytes=1000)
    source, sink = programs(net, "source", "sink", declarations=limits)
    subscriber = sink.subscribe("/a", mode=SubscriptionMode.PULL)
    publisher = source.publish("/a")
    net.run(0.5)
    samples = [bytes((number,)) * 300 for number in range(9)]
    source.write(publisher, *samples)
    sink.call("pull", subscriber)
    net.run(0.5)
    assert sink.received["/a"] == samples[-3:]


def test_number_of_blocked_writes_by_uri_is_bounded(net):
    source, sink = programs(net, "source", "sink", conduit=ConduitSettings(window_samples=2))
    sink.subscribe("/a")
    net.run(0.5)
    net.part(["source"], ["sink"])
    for _ in range(MAX_BLOCKED + 2):
        source.participant.write_uri("/a", [b"x"], net.now)
    with pytest.raises(WindowFullError):
        source.participant.write_uri("/a", [b"x"], net.now)


def test_unreliable_samples_for_local_subscribers_are_bounded(net):
    (alone,) = programs(net, "alone")
    alone.subscribe("/a")
    for _ in range(3):
        alone.participant.write_uri("/a", [b"x"] * MAX_SAMPLES, net.now, reliable=False)
    net.pump(alone.sim)
    assert len(alone.received["/a"]) == MAX_SAMPLES


def test_peer_that_queries_without_acknowledging_replies_is_disconnected(net):
    limits = DeclarationSettings(max_unsent=50)
    source, sink = programs(net, "source", "sink", declarations=limits, conduit=ConduitSettings(window_samples=4))
    peer = next(iter(source.node.sessions.peers))
    for number in range(100):
        source.register.receive(peer, Query(2, False, 0, number, "/none", b""), net.now)
    source.node.housekeep(net.now)
    assert peer.reason == "the peer is not acknowledging messages"
    net.run(5.0)
    assert sink.sim.listener.changes == ["connected", "disconnected", "connected"]


def test_deferred_queries_from_a_peer_are_bounded(make_harness):
    harness = make_harness(max_queries=3)
    peer = harness.meet(1)
    queries = harness.register.queries
    from forebay.protocols.conduit.declarations.queries import Queryable

    queries.add(Queryable(0, "/a", lambda _: None))
    for number in range(5):
        harness.register.receive(peer, Query(2, False, 0, number, "/a", b""), harness.now)
    harness.settle()
    sent = [message for _, message in harness.host.sent]
    assert [(reply.query, reply.final, bool(reply.payload)) for reply in sent] == [(3, True, True), (4, True, True)]


def test_history_markers_are_tracked_only_for_subscribed_resources(harness):
    peer = harness.meet(1)
    harness.subscribe(7, history=3)
    for rid in range(1000):
        harness.register.recipients(peer, Data(2, True, False, 0, rid, 0, b""))
    assert harness.register.remotes[1].opened == {7}


@pytest.mark.parametrize("uri", ["/" + "x" * 5000, "not a uri", "/a//b"], ids=["long", "relative", "empty part"])
def test_lookup_of_an_invalid_uri_is_not_cached(harness, uri):
    peer = harness.meet(1)
    recipients = harness.register.recipients(peer, WriteData(0, True, False, 0, uri, b""))
    assert recipients.subscriptions == ()
    assert harness.register.routing._recipients == {}


def test_routing_lookup_caches_are_bounded(harness, monkeypatch):
    monkeypatch.setattr("forebay.protocols.conduit.declarations.routing_table.MAX_CACHED", 100)
    peer = harness.meet(1)
    for number in range(1000):
        harness.register.recipients(peer, WriteData(0, True, False, 0, f"/{number}", b""))
        harness.register.recipients(peer, Data(0, True, False, 0, number, None, b""))
        harness.register.routing.targets_for_uri(f"/{number}")
    assert len(harness.register.routing._recipients) <= 100
    assert len(harness.register.routing._targets) <= 100


@pytest.mark.parametrize(
    "declaration",
    [
        pytest.param(ResourceDeclaration(5, "/" + "x" * 60_000), id="resource"),
        pytest.param(SelectionDeclaration(-5, "/" + "x" * 60_000, False), id="selection"),
    ],
)
def test_oversized_pending_declaration_is_truncated_and_refused_on_commit(harness, declaration):
    harness.meet(1)
    harness.receive_from(1, declaration, committed=False)
    (pending,) = harness.register.remotes[1].pending
    assert len(pending[1]) < 300
    harness.receive_from(1, Commit(9), committed=False)
    ((_, result),) = harness.take()
    assert result.status is ResultStatus.INVALID


def test_definition_churn_leaks_no_state(harness):
    from forebay.protocols.conduit.declarations.declared_qos import UNSPECIFIED_QOS
    from forebay.protocols.conduit.declarations.events import ResourceSpec

    harness.meet(1)
    for number in range(1000):
        definition = harness.register.own.define(None, ResourceSpec(f"/{number}", UNSPECIFIED_QOS), harness.now)
        harness.register.own.undefine(definition.number)
    definer = harness.register.definer
    assert len(definer._due) <= 200
    assert (len(definer._asking), len(definer._trying), len(definer._queued)) == (0, 0, 0)
    assert (harness.register.own.definitions, harness.register.own.waiting) == ({}, {})


def test_publisher_churn_leaks_no_state(harness):
    harness.meet(1)
    for rid in range(1, 500):
        settings = harness.publish(rid, history=3)
        harness.register.unpublish(settings, harness.now)
    own, slots = harness.register.own, harness.register.unicast_slots
    assert not own.published
    assert not slots._opened
    assert not harness.register.histories._histories
    assert len(harness.register.sender.log._order) <= 16


def test_peer_churn_leaks_no_state(net):
    source = Program(net, "source", lease=2.0)
    source.publish("/a", history=2)
    for turn in range(30):
        sink = Program(net, "sink", lease=2.0)
        sink.subscribe("/a", history=1)
        sink.subscribe("/a/*", mode=SubscriptionMode.PULL)
        sink.call("declare_token", f"/{turn}")
        net.run(1.5)
    net.kill("sink")
    net.run(5.0)
    node, register = source.node, source.register
    assert len(register.remotes) == len(node.sessions.peers) == 0
    assert len(node.reception._conduits) == len(node.reception._late) == 0
    assert len(node.transmission._writers) == 0
    assert not register.sender._behind
    assert not register.sender._catching_up
    assert not register.histories._catching_up
    assert not register.sample_buffer._waiting
    assert [use.owner for uses in register.routing.uses._qos.values() for use in uses] == [OWN]
    assert [each.peer_id for each in source.participant.known()] == [b"", b""]
    assert len(node.transmission.writer(0).conduit.fragmenter._peer_limits) == 0


def test_oversized_query_or_answer_raises_in_the_caller(net):
    source, sink = programs(net, "source", "sink")
    with pytest.raises(SampleTooLargeError, match="exceeds mtu"):
        sink.call("query", "/a", bytes(3000), on_reply=print)
    asked = []
    source.participant.declare_queryable("/a", asked.append)
    answers = []
    sink.call("query", "/a", b"", on_reply=answers.append)
    net.run(0.5)
    with pytest.raises(SampleTooLargeError, match="exceeds mtu"):
        source.call("answer_later", asked[0], [("/a", b"small"), ("/a", bytes(3000))])
    source.call("answer_later", asked[0], [("/a", b"small")])
    net.run(0.5)
    assert [answer.payload for answer in answers] == [b"small", b""]
    assert answers[-1].unanswered == ()


def test_an_answer_that_is_too_large_ends_the_query_as_unanswered(net):
    source, sink = programs(net, "source", "sink")
    source.participant.declare_queryable("/a", lambda _: [("/a", bytes(3000))])
    answers = []
    sink.call("query", "/a", b"", on_reply=answers.append)
    net.run(0.5)
    assert [(answer.final, answer.unanswered) for answer in answers] == [(True, (source.sim.peer_id,))]


def test_a_uri_is_declared_only_if_it_fits_into_a_datagram(net):
    source, sink = programs(net, "source", "sink", conduit=ConduitSettings(mtu=100))
    with pytest.raises(InvalidUriError, match="52"):
        source.publish("/" + "x" * 52)
    source.publish("/" + "x" * 51)
    net.run(1.0)
    assert sink.knows("/" + "x" * 51)


def test_history_samples_too_large_for_a_peer_are_skipped_and_counted(net):
    offers = ALL_AGREED._replace(offered=Extra(31), largest_sample=1 << 20)
    source = Program(net, "source", lease=20.0, offers=offers)
    plain = Program(net, "plain", lease=20.0, offers=ALL_AGREED)
    publisher = source.publish("/a", history=5)
    source.write(publisher, b"one", b"two")
    source.register.histories.keep(source.node.publisher(publisher).settings.rid, [bytes(3000), b"three"])
    connect_all(net, source, plain)
    plain.subscribe("/a", history=5)
    net.run(1.0)
    assert plain.received["/a"] == [b"one", b"two", b"three"]
    assert source.node.oversized == 1


def test_history_for_late_joiners_includes_fragmented_samples(net):
    offers = Extras(Extra(31), 28, 1 << 20)
    source = Program(net, "source", lease=20.0, offers=offers)
    publisher = source.publish("/a", history=2)
    samples = [b"first", net.random.randbytes(50_000), b"small", net.random.randbytes(9000)]
    source.write(publisher, *samples)
    late = Program(net, "late", lease=20.0, offers=offers)
    connect_all(net, source, late)
    late.subscribe("/a", history=2)
    net.run_until(lambda: source.reaches(publisher))
    source.write(publisher, b"fresh")
    net.run(2.0)
    assert late.received["/a"] == [*samples[-2:], b"fresh"]


def test_subscriber_of_a_selection_receives_history(net):
    source, sink = programs(net, "source", "sink")
    publisher = source.publish("/a/b", history=2)
    net.run(0.5)
    source.write(publisher, *numbered(5))
    net.run(0.5)
    sink.subscribe(sink.call("declare_selection", "/a/*"), history=2)
    net.run_until(lambda: source.reaches(publisher))
    source.write(publisher, b"fresh")
    net.run(1.0)
    assert sink.received["/a/b"] == [*numbered(2, first=3), b"fresh"]
