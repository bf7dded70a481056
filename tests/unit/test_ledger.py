"""The ledger of the system workloads notices each kind of fault."""

import pytest

from support.workload.system.ledger import PROPERTIES, Arrival, Ledger, properties_of


@pytest.fixture
def ledger():
    return Ledger()


def publish(ledger):
    body = ledger.issue(["orders"], 0, PROPERTIES)
    ledger.confirm(["orders"], body)
    return Arrival(body)


def test_only_a_confirmed_message_is_missed(ledger):
    ledger.receive("orders", publish(ledger))
    publish(ledger)
    ledger.issue(["orders"], 0)
    with pytest.raises(AssertionError, match=r"orders lacks 1 .*\[2\]"):
        ledger.assert_balanced()


def test_misrouted_message_is_noticed(ledger):
    with pytest.raises(AssertionError, match="sent elsewhere"):
        ledger.receive("billing", publish(ledger))


def test_drop_counter_excuses_exactly_the_oldest_messages(ledger):
    oldest, _, _ = (publish(ledger) for _ in range(3))
    ledger.drop_oldest("orders", 1)
    assert ledger.missing("orders") == [2, 3]
    with pytest.raises(AssertionError, match="was removed"):
        ledger.receive("orders", oldest)
    with pytest.raises(AssertionError, match="counted 3 of 2"):
        ledger.drop_oldest("orders", 3)


@pytest.mark.parametrize(("step", "copies"), [(0, 2), (1, 1)])
def test_interruption_excuses_one_repeat_of_the_messages_of_its_step(ledger, step, copies):
    message = publish(ledger)
    ledger.allow_repeats("orders", step, 1)
    for _ in range(copies):
        ledger.receive("orders", message)
    with pytest.raises(AssertionError, match=f"{copies + 1} times"):
        ledger.receive("orders", message)


def test_only_a_redelivery_may_arrive_late(ledger):
    first, second, third = (publish(ledger) for _ in range(3))
    ledger.receive("orders", third)
    ledger.receive("orders", first._replace(redelivered=True))
    ledger.assert_ordered("orders")
    ledger.receive("orders", second)
    with pytest.raises(AssertionError, match="message 3 before 2"):
        ledger.assert_ordered("orders")


@pytest.mark.parametrize("name", PROPERTIES)
def test_lost_property_is_noticed(ledger, name):
    with pytest.raises(AssertionError, match=f"with the {name} None"):
        ledger.receive("orders", publish(ledger)._replace(properties=properties_of(1) | {name: None}))
