import pytest

from forebay.protocols.conduit.declarations.declaration_registry import KnownDeclaration
from forebay.protocols.conduit.declarations.declared_qos import DeclaredQos
from forebay.protocols.conduit.declarations.events import DeclarationChange, DeclarationKind
from forebay.protocols.conduit.declarations.settings import DeclarationSettings
from forebay.protocols.conduit.errors import (
    InvalidUriError,
    NotAgreedError,
    SettingError,
    UnknownDeclarationError,
    UnknownPublisherError,
)
from forebay.protocols.conduit.reliability.publisher import Congestion
from forebay.protocols.conduit.wire.extras import NO_EXTRAS
from forebay.protocols.conduit.wire.messages import Period, ResultStatus, SubscriptionMode
from support.conduit.simulated_network import Impairments, SimNet, numbered
from unit.protocols.conduit.declarations.programs import Program, connect_all

LOSSES = [pytest.param(loss, id=f"{loss:.0%}") for loss in (0.0, 0.1, 0.3)]


@pytest.fixture
def net():
    return SimNet(3)


@pytest.fixture
def pair(net):
    source, sink = Program(net, "source", lease=20.0), Program(net, "sink", lease=20.0)
    connect_all(net, source, sink)
    return source, sink


@pytest.mark.quick("/plant/**")
@pytest.mark.parametrize("pattern", ["/plant/oven-1/temp", "/plant/*/temp", "/plant/**", "**/temp"])
def test_samples_reach_subscribers_whose_pattern_matches_the_uri(net, pair, pattern):
    source, sink = pair
    sink.subscribe(pattern)
    publisher = source.publish("/plant/oven-1/temp")
    net.run_until(lambda: source.reaches(publisher))
    source.write(publisher, b"1", b"2")
    net.run(0.1)
    assert sink.received == {"/plant/oven-1/temp": [b"1", b"2"]}


def test_samples_without_a_matching_subscriber_are_not_delivered(net, pair):
    source, sink = pair
    sink.subscribe("/plant/*/temp")
    publisher = source.publish("/plant/oven-1/speed")
    net.run(1.0)
    source.write(publisher, b"1")
    net.run(0.1)
    assert not source.reaches(publisher)
    assert sink.deliveries == []


def test_write_by_uri_reaches_only_matching_subscribers(net, pair):
    source, sink = pair
    sink.subscribe("/plant/*/temp")
    net.run(1.0)
    for uri in ("/plant/oven-1/temp", "/plant/oven-1/speed"):
        write = source.participant.write_uri(uri, [b"1", b"2"], net.now)
        source.participant.write_uri(uri, [b"3"], net.now, reliable=False)
        assert (write.written, write.pending) == (2, 0)
    net.pump(source.sim)
    net.run(0.1)
    assert sink.received == {"/plant/oven-1/temp": [b"1", b"2", b"3"]}
    with pytest.raises(InvalidUriError):
        source.participant.write_uri("plant", [b"1"], net.now)


def test_write_is_pending_until_its_resource_is_confirmed(net, pair):
    source, sink = pair
    sink.subscribe("/a")
    net.run(1.0)
    source.node.declarations.own.undefine(source.define("/other").number)
    publisher = source.publish("/b")
    write = source.write(publisher, b"1")
    assert write.pending == 1
    net.run(0.5)
    assert write.written == 1
    assert sink.deliveries == []


def test_subscriber_of_a_selection_receives_matching_samples(net, pair):
    source, sink = pair
    sid = sink.call("declare_selection", "/plant/**")
    sink.subscribe(sid)
    publisher = source.publish("/plant/temp")
    net.run_until(lambda: source.reaches(publisher))
    source.write(publisher, b"1")
    net.run(0.1)
    assert sink.received == {"/plant/temp": [b"1"]}


def test_sample_published_to_a_selection_reaches_matching_subscribers(net, pair):
    source, sink = pair
    sink.subscribe("/plant/temp")
    sid = source.call("declare_selection", "/plant/**")
    publisher = source.publish(sid)
    net.run_until(lambda: source.reaches(publisher))
    source.write(publisher, b"1")
    net.run(0.1)
    assert sink.received == {"/plant/**": [b"1"]}


def test_binding_aliases_a_selection_and_outlives_it(net, pair):
    source, sink = pair
    sid = sink.call("declare_selection", "/plant/**")
    bound = sink.call("declare_binding", sid)
    sink.subscribe(bound)
    publisher = source.publish("/plant/temp")
    net.run_until(lambda: source.reaches(publisher))
    sink.call("forget_selection", sid)
    net.run(0.5)
    source.write(publisher, b"1")
    net.run(0.1)
    assert sink.received == {"/plant/temp": [b"1"]}
    with pytest.raises(UnknownDeclarationError):
        sink.call("declare_binding", -9)


