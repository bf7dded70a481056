from dataclasses import replace
from math import inf

import pytest

from forebay.protocols.conduit.datagram_dispatcher import AddressedDatagram
from forebay.protocols.conduit.errors import (
    SampleTooLargeError,
    SettingError,
    UnknownPeerError,
    UnknownPublisherError,
    WindowFullError,
)
from forebay.protocols.conduit.reliability.publisher import Congestion
from forebay.protocols.conduit.reliability.settings import ConduitSettings
from forebay.protocols.conduit.session.settings import SessionSettings
from forebay.protocols.conduit.settings import NodeSettings
from forebay.protocols.conduit.wire import header
from support.conduit.simulated_network import GROUP, SimNet, numbered

RID, OTHER = 3, 4
SMALL = ConduitSettings(window_samples=10, latency_budget=0.0)


def subscribed(net, source, sink, *rids):
    for rid in rids:
        sink.subscribe(rid)
    net.run_until(lambda: all(source.node.declarations.subscribers(rid) for rid in rids))


def pair(net, conduit=SMALL, **options):
    source, sink = net.start("source", conduit=conduit, **options), net.start("sink", conduit=conduit, **options)
    subscribed(net, source, sink, RID)
    return source, sink


def kinds(node, since=0):
    return [each.datagram[0] & header.ID_MASK for each in node.sent[since:]]


def test_samples_without_subscribers_are_not_sent():
    net = SimNet(record_sent=True)
    source, _ = pair(net)
    publisher, since = source.publish(OTHER), len(source.sent)
    assert source.write(publisher, *numbered(100)).written == 100
    assert header.SDATA not in kinds(source, since)


def test_sending_stops_after_the_last_subscriber_unsubscribes():
    net = SimNet(record_sent=True)
    source, sink = pair(net)
    first, second = sink.subscribe(OTHER), sink.subscribe(OTHER)
    net.run_until(lambda: source.node.declarations.subscribers(OTHER))
    publisher = source.publish(OTHER)
    sink.node.unsubscribe(first, net.now)
    net.pump(sink)
    net.run(0.1)
    source.write(publisher, b"still")
    net.run(0.1)
    assert sink.received[OTHER] == [b"still"]
    sink.node.unsubscribe(second, net.now)
    net.pump(sink)
    net.run_until(lambda: not source.node.declarations.subscribers(OTHER))
    since = len(source.sent)
    source.write(publisher, b"more")
    net.run(1.0)
    assert header.SDATA not in kinds(source, since)


def test_samples_are_batched_for_the_latency_budget():
    net = SimNet(record_sent=True)
    source, sink = pair(net, conduit=replace(SMALL, latency_budget=0.02))
    publisher, since = source.publish(RID), len(source.sent)
    start = net.now
    for sample in numbered(5):
        source.write(publisher, sample)
        net.run(0.002)
    assert sink.received[RID] == []
    net.run_until(lambda: len(sink.received[RID]) == 5)
    assert net.now - start == pytest.approx(0.0202)
    assert kinds(source, since).count(header.SDATA) == 1


def test_infinite_latency_budget_holds_samples_until_a_flush():
    net = SimNet()
    source, sink = pair(net, conduit=replace(SMALL, latency_budget=inf))
    source.write(source.publish(RID), b"a", b"b")
    net.run(10.0)
    assert sink.received[RID] == []
    source.node.flush(net.now)
    net.pump(source)
    net.run(0.1)
    assert sink.received[RID] == [b"a", b"b"]


def test_batched_samples_are_flushed_when_the_route_changes():
    net = SimNet(record_sent=True)
    unbounded = ConduitSettings(latency_budget=inf)
    source, one, two = (net.start(name, conduit=unbounded) for name in ("source", "one", "two"))
    net.run_until(lambda: all(len(node.peers) == 2 for node in (source, one, two)))
    one.subscribe(1)
    publisher = source.publish(1, switching=True)
    net.run(0.5)
    source.write(publisher, b"first")
    two.subscribe(1)
    net.run(0.5)
    assert not one.received[1]
    source.write(publisher, b"second")
    assert any(b"first" in sent.datagram for sent in source.sent)
    net.run(0.5)
    assert one.received[1] == [b"first"]


