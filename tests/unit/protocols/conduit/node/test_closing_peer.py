"""A closing node does not hold up its senders, and the samples that only closing nodes got are lost."""

import pytest

from forebay.protocols.conduit.participant import Participant
from forebay.protocols.conduit.reliability.discards import DiscardTally
from forebay.protocols.conduit.reliability.receipts import MAX_FORFEITS, Origin, OriginLog
from forebay.protocols.conduit.wire.extras import LONG_NUMBER_BITS, Extra, Extras
from support.conduit.simulated_network import GROUP, Impairments, SimNet, numbered

RID, OTHER = 1, 2
WITHOUT_LOSSES = Extra.SELECTIVE_ACKS | Extra.FRAGMENTS | Extra.DISCARDS


def start(net, name, group=None, offered=WITHOUT_LOSSES | Extra.LOSSES):
    session = {"extras": Extras(offered, LONG_NUMBER_BITS, 1 << 20)}
    return net.start(name, group=group, peers=() if name == "source" else ["source"], lease=60, session=session)


def subscribe(node, rid=RID):
    """Subscribe like an embedded node, which refuses samples while it closes."""
    return node.subscribe(rid, lambda _: 0 if node.node.reception.is_closing else None)


def lost(node):
    return sum(each.count for each in node.listener.failures)


@pytest.mark.slow
@pytest.mark.parametrize("group", [None, GROUP])
@pytest.mark.parametrize(("count", "size"), [(200, 1000), (20, 10_000)])
def test_other_subscriber_gets_everything_while_a_node_closes(group, count, size):
    net = SimNet(impairments=Impairments(0.05, 0.02, (0.01, 0.03)))
    source, healthy, closing = (start(net, name, group) for name in ("source", "healthy", "closing"))
    publisher = source.publish(RID)
    subscribe(healthy)
    subscribe(closing)
    net.run(10)
    samples = numbered(count, size)
    source.write(publisher, *samples)
    receipt = source.node.receipt(publisher)
    net.run_until(lambda: closing.received[RID])
    closing.node.reception.is_closing = True
    net.run_until(lambda: receipt.settled, limit=30)
    source.write(publisher, b"not for the closing node")
    net.run(5)
    assert healthy.received[RID] == [*samples, b"not for the closing node"]
    assert len(closing.received[RID]) < count
    assert (lost(source), receipt.lost, source.listener.discards) == (0, False, [])


@pytest.mark.quick("a-1000-group")
@pytest.mark.parametrize("group", [None, GROUP])
@pytest.mark.parametrize("size", [1000, 10_000])
@pytest.mark.parametrize("names", ["a", "ab"])
def test_samples_are_lost_if_all_subscribers_are_closing(group, size, names):
    net = SimNet(impairments=Impairments(0.05, 0.02, (0.01, 0.03)))
    source = start(net, "source", group)
    nodes = [start(net, name, group) for name in names]
    publisher = source.publish(RID)
    for node in nodes:
        subscribe(node)
    net.run(10)
    source.write(publisher, *numbered(30, size))
    receipt = source.node.receipt(publisher)
    net.run_until(lambda: nodes[0].received[RID])
    for node in nodes:
        node.node.reception.is_closing = True
    net.run_until(lambda: receipt.settled, limit=30)
    assert source.node.publisher(publisher).lost == 30 - max(len(node.received[RID]) for node in nodes) > 0
    assert receipt.lost
    assert not source.listener.discards


def closing_subscriber(offered=WITHOUT_LOSSES | Extra.LOSSES):
    """Return a network, a source with these extensions, its publisher, and its closing subscriber."""
    net = SimNet(impairments=Impairments(delay=(0.3, 0.3)))
    source, closing = start(net, "source", offered=offered), start(net, "closing")
    publisher = source.publish(RID)
    subscribe(closing)
    net.run(10)
    closing.node.reception.is_closing = True
    return net, source, publisher, closing