def test_global_selection_id_can_be_used_by_other_nodes(net, pair):
    source, sink = pair
    sid = source.call("declare_selection", "/plant/**", globally=True)
    net.run(0.5)
    sink.subscribe(sid)
    publisher = source.publish("/plant/temp")
    net.run_until(lambda: source.reaches(publisher))
    source.call("forget_selection", sid)
    net.run(0.5)
    assert sink.register.routing.names.uri(sid, {}) == ""


def test_pull_subscriber_receives_samples_only_on_request(net, pair):
    source, sink = pair
    subscriber = sink.subscribe("/a/*", mode=SubscriptionMode.PULL)
    publisher = source.publish("/a/b")
    net.run(1.0)
    source.write(publisher, *numbered(5))
    net.run(1.0)
    assert sink.deliveries == []
    sink.call("pull", subscriber, limit=2)
    net.run(0.5)
    assert sink.received == {"/a/b": numbered(2)}
    sink.call("pull", subscriber)
    net.run(0.5)
    assert sink.received == {"/a/b": numbered(5)}


def test_pull_buffer_retains_only_the_most_recent_samples(net, pair):
    source, sink = pair
    subscriber = sink.subscribe("/a", mode=SubscriptionMode.PULL)
    publisher = source.publish("/a")
    net.run(1.0)
    source.write(publisher, *numbered(100))
    sink.call("pull", subscriber)
    net.run(0.5)
    assert sink.received["/a"] == numbered(64, first=36)


def test_push_and_pull_mode_delivers_immediately_and_again_on_pull(net, pair):
    source, sink = pair
    subscriber = sink.subscribe("/a", mode=SubscriptionMode.PUSH_AND_PULL)
    publisher = source.publish("/a")
    net.run_until(lambda: source.reaches(publisher))
    source.write(publisher, b"1")
    net.run(0.5)
    assert sink.received["/a"] == [b"1"]
    sink.call("pull", subscriber)
    net.run(0.5)
    assert sink.received["/a"] == [b"1", b"1"]


def test_periodic_push_delivers_only_when_the_period_opens(net, pair):
    source, sink = pair
    sink.subscribe("/a", mode=SubscriptionMode.PERIODIC_PUSH, period=Period(1000, 2000, 100))
    publisher = source.publish("/a")
    net.run(0.5)
    source.write(publisher, b"1")
    net.run(0.3)
    assert sink.deliveries == []
    net.run(0.5)
    assert sink.received["/a"] == [b"1"]
    source.write(publisher, b"2")
    net.run(1.0)
    assert sink.received["/a"] == [b"1"]
    net.run(1.0)
    assert sink.received["/a"] == [b"1", b"2"]


def test_periodic_pull_is_answered_when_the_period_opens(net, pair):
    source, sink = pair
    subscriber = sink.subscribe("/a", mode=SubscriptionMode.PERIODIC_PULL, period=Period(1000, 2000, 100))
    publisher = source.publish("/a")
    net.run(0.5)
    source.write(publisher, b"1")
    sink.call("pull", subscriber)
    net.run(0.3)
    assert sink.deliveries == []
    net.run(0.5)
    assert sink.received["/a"] == [b"1"]


def test_pull_subscriber_does_not_receive_samples_pushed_to_others(net, pair):
    source, sink = pair
    third = Program(net, "third", lease=20.0)
    connect_all(net, source, sink, third)
    sink.subscribe("/a", mode=SubscriptionMode.PULL)
    third.subscribe("/a")
    publisher = source.publish("/a")
    net.run_until(lambda: source.reaches(publisher))
    source.write(publisher, b"1")
    net.run(0.5)
    assert third.received["/a"] == [b"1"]
    assert sink.deliveries == []


def test_second_subscription_mode_for_a_resource_raises(net, pair):
    _, sink = pair
    sink.subscribe(7)
    with pytest.raises(SettingError, match="mode is PULL"):
        sink.subscribe(7, mode=SubscriptionMode.PULL)


def test_mode_conflict_on_a_pending_resource_is_reported_as_a_refusal(net, pair):
    _, sink = pair
    sink.subscribe("/a")
    # The resource is not settled yet, so its subscribers have to wait.
    sink.subscribe("/a", mode=SubscriptionMode.PULL)
    net.run(1.0)
    [refusal] = sink.refusals
    assert (refusal.kind, refusal.uri) == (DeclarationKind.SUBSCRIBER, "/a")
    assert "mode is PULL" in refusal.reason


