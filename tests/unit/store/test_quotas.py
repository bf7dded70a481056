"""Reserves of virtual hosts, the accounting of delayed messages, and bindings under a grant."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.api.v1alpha1.store_grant import Grant
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.quotas import Quota, Tenants
from support.store.broker import FakeUser

BUDGET = 120


def quota_of(hosts):
    quota = Quota(Tenants(frozenset(hosts)), "items", "")
    quota.budget = lambda: BUDGET
    return quota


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


async def test_imported_binding_belongs_to_its_possible_users_and_a_deleted_one_does_not_keep_it(core):
    def user(name, allowed=True):
        found = FakeUser()
        found.name = name
        found.may_enter = lambda host: True
        found.may = lambda *_: allowed
        return found

    owners = core.broker.binding_owners
    owners.review({"a": user("a"), "b": user("b")}, [])
    await core.session().bind(pb.Binding(exchange="amq.fanout", destination="orders"), owned=False)
    owners.review({"a": user("a"), "b": user("b", allowed=False)}, [])
    assert not owners.suspended
    owners.review({"b": user("b", allowed=False)}, [])
    assert owners.suspended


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
