"""The local subscriptions of one resource appear to peers as one declaration."""

from unittest.mock import patch

from forebay.protocols.conduit.subscribers import Subscription
from forebay.protocols.conduit.wire.extras import history_property
from forebay.protocols.conduit.wire.messages import SubscriberDeclaration


def subscriptions_examined(harness, size, field):
    """Return how many of `size` subscriptions have a field read while a further one begins and ends."""
    for number in range(size):
        harness.subscribe(2, number)
    examined = set()
    getter = getattr(Subscription, field)

    def read(subscription):
        examined.add(subscription.number)
        return getter.__get__(subscription)

    with patch.object(Subscription, field, property(read)):
        harness.register.unsubscribe(harness.subscribe(2, size), harness.now)
    return len(examined)


def test_change_of_one_subscription_does_not_examine_all_others(make_harness):
    for field in ("mode", "history", "durable"):
        few = subscriptions_examined(make_harness(), 3, field)
        many = subscriptions_examined(make_harness(), 30, field)
        assert 0 < many <= few, field


def test_peers_are_notified_only_when_the_longest_history_changes(harness):
    harness.meet(0)
    harness.subscribe(2, 0)
    first = harness.subscribe(2, 1, history=5)
    assert harness.take()[-1] == (0, SubscriberDeclaration(2, properties=(history_property(5),)))

    second = harness.subscribe(2, 2, history=5)
    harness.register.unsubscribe(first, harness.now)
    assert harness.take() == []

    harness.register.unsubscribe(second, harness.now)
    assert harness.take() == [(0, SubscriberDeclaration(2))]