def test_pulls_queries_and_selections_are_not_sent_to_a_peer_without_extensions():
    net = SimNet(3)
    source, sink = (Program(net, name, offers=NO_EXTRAS) for name in "ab")
    connect_all(net, source, sink)
    subscriber = sink.subscribe("/a", mode=SubscriptionMode.PULL)
    sink.call("declare_selection", "/a/*")
    net.run(1.0)
    with pytest.raises(NotAgreedError):
        sink.call("pull", subscriber)
    with pytest.raises(NotAgreedError):
        sink.call("query", "/a", b"", on_reply=print)
    assert [known.kind for known in source.participant.known()] == [DeclarationKind.RESOURCE]


def test_query_receives_the_answers_of_all_matching_queryables(net, pair):
    source, sink = pair
    source.participant.declare_queryable("/a/*", lambda asked: [(asked.uri, b"got " + asked.payload)])
    number = source.participant.declare_queryable("/a/b", lambda asked: [("/a/b", b"1"), ("/a/b", b"2")])
    answers = []
    sink.call("query", "/a/b", b"what", on_reply=answers.append)
    net.run(0.5)
    assert {answer.payload for answer in answers[:-1]} == {b"got what", b"1", b"2"}
    assert answers[-1].final
    assert answers[-1].unanswered == ()
    source.participant.forget_queryable(number)
    answers.clear()
    sink.call("query", "/a/**", b"what", on_reply=answers.append)
    net.run(0.5)
    assert [answer.payload for answer in answers] == [b"got what", b""]
    with pytest.raises(UnknownDeclarationError):
        source.participant.forget_queryable(number)


def test_queryable_can_defer_its_answer(net, pair):
    source, sink = pair
    asked, answers = [], []
    source.participant.declare_queryable("/a", asked.append)
    sink.call("query", "/a", b"", on_reply=answers.append)
    net.run(0.5)
    assert answers == []
    source.call("answer_later", asked[0], [("/a", b"late")])
    net.run(0.5)
    assert [(answer.payload, answer.final) for answer in answers] == [(b"late", False), (b"", True)]


def test_query_ends_at_its_deadline_or_when_its_peer_disconnects(net, pair):
    source, sink = pair
    source.participant.declare_queryable("/a", lambda _: None)
    answers = []
    sink.call("query", "/a", b"", on_reply=answers.append, deadline=2.0)
    net.run(1.9)
    assert answers == []
    net.run(0.2)
    assert [answer.unanswered for answer in answers] == [(source.sim.peer_id,)]
    sink.call("query", "/a", b"", on_reply=answers.append, deadline=200.0)
    net.run(0.5)
    net.kill("source")
    net.run(21.0)
    assert [answer.unanswered for answer in answers] == [(source.sim.peer_id,)] * 2


def test_query_without_peers_ends_immediately(net):
    alone = Program(net, "alone")
    answers = []
    alone.call("query", "/a", b"", on_reply=answers.append)
    assert [answer.final for answer in answers] == [True]


def test_undeclaring_everything_leaves_no_state_on_either_node(net, pair):
    source, sink = pair
    subscriber, publisher = sink.subscribe("/a/*"), source.publish("/a/b")
    definition = source.define("/c", rid=9)
    sid = source.call("declare_selection", "/s/*")
    net.run_until(lambda: source.reaches(publisher))
    net.run(0.5)
    assert {(each.kind, each.uri) for each in sink.participant.known() if each.peer_id} == {
        (DeclarationKind.RESOURCE, "/a/b"),
        (DeclarationKind.RESOURCE, "/c"),
        (DeclarationKind.PUBLISHER, "/a/b"),
        (DeclarationKind.SELECTION, "/s/*"),
    }
    sink.call("forget_subscriber", subscriber)
    source.call("forget_publisher", publisher)
    source.call("forget_resource", definition.number)
    source.call("forget_selection", sid)
    net.run(0.5)
    for program in (source, sink):
        assert program.participant.known() == []
        assert len(program.register.routing.names.resources) == 0
        assert len(program.register.sender.log) == 0
    assert len(sink.events(DeclarationChange.FORGOTTEN)) == len(sink.events(DeclarationChange.DECLARED))
    for name, number, error in (
        ("forget_subscriber", subscriber, UnknownDeclarationError),
        ("forget_publisher", publisher, UnknownPublisherError),
        ("forget_resource", definition.number, UnknownDeclarationError),
        ("forget_selection", sid, UnknownDeclarationError),
    ):
        with pytest.raises(error):
            source.call(name, number)