def test_blocked_samples_are_sent_when_the_window_has_drained():
    net = SimNet()
    source, sink = pair(net)
    samples = numbered(35)
    write = source.write(source.publish(RID), *samples)
    done = []
    write.done = done.append
    assert (write.written, write.pending) == (10, 25)
    net.run_until(lambda: done == [write])
    net.run_until(lambda: sink.received[RID] == samples)


def test_blocked_samples_expire_at_the_deadline():
    net = SimNet()
    source, sink = pair(net, lease=60.0)
    publisher = source.publish(RID, deadline=0.5)
    net.part(["source"], ["sink"])
    write = source.write(publisher, *numbered(35))
    start, done = net.now, []
    write.done = done.append
    net.run_until(lambda: done == [write])
    assert net.now - start == pytest.approx(0.5)
    assert (write.written, write.expired) == (10, 25)
    net.heal()
    net.run(2.0)
    assert sink.received[RID] == numbered(10)


def test_dropped_samples_are_counted_and_the_rest_arrives():
    net = SimNet()
    source, sink = pair(net)
    publisher = source.publish(RID, Congestion.DROP)
    assert source.write(publisher, *numbered(35)).dropped == 25
    net.run(0.1)
    source.write(publisher, b"later")
    net.run(0.1)
    assert sink.received[RID] == [*numbered(10), b"later"]
    assert source.node.publisher(publisher).dropped == 25


def test_error_policy_raises_immediately_on_a_full_window():
    net = SimNet()
    source, _ = pair(net)
    with pytest.raises(WindowFullError):
        source.write(source.publish(RID, Congestion.ERROR), *numbered(35))


def test_spilled_samples_are_sent_in_order_before_later_ones():
    net = SimNet()
    source, sink = pair(net)
    publisher, samples = source.publish(RID, Congestion.SPILL), numbered(60)
    for offset in range(0, 60, 20):
        source.write(publisher, *samples[offset : offset + 20])
    spilled = source.listener.spilled[publisher]
    assert spilled == samples[10:]
    while spilled:
        net.run_until(lambda: source.listener.capacity_events)
        source.listener.capacity_events.clear()
        del spilled[: source.node.unspill(publisher, spilled, net.now)]
        net.pump(source)
    source.node.spill_ended(publisher)
    net.run(0.1)
    source.write(publisher, b"last")
    net.run_until(lambda: sink.received[RID] == [*samples, b"last"])


def test_spilled_sample_is_not_confirmed_by_another_that_has_taken_its_position():
    net = SimNet()
    source, sink = net.start("source", conduit=SMALL), net.start("sink", conduit=SMALL)
    subscription = sink.subscribe(RID)
    net.run_until(lambda: source.node.declarations.subscribers(RID))
    publisher = source.publish(RID, Congestion.SPILL)
    source.write(publisher, *numbered(10), b"first")
    second = source.write(publisher, b"second")
    sink.node.unsubscribe(subscription, net.now)
    net.run(1.0)
    source.write(publisher, b"unmatched")
    subscribed(net, source, sink, RID)
    assert source.node.unspill(publisher, [b"first"], net.now) == 1
    net.run(1.0)
    assert sink.received[RID][-1] == b"first"
    assert source.node.outcome(publisher, second.position, skip_suspended=False).taken == 0


def test_capacity_for_spilled_samples_is_signaled_once():
    net = SimNet()
    source, _ = pair(net)
    publisher = source.publish(RID, Congestion.SPILL)
    source.write(publisher, *numbered(20))
    net.run(5.0)
    assert source.listener.capacity_events == [publisher]


def test_oversized_sample_raises_and_nothing_is_sent():
    net = SimNet()
    source, sink = pair(net)
    with pytest.raises(SampleTooLargeError, match="mtu of 1472 bytes"):
        source.write(source.publish(RID), b"fits", b"x" * 1500)
    net.run(1.0)
    assert sink.received[RID] == []


