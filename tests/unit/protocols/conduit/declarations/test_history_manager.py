"""Replay of recent samples to late subscribers."""

import pytest

from forebay.protocols.conduit.declarations.sample_history import SampleHistory
from forebay.protocols.conduit.declarations.settings import DeclarationSettings
from forebay.protocols.conduit.wire.extras import Extra, Extras
from support.conduit.simulated_network import Impairments, SimNet, numbered
from unit.protocols.conduit.declarations.programs import Program, connect_all

LOSSES = [pytest.param(loss, id=f"{loss:.0%}") for loss in (0.0, 0.1, 0.3)]


@pytest.fixture
def net():
    return SimNet(51)


def programs(net, *names, **options):
    found = [Program(net, name, lease=60.0, **options) for name in names]
    connect_all(net, *found)
    return found


def test_history_is_bounded_by_sample_count_and_bytes():
    history = SampleHistory(10)
    history.keep([b"1", b"2", b"3", b"4"], 3)
    assert list(history.samples) == [b"2", b"3", b"4"]
    history.keep([b"123456789"], 3)
    assert list(history.samples) == [b"4", b"123456789"]
    history.keep([b"x" * 11], 3)
    assert list(history.samples) == []


@pytest.mark.quick("/a-last value")
@pytest.mark.parametrize(
    ("wanted", "expected"), [(1, 1), (3, 3), (9, 5)], ids=["last value", "some", "more than there"]
)
@pytest.mark.parametrize("pattern", ["/a", "/*"])
def test_late_joiner_receives_history_before_live_samples(net, wanted, expected, pattern):
    source, sink = programs(net, "source", "sink")
    publisher = source.publish("/a", history=5)
    net.run(0.5)
    for sample in numbered(20):
        source.write(publisher, sample)
    net.run(0.5)
    sink.subscribe(pattern, history=wanted)
    net.run_until(lambda: source.reaches(publisher))
    source.write(publisher, b"fresh")
    net.run(1.0)
    assert sink.received == {"/a": [*numbered(20)[-expected:], b"fresh"]}


@pytest.mark.slow
@pytest.mark.parametrize("loss", LOSSES)
def test_history_replay_keeps_order_and_exactly_once_for_all_subscribers(loss):
    net = SimNet(52, Impairments(loss, duplication=0.05, delay=(0.0002, 0.004)))
    source, early, late = programs(net, "source", "early", "late")
    early.subscribe("/a")
    publisher = source.publish("/a", history=10)
    net.run_until(lambda: source.reaches(publisher))
    net.run(5.0)
    samples = numbered(600)
    for offset in range(0, 600, 3):
        if offset == 300:
            late.subscribe("/a", history=10)
        source.write(publisher, *samples[offset : offset + 3])
        net.run(0.003)
    net.run_until(lambda: len(early.received["/a"]) >= 600 and late.received["/a"][-1:] == samples[-1:])
    net.run(1.0)
    assert early.received["/a"] == samples
    received = late.received["/a"]
    first = samples.index(received[0])
    assert 290 <= first < 590
    assert received == samples[first:]


def test_subscriber_without_history_receives_only_live_samples(net):
    source, sink = programs(net, "source", "sink")
    publisher = source.publish("/a", history=5)
    net.run(0.5)
    source.write(publisher, b"old")
    sink.subscribe("/a")
    net.run_until(lambda: source.reaches(publisher))
    source.write(publisher, b"fresh")
    net.run(0.5)
    assert sink.received == {"/a": [b"fresh"]}


def test_history_subscriber_receives_from_a_publisher_without_history(net):
    source, sink = programs(net, "source", "sink")
    publisher = source.publish("/a")
    sink.subscribe("/a", history=3)
    net.run_until(lambda: source.reaches(publisher))
    source.write(publisher, b"fresh")
    net.run(0.5)
    assert sink.received == {"/a": [b"fresh"]}


def test_only_live_samples_are_delivered_if_history_is_not_negotiated(net):
    source, sink = programs(net, "source", "sink", offers=Extras(Extra.QUERIES))
    publisher = source.publish("/a", history=5)
    net.run(0.5)
    source.write(publisher, b"old")
    sink.subscribe("/a", history=5)
    net.run_until(lambda: source.reaches(publisher))
    source.write(publisher, b"fresh")
    net.run(0.5)
    assert sink.received == {"/a": [b"fresh"]}