def test_tokens_live_as_long_as_their_session(net, pair):
    source, sink = pair
    token = source.call("declare_token", "/alive/1")
    source.call("declare_token", "/alive/2")
    net.run(0.5)
    assert {each.uri for each in sink.participant.known() if each.kind is DeclarationKind.LIVELINESS} == {
        "/alive/1",
        "/alive/2",
    }
    source.call("forget_token", token)
    net.run(0.5)
    assert [event.uri for event in sink.events(DeclarationChange.FORGOTTEN)] == ["/alive/1"]
    with pytest.raises(UnknownDeclarationError):
        source.call("forget_token", token)
    net.kill("source")
    net.run(21.0)
    assert [event.uri for event in sink.events(DeclarationChange.FORGOTTEN)] == ["/alive/1", "/alive/2"]


def test_known_lists_local_declarations_with_an_empty_peer_id(net, pair):
    source, _ = pair
    source.subscribe(5, mode=SubscriptionMode.PULL)
    assert source.participant.known() == [
        KnownDeclaration(b"", DeclarationKind.SUBSCRIBER, 5, "", SubscriptionMode.PULL)
    ]


def test_resource_stays_declared_until_its_last_publisher_is_removed(net, pair):
    source, sink = pair
    first, second = source.publish("/a"), source.publish("/a")
    net.run(0.5)
    source.call("forget_publisher", first)
    net.run(0.5)
    assert sink.knows("/a")
    source.call("forget_publisher", second)
    net.run(0.5)
    assert not sink.knows("/a")


def test_publisher_inherits_qos_from_the_resource_definition(net, pair):
    source, sink = pair
    sink.define("/a", qos=DeclaredQos(reliable=False))
    net.run(0.5)
    publisher = source.publish("/a")
    assert not source.node.publisher(publisher).settings.reliable
    assert source.conflicts == []


def test_definition_conflicting_with_the_qos_of_a_remote_publisher_is_refused(net, pair):
    source, sink = pair
    source.publish(5)
    definition = sink.define("/a", rid=5, qos=DeclaredQos(reliable=False))
    net.run(0.5)
    assert definition.status is ResultStatus.CONFLICT
    (event,) = source.conflicts
    assert (event.first.qos, event.second.qos) == (DeclaredQos(reliable=True), DeclaredQos(reliable=False))
    assert not source.knows("/a")


def test_definition_conflicting_with_the_qos_of_a_local_publisher_is_refused(net, pair):
    _, sink = pair
    sink.publish(5)
    assert sink.define("/a", rid=5, qos=DeclaredQos(reliable=False)).status is ResultStatus.CONFLICT
    assert len(sink.conflicts) == 1


@pytest.mark.slow
def test_late_joiner_receives_existing_declarations_in_order_and_later_changes(net):
    source = Program(net, "source", lease=20.0)
    first = [source.define(f"/first/{number}", rid=number + 1) for number in range(300)]
    late = Program(net, "late", lease=20.0)
    net.run_until(lambda: late.register.remotes)
    source.define("/fresh", rid=1000)
    source.call("forget_resource", first[299].number)
    net.run_until(lambda: late.knows("/fresh"))
    net.run(1.0)
    declared = [event.uri for event in late.events(DeclarationChange.DECLARED)]
    assert [uri for uri in declared if uri != "/fresh"][:299] == [f"/first/{number}" for number in range(299)]
    assert not late.knows("/first/299")


@pytest.mark.slow
@pytest.mark.parametrize("loss", LOSSES)
def test_switching_between_unicast_and_multicast_keeps_order_without_duplicates(loss):
    net = SimNet(21, Impairments(loss, duplication=0.05, delay=(0.0002, 0.004)))
    source, one, two = (Program(net, name, lease=60.0) for name in ("source", "one", "two"))
    connect_all(net, source, one, two)
    one.subscribe("/a")
    publisher = source.publish("/a", switching=True)
    net.run_until(lambda: len(source.reaches(publisher)) == 1)
    samples, number = numbered(900), None
    for offset in range(0, 900, 3):
        if offset == 300:
            number = two.subscribe("/a")
        if offset == 450:
            net.run_until(lambda: len(source.reaches(publisher)) == 2)
        if offset == 600:
            net.run_until(lambda: two.received["/a"])
            two.call("forget_subscriber", number)
        source.write(publisher, *samples[offset : offset + 3])
        net.run(0.01)
    net.run_until(lambda: len(one.received["/a"]) >= 900)
    net.run(1.0)
    assert one.received["/a"] == samples
    other = two.received["/a"]
    assert other
    assert other == samples[samples.index(other[0]) :][: len(other)]
    assert (
        source.node._publisher_manager._routes[source.node.publisher(publisher)].fan_out.writers[0].conduit.peer
        is not None
    )