def test_unknown_publisher_conduit_or_peer_slot_is_named_in_the_error():
    net = SimNet()
    source, _ = pair(net)
    with pytest.raises(UnknownPublisherError, match="publisher 7"):
        source.write(7, b"x")
    with pytest.raises(UnknownPeerError, match="conduit 9"):
        source.publish(RID, conduit=9)
    with pytest.raises(UnknownPeerError, match="slot 5"):
        source.publish(RID, conduit=-6)


def test_freed_publisher_and_subscriber_numbers_are_reused():
    net = SimNet()
    node = net.start("node")
    assert [node.publish(RID), node.publish(OTHER), node.subscribe(RID), node.subscribe(OTHER)] == [0, 1, 0, 1]
    node.node.unpublish(0, net.now)
    node.node.unsubscribe(0, net.now)
    assert [node.publish(RID), node.subscribe(RID)] == [0, 0]
    assert [node.publish(RID), node.subscribe(RID)] == [2, 2]


def test_blocked_unicast_writes_expire_when_the_peer_disconnects():
    net = SimNet()
    source, sink = pair(net, lease=2.0)
    index = source.node.sessions.peers.by_id(sink.peer_id).index
    publisher = source.publish(RID, conduit=-index - 1)
    net.run(0.1)
    net.kill("sink")
    write = source.write(publisher, *numbered(35))
    net.run(3.0)
    assert (write.expired, write.pending) == (25, 0)
    assert source.write(publisher, b"x").written == 1
    assert source.node.admits(((publisher, 1),))


def test_window_size_is_configurable_per_conduit_and_per_peer():
    net = SimNet()
    special = replace(SMALL, window_samples=3)
    conduits = (replace(SMALL, window_samples=5), replace(SMALL, window_samples=7))
    source = net.start("source", multicast=conduits, unicast=SMALL, unicast_by_peer={b"two-3": special})
    sinks = [net.start("one", conduit=SMALL), net.start("two", conduit=SMALL)]
    assert sinks[1].peer_id == b"two-3"
    for sink in sinks:
        sink.subscribe(RID)
    net.run_until(lambda: len(source.node.declarations.subscribers(RID)) == 2)
    own = [-source.node.sessions.peers.by_id(sink.peer_id).index - 1 for sink in sinks]
    publishers = [source.publish(RID, conduit=each) for each in (0, 1, *own)]
    net.run(0.1)
    written = [source.write(publisher, *numbered(20)).written for publisher in publishers]
    assert written == [5, 7, 10, 3]


def forwarding(net, size=100):
    """Start a chain whose middle node forwards samples, with a guard that checks for window capacity."""
    source, middle = net.start("source", conduit=SMALL), net.start("middle", conduit=SMALL, lease=60.0)
    sink = net.start("sink", conduit=SMALL, lease=60.0)
    onward = middle.publish(OTHER, Congestion.ERROR)
    middle.subscribe(RID, lambda got: middle.write(onward, *got.payloads) and None, guard=((onward, size),))
    sink.subscribe(OTHER)
    net.run_until(lambda: source.node.declarations.subscribers(RID) and middle.node.declarations.subscribers(OTHER))
    return source, middle, sink


@pytest.mark.slow
def test_guarded_subscriber_runs_only_when_its_publisher_has_capacity():
    net = SimNet()
    source, middle, sink = forwarding(net)
    net.part(["middle"], ["sink"])
    samples = numbered(40)
    source.write(source.publish(RID), *samples)
    net.run(1.0)
    assert middle.received[RID] == samples[:10]
    net.heal()
    net.run_until(lambda: sink.received[OTHER] == samples)
    assert middle.received[RID] == samples


def test_guard_checks_the_combined_demand_of_all_its_publishers():
    net = SimNet()
    source, _ = pair(net)
    one, two = source.publish(RID), source.publish(RID)
    source.write(one, *numbered(8))
    assert source.node.admits(((one, 10), (two, 10)))
    assert not source.node.admits(((one, 10), (two, 10), (one, 10)))
    assert not source.node.admits(((one, 16000),) * 2)
    assert source.node.admits(((99, 10),))


