"""A publisher learns exactly which of its reliable samples no subscription took."""

from random import Random

import pytest

from forebay.protocols.conduit.reliability.discards import MAX_RANGES, Attempt, Discard, RangeSet
from forebay.protocols.conduit.reliability.withdrawals import Withdrawals
from forebay.protocols.conduit.wire.extras import LONG_NUMBER_BITS, Extra, Extras
from forebay.protocols.conduit.wire.header import ACKNACK
from forebay.protocols.conduit.wire.messages import SubscriptionMode
from support.conduit.simulated_network import GROUP, Impairments, SimNet, numbered

RID, OTHER = 1, 2
WITHOUT_DISCARDS = Extra.SELECTIVE_ACKS | Extra.FRAGMENTS | Extra.QUERIES


def start(net, name, group=None, offered=WITHOUT_DISCARDS | Extra.DISCARDS):
    session = {"extras": Extras(offered, LONG_NUMBER_BITS, 1 << 20)}
    return net.start(name, group=group, peers=() if name == "source" else ["source"], lease=60, session=session)


def leave(node, subscription):
    node.node.unsubscribe(subscription, node.net.now)
    node.net.pump(node)


def unmatched(node, publisher, position=0):
    """Wait as `deliver` does, and return the positions of the samples that nobody took."""
    receipt = node.node.receipt(publisher, position)
    node.net.run_until(lambda: receipt.settled and not node.node.undelivered(RID), limit=300)
    return {at for each in node.node.publisher(publisher).unmatched.ranges for at in range(*each)}


@pytest.mark.slow
@pytest.mark.parametrize("group", [None, GROUP])
@pytest.mark.parametrize("seed", [0, *(pytest.param(each, marks=pytest.mark.slow) for each in range(1, 12))])
def test_each_sample_is_either_taken_or_unmatched_while_subscribers_come_and_go(seed, group):
    random = Random(seed)
    net = SimNet(seed, Impairments(0.05, 0.02, (0.01, 0.03)))
    nodes = [start(net, name, group) for name in ("source", "east", "west")]
    source, subscriptions, count = nodes[0], {}, 0
    net.run_until(lambda: len(source.peers) == 2)
    publisher = source.publish(RID, switching=seed % 3 == 2)
    for _ in range(80):
        node = random.choice(nodes)
        if node in subscriptions:
            leave(node, subscriptions.pop(node))
        elif random.random() < 0.5:
            subscriptions[node] = node.subscribe(RID, lambda _: random.choice([None, None, None, 0, 1]))
        size, number = random.choice([(8, 1), (8, 30), (400, 10), (4000, 1)])
        source.write(publisher, *numbered(number, size, count))
        count += number
        net.run(random.choice([0, 0.02, 0.2]))
    missing = unmatched(source, publisher)
    taken = {int(sample) for node in nodes for sample in node.received[RID]}
    assert missing | taken == set(range(count))
    # In the group, a new subscriber also takes samples that were written before its node was known to subscribe.
    assert group or not missing & taken
    assert 0 < source.node.publisher(publisher).discarded <= len(missing)


def test_sample_is_taken_although_its_subscriber_leaves_before_the_acknowledgement():
    net = SimNet(impairments=Impairments(delay=(0.3, 0.3)))
    source, hub = start(net, "source"), start(net, "hub")
    publisher, subscription = source.publish(RID), hub.subscribe(RID)
    net.run(5)
    source.write(publisher, b"read")
    net.run_until(lambda: hub.received[RID])
    leave(hub, subscription)
    source.write(publisher, b"late")
    assert unmatched(source, publisher) == {1}
    assert source.listener.discards == [Discard(publisher, "", 1)]


@pytest.mark.quick("Attempt-False-group")
@pytest.mark.parametrize("group", [None, GROUP])
@pytest.mark.parametrize(("kind", "gets_end"), [(Attempt, False), (list, True)])
def test_successor_gets_the_end_of_a_batch_only_if_nobody_repeats_it(kind, gets_end, group):
    net = SimNet(impairments=Impairments(delay=(0.1, 0.1)))
    source, hub = start(net, "source", group), start(net, "hub", group)
    publisher, subscription = source.publish(RID), hub.subscribe(RID, lambda _: 0)
    net.run(2)
    source.node.write(publisher, kind(numbered(1000, 1000)), net.now)
    net.pump(source)
    net.run(2)
    leave(hub, subscription)
    net.run_until(lambda: source.listener.discards)
    net.run(0.2)
    hub.subscribe(RID)
    missing = unmatched(source, publisher)
    taken = {int(sample) for sample in hub.received[RID]}
    assert (999 in taken) == gets_end
    assert missing == set(range(1000)) - taken


