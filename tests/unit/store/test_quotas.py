"""Reserves of virtual hosts, the accounting of delayed messages, and bindings under a grant."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.api.v1alpha1.store_grant import Grant
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.budgets.quotas import Quota, Tenants
from support.store.broker import FakeUser

BUDGET = 120


def quota_of(hosts):
    return Quota(Tenants(frozenset(hosts)), "items", lambda: BUDGET)


def take(quota, host, amount=BUDGET):
    for _ in range(amount):
        if quota.total_cost < BUDGET and not quota.refusal(host, 1, 1):
            quota.add(host, 1, 1)
    return quota.counts[host]


@pytest.mark.parametrize(("hosts", "expected"), [("", 120), ("a", 120), ("ab", 105), ("abc", 100), ("b", 90)])
def test_virtual_host_gets_all_but_the_reserves_of_the_others(hosts, expected):
    quota = quota_of(hosts)
    assert quota.capacity("a", quota.reserves()) == take(quota, "a") == expected


@given(st.lists(st.tuples(st.sampled_from("abcx"), st.integers(0, BUDGET)), max_size=4))
def test_reserve_remains_whatever_the_others_take(demands):
    quota = quota_of("abc")
    for host, amount in demands:
        take(quota, host, amount)
    assert all(take(quota, host) >= 10 for host in "abc")


ROLES = {
    "all": lambda permission, name: True,
    "producer": lambda permission, name: permission == "write",
    "worker": lambda permission, name: name == "orders",
}


def users(roles):
    found = {name: FakeUser() for name in roles}
    for name, user in found.items():
        user.name = name
        user.may_enter = lambda host: True
        user.may = ROLES[roles[name]]
    return found


@pytest.mark.parametrize(
    ("before", "after", "suspended"),
    [
        ({"a": "all"}, {"a": "worker"}, True),
        ({"a": "all"}, {"a": "producer"}, False),
        ({"a": "all", "b": "worker"}, {"a": "worker", "b": "worker"}, False),
        ({"a": "all", "b": "all"}, {"a": "all", "b": "worker"}, False),
        ({"a": "all", "b": "all"}, {"b": "worker"}, True),
        ({"a": "all", "b": "all"}, {"a": "producer", "b": "worker"}, True),
    ],
)
async def test_imported_binding_stops_only_when_all_its_readers_have_lost_the_source(core, before, after, suspended):
    owners = core.broker.binding_owners
    owners.review(users(before), [])
    await core.session().bind(pb.Binding(exchange="amq.fanout", destination="orders"), owned=False)
    owners.review(users(after), [])
    assert bool(owners.suspended) == suspended


async def test_invalid_user_keeps_a_binding_that_another_has_lost(core):
    for user in users({"a": "all", "b": "all"}).values():
        await core.session(user).bind(pb.Binding(exchange="amq.fanout", destination="orders"))
    core.broker.binding_owners.review(users({"b": "worker"}), [], configured={"a", "b"})
    assert not core.broker.binding_owners.suspended


async def test_narrowed_grant_suspends_the_binding_of_a_deleted_user(core):
    user = FakeUser()
    user.team = "red"
    await core.declare("red.tap")
    await core.session(user).bind(pb.Binding(exchange="amq.topic", destination="red.tap", routing_key="news.#"))
    routes = []
    for read in (["news.*"], ["news.sport"], ["*"], None):
        core.broker.binding_owners.review({}, [Grant(namespace="red", names=["red.*"], read=read)] if read else [])
        routes.append(bool(core.broker.route(pb.Message(address="news.secret"))))
    assert routes == [True, False, True, False]