def test_sample_that_a_local_subscriber_takes_is_not_lost():
    net, source, publisher, _ = closing_subscriber()
    subscribe(source)
    source.write(publisher, b"taken")
    net.run(5)
    assert source.received[RID] == [b"taken"]
    assert (source.node.publisher(publisher).discarded, lost(source)) == (0, 0)


@pytest.mark.quick("False")
@pytest.mark.parametrize("is_shared", [True, False])
def test_samples_written_by_uri_are_lost_only_without_another_subscriber(is_shared):
    net = SimNet()
    source, closing = start(net, "source"), start(net, "closing")
    Participant(closing.node).declare_subscriber("/oven", lambda _: 0, net.now)
    net.pump(closing)
    if is_shared:
        Participant(source.node).declare_subscriber("/oven", lambda _: None, net.now)
    net.run(10)
    closing.node.reception.is_closing = True
    source.node.write_uri("/oven", [b"on", b"off"], net.now)
    net.pump(source)
    net.run(5)
    assert lost(source) == (0 if is_shared else 2)


def test_sample_is_unmatched_if_the_subscriber_that_is_not_closing_discards_it_too():
    net, source, publisher, _ = closing_subscriber()
    other = start(net, "other")
    subscription = subscribe(other)
    net.run(10)
    other.node.unsubscribe(subscription, net.now)
    source.write(publisher, b"late")
    net.run(5)
    assert (source.node.publisher(publisher).discarded, lost(source)) == (1, 0)


def test_sender_ignores_the_loss_flag_unless_it_was_negotiated():
    net, source, publisher, closing = closing_subscriber(WITHOUT_LOSSES)
    (peer,) = closing.node.sessions.peers
    peer.extras = peer.extras._replace(offered=peer.extras.offered | Extra.LOSSES)
    source.write(publisher, b"refused")
    net.run(5)
    assert (source.node.publisher(publisher).discarded, lost(source)) == (1, 0)


def test_receipt_waits_for_the_samples_in_flight_to_a_closing_node():
    net = SimNet(impairments=Impairments(delay=(0.3, 0.3)))
    source, closing = start(net, "source"), start(net, "closing")
    first, second = source.publish(RID), source.publish(OTHER)
    subscribe(closing)
    subscribe(closing, OTHER)
    net.run(10)
    closing.node.reception.is_closing = True
    source.write(first, b"lost")
    net.run(0.3)
    source.write(second, b"in flight")
    net.run_until(lambda: lost(source))
    assert source.write(second, b"for nobody").unmatched == 1
    receipt = source.node.receipt(second)
    net.run_until(lambda: receipt.settled)
    assert source.node.publisher(second).lost == 1


def test_samples_for_a_subscription_that_had_ended_before_are_only_unmatched():
    net = SimNet(impairments=Impairments(delay=(0.3, 0.3)))
    source, closing = start(net, "source"), start(net, "closing")
    publisher, subscription = source.publish(RID), subscribe(closing)
    net.run(10)
    closing.node.unsubscribe(subscription, net.now)
    closing.node.reception.is_closing = True
    source.write(publisher, b"late")
    net.run(5)
    assert (source.node.publisher(publisher).discarded, lost(source)) == (1, 0)


def test_sender_without_the_extension_gets_no_acknowledgement_and_reports_the_loss_at_the_end():
    net = SimNet()
    source, closing = start(net, "source", offered=WITHOUT_LOSSES), start(net, "closing")
    publisher = source.publish(RID)
    subscribe(closing)
    net.run(2)
    closing.node.reception.is_closing = True
    source.write(publisher, b"refused")
    net.run(2)
    assert not source.node.settled
    closing.node.shutdown()
    net.pump(closing)
    net.run(1)
    assert lost(source) == 1


def test_first_loss_is_remembered_however_many_steps_follow():
    log, peer, count = OriginLog(), 3, 2 * MAX_FORFEITS
    log.add(Origin(None, "/valve", (peer,), DiscardTally(1)), 0, count)
    for number in range(count):
        log.give_up(peer, number, number + 1)
    assert (peer, 0, count) in log.forfeited