def test_guard_ignores_publishers_without_subscribers():
    net = SimNet()
    source, _ = pair(net)
    assert source.node.admits(((source.publish(OTHER), 10),) * 100)


def test_sample_refused_by_a_subscriber_is_redelivered():
    net = SimNet()
    source = net.start("source", conduit=SMALL)
    sink = net.start("sink", conduit=SMALL)
    refusals = []

    def take(delivery):
        if len(refusals) < 3 and b"3" in b"".join(delivery.payloads):
            refusals.append(net.now)
            return next(offset for offset, payload in enumerate(delivery.payloads) if b"3" in payload)
        return None

    sink.subscribe(RID, take)
    net.run_until(lambda: source.node.declarations.subscribers(RID))
    source.write(source.publish(RID), *numbered(6))
    net.run_until(lambda: sink.received[RID] == numbered(6))
    assert len(refusals) == 3
    assert sink.node.reception.refused == 3


def test_refusal_by_one_subscriber_causes_no_duplicates_for_another():
    net = SimNet()
    source, sink = pair(net)
    tries, second = [], []

    def take(delivery):
        tries.append(net.now)
        if len(tries) in (2, 3, 5):
            return 0
        second.extend(delivery.payloads)
        return None

    sink.node.subscribe(RID, take, net.now)
    source.write(source.publish(RID), *numbered(6))
    net.run_until(lambda: len(second) == 6)
    assert sink.received[RID] == second == numbered(6)


def test_handler_exception_does_not_redeliver_earlier_samples():
    net = SimNet()
    source, sink = pair(net)
    broken = [True]

    def take(delivery):
        if broken:
            broken.clear()
            raise LookupError("test")
        return

    sink.subscribe(OTHER, take)
    net.run_until(lambda: source.node.declarations.subscribers(OTHER))
    source.node.write(source.publish(RID), numbered(3), net.now)
    source.node.write(source.publish(OTHER), [b"x"], net.now)
    net.pump(source)
    with pytest.raises(LookupError):
        net.run(0.001)
    net.run(5.0)
    assert sink.received[RID] == numbered(3)
    assert sink.received[OTHER] == [b"x"]


def test_synchs_to_a_dead_subscriber_back_off():
    """The C program sends some 390 SYNCHs in the 3.9 s that are left of its lease."""
    net = SimNet(record_sent=True)
    source, _ = pair(net)
    publisher = source.publish(RID)
    net.run(1.0)
    net.kill("sink")
    since = len(source.sent)
    source.write(publisher, *numbered(3))
    net.run(4.0)
    assert kinds(source, since).count(header.SYNCH) <= 12


@pytest.mark.parametrize("datagram", [b"\x1f", b"\x67\x00", b"\x67\x00\x02\x09short"])
def test_a_malformed_datagram_is_counted_and_the_session_stays(datagram):
    net = SimNet()
    source, sink = pair(net)
    source.node.receive(datagram, "sink", net.now)
    net.pump(source)
    assert source.listener.changes == ["connected"]
    assert source.node.datagram_receiver.malformed == 1
    net.run(10.0)
    assert source.peers == {sink.peer_id}


def test_malformed_datagram_from_an_unknown_address_closes_no_session():
    net = SimNet()
    source, sink = pair(net)
    assert source.node.receive(b"\x1f", "stranger", net.now) == []
    assert source.peers == {sink.peer_id}
    assert source.node.datagram_receiver.malformed == 1


def test_ping_is_answered_only_for_connected_peers():
    net = SimNet()
    source, _ = pair(net)
    assert source.node.receive(b"\x0c\x85\x01", "sink", net.now) == [AddressedDatagram("sink", b"\x0d\x85\x01")]
    assert source.node.receive(b"\x0c\x85\x01", "stranger", net.now) == []
    assert source.node.receive(b"\x0d\x05", "sink", net.now) == []


