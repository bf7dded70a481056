"""Dead letters of declared queues reach each target independently, and those that are missed are set aside."""

import json
from dataclasses import replace

import pytest

from forebay.api.v1alpha1 import StorePolicySpec
from forebay.common.errors import InvalidArgumentError, NotFoundError, PermissionDeniedError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store import upgrades
from forebay.store.broker import arguments
from forebay.store.broker.records import QUEUE, saved_declaration
from forebay.store.policies.matching import Policy
from forebay.store.policies.policy_set import PolicySet
from forebay.store.queueing import shedding
from forebay.store.queueing.dead_letters.set_aside import KEPT, SET_ASIDE, queue_for
from forebay.store.queueing.spec import QueueSpec
from support.store import rejecting_broker
from support.store.broker import FakeUser
from support.store.hub import REFUSED, REJECT, RecordingConsumer, queue
from support.store.rejecting_broker import TO_FANOUT, idle, reject, set_aside, subscribe, until

BODIES = [b"%d" % number for number in range(6)]
FULL = {"x-max-length": 2, "x-overflow": "reject-publish"}

core = rejecting_broker.core


async def free(core, size):
    await core.broker.set_aside.free("/", lambda: size)
    await core.hub.flush()


async def resend(core, source="", name=SET_ASIDE):
    return (await core.session().resend(name, source, 1000)).resent


async def set_policy(core, **settings):
    spec = StorePolicySpec.model_validate({"storeRef": {"name": "main"}, "pattern": "^jobs$"})
    await core.broker.set_policies(PolicySet([Policy("jobs", spec, settings)] if settings else []))


async def test_letters_without_a_target_do_not_count_against_their_queue(core):
    await core.declare("jobs", TO_FANOUT | FULL)
    for body in BODIES:
        await reject(core, body)
    await idle(core)
    assert await set_aside(core) == BODIES
    assert core.status("jobs").counters.dead_letters_set_aside == len(BODIES)
    assert not core.problems()
    assert [each.reason for each in core.broker.set_aside.degradations()] == ["DeadLettersSetAside"]


@pytest.mark.slow
async def test_later_subscriber_gets_letters_only_when_they_are_resent(core):
    await core.declare("jobs", TO_FANOUT)
    await reject(core, *BODIES)
    await idle(core)
    assert await resend(core) == 0
    await subscribe(core, "late")
    await core.restart(clean=False)
    await core.pass_time(60)
    assert (await core.contents("late"), await set_aside(core)) == ([], BODIES)
    assert await resend(core) == len(BODIES)
    assert (await core.contents("late"), await set_aside(core)) == (BODIES, [])
    assert not list(core.broker.set_aside.degradations())


async def test_full_target_holds_up_no_other_and_alone_gets_what_is_resent(core):
    await core.declare("jobs", TO_FANOUT)
    await subscribe(core, "healthy")
    await subscribe(core, "full", FULL)
    await reject(core, *BODIES)
    await idle(core)
    assert (await core.contents("healthy"), await set_aside(core)) == (BODIES, BODIES[2:])
    for expected in (BODIES[2:4], BODIES[4:]):
        assert await resend(core) == 0
        await core.hub.queue("full").purge()
        assert await resend(core) == 2
        assert await core.contents("full") == expected
    assert await core.contents("healthy") == BODIES


async def test_letter_that_a_full_target_passes_on_is_set_aside_only_if_that_fails(core):
    await core.declare("jobs", TO_FANOUT)
    onward = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "last", "x-overflow": "reject-publish-dlx"}
    await subscribe(core, "relay", FULL | onward)
    await core.declare("last", FULL)
    await reject(core, *BODIES)
    await idle(core)
    assert [await core.contents(name) for name in ("relay", "last")] == [BODIES[:2], BODIES[2:4]]
    assert await core.publish("relay", b"its publisher keeps it", exchange="") == [REFUSED]
    assert await set_aside(core) == BODIES[4:]


async def test_resend_selects_a_source_and_follows_its_present_target(core):
    await set_policy(core, dead_letter_exchange="mistyped")
    await core.declare("jobs")
    await core.declare("other", TO_FANOUT)
    for name in ("other", "jobs"):
        await reject(core, name.encode(), name=name)
        await idle(core, name)
    await subscribe(core, "dead")
    await set_policy(core, dead_letter_exchange="amq.fanout")
    assert await resend(core, "jobs") == 1
    assert (await core.contents("dead"), await set_aside(core)) == ([b"jobs"], [b"other"])


async def test_resend_looks_for_its_source_in_the_virtual_host_of_the_letters(core):
    core.broker.set_hosts(["shop"])
    await core.declare("shop::jobs", TO_FANOUT | {"x-message-ttl": 0})
    await core.publish("jobs", b"letter", exchange="shop::")
    await idle(core, "shop::jobs")
    await core.declare("shop::dead")
    await core.session().bind(pb.Binding(exchange="shop::amq.fanout", destination="shop::dead"))
    assert await resend(core, "jobs", f"shop::{SET_ASIDE}") == 1


