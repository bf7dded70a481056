"""Who may add to the state in a Store's memory."""

import pytest

from forebay.store.budgets.memory_budget import MemoryBudget, MemoryQuota, Owner
from forebay.store.budgets.quotas import Quotas

SIZE = 1_000_000
ITEM = 1000
FLEET = Owner("a", "fleet", "")


def kinds(hosts="", used_by_others=0):
    quotas = Quotas()
    quotas.tenants.with_users = frozenset(hosts)
    quotas.memory_uses.append(lambda: used_by_others)
    budget = MemoryBudget(quotas, lambda: SIZE)
    budget.measure()
    return MemoryQuota(budget, "sessions"), MemoryQuota(budget, "retained messages")


def fill(quota, owner):
    """Take all that is granted, and return it as a percentage of the budget."""
    taken = 0
    while not quota.check(owner, 1, ITEM):
        quota.charge(owner, 1, ITEM)
        taken += ITEM
    return 100 * taken / SIZE


@pytest.mark.parametrize(("used_by_others", "percent"), [(0, 95), (SIZE // 2, 47.5), (2 * SIZE, 19)])
def test_one_login_gets_nearly_all_that_the_other_uses_leave(used_by_others, percent):
    sessions, _ = kinds(used_by_others=used_by_others)
    assert fill(sessions, FLEET) == pytest.approx(percent, abs=0.2)


def test_largest_owner_is_refused_while_a_small_one_is_served():
    sessions, _ = kinds()
    fill(sessions, FLEET)
    assert "the login 'fleet'" in sessions.check(FLEET, 1, ITEM)
    assert fill(sessions, FLEET._replace(device="oven")) > 1


def test_many_small_owners_leave_room_for_another_kind():
    sessions, retained = kinds()
    fill(sessions, FLEET)
    for number in range(20):
        fill(sessions, FLEET._replace(device=str(number)))
    assert fill(retained, FLEET) > 0.7


def test_reserve_of_a_virtual_host_holds_against_all_kinds_together():
    sessions, retained = kinds("ab")
    fill(sessions, FLEET)
    fill(retained, FLEET)
    assert sessions.reserves().room("b") >= SIZE / 8


def test_reserve_holds_when_other_uses_have_shrunk_the_budget():
    quotas = Quotas()
    quotas.tenants.with_users = frozenset("ab")
    sessions = MemoryQuota(MemoryBudget(quotas, lambda: SIZE), "sessions")
    fill(sessions, FLEET)
    quotas.memory_uses.append(lambda: SIZE // 5)
    assert fill(sessions, FLEET._replace(device="oven")) == 0
    assert fill(sessions, FLEET._replace(host="b")) == pytest.approx(6, abs=0.2)


def test_what_one_kind_frees_is_available_to_another():
    sessions, retained = kinds()
    fill(sessions, FLEET)
    sessions.clear()
    assert fill(retained, FLEET) > 94
