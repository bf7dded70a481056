"""Delivery from publishers to subscribers on the same node."""

import pytest

from forebay.protocols.conduit.declarations.events import DeclarationKind
from forebay.protocols.conduit.errors import SampleTooLargeError, WindowFullError
from forebay.protocols.conduit.loopback import MAX_SAMPLES
from forebay.protocols.conduit.reliability.publisher import Congestion
from forebay.protocols.conduit.wire.messages import ResultStatus
from support.conduit.simulated_network import Impairments, SimNet, numbered
from unit.protocols.conduit.declarations.programs import Program, connect_all


@pytest.fixture
def net():
    return SimNet(41, record_sent=True)


@pytest.fixture
def local(net):
    return Program(net, "alone", lease=20.0)


def refusing(program, resource, allowed, **options):
    """Declare a subscriber that accepts up to `allowed[0]` samples per delivery."""
    received = []

    def take(delivery):
        count = min(allowed[0], len(delivery.payloads))
        received.extend(delivery.payloads[:count])
        return count

    program.call("declare_subscriber", resource, take, **options)
    return received


@pytest.mark.parametrize("pattern", ["/a/b", "/a/*", "**"])
def test_local_samples_are_delivered_once_and_in_order(net, local, pattern):
    publisher = local.publish("/a/b")
    local.subscribe(pattern)
    net.run(0.1)
    before = len(local.sim.sent)
    for sample in numbered(10):
        local.write(publisher, sample)
    net.run(0.1)
    assert local.received == {"/a/b": numbered(10)}
    assert {delivery.peer_id for delivery in local.deliveries} == {local.sim.peer_id}
    assert len(local.sim.sent) == before


def test_local_samples_are_delivered_by_id_without_a_definition(net, local):
    publisher = local.publish(7)
    local.subscribe(7)
    local.write(publisher, b"1", b"2")
    net.run(0.1)
    assert [(each.rid, each.payloads) for each in local.deliveries] == [(7, [b"1", b"2"])]


@pytest.mark.parametrize("reliable", [True, False], ids=["reliable", "unreliable"])
def test_samples_written_by_uri_reach_local_subscribers(net, local, reliable):
    local.subscribe("/a/*")
    net.run(0.1)
    local.participant.write_uri("/a/b", [b"1", b"2"], net.now, reliable=reliable)
    local.participant.write_uri("/b", [b"3"], net.now, reliable=reliable)
    net.pump(local.sim)
    net.run(0.1)
    assert local.received == {"/a/b": [b"1", b"2"]}


@pytest.mark.slow
@pytest.mark.parametrize("loss", [0.0, 0.3])
def test_remote_and_local_subscribers_receive_each_sample_once(loss):
    net = SimNet(42, Impairments(loss, delay=(0.0002, 0.004)))
    source, sink = Program(net, "source", lease=60.0), Program(net, "sink", lease=60.0)
    connect_all(net, source, sink)
    for each in (source, sink):
        each.subscribe("/a")
    publisher = source.publish("/a")
    net.run_until(lambda: source.reaches(publisher))
    for sample in numbered(300):
        source.write(publisher, sample)
    net.run_until(lambda: len(sink.received["/a"]) >= 300)
    net.run(1.0)
    assert source.received["/a"] == sink.received["/a"] == numbered(300)


def test_refused_local_samples_are_retried_without_duplicates_for_others(net, local):
    allowed = [1]
    slow = refusing(local, "/a", allowed)
    local.subscribe("/a")
    publisher = local.publish("/a")
    net.run(0.1)
    allowed[0] = 0
    local.write(publisher, b"1", b"2")
    net.run(0.1)
    assert slow == []
    allowed[0] = 1
    net.run(0.1)
    assert slow == [b"1", b"2"]
    assert local.received["/a"] == [b"1", b"2"]


def test_refused_unreliable_local_samples_are_not_retried(net, local):
    allowed = [0]
    slow = refusing(local, "/a", allowed)
    publisher = local.publish("/a", reliable=False)
    net.run(0.1)
    local.write(publisher, b"1", b"2")
    net.run(0.1)
    allowed[0] = 1
    local.write(publisher, b"3")
    net.run(0.1)
    assert slow == [b"3"]


def test_guard_defers_local_delivery_until_its_publisher_has_capacity(net):
    source, sink = Program(net, "source", lease=20.0), Program(net, "sink", lease=20.0)
    connect_all(net, source, sink)
    sink.subscribe("/out")
    out, into = source.publish("/out"), source.publish("/in")
    net.run_until(lambda: source.reaches(out))
    received = refusing(source, "/in", [9], guard=((out, 1000),))
    net.run(0.1)
    net.part(["source"], ["sink"])
    while not source.write(out, *numbered(100)).pending:
        pass
    source.write(into, b"1")
    net.run(0.1)
    assert received == []
    net.heal()
    net.run(5.0)
    assert received == [b"1"]


@pytest.mark.parametrize("congestion", Congestion)
def test_congestion_policy_applies_to_slow_local_subscribers(net, local, congestion):
    allowed = [0]
    received = refusing(local, "/a", allowed)
    publisher = local.publish("/a", congestion=congestion)
    other = local.publish("/b", congestion=congestion)
    net.run(0.1)
    samples = numbered(MAX_SAMPLES)
    local.write(publisher, *samples)
    if congestion is Congestion.ERROR:
        with pytest.raises(WindowFullError):
            local.write(publisher, b"more")
    else:
        write = local.write(publisher, b"more")
        counts = {"block": write.pending, "drop": write.dropped, "spill": write.spilled}
        assert counts[congestion.value] == 1
    assert local.write(other, b"1").written == 1
    allowed[0] = MAX_SAMPLES
    net.run(1.0)
    if congestion is Congestion.SPILL:
        assert local.sim.listener.capacity_events == [publisher]
        assert local.node.unspill(publisher, [b"more"], net.now) == 1
        net.pump(local.sim)
        net.run(0.1)
    delivered = congestion in {Congestion.BLOCK, Congestion.SPILL}
    assert received == [*samples, *([b"more"] if delivered else [])]


