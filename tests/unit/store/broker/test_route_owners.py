"""Dead-letter and alternate exchanges get nothing while the users that named them may not write to them."""

import json

import pytest

from forebay.api.v1alpha1.store_grant import Grant
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.access.principal import UNRESTRICTED
from forebay.store.broker.route_owners import Access
from support.store.broker import FakeUser
from support.store.rejecting_broker import TO_FANOUT, core, idle, reject, set_aside, subscribe, until

__all__ = ["core"]


def user(name="app", *, may_forward=True, team=""):
    found = FakeUser()
    found.name = name
    found.team = team
    found.may = lambda _, resource: may_forward or resource != "amq.fanout"
    return found


async def declare(core, principal, settings=TO_FANOUT):
    declaration = pb.QueueDeclaration(name="jobs", durable=True, arguments=json.dumps(settings))
    await core.session(principal).declare_queue(declaration)


def problem(core, reason="ForwardingSuspended"):
    return dict(each[:2] for each in core.broker.route_owners.problems()).get(reason, "")


def revoke(core):
    core.broker.route_owners.review(Access({"app": user(may_forward=False)}, []))


async def test_dead_letters_are_set_aside_after_a_revocation_also_after_a_crash(core):
    await subscribe(core, "target")
    await declare(core, user())
    await core.restart(clean=False)
    revoke(core)
    await reject(core, b"first")
    await idle(core)
    assert (await core.contents("target"), await set_aside(core)) == ([], [b"first"])
    assert "from 'jobs' to 'amq.fanout'" in problem(core)


async def test_retained_dead_letters_arrive_when_the_access_returns(core):
    await subscribe(core, "target")
    await declare(core, user(), TO_FANOUT | {"x-dead-letter-strategy": "at-least-once"})
    revoke(core)
    await reject(core, b"first")
    await until(core, lambda: core.status("jobs").dead_letter_problem)
    core.broker.route_owners.review(Access({"app": user()}, []))
    await core.pass_time(2)
    await idle(core)
    assert await core.contents("target") == [b"first"]


@pytest.mark.parametrize(
    ("other", "resumes"), [(user("other"), True), (UNRESTRICTED, True), (user("other", may_forward=False), False)]
)
async def test_repeated_declaration_resumes_a_route_only_with_the_permission(core, other, resumes):
    await declare(core, user())
    revoke(core)
    await declare(core, other)
    assert bool(problem(core)) != resumes


async def test_queue_does_not_inherit_the_suspension_of_a_deleted_namesake(core):
    await declare(core, user())
    revoke(core)
    await core.session().delete_queue("jobs")
    assert (problem(core), core.broker.exchanges.forwardings) == ("", {})


async def test_alternate_exchange_follows_the_grant_of_a_deleted_user(core):
    await subscribe(core, "target")
    arguments = json.dumps({"alternate-exchange": "amq.fanout"})
    await core.session(user(team="red")).declare_exchange(pb.Exchange(name="red.x", type="direct", arguments=arguments))
    routes = []
    for names in (["*"], ["red.*"], ["*"]):
        core.broker.route_owners.review(Access({}, [Grant(namespace="red", names=names)]))
        routes.append(core.broker.topology.route("red.x", "key"))
    assert routes == [("target",), (), ("target",)]


async def test_route_of_a_deleted_user_is_reported_until_another_user_declares_it(core):
    owners = core.broker.route_owners
    await declare(core, user())
    owners.review(Access({"other": user("other")}, []))
    assert "from 'jobs' to 'amq.fanout'" in problem(core, "ForwardingOrphaned")
    await declare(core, user("other"))
    assert not problem(core, "ForwardingOrphaned")


async def test_deleting_a_user_does_not_resume_its_suspended_route(core):
    await declare(core, user("former"))
    await declare(core, user())
    revoke(core)
    core.broker.route_owners.review(Access({}, []))
    assert problem(core)
