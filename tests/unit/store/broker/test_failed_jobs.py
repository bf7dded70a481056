"""A queue without a dead-letter target keeps its failed jobs, which follow its data and can be replayed."""

import asyncio
import json
from dataclasses import replace

import pytest

from forebay.common.errors import FailedPreconditionError, InvalidArgumentError, NotFoundError, PermissionDeniedError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.dead_letters.deaths import DELIVERY_LIMIT, REJECTED
from forebay.store.tenancy.expendable_jobs import ExpendableJobs
from support.common.eventually import eventually
from support.store import rejecting_broker
from support.store.broker import FakeUser
from support.store.hub import CONFIRMED, REFUSED, REJECT, RecordingConsumer, queue
from support.store.rejecting_broker import fail, failed_bodies, failed_jobs, idle, reject, until

BODIES = [b"%d" % number for number in range(6)]
FAILED = pb.Selector(failed=True)

core = rejecting_broker.core


async def over_grpc(core, name="jobs", arguments=None, **fields):
    """Declare a queue as the gRPC handler does."""
    declaration = pb.QueueDeclaration(
        name=name, arguments=json.dumps(arguments or {}), rules=pb.QUEUE_RULES_FOREBAY, **fields
    )
    return (await core.session().declare_queue(declaration)).status()


async def replay(core, name="jobs", **fields):
    await idle(core, name)
    return await core.session().replay_failed(pb.ReplayFailedRequest(queue=name, **fields))


MAKERS = {
    "resource": lambda core: core.apply(queue("jobs", delivery_limit=1)),
    "ordered resource": lambda core: core.apply(queue("jobs", delivery_limit=1, ordering_key="header:key")),
    "gRPC": lambda core: over_grpc(core, max_attempts=1),
    "AMQP": lambda core: core.declare("jobs", {"x-delivery-limit": 0}),
}


@pytest.mark.quick("gRPC", "AMQP")
@pytest.mark.parametrize("maker", MAKERS)
async def test_rejected_and_exhausted_jobs_survive_a_power_loss(core, maker):
    await MAKERS[maker](core)
    await reject(core, b"rejected")
    await fail(core, b"exhausted", transient=True)
    await idle(core)
    await core.restart(clean=False)
    jobs = await failed_jobs(core)
    assert [(job.body, job.deaths[0].reason) for job in jobs] == [
        (b"rejected", REJECTED),
        (b"exhausted", DELIVERY_LIMIT),
    ]
    assert core.status("jobs").messages == 0
    assert core.status("jobs").failed == 2
    assert not core.problems()
    assert [status.name for status in core.hub.list()] == ["jobs"]


@pytest.mark.parametrize("flags", [{"durable": False}, {"durable": True, "auto_delete": True}], ids=str)
async def test_temporary_queue_keeps_none(core, flags):
    status = await over_grpc(core, **flags)
    bystander = RecordingConsumer(core.hub, "jobs", credit=0, prefetch=1)
    await reject(core, b"job")
    assert await failed_bodies(core) == []
    assert status.rules == pb.QUEUE_RULES_RABBITMQ
    bystander.close()


@pytest.mark.parametrize(("maker", "kept"), [("AMQP", []), ("gRPC", [b"job"]), ("resource", [b"job"])])
async def test_amqp_rejection_discards_only_with_rabbitmqs_rules(core, maker, kept):
    await MAKERS[maker](core)
    await core.publish("jobs", b"job", exchange="")
    consumer = RecordingConsumer(core.hub, "jobs", credit=1)
    consumer.session._consumer.is_amqp = True
    await consumer.deliveries(1)
    consumer.settle(1, disposition=REJECT)
    assert await failed_bodies(core) == kept


async def test_failed_jobs_do_not_fill_the_queue_and_survive_its_purge(core):
    await over_grpc(core, arguments={"x-max-length": 1})
    await reject(core, b"first")
    await reject(core, b"second")
    assert await core.publish("jobs", b"fits", b"too many", exchange="") == [CONFIRMED, REFUSED]
    assert await core.session().purge(core.hub.queue("jobs")) == 1
    assert await failed_bodies(core) == [b"first", b"second"]