def test_receipt_waits_for_a_peer_that_no_longer_subscribes():
    net = SimNet()
    source, east, west = (start(net, name) for name in ("source", "east", "west"))
    publisher, subscription = source.publish(RID), east.subscribe(RID, lambda _: 0)
    net.run(2)
    source.write(publisher, b"refused")
    net.run(5)
    leave(east, subscription)
    west.subscribe(RID)
    net.run(0.01)
    source.write(publisher, b"taken")
    assert unmatched(source, publisher) == {0}


def test_later_samples_do_not_wait_for_a_peer_that_no_longer_subscribes():
    net = SimNet()
    source, east, west = (start(net, name) for name in ("source", "east", "west"))
    publisher, subscription = source.publish(RID), east.subscribe(RID)
    east.subscribe(OTHER, lambda _: 0)
    west.subscribe(RID)
    net.run(2)
    source.write(source.publish(OTHER), b"refused forever")
    source.write(publisher, b"behind it")
    leave(east, subscription)
    net.run(2)
    assert unmatched(source, publisher, source.write(publisher, b"later").position) == set()


def test_member_of_the_group_reports_no_samples_that_it_never_subscribed_to():
    net = SimNet(record_sent=True)
    source, east, west = (start(net, name, GROUP) for name in ("source", "east", "west"))
    publisher = source.publish(RID)
    west.subscribe(RID)
    leave(east, east.subscribe(OTHER))
    net.run(2)
    east.sent.clear()
    source.write(publisher, b"for west")
    assert unmatched(source, publisher) == set()
    assert {each.datagram[0] for each in east.sent} == {ACKNACK}


def test_discards_between_the_samples_of_another_resource_are_all_reported():
    net = SimNet(impairments=Impairments(delay=(0.05, 0.05)))
    source, hub = start(net, "source"), start(net, "hub")
    publisher, other = source.publish(RID), source.publish(OTHER)
    subscription = hub.subscribe(RID)
    hub.subscribe(OTHER)
    net.run(2)
    leave(hub, subscription)
    for sample in numbered(200):
        source.write(publisher, sample)
        source.write(other, sample)
    assert unmatched(source, publisher) == set(range(200))
    assert unmatched(source, other) == set()
    assert hub.received[OTHER] == numbered(200)


def test_pull_buffer_counts_as_taken():
    net = SimNet()
    source, east, west = (start(net, name) for name in ("source", "east", "west"))
    publisher, subscription = source.publish(RID), east.subscribe(RID)
    west.subscribe(RID, mode=SubscriptionMode.PULL)
    net.run(2)
    leave(east, subscription)
    source.write(publisher, b"buffered")
    assert unmatched(source, publisher) == set()


def test_receiver_reports_a_discard_itself_if_the_sender_lacks_the_extension():
    net = SimNet()
    source, hub = start(net, "source", offered=WITHOUT_DISCARDS), start(net, "hub")
    publisher, subscription = source.publish(RID), hub.subscribe(RID)
    net.run(2)
    leave(hub, subscription)
    source.write(publisher, b"late")
    assert unmatched(source, publisher) == set()
    assert hub.listener.discards == [Discard(None, "", 1)]


def test_subscription_to_a_withdrawn_selection_may_have_matched_any_sample():
    withdrawals = Withdrawals()
    withdrawals.add(-1, "")
    assert withdrawals.may_include(RID, "/plant/oven")


def test_range_set_joins_its_oldest_ranges_at_its_limit():
    discarded = RangeSet()
    for number in range(MAX_RANGES + 1):
        discarded.add(2 * number, 2 * number + 1)
    assert discarded.within(0, 5) == [(0, 3), (4, 5)]
    assert len(discarded.ranges) == MAX_RANGES
