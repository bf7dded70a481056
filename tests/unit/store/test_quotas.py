"""Reserves of virtual hosts, the accounting of delayed messages, and bindings under a grant."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.api.v1alpha1.store_grant import Grant
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store import upgrades
from forebay.store.access.principal import UNRESTRICTED
from forebay.store.broker.arguments import binding_of
from forebay.store.broker.route_owners import Access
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


@pytest.mark.slow
@given(st.lists(st.tuples(st.sampled_from("abcx"), st.integers(0, BUDGET)), max_size=4))
def test_reserve_remains_whatever_the_others_take(demands):
    quota = quota_of("abc")
    for host, amount in demands:
        take(quota, host, amount)
    assert all(take(quota, host) >= 10 for host in "abc")


ROLES = {
    "all": lambda permission, name: True,
    "worker": lambda permission, name: name == "orders",
}


def users(roles):
    found = {name: FakeUser() for name in roles}
    for name, user in found.items():
        user.name = name
        user.may = ROLES[roles[name]]
    return found


BINDING = pb.Binding(exchange="amq.fanout", destination="orders")


@pytest.mark.quick("-a-False")
@pytest.mark.parametrize(
    ("binders", "suspended"), [("a", True), ("ab", True), ("-", False), ("-a", False), ("a-b", False)]
)
async def test_binding_of_an_administrator_never_depends_on_users_that_repeat_it(core, binders, suspended):
    before = users({"a": "all", "b": "all"})
    for name in binders:
        await core.session(before.get(name, UNRESTRICTED)).bind(BINDING)
    core.broker.route_owners.review(Access(users({"a": "worker", "b": "worker"}), []))
    assert core.broker.topology.is_suspended(binding_of(BINDING)) == suspended


@pytest.mark.quick("record0-False-True", "record2-False-False", "record5-True-True")
@pytest.mark.parametrize(
    ("record", "is_imported", "suspended"),
    [
        ([["a", "", True, False]], False, True),
        ([["a", "", True, False]], True, False),
        ([["a", "", False, True]], False, False),
        ([["b", "", True, True], ["a", "", True, False]], False, False),
        ([["", "", True, False], ["a", "", True, False]], False, False),
        ([["a", "", True]], True, True),
    ],
)
async def test_stored_owner_counts_only_if_it_created_the_binding(core, record, is_imported, suspended):
    await core.session().bind(BINDING)
    core.broker.exchanges.set_owners(binding_of(BINDING), json.dumps(record).encode())
    upgrades.convert_binding_owners(core.broker.exchanges, lambda _: is_imported)
    core.broker.route_owners.review(Access(users({"a": "worker", "b": "worker"}), []))
    assert core.broker.topology.is_suspended(binding_of(BINDING)) == suspended


@pytest.mark.parametrize(("presumed", "is_imported"), [(True, False), (False, True)])
async def test_upgrade_resumes_no_binding_whose_grant_is_revoked(core, presumed, is_imported):
    binding = pb.Binding(exchange="amq.topic", destination="orders", routing_key="news")
    await core.session().bind(binding)
    core.broker.exchanges.set_owners(binding_of(binding), json.dumps([["a", "red", True, presumed]]).encode())
    upgrades.convert_binding_owners(core.broker.exchanges, lambda _: is_imported)
    suspended = []
    for read in ([], ["news"], []):
        core.broker.route_owners.review(
            Access(users({"a": "worker"}), [Grant(namespace="red", names=["orders"], read=read)])
        )
        suspended.append(core.broker.topology.is_suspended(binding_of(binding)))
    assert suspended == [True, False, False]


async def test_invalid_user_keeps_a_binding_that_another_has_lost(core):
    for user in users({"a": "all", "b": "all"}).values():
        await core.session(user).bind(pb.Binding(exchange="amq.fanout", destination="orders"))
    core.broker.route_owners.review(Access(users({"b": "worker"}), [], configured={"a", "b"}))
    assert not core.broker.topology.is_suspended(binding_of(BINDING))


async def test_narrowed_grant_suspends_the_binding_of_a_deleted_user(core):
    user = FakeUser()
    user.team = "red"
    await core.declare("red.tap")
    await core.session(user).bind(pb.Binding(exchange="amq.topic", destination="red.tap", routing_key="news.#"))
    routes = []
    for read in (["news.*"], ["news.sport"], ["*"], None):
        core.broker.route_owners.review(
            Access({}, [Grant(namespace="red", names=["red.*"], read=read)] if read else [])
        )
        routes.append(bool(core.broker.route(pb.Message(address="news.secret"))))
    assert routes == [True, False, True, False]