def test_no_sample_overtakes_those_that_are_spilled_for_a_local_subscriber(net, local):
    allowed = [0]
    refusing(local, "/a", allowed)
    publisher = local.publish("/a", congestion=Congestion.SPILL)
    net.run(0.1)
    local.write(publisher, *numbered(MAX_SAMPLES))
    local.write(publisher, b"first")
    allowed[0] = MAX_SAMPLES
    net.run(1.0)
    local.write(publisher, b"second")
    with pytest.raises(SampleTooLargeError):
        local.write(publisher, bytes(70 << 20))
    assert local.sim.listener.spilled[publisher] == [b"first", b"second"]


def test_local_subscriber_handler_can_write_samples(net, local):
    received = []

    def forward(delivery):
        received.extend(delivery.payloads)
        if len(received) < 5:
            local.participant.write(publisher, [b"%d" % len(received)], net.now)

    publisher = local.publish("/a")
    local.call("declare_subscriber", "/a", forward)
    net.run(0.1)
    local.write(publisher, b"0")
    net.run(0.1)
    assert received == [b"%d" % number for number in range(5)]


def test_sample_is_redelivered_after_its_handler_raises(net, local):
    failures = [1]

    def take(delivery):
        if failures.pop() if failures else 0:
            raise RuntimeError("once")
        local.received[delivery.uri] += delivery.payloads

    publisher = local.publish("/a")
    local.call("declare_subscriber", "/a", take)
    net.run(0.1)
    local.participant.write(publisher, [b"1"], net.now)
    with pytest.raises(RuntimeError, match="once"):
        local.node.housekeep(net.now)
    net.pump(local.sim)
    net.run(0.1)
    assert local.received["/a"] == [b"1"]


def test_queued_local_samples_are_discarded_with_the_last_subscriber(net, local):
    allowed = [0]
    publisher = local.publish("/a")
    number = local.call("declare_subscriber", "/a", lambda _: allowed[0])
    net.run(0.1)
    local.write(publisher, b"1")
    net.run(0.05)
    local.call("forget_subscriber", number)
    net.run(0.1)
    received = local.subscribe("/a")
    net.run(0.1)
    assert received is not None
    assert local.received == {}
    assert local.write(publisher, b"2").written == 1


@pytest.fixture
def partitioned(net):
    """Return a program with an unreachable peer, so that its declarations by URI stay pending."""
    source, other = Program(net, "source", lease=20.0), Program(net, "other", lease=20.0)
    connect_all(net, source, other)
    publisher = source.publish("/a/b")
    net.run(0.5)
    net.part(["source"], ["other"])
    return source, publisher


@pytest.mark.parametrize("pattern", ["/a/*", "**", "/a/?"])
def test_local_samples_are_delivered_while_the_pattern_declaration_is_pending(net, partitioned, pattern):
    source, publisher = partitioned
    source.subscribe(pattern)
    source.write(publisher, *numbered(3))
    net.run(0.1)
    assert source.received == {"/a/b": numbered(3)}
    events = [event for event in source.sim.listener.declarations if event.kind is DeclarationKind.SUBSCRIBER]
    assert events == []
    net.heal()
    net.run_until(lambda: source.register.own.subscriptions)
    source.write(publisher, b"more")
    net.run(0.1)
    assert source.received == {"/a/b": [*numbered(3), b"more"]}


@pytest.mark.parametrize(("free", "slow"), [("/a/*", "/a/?"), ("/a/?", "/a/*"), ("/a/b", "/a/*")])
def test_confirming_a_pending_pattern_causes_no_duplicate_local_delivery(net, partitioned, free, slow):
    source, publisher = partitioned
    source.subscribe(free)
    allowed = [0]
    late = refusing(source, slow, allowed)
    source.write(publisher, b"1")
    net.run(0.1)
    assert late == []
    net.heal()
    net.run_until(lambda: len(source.register.own.subscriptions) == 2)
    allowed[0] = 1
    net.run(0.1)
    assert (source.received["/a/b"], late) == ([b"1"], [b"1"])


def test_subscriber_undeclared_while_pending_receives_no_more_samples(net, partitioned):
    source, publisher = partitioned
    number = source.subscribe("/a/*")
    source.write(publisher, b"1")
    net.run(0.1)
    source.call("forget_subscriber", number)
    source.write(publisher, b"2")
    net.heal()
    net.run(2.0)
    assert source.received == {"/a/b": [b"1"]}
    assert source.register.own.subscriptions == {}


@pytest.mark.slow
def test_subscriber_of_a_refused_resource_receives_no_more_samples(net, partitioned):
    source, publisher = partitioned
    source.subscribe("/a/*")
    source.write(publisher, b"1")
    definition = next(each for each in source.register.own.definitions.values() if each.uri == "/a/*")
    source.register.definer._fail(definition, ResultStatus.OTHER, "no reply from")
    net.run(0.1)
    source.write(publisher, b"2")
    net.run(0.1)
    assert source.received == {"/a/b": [b"1"]}