def test_sample_from_an_unknown_address_triggers_one_open():
    net = SimNet()
    node = net.start("node")
    (sent,) = node.node.receive(b"\x47\x00\x02\x01x", "stranger", net.now)
    assert (sent.address, sent.datagram[0] & header.ID_MASK) == ("stranger", header.OPEN)
    assert node.node.receive(b"\x47\x01\x02\x01x", "stranger", net.now) == []
    assert node.node.datagram_receiver.unexpected == 1


def test_conduit_numbers_beyond_the_limit_are_ignored():
    net = SimNet()
    source, _ = pair(net, conduits_in=4)
    assert source.node.receive(b"\x13\x04\xee\x01\x01", "sink", net.now) == []
    assert source.node.receive(b"\xd3\xee\x01\x01", "sink", net.now) != []
    assert source.node.reception.ignored == 1


def test_acknowledgement_for_an_unknown_conduit_is_ignored():
    net = SimNet()
    source, _ = pair(net)
    assert source.node.receive(b"\x13\x09\x0f\x01", "sink", net.now) == []


@pytest.mark.parametrize("offload", [False, True], ids=["by receiving", "by housekeeping"])
def test_offload_replies_defers_replies_to_housekeeping(offload):
    net = SimNet()
    source, sink = pair(net, offload_replies=offload)
    sent = source.node.receive(b"\x0c\x05", "sink", net.now)
    assert bool(sent) is not offload
    assert (source.node.wake_at <= net.now) is offload
    source.node.housekeep(net.now)
    assert (AddressedDatagram("sink", b"\x0d\x05") in source.node.outgoing()) is offload
    samples = numbered(200)
    source.write(source.publish(RID), *samples)
    net.run_until(lambda: sink.received[RID] == samples)


def test_receiving_does_not_flush_a_partly_filled_outgoing_datagram():
    net = SimNet(record_sent=True)
    source, sink = pair(net, conduit=replace(SMALL, latency_budget=inf))
    source.write(source.publish(RID), b"a", b"b")
    since = len(source.sent)
    source.node.receive(b"\x2f\x05\x00", "sink", net.now)
    assert source.node.outgoing() == []
    source.node.flush(net.now)
    net.pump(source)
    assert kinds(source, since) == [header.SDATA]
    net.run(0.1)
    assert sink.received[RID] == [b"a", b"b"]


def test_inconsistent_node_settings_are_rejected():
    session = SessionSettings(b"id")
    with pytest.raises(SettingError, match="number_bits"):
        NodeSettings(session, unicast=ConduitSettings(number_bits=28))
    with pytest.raises(SettingError, match="multicast has 0"):
        NodeSettings(session, multicast=())


def test_node_does_not_open_a_session_with_itself():
    net = SimNet()
    node = net.start("node", group=GROUP)
    net.run(30.0)
    assert node.peers == set()
    assert len(node.node.sessions.peers) == 0


@pytest.mark.slow
def test_thousands_of_declarations_pass_a_small_window():
    net = SimNet()
    one, two = net.start("one", conduit=SMALL), net.start("two", conduit=SMALL)
    net.run(1.0)
    for rid in range(2000):
        one.node.subscribe(rid, lambda _: None, net.now)
    net.pump(one)
    net.run_until(lambda: all(two.node.declarations.subscribers(rid) for rid in range(2000)))
    late = net.start("late", conduit=SMALL)
    net.run_until(lambda: all(late.node.declarations.subscribers(rid) for rid in range(2000)))


@pytest.mark.slow
def test_hub_delivers_samples_to_256_peers():
    net = SimNet()
    hub = net.start("hub", conduit=SMALL, lease=60.0, session={"scout_count": 1}, group=None)
    quiet = {"lease": 60.0, "group": None, "peers": ("hub",), "session": {"scout_count": 1}}
    spokes = [net.start(f"spoke{number}", conduit=SMALL, **quiet) for number in range(256)]
    for spoke in spokes:
        spoke.subscribe(RID)
    net.run_until(lambda: len(hub.node.declarations.subscribers(RID)) == 256)
    samples = numbered(30)
    hub.write(hub.publish(RID), *samples)
    net.run_until(lambda: all(spoke.received[RID] == samples for spoke in spokes))