async def test_deleting_failed_jobs_leaves_the_messages_and_other_queues(core):
    await core.apply(queue("jobs"), queue("other"))
    await reject(core, b"mine")
    await reject(core, b"theirs", name="other")
    await core.publish("jobs", b"waiting")
    await idle(core)
    response = await core.session().delete_messages(pb.DeleteMessagesRequest(queue="jobs", selector=FAILED))
    assert response.deleted == 1
    assert await core.contents("jobs") == [b"waiting"]
    assert await failed_bodies(core, "other") == [b"theirs"]


async def test_deleting_failed_jobs_of_a_queue_without_any_deletes_nothing(core):
    await core.apply(queue("jobs"))
    await core.publish("jobs", b"waiting")
    await core.session().delete_messages(pb.DeleteMessagesRequest(queue="jobs", selector=FAILED))
    assert await core.contents("jobs") == [b"waiting"]


async def test_failed_jobs_can_be_read_while_the_first_one_is_being_stored(core):
    await core.apply(queue("jobs"))
    await reject(core, b"job")
    await eventually(lambda: core.hub.keepers, every=0)
    assert core.hub.queue("jobs").inspect().messages == 1
    assert core.session().searchable("jobs", failed=True) == (None, None)
    assert await failed_bodies(core) == [b"job"]


async def test_deletion_in_a_missing_place_reaches_no_other(core):
    await core.declare("jobs", rejecting_broker.TO_FANOUT)
    await reject(core, b"set aside")
    await idle(core)
    await core.session().prepare_delay()
    await core.publish("jobs", b"delayed", exchange="", delay_ms=60_000)
    for name in ("amq.set-aside", "amq.delayed"):
        response = await core.session().delete_messages(pb.DeleteMessagesRequest(queue=name, selector=FAILED))
        assert not response.deleted
    with pytest.raises(NotFoundError):
        await core.session().delete_messages(pb.DeleteMessagesRequest(queue="missing", selector={"positions": [0]}))


async def test_only_a_rejected_job_keeps_its_time_to_live(core):
    await core.apply(queue("jobs", delivery_limit=1, ttl_ms=10_000))
    await reject(core, b"rejected")
    await fail(core, b"exhausted")
    await core.pass_time(9)
    assert await failed_bodies(core) == [b"rejected", b"exhausted"]
    await core.pass_time(2)
    await until(core, lambda: core.status("jobs").counters.expired == 1)
    assert await failed_bodies(core) == [b"exhausted"]


async def test_replay_restores_the_message_beside_a_consumer(core):
    await core.apply(queue("jobs", delivery_limit=1, deduplication_window_ms=60_000))
    await fail(core, b"job", message_id="order-1", ttl_ms=60_000)
    consumer = RecordingConsumer(core.hub, "jobs", credit=1)
    assert (await replay(core)).replayed == 1
    (delivery,) = await consumer.deliveries(1)
    assert delivery.deliveries == 0
    assert delivery.message == pb.Message(
        address="jobs",
        exchange="",
        body=b"job",
        message_id="order-1",
        ttl_ms=60_000,
        taken_ms=delivery.message.taken_ms,
    )
    await core.restart(clean=False)
    assert await failed_bodies(core) == []


async def test_replay_takes_only_the_selected_jobs_up_to_its_count(core):
    await core.apply(queue("jobs"))
    await reject(core, *BODIES)
    response = await replay(core, selector=pb.Selector(positions=[1, 3, 5]), count=2)
    assert response.replayed == 2
    assert await core.contents("jobs") == [b"1", b"3"]
    assert await failed_bodies(core) == [b"0", b"2", b"4", b"5"]