async def test_resend_keeps_letters_that_would_cycle(core):
    await core.declare("jobs", TO_FANOUT | {"x-message-ttl": 0})
    await core.publish("jobs", *BODIES, exchange="")
    await idle(core)
    await core.session().bind(pb.Binding(exchange="amq.fanout", destination="jobs"))
    assert (await resend(core), await set_aside(core)) == (0, BODIES)


@pytest.mark.slow
@pytest.mark.parametrize("has_full_target", [False, True])
async def test_oldest_letters_give_way_when_space_runs_out(core, has_full_target):
    await core.declare("jobs", TO_FANOUT)
    if has_full_target:
        await subscribe(core, "full", FULL)
        await core.publish("full", b"1", b"2", exchange="")
    bodies = [body * 1000 for body in BODIES]
    await reject(core, *bodies)
    await idle(core)
    assert core.hub.memory.queues.stored_bytes()["/"] > 6000
    await free(core, 0)
    assert await set_aside(core) == bodies
    await free(core, 1500)
    assert await set_aside(core) == bodies[2:]
    await reject(core, *bodies[:2])
    await idle(core)
    await free(core, 1500)
    assert await set_aside(core) == bodies[4:] + bodies[:2]
    (warning,) = core.broker.set_aside.degradations()
    assert "4 older ones were dropped" in warning.message


@pytest.mark.quick("True-in the message store")
@pytest.mark.parametrize("size", [1000, 10_000], ids=["in the index", "in the message store"])
@pytest.mark.parametrize("restarts", [False, True])
async def test_letters_of_the_largest_source_give_way_first(core, monkeypatch, size, restarts):
    async def kept():
        return b" ".join(body[:2] for body in await set_aside(core)).decode()

    monkeypatch.setattr(shedding, "PAGE_MESSAGES", 3)
    for name in "jf":
        await core.declare(name, TO_FANOUT)
    for names in "j1 j2", "f1 f2 f3", "j3", "f4 f5 f6":
        await reject(core, *(name.encode().ljust(size) for name in names.split()), name=names[0])
        await idle(core, names[0])
    if restarts:
        await core.restart(clean=True)
    await free(core, 2 * size)
    assert await kept() == "j1 j2 f3 j3 f4 f5 f6"
    await free(core, 3 * size)
    await core.restart(clean=False)
    assert await kept() == "j2 j3 f5 f6"


async def test_purged_letters_do_not_count_towards_the_size_of_their_source(core):
    for name in "jobs", "flood":
        await core.declare(name, TO_FANOUT)
    await reject(core, *[bytes(1000)] * 10)
    await idle(core)
    await free(core, 1)
    await core.broker.set_aside.by_name[SET_ASIDE].purge()
    for name, bodies in ("jobs", [b"job"]), ("flood", BODIES):
        await reject(core, *bodies, name=name)
        await idle(core, name)
    await free(core, 1)
    assert await set_aside(core) == [b"job", *BODIES[1:]]


@pytest.mark.parametrize(
    ("settings", "refused", "expected"),
    [
        ({}, False, SET_ASIDE),
        ({}, True, SET_ASIDE),
        ({"keeps_former_rules": True}, False, KEPT),
        ({"keeps_former_rules": True, "max_length": 5}, False, SET_ASIDE),
        ({"keeps_former_rules": True, "max_length": 5}, True, KEPT),
        ({"dead_letter_exchange": None}, False, KEPT),
    ],
)
def test_letters_that_were_to_wait_for_a_target_are_never_dropped(settings, refused, expected):
    source = QueueSpec("jobs", "id", declared=True, dead_letter_exchange="dead")
    assert queue_for(replace(source, **settings), refused=refused) == expected


@pytest.mark.slow
async def test_setting_aside_and_resending_are_atomic(core):
    await core.declare("jobs", TO_FANOUT)
    await reject(core, b"creates the queue")
    await idle(core)
    await core.session().inspect(SET_ASIDE).purge()
    await subscribe(core, "healthy")
    await subscribe(core, "full", FULL)
    await core.publish("full", b"1", b"2", exchange="")
    await core.publish("jobs", b"letter", exchange="")
    consumer = RecordingConsumer(core.hub, "jobs")
    await consumer.deliveries(1)
    await core.hub.flush()
    uids = {name: core.session().inspect(name).spec.uid for name in (SET_ASIDE, "full", "healthy", "jobs")}
    core.disk.record()
    consumer.settle(1, disposition=REJECT)
    await idle(core)
    assert await core.disk.outcomes(b"letter", **uids) == {("jobs",), (SET_ASIDE, "healthy")}
    await core.hub.queue("full").purge()
    core.disk.record()
    await resend(core)
    assert await core.disk.outcomes(b"letter", **uids) == {(SET_ASIDE, "healthy"), ("full", "healthy")}


async def test_letters_wait_if_at_least_once_is_asked_for(core):
    await core.declare("jobs", TO_FANOUT | {"x-dead-letter-strategy": "at-least-once"})
    await reject(core, *BODIES)
    await until(core, lambda: core.status("jobs").dead_letter_problem)
    await subscribe(core, "late")
    await idle(core)
    assert (await core.contents("late"), core.broker.set_aside.by_name) == (BODIES, {})