def test_switching_publisher_uses_unicast_for_a_single_subscriber(net):
    source, one, two = (Program(net, name, lease=20.0) for name in ("source", "one", "two"))
    connect_all(net, source, one, two)
    one.subscribe("/a")
    publisher = source.publish("/a", switching=True)
    net.run_until(lambda: source.reaches(publisher))
    before = source.node.transmission.writer(0).conduit.window.next
    source.write(publisher, *numbered(10))
    net.run(0.5)
    assert one.received["/a"] == numbered(10)
    assert source.node.transmission.writer(0).conduit.window.next == before


def test_unicast_resource_accepts_only_one_subscriber(net):
    source, one, two = (Program(net, name, lease=20.0) for name in ("source", "one", "two"))
    connect_all(net, source, one, two)
    source.define("/a", unicast=True)
    publisher = source.publish("/a")
    net.run(0.5)
    one.subscribe("/a")
    net.run(0.5)
    two.subscribe("/a")
    two.subscribe("/*")
    net.run(0.5)
    before = source.node.transmission.writer(0).conduit.window.next
    source.write(publisher, b"1")
    net.run(0.5)
    assert one.received["/a"] == [b"1"]
    assert two.deliveries == []
    assert source.node.transmission.writer(0).conduit.window.next == before
    assert len(two.refusals) == 1
    assert "unicast" in two.refusals[0].reason
    assert len(source.refusals) == 2
    assert one.sim.peer_id.hex() in source.refusals[0].reason


def test_write_awaiting_a_route_is_dropped_with_its_publisher(net, pair):
    source, _ = pair
    publisher = source.publish("/b", congestion=Congestion.DROP)
    write, done = source.write(publisher, b"1"), []
    write.done = done.append
    source.call("forget_publisher", publisher)
    assert (write.dropped, done) == (1, [write])
    net.run(0.5)
    assert not source.knows("/b")


def test_publisher_is_removed_when_its_resource_is_refused(net):
    source = Program(net, "source", lease=20.0)
    sink = Program(net, "sink", lease=20.0, declarations=DeclarationSettings(max_declarations=1))
    connect_all(net, source, sink)
    source.define("/a")
    net.run(0.5)
    publisher = source.publish("/b")
    write = source.write(publisher, b"1")
    subscriber = source.subscribe("/b")
    net.run(0.5)
    assert write.dropped == 1
    assert "NO_SPACE" in source.refusals[0].reason
    with pytest.raises(UnknownPublisherError):
        source.write(publisher, b"2")
    source.call("forget_subscriber", subscriber)
    assert [each.uri for each in source.participant.known() if not each.peer_id] == ["/a"]


def test_write_awaiting_a_route_expires_at_its_deadline(net, pair):
    source, _ = pair
    net.part(["source"], ["sink"])
    publisher = source.publish("/b", deadline=0.5)
    write = source.write(publisher, b"1", b"2")
    net.run(0.4)
    assert write.pending == 2
    net.run(0.2)
    assert write.expired == 2


@pytest.mark.parametrize("failing", [lambda _: 1 / 0, lambda _: [("/a", bytes(100_000))]], ids=["raises", "too large"])
def test_failed_handler_is_reported_beside_one_that_answers_later(net, pair, failing, caplog):
    source, sink = pair
    asked, answers = [], []
    source.participant.declare_queryable("/a", failing)
    source.participant.declare_queryable("/a", asked.append)
    sink.call("query", "/a", b"", on_reply=answers.append)
    net.run(0.1)
    source.call("answer_later", asked[0], [("/a", b"1")])
    net.run(0.1)
    assert [(each.payload, each.unanswered) for each in answers] == [(b"1", ()), (b"", (source.sim.peer_id,))]
    assert "a query could not be answered" in caplog.text


def test_pull_waits_until_its_resource_is_defined(net, pair):
    source, sink = pair
    sink.call("pull", sink.subscribe("/a", mode=SubscriptionMode.PERIODIC_PULL, period=Period(1000, 2000, 100)))
    net.run(0.2)
    source.write(source.publish("/a"), b"1")
    net.run(1.0)
    assert sink.received["/a"] == [b"1"]


def test_pull_of_a_refused_subscriber_fails(net, pair):
    _, sink = pair
    sink.subscribe("/a")
    refused = sink.subscribe("/a", mode=SubscriptionMode.PULL)
    net.run(0.2)
    with pytest.raises(UnknownDeclarationError, match="was refused"):
        sink.call("pull", refused)
