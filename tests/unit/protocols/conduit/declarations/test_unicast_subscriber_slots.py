"""The single subscriber slot of a unicast resource."""

import pytest

from forebay.protocols.conduit.declarations.unicast_subscriber_slots import TIE_BREAK_WINDOW
from forebay.protocols.conduit.wire.extras import NO_EXTRAS, unicast_property
from forebay.protocols.conduit.wire.messages import (
    ForgetSubscriber,
    ResourceDeclaration,
    Result,
    ResultStatus,
    SubscriberDeclaration,
)
from support.conduit.simulated_network import Impairments, SimNet
from unit.protocols.conduit.declarations.programs import Program, connect_all

UNICAST = ResourceDeclaration(5, "/a", (unicast_property(),))


@pytest.fixture
def unicast(harness):
    """Return a registry with a unicast resource and three peers that do not subscribe yet."""
    for index in range(3):
        harness.meet(index)
    harness.receive_from(0, UNICAST)
    return harness


def sent_results(harness):
    return [each for each in harness.take() if isinstance(each[1], Result)]


def reached(harness):
    return harness.register.subscribers(5)


def test_existing_subscriber_with_the_lowest_peer_id_gets_the_unicast_slot(unicast):
    for index in (2, 1):
        unicast.receive_from(index, SubscriberDeclaration(5))
    unicast.take()
    unicast.events()
    unicast.publish(5)
    unicast.settle()
    assert reached(unicast) == {1}
    assert sent_results(unicast) == [(2, Result(255, ResultStatus.OTHER, 5))]
    (event,) = [each for each in unicast.events() if each.reason]
    assert (event.peer_id, event.rid) == (b"p2", 5)
    assert b"p1".hex() in event.reason


def test_late_unicast_definition_assigns_the_slot_and_refuses_the_others(harness):
    for index in range(2):
        harness.meet(index)
        harness.receive_from(index, SubscriberDeclaration(5))
    harness.publish(5)
    assert reached(harness) == {0, 1}
    harness.receive_from(0, UNICAST)
    assert reached(harness) == {0}
    assert sent_results(harness) == [(1, Result(255, ResultStatus.OTHER, 5))]


@pytest.mark.parametrize("pause", [0.0, 2 * TIE_BREAK_WINDOW], ids=["same moment", "later"])
def test_first_subscriber_keeps_the_slot_and_the_lowest_id_breaks_ties(unicast, pause):
    unicast.publish(5)
    unicast.settle(5.0)
    unicast.receive_from(2, SubscriberDeclaration(5))
    unicast.take()
    unicast.settle(pause)
    unicast.receive_from(1, SubscriberDeclaration(5))
    winner, loser = (1, 2) if not pause else (2, 1)
    assert reached(unicast) == {winner}
    assert sent_results(unicast) == [(loser, Result(255, ResultStatus.OTHER, 5))]


def test_peer_without_extensions_gets_no_refusal_and_takes_the_slot_when_free(unicast):
    unicast.host.agreed = NO_EXTRAS
    for index in (2, 1):
        unicast.receive_from(index, SubscriberDeclaration(5))
    unicast.publish(5)
    unicast.settle()
    assert sent_results(unicast) == []
    assert reached(unicast) == {1}
    unicast.receive_from(1, ForgetSubscriber(5))
    assert reached(unicast) == {2}
    unicast.leave(2)
    assert reached(unicast) == set()


def test_pattern_subscriber_is_skipped_only_for_the_occupied_unicast_resource(unicast):
    unicast.receive_from(0, ResourceDeclaration(6, "/b"))
    unicast.publish(5)
    unicast.publish(6)
    unicast.receive_from(1, SubscriberDeclaration(5))
    unicast.receive_from(0, ResourceDeclaration(9, "/*"))
    unicast.receive_from(2, SubscriberDeclaration(9))
    for remote in unicast.register.remotes.values():
        remote.caught_up = True
    unicast.register.routing.changed()
    assert reached(unicast) == {1}
    assert unicast.register.subscribers(6) == {2}
    unicast.receive_from(1, ForgetSubscriber(5))
    assert reached(unicast) == {2}