def test_history_subscriber_receives_from_a_publisher_that_joins_later(net):
    (sink,) = programs(net, "sink")
    sink.subscribe("/a", history=2)
    source = Program(net, "source", lease=60.0)
    publisher = source.publish("/a", history=2)
    net.run_until(lambda: source.reaches(publisher))
    source.write(publisher, *numbered(5))
    net.run(1.0)
    assert sink.received == {"/a": numbered(5)}


def test_resubscribing_replays_the_history_again(net):
    source, sink = programs(net, "source", "sink")
    publisher = source.publish("/a", history=2)
    net.run(0.5)
    source.write(publisher, *numbered(5))
    for _ in range(2):
        subscriber = sink.subscribe("/a", history=2)
        net.run(1.0)
        sink.call("forget_subscriber", subscriber)
        net.run(1.0)
    assert sink.received == {"/a": numbered(5)[-2:] * 2}


def test_dead_late_joiner_blocks_other_subscribers_only_until_its_lease_expires(net):
    source, early = programs(net, "source", "early")
    late = Program(net, "late", lease=1.0)
    early.subscribe("/a")
    publisher = source.publish("/a", history=2)
    net.run_until(lambda: source.reaches(publisher) and late.sim.peers)
    source.write(publisher, b"1")
    net.run(0.5)
    late.subscribe("/a", history=2)
    net.run_until(lambda: len(source.reaches(publisher)) == 2)
    net.kill("late")
    write = source.write(publisher, b"2")
    net.run(3.0)
    assert not write.pending
    assert early.received == {"/a": [b"1", b"2"]}


def test_history_is_deleted_with_its_last_publisher(net):
    source, sink = programs(net, "source", "sink", declarations=DeclarationSettings(history_bytes=8))
    for _ in range(2):
        publisher = source.publish("/a", history=2)
        net.run(0.5)
        source.write(publisher, b"12345", b"67890")
        net.run(0.1)
        if _ == 0:
            source.call("forget_publisher", publisher)
    sink.subscribe("/a", history=9)
    net.run(1.0)
    assert sink.received == {"/a": [b"67890"]}


@pytest.mark.slow
@pytest.mark.parametrize("loss", LOSSES)
@pytest.mark.parametrize("wanted", [1, 10], ids=["last value", "last 10"])
def test_restarted_late_joiner_receives_the_history_again(loss, wanted):
    net = SimNet(57, Impairments(loss, duplication=0.05, delay=(0.0002, 0.004)))
    source = Program(net, "source", lease=60.0)
    publisher, samples = source.publish("/a", history=10), numbered(600)
    for turn in range(5):
        sink = Program(net, "sink", lease=60.0)
        sink.subscribe("/a", history=wanted)
        for offset in range(100 * turn, 100 * turn + 100, 5):
            source.write(publisher, *samples[offset : offset + 5])
            net.run(0.05)
        last = samples[100 * turn + 99]
        net.run_until(lambda: source.reaches(publisher) and sink.received["/a"][-1:] == [last])  # noqa: B023
        received = sink.received["/a"]
        first = samples.index(received[0])
        assert received == samples[first : 100 * turn + 100]
        assert len(received) >= wanted


@pytest.mark.parametrize("loss", LOSSES)
def test_history_with_large_samples_is_unaffected_by_unreliable_traffic(loss):
    net = SimNet(58, Impairments(loss, duplication=0.05, delay=(0.0002, 0.004)))
    offers = Extras(Extra(31), 28, 1 << 18)
    source = Program(net, "source", lease=60.0, offers=offers)
    with_history, other = source.publish("/a", history=3), source.publish("/b", reliable=False)
    samples = [net.random.randbytes(size) for size in (10, 9000, 20, 30_000, 30, 40, 9000)]
    for sample in samples[:5]:
        source.write(with_history, sample)
        source.write(other, bytes(5000))
    late = Program(net, "late", lease=60.0, offers=offers)
    connect_all(net, source, late)
    late.subscribe("/a", history=3)
    late.subscribe("/b")
    net.run_until(lambda: source.reaches(with_history))
    for sample in samples[5:]:
        source.write(with_history, sample)
        source.write(other, bytes(5000))
    net.run_until(lambda: len(late.received["/a"]) >= 5)
    net.run(1.0)
    assert late.received["/a"] == samples[2:]


