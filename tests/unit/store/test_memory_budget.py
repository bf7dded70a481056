"""Who may add to the state in a Store's memory."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.store.budgets.memory_budget import ALLOWANCE_BYTES, MemoryQuota, Owner
from forebay.store.budgets.quotas import Quotas
from forebay.store.mqtt.quotas import MqttQuotas
from support.store.budget import budget_of

SIZE = 20_000_000
ITEM = 20_000
FLEET = Owner("a", "fleet", "")
OTHER = Owner("a", "other", "")


def fill(quota, owner):
    """Take all that is granted, and return it as a percentage of the budget."""
    taken = 0
    while not quota.check(owner, 1, ITEM):
        quota.charge(owner, 1, ITEM)
        taken += ITEM
    return pytest.approx(100 * taken / SIZE, abs=0.11)


@pytest.fixture
def budget():
    budget = budget_of(SIZE)
    budget.tenants.users = 1000
    return budget


@pytest.fixture
def mqtt(budget):
    return MqttQuotas(Quotas(), budget, lambda: 0, lambda: False)


@pytest.fixture
def sessions(budget):
    return MemoryQuota(budget, "sessions")


@pytest.mark.parametrize(("used_by_others", "percent"), [(0, 95), (SIZE // 2, 45)])
def test_one_login_gets_nearly_all_that_the_other_uses_leave(budget, sessions, used_by_others, percent):
    budget.other_uses.append(lambda: used_by_others)
    assert fill(sessions, FLEET) == percent


def test_kind_that_counts_double_gets_half_as_many_bytes(budget):
    assert fill(MemoryQuota(budget, "sessions", weight=lambda: 2), FLEET) == 47.5


def test_queues_are_refused_when_a_login_has_filled_the_budget(budget, sessions):
    queues = MemoryQuota(budget, "queues")
    queues.add("a", 1, SIZE // 2)
    assert fill(sessions, FLEET) == 45
    assert "virtual host 'a' has 1 queues" in queues.refusal("a", 1, ITEM)
    assert queues.refusals == {"a": 1}


def test_largest_login_is_refused_while_a_small_one_is_served(sessions):
    fill(sessions, FLEET)
    assert "the login 'fleet'" in sessions.check(FLEET, 1, ITEM)
    assert fill(sessions, FLEET._replace(device="oven")) == 1.2


def test_devices_of_one_user_leave_room_for_another_user(sessions):
    fill(sessions, FLEET)
    for number in range(20):
        fill(sessions, FLEET._replace(device=str(number)))
    assert fill(sessions, OTHER) == 0.8


@pytest.mark.parametrize(("share", "percent"), [(1, 5), (1.05, 3), (2, 0.3)])
def test_store_above_its_budget_admits_a_new_user_and_the_guaranteed_part_below_the_ceiling(
    budget, sessions, share, percent
):
    sessions.charge(FLEET, 1, int(share * SIZE))
    connections = MemoryQuota(budget, "connections", guaranteed=0.05)
    assert fill(sessions, FLEET) == 0
    assert fill(connections, FLEET) == percent
    assert not sessions.check(OTHER, 1, ITEM)
    assert not connections.check(OTHER, 1, ITEM)


@pytest.mark.parametrize(("users", "percent"), [(2, 0.5), (1000, 0.3)])
def test_user_keeps_its_allowance_when_another_has_taken_the_guaranteed_part(budget, sessions, users, percent):
    budget.tenants.users = users
    connections = MemoryQuota(budget, "connections", guaranteed=0.1)
    fill(sessions, FLEET)
    assert fill(connections, FLEET) == 10
    assert fill(connections, OTHER) == percent


def test_messages_with_qos_0_may_use_the_overdraft(budget, mqtt):
    shares = replace(budget.shares(), cache=0, deliveries=0)
    budget.shares = lambda: shares
    MemoryQuota(budget, "StoreQueues").add("a", 1, SIZE // 4)
    assert mqtt.unsent_limit() == SIZE * 0.85 / 2


@pytest.mark.slow
@given(st.lists(st.tuples(st.integers(0, 2), st.sampled_from("ab"), st.sampled_from("xy")), max_size=6))
def test_kinds_together_exceed_the_budget_only_by_the_allowances(demands):
    budget = budget_of(SIZE // 10, "ab")
    kinds = [MemoryQuota(budget, "items") for _ in range(3)]
    for kind, host, user in demands:
        fill(kinds[kind], Owner(host, user, ""))
    assert budget.free >= -ALLOWANCE_BYTES * len(set(demands))


@pytest.mark.parametrize("used_by_others", [0, SIZE // 2])
def test_reserve_of_a_virtual_host_holds_against_all_kinds_and_other_uses(used_by_others):
    budget = budget_of(SIZE, "ab")
    sessions, retained = MemoryQuota(budget, "sessions"), MemoryQuota(budget, "retained messages")
    assert fill(sessions, FLEET) == 82.5
    fill(retained, FLEET)
    budget.other_uses.append(lambda: used_by_others)
    assert fill(sessions, FLEET._replace(host="b")) == 12.5


def test_user_with_more_than_the_backlogs_cannot_take_the_room_that_a_trim_has_freed(budget, mqtt):
    backlogs = mqtt.backlogs
    connections = MemoryQuota(budget, "connections")
    backlogs.add("a", 0, SIZE // 5)
    assert fill(connections, FLEET) == 81
    backlogs.add("a", 0, SIZE // 25)  # They are now full, and lose a tenth.
    backlogs.add("a", 0, -backlogs.total_cost // 10)
    assert fill(connections, FLEET) == 0


def test_user_with_less_than_the_backlogs_may_fill_the_budget(mqtt):
    mqtt.backlogs.add("a", 0, SIZE * 4 // 5)
    assert fill(mqtt.sessions, FLEET) == 15


def test_what_one_kind_frees_is_available_to_another(budget, sessions):
    fill(sessions, FLEET)
    sessions.clear()
    assert fill(MemoryQuota(budget, "retained messages"), FLEET) == 95