@pytest.mark.quick("drop-head")
@pytest.mark.parametrize("overflow", ["reject-publish", "drop-head", "reject-publish-dead-letter"])
async def test_replay_into_a_full_queue_loses_and_copies_nothing(core, overflow):
    await core.apply(queue("jobs"), queue("dead"))
    await reject(core, *BODIES)
    await idle(core)
    await core.apply(queue("jobs", max_length=2, overflow=overflow, dead_letter_address="dead"), queue("dead"))
    response = await replay(core)
    assert "full" in response.refusal
    await core.restart(clean=False)
    assert await core.contents("jobs") == BODIES[:2]
    assert await failed_bodies(core) == BODIES[2:]
    assert await core.contents("dead") == []


async def test_concurrent_and_cancelled_replays_move_each_job_once(core):
    await core.apply(queue("jobs"))
    await reject(core, *BODIES)
    await idle(core)
    cancelled = asyncio.create_task(core.session().replay_failed(pb.ReplayFailedRequest(queue="jobs")))
    await asyncio.sleep(0)
    cancelled.cancel()
    await asyncio.gather(replay(core), replay(core))
    await until(core, lambda: not core.status("jobs").failed)
    assert await core.contents("jobs") == BODIES


async def test_failed_jobs_need_the_right_to_read_their_queue(core):
    await core.apply(queue("jobs"), queue("secret"))
    await reject(core, b"job")
    await reject(core, b"job", name="secret")
    await idle(core, "secret")
    team = core.session(FakeUser())
    with pytest.raises(PermissionDeniedError):
        team.searchable("secret", failed=True)
    with pytest.raises(PermissionDeniedError):
        await team.replay_failed(pb.ReplayFailedRequest(queue="secret"))
    assert (await team.replay_failed(pb.ReplayFailedRequest(queue="jobs"))).replayed == 1


async def test_failed_jobs_follow_the_data_through_detaching_and_renaming(core):
    await core.apply(queue("jobs"))
    await reject(core, b"job")
    await idle(core)
    await core.apply(replace(queue("jobs"), uid="another"))
    assert await failed_bodies(core) == []
    assert (await core.hub.inspect("uid-jobs")).messages == 1, "data that looks empty is erased"
    assert "uid-jobs.failed" not in core.hub.unmanaged
    await core.apply(queue("jobs"))
    await core.apply(replace(queue("jobs"), name="shop::renamed"))
    assert await failed_bodies(core, "shop::renamed") == [b"job"]
    assert core.hub.queue("shop::renamed").failed.spec.name == "shop::renamed (failed jobs)"
    await core.apply()
    await core.hub.erase("uid-jobs")
    assert not [uid for uid in core.hub.stored() if uid.startswith("uid-jobs")]


async def test_deleted_queue_keeps_its_failed_jobs_in_the_undo_copy(core):
    await over_grpc(core)
    await reject(core, b"job")
    await idle(core)
    await core.session().delete_queue("jobs")
    await over_grpc(core)
    assert [copy.messages for copy in core.broker.undo_copies.by_id.values()] == [1]
    assert await failed_bodies(core) == []


async def test_failed_jobs_prevent_a_deletion_if_empty_except_with_rabbitmqs_rules(core):
    await over_grpc(core)
    await core.declare("classic")
    for name in ("jobs", "classic"):
        await reject(core, b"job", name=name)
        await idle(core, name)
    with pytest.raises(FailedPreconditionError, match="has failed jobs"):
        await core.session().delete_queue("jobs", if_empty=True)
    assert await failed_bodies(core) == [b"job"]
    await core.session().delete_messages(pb.DeleteMessagesRequest(queue="jobs", selector=FAILED))
    for name in ("jobs", "classic"):
        await core.session().delete_queue(name, if_empty=True)
        assert not core.broker.has_queue(name)