def test_unicast_slot_is_released_with_the_last_publisher(unicast):
    settings = unicast.publish(5)
    unicast.receive_from(1, SubscriberDeclaration(5))
    unicast.register.unpublish(settings, unicast.now)
    assert unicast.register.routing.unicast_slots == {}


@pytest.mark.slow
@pytest.mark.parametrize("loss", [0.0, 0.1, 0.3])
@pytest.mark.parametrize("order", [(0, 1), (1, 0)])
def test_two_publishers_choose_the_same_unicast_subscriber(loss, order):
    net = SimNet(61, Impairments(loss, delay=(0.0002, 0.02)))
    nodes = [Program(net, name, lease=60.0) for name in ("one", "two", "src-a", "src-b")]
    connect_all(net, *nodes)
    sinks, sources = nodes[:2], nodes[2:]
    for each in sources:
        each.define("/a", rid=5, unicast=True)
    net.run(3.0)
    publishers = [each.publish(5) for each in sources]
    for index in order:
        sinks[index].subscribe(5)
    net.run(5.0)
    for source, publisher in zip(sources, publishers, strict=True):
        source.write(publisher, source.sim.peer_id)
    net.run(3.0)
    lowest, other = sorted(sinks, key=lambda each: each.sim.peer_id)
    assert sorted(lowest.received["/a"]) == sorted(each.sim.peer_id for each in sources)
    assert other.deliveries == []
    assert other.refusals
    assert lowest.refusals == []
    # Under loss, the subscription may be withdrawn before it reaches the second publisher.
    assert (any if loss else all)(source.refusals for source in sources)


def test_refused_subscriber_can_resubscribe_once_the_slot_is_free():
    net = SimNet(62)
    source, one, two = (Program(net, name, lease=60.0) for name in ("source", "one", "two"))
    connect_all(net, source, one, two)
    source.define("/a", unicast=True)
    net.run(1.0)
    subscribers = [each.subscribe("/a") for each in (one, two)]
    net.run(1.0)
    publisher = source.publish("/a")
    net.run(1.0)
    assert len(two.refusals) == 1
    assert [each.rid for each in one.participant.known() if each.kind.value == "subscriber" and each.peer_id] == []
    one.call("forget_subscriber", subscribers[0])
    net.run(1.0)
    assert not source.reaches(publisher)
    two.call("forget_subscriber", subscribers[1])
    two.subscribe("/a")
    net.run(1.0)
    source.write(publisher, b"1")
    net.run(1.0)
    assert two.received == {"/a": [b"1"]}


def test_only_subscriber_keeps_its_slot_during_an_outage_and_receives_the_samples_afterwards():
    net = SimNet(63)
    source, sink = (Program(net, name, lease=1.0, session={"resume_period": 60.0}) for name in ("source", "sink"))
    connect_all(net, source, sink)
    source.define("/a", unicast=True)
    net.run(1.0)
    sink.subscribe("/a")
    publisher = source.publish("/a")
    net.run(1.0)
    net.part(["source"], ["sink"])
    net.run_until(lambda: not source.sim.peers)
    source.write(publisher, b"1")
    net.run(1.0)
    net.heal()
    net.run(5.0)
    assert sink.received == {"/a": [b"1"]}
    assert sink.refusals == source.sim.listener.failures == []


def test_result_for_an_unknown_resource_is_ignored(unicast):
    unicast.events()
    unicast.receive_from(0, Result(255, ResultStatus.OTHER, 77))
    assert unicast.events() == []


@pytest.mark.parametrize("status", [ResultStatus.OTHER, ResultStatus.NO_SPACE])
def test_refused_subscription_is_withdrawn_only_if_the_slot_is_occupied(unicast, status):
    unicast.subscribe(5)
    unicast.settle()
    commit = next(each[2] for each in unicast.take() if isinstance(each[1], SubscriberDeclaration))
    unicast.events()
    unicast.receive_from(0, Result(commit.commit_id, status, 5))
    (event,) = unicast.events()
    assert ("unicast" in event.reason) == (status is ResultStatus.OTHER)
    forgotten = [each for each in unicast.take() if isinstance(each[1], ForgetSubscriber)]
    assert forgotten == ([(index, ForgetSubscriber(5)) for index in range(3)] if "unicast" in event.reason else [])