def subscribe(program, resource, history):
    """Return a new subscriber's number and the list of its samples."""
    samples = []
    number = program.call("declare_subscriber", resource, lambda got: samples.extend(got.payloads), history=history)
    return number, samples


@pytest.mark.quick("later-/*")
@pytest.mark.parametrize("pattern", ["/a", "/*"])
@pytest.mark.parametrize("pause", [0, 1.0], ids=["at once", "later"])
def test_each_subscriber_of_a_node_gets_the_history_that_it_requests(net, pattern, pause):
    source, sink = programs(net, "source", "sink")
    publisher = source.publish("/a", history=5)
    net.run(0.5)
    source.write(publisher, *numbered(5))
    received = {}
    for history in (2, 4, 0, 1):
        _, received[history] = subscribe(sink, pattern, history)
        net.run(pause)
    net.run(1.0)
    source.write(publisher, b"fresh")
    net.run(1.0)
    assert received == {history: [*numbered(5)[5 - history :], b"fresh"] for history in received}


def test_subscribers_get_history_whoever_has_left_and_leave_no_declaration_behind(net):
    source, sink = programs(net, "source", "sink")
    publisher = source.publish("/a", history=5)
    net.run(0.5)
    source.write(publisher, *numbered(5))
    plain, _ = subscribe(sink, "/a", 0)
    for _ in range(3):
        hasty, _ = subscribe(sink, "/a", 5)
        sink.call("forget_subscriber", hasty)
        number, samples = subscribe(sink, "/a", 2)
        net.run(1.0)
        assert samples == numbered(5)[-2:]
        sink.call("forget_subscriber", number)
    sink.call("forget_subscriber", plain)
    net.run(1.0)
    [of_sink], [of_source] = source.register.remotes.values(), sink.register.remotes.values()
    assert (of_sink.subscriptions, of_sink.ids, of_source.opened) == ({}, {}, set())


def test_subscribers_of_one_node_each_get_the_history_of_a_later_peer_once(net):
    (sink,) = programs(net, "sink")
    received = {history: subscribe(sink, "/a", history)[1] for history in (1, 3)}
    source = Program(net, "source", lease=60.0)
    source.write(source.publish("/a", history=5), *numbered(5))
    net.run(5.0)
    assert received == {1: numbered(5)[-1:], 3: numbered(5)[-3:]}


@pytest.mark.quick("10%")
@pytest.mark.parametrize("loss", LOSSES)
def test_second_replay_disturbs_no_subscriber_of_the_same_node(loss):
    net = SimNet(53, Impairments(loss, duplication=0.05, delay=(0.0002, 0.004)))
    source, sink = programs(net, "source", "sink")
    _, early = subscribe(sink, "/a", 10)
    publisher = source.publish("/a", history=10)
    net.run_until(lambda: source.reaches(publisher))
    net.run(5.0)
    samples = numbered(120)
    for offset in range(0, 120, 3):
        if offset == 60:
            _, late = subscribe(sink, "/a", 10)
        source.write(publisher, *samples[offset : offset + 3])
        net.run(0.003)
    net.run_until(lambda: early[-1:] == late[-1:] == samples[-1:])
    assert early == samples
    assert len(late) >= 10
    assert late == samples[-len(late) :]


def test_second_subscriber_gets_the_live_samples_of_a_peer_without_selections(net):
    source, sink = programs(net, "source", "sink", offers=Extras(Extra.HISTORY))
    publisher = source.publish("/a", history=5)
    net.run(0.5)
    source.write(publisher, b"old")
    (_, first), (_, second) = subscribe(sink, "/a", 5), subscribe(sink, "/a", 5)
    net.run(1.0)
    source.write(publisher, b"fresh")
    net.run(1.0)
    assert (first, second) == ([b"old", b"fresh"], [b"fresh"])