async def test_only_the_failed_jobs_of_rabbitmqs_rules_give_way(core):
    core.broker.set_hosts(["shop"])
    await over_grpc(core)
    await core.declare("healthy")
    for name in ("flood", "few", "shop::flood"):
        await core.declare(name, {"x-delivery-limit": 0})
        await fail(core, *[bytes(1000)] * (1 if name == "few" else 5), name=name)
        await idle(core, name)
    await reject(core, *[bytes(1000)] * 5)
    await idle(core)
    await ExpendableJobs(core.hub).free("/", lambda: 2000)
    await core.hub.flush()
    assert [core.status(name).failed for name in ("jobs", "flood", "few", "shop::flood")] == [5, 3, 1, 5]
    assert core.status("flood").counters.failed_dropped == 2
    assert core.hub.memory.queues.stored_bytes()["shop"] == core.status("shop::flood").failed_bytes


@pytest.mark.parametrize(
    ("arguments", "rules", "kept"),
    [
        ({}, pb.QUEUE_RULES_FOREBAY, b"0"),
        ({"x-overflow": "drop-head"}, pb.QUEUE_RULES_FOREBAY, b"1"),
        ({"x-queue-type": "classic"}, pb.QUEUE_RULES_RABBITMQ, b"1"),
        ({"x-expires": 60_000}, pb.QUEUE_RULES_RABBITMQ, b"1"),
    ],
    ids=str,
)
async def test_protocol_chooses_the_rules_of_a_new_queue_for_good(core, arguments, rules, kept):
    arguments |= {"x-max-length": 1}
    await over_grpc(core, arguments=arguments)
    await core.restart(clean=True)
    assert (await core.declare("jobs", arguments)).status().rules == rules
    await core.publish("jobs", b"0", b"1", exchange="")
    assert await core.contents("jobs") == [kept]


async def test_existing_queue_keeps_its_rules_and_takes_the_latest_attempts(core):
    await core.declare("jobs")
    await over_grpc(core, max_attempts=3)
    await over_grpc(core, max_attempts=2)
    await over_grpc(core)
    await core.restart(clean=False)
    assert core.status("jobs").rules == pb.QUEUE_RULES_RABBITMQ
    assert core.hub.queue("jobs").spec.delivery_limit == 2


async def test_attempts_that_conflict_are_refused(core):
    with pytest.raises(InvalidArgumentError, match=r"max_attempts.*x-delivery-limit"):
        await over_grpc(core, arguments={"x-delivery-limit": 1}, max_attempts=2)
    await core.apply(queue("jobs", delivery_limit=3))
    await over_grpc(core, max_attempts=3)
    with pytest.raises(FailedPreconditionError):
        await over_grpc(core, max_attempts=4)


async def test_user_finds_delayed_messages_for_its_queues_and_cancels_only_those_for_no_other(core):
    await core.apply(queue("jobs", bindings=("mine", "both")), queue("secret", bindings=("theirs", "both")))
    await core.session().prepare_delay()
    for key in ("mine", "both", "theirs"):
        await core.publish(key, key.encode(), delay_ms=60_000, message_id="reminder")
    team, select = core.session(FakeUser()), pb.Selector(message_ids=["reminder"])
    delayed, is_visible = team.searchable("amq.delayed", failed=False)
    found = await delayed.find(pb.FindRequest(selector=select), 10, is_visible)
    assert [each.message.body for each in found.deliveries] == [b"mine", b"both"]
    await core.session().delete_messages(pb.DeleteMessagesRequest(queue="shop::amq.delayed", selector=select))
    await team.delete_messages(pb.DeleteMessagesRequest(queue="amq.delayed", selector=select))
    assert [each.message.body for each in (await delayed.browse(0, 10)).deliveries] == [b"both", b"theirs"]


async def test_consumers_show_their_recent_time_per_message(core):
    await core.apply(queue("jobs"))
    consumer = RecordingConsumer(core.hub, "jobs", credit=100)
    for number, seconds in enumerate([5] * 5 + [0.5] * 55, 1):
        await core.publish("jobs", b"job", transient=True)
        await consumer.deliveries(number)
        core.clock.advance(seconds)
        consumer.settle(number)
        core.clock.advance(10)  # Idle time does not count.
    (status,) = core.hub.queue("jobs").describe().consumers
    assert status.seconds_per_message == pytest.approx(0.5, abs=0.15)