async def test_waiting_letters_are_set_aside_when_their_policy_is_removed(core):
    await set_policy(core, dead_letter_exchange="amq.fanout", dead_letter_strategy="at-least-once")
    await core.declare("jobs")
    await reject(core, *BODIES)
    await until(core, lambda: core.status("jobs").dead_letter_problem)
    await set_policy(core)
    await idle(core)
    await core.declare("watcher")
    await core.session().bind(pb.Binding(exchange="amq.topic", destination="watcher", routing_key="#"))
    assert not core.broker.set_aside.sizes()
    assert (await resend(core, name=KEPT), await set_aside(core, KEPT)) == (0, BODIES)


@pytest.mark.parametrize("settings", [{"ttl_ms": 0}, {"max_length": 0}])
async def test_waiting_letters_outlast_a_restart_without_their_target(core, settings):
    source = queue("jobs", dead_letter_address="dead", inherits=True, **settings)
    await core.apply(source, queue("dead", max_length=0, overflow="reject-publish"))
    await core.publish("jobs", *BODIES)
    await until(core, lambda: core.status("jobs").dead_letter_problem)
    await core.close()
    await core.open(replace(source, dead_letter_exchange=None, dead_letter_key=None))
    await until(core, lambda: core.status("jobs").counters.dead_letters_set_aside == len(BODIES))
    assert await set_aside(core, KEPT) == BODIES
    await core.apply(source, queue("dead"))
    assert (await resend(core, name=KEPT), await core.contents("dead")) == (len(BODIES), BODIES)


@pytest.mark.slow
async def test_oldest_waiting_letters_give_way_to_new_messages_and_are_set_aside(core):
    source = queue("jobs", dead_letter_address="dead", max_length=len(BODIES))
    await core.apply(source)
    await reject(core, *BODIES)
    await until(core, lambda: core.status("jobs").dead_letter_problem)
    await core.publish("jobs", b"a", b"b")
    await until(core, lambda: core.status("jobs").counters.dead_letters_set_aside == 2)
    await core.apply(source, queue("dead"))
    await idle(core)
    assert await resend(core) == 2
    assert (await core.contents("dead"), await core.contents("jobs")) == (BODIES[2:] + BODIES[:2], [b"a", b"b"])


@pytest.mark.quick("limit1")
@pytest.mark.parametrize("limit", [{"max_length": 3}, {"max_bytes": 3500}])
async def test_overflow_without_a_target_keeps_a_storequeue_at_its_limit(core, limit):
    await core.apply(queue("jobs", dead_letter_address="dead", **limit))
    await core.publish("jobs", *[bytes(1000)] * 300)
    await until(core, lambda: core.status("jobs").counters.dead_letters_set_aside == 297)
    assert (core.status("jobs").ready, core.status("jobs").dead_letters_pending) == (3, 0)


async def test_only_an_administrator_reaches_the_letters(core):
    with pytest.raises(NotFoundError, match="no dead letter"):
        await resend(core)
    with pytest.raises(NotFoundError, match="no dead letter"):
        await set_aside(core)
    await core.declare("jobs", TO_FANOUT)
    await reject(core, b"private")
    await idle(core)
    with pytest.raises(InvalidArgumentError, match="store replay"):
        await resend(core, name="jobs")
    with pytest.raises(PermissionDeniedError):
        await core.session(FakeUser()).resend(SET_ASIDE, "", 1)
    with pytest.raises(PermissionDeniedError, match="administrator"):
        core.session(FakeUser()).inspect(SET_ASIDE)
    assert core.broker.route(pb.Message(exchange="", address=SET_ASIDE)) == ()


async def test_record_is_that_of_a_durable_declared_queue(core):
    await core.declare("jobs", TO_FANOUT)
    await reject(core, b"letter")
    await idle(core)
    record = json.loads(core.broker.table.values[QUEUE.prefix + SET_ASIDE])
    assert arguments.declared_spec(saved_declaration(record), record["id"]).durable


@pytest.mark.slow
async def test_letters_that_are_missing_at_a_start_are_reported(core):
    await core.declare("jobs", TO_FANOUT)
    await reject(core, b"letter")
    await idle(core)
    await core.restart(clean=False)
    assert not core.lifecycle.report.missing_ids
    record = json.loads(core.broker.table.values[QUEUE.prefix + SET_ASIDE])
    core.broker.table.put(QUEUE.prefix + SET_ASIDE, json.dumps(record | {"id": "vanished"}).encode())
    await core.restart(clean=True)
    assert core.lifecycle.report.missing_ids == {"vanished"}


def test_stored_declaration_with_an_invalid_strategy_still_opens():
    record = {"declaration": {"name": "jobs", "arguments": json.dumps({"x-dead-letter-strategy": ["any"]})}}
    declaration = saved_declaration(record)
    assert upgrades.drop_invalid_arguments(declaration)
    assert not arguments.declared_spec(declaration, "id").retains_dead_letters
