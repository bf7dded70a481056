"""The cases in which the broker must not delete a queue or drop its messages, although it does so in a similar case."""

import json
from dataclasses import replace
from unittest.mock import AsyncMock, Mock

import pytest

from forebay.common.errors import (
    FailedPreconditionError,
    InvalidArgumentError,
    PermissionDeniedError,
    UnavailableError,
)
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.broker import Broker
from forebay.store.broker.declared_queues import DeclaredQueues
from forebay.store.policies.policy_set import PolicySet
from support.common.fake_clock import FakeClock, settle
from support.store.broker import BrokerHarness
from support.store.hub import REJECT, RecordingConsumer, queue
from support.store.policies import policies
from support.store.socketless import SocketlessStore


@pytest.fixture
async def core():
    harness = BrokerHarness(FakeClock())
    await harness.open()
    yield harness
    await harness.close()


async def declare(core, *, auto_delete=False, **arguments):
    """Declare the queue `jobs`, with one message."""
    named = {f"x-{name}": value for name, value in arguments.items()}
    declaration = pb.QueueDeclaration(name="jobs", durable=True, auto_delete=auto_delete, arguments=json.dumps(named))
    await core.session().declare_queue(declaration)
    await core.publish("jobs", b"job", exchange="")


async def assert_kept(core):
    await settle()
    await core.broker.queues.idle("jobs")
    assert core.broker.has_queue("jobs")
    assert core.status("jobs").messages == 1


@pytest.mark.parametrize("reason", ["not empty", "has a consumer", "claimed", "disk full"])
async def test_deletion_of_a_queue_is_refused(core, monkeypatch, reason):
    await declare(core)
    if reason == "has a consumer":
        RecordingConsumer(core.hub, "jobs")
    elif reason == "claimed":
        await core.session().queue("jobs").claim("reader")
    elif reason == "disk full":
        monkeypatch.setattr(Broker, "disk_full", True)
    with pytest.raises(FailedPreconditionError):
        await core.session().delete_queue("jobs", if_empty=reason == "not empty", if_unused=reason == "has a consumer")
    await assert_kept(core)


async def test_exchange_with_a_binding_is_not_deleted_as_unused(core):
    await declare(core)
    await core.session().declare_exchange(pb.Exchange(name="events", type="fanout"))
    await core.session().bind(pb.Binding(exchange="events", destination="jobs"))
    with pytest.raises(FailedPreconditionError, match="in use"):
        await core.session().delete_exchange("events", if_unused=True)
    assert core.broker.topology.bindings_from("events")


async def test_queue_that_a_storequeue_is_taking_over_is_not_deleted(core):
    await declare(core, auto_delete=True, expires=1000)
    core.broker.queues.by_name["jobs"].handing_over = True
    with pytest.raises(PermissionDeniedError):
        await core.session().delete_queue("jobs")
    RecordingConsumer(core.hub, "jobs").close()
    await assert_kept(core)
    await core.pass_time(2)
    await assert_kept(core)


async def test_auto_delete_queue_outlasts_the_consumers_that_a_stop_ends(core):
    await declare(core, auto_delete=True)
    consumer = RecordingConsumer(core.hub, "jobs")
    core.broker.queues.stopping = True
    consumer.close()
    await assert_kept(core)


async def test_auto_delete_queue_is_not_deleted_for_the_last_consumer_of_its_predecessor(core):
    await declare(core, auto_delete=True)
    former = core.broker.queues.by_name["jobs"].process.live
    await core.session().delete_queue("jobs")
    await declare(core, auto_delete=True)
    core.broker.queues.on_unused(former)
    await assert_kept(core)


async def test_queue_does_not_expire_once_its_policy_is_gone(core):
    await core.broker.set_policies(policies({"expires": "1s"}))
    await declare(core)
    assert core.hub.queue("jobs").spec.delete_after_ms == 1000
    await core.broker.set_policies(PolicySet())
    await core.pass_time(2)
    await assert_kept(core)


async def test_storequeue_is_emptied_only_after_it_has_been_unused_for_its_whole_time(core):
    await core.apply(queue("jobs", expires_ms=10_000))
    await core.publish("jobs", b"job")
    consumer = RecordingConsumer(core.hub, "jobs", credit=0, prefetch=1)
    await core.pass_time(30)
    await assert_kept(core)
    consumer.close()
    await core.pass_time(5)
    await assert_kept(core)
    await core.pass_time(20)
    await core.until(lambda: not core.status("jobs").messages)


async def test_queue_that_refuses_publishers_drops_nothing_when_its_limit_is_lowered(core):
    spec = queue("jobs", overflow="reject-publish", dead_letter_address="nowhere")
    await core.apply(spec)
    await core.publish("jobs", b"letter", b"1", b"2")
    consumer = RecordingConsumer(core.hub, "jobs", credit=1)
    await consumer.deliveries(1)
    consumer.settle(1, disposition=REJECT)
    await core.hub.flush()
    await core.apply(replace(spec, max_length=1))
    await core.pass_time(1)
    await core.hub.flush()
    assert await core.contents("jobs") == [b"letter", b"1", b"2"]
    assert (core.status("jobs").dead_letters_pending, core.broker.has_queue("amq.set-aside")) == (1, False)


async def test_data_of_a_running_queue_is_not_erased(core):
    await core.apply(queue("jobs"))
    await core.publish("jobs", b"job")
    with pytest.raises(FailedPreconditionError, match="in use"):
        await core.hub.erase("uid-jobs")
    await core.restart(clean=False)
    await assert_kept(core)


@pytest.mark.quick("change0")
@pytest.mark.parametrize("change", [{"durable": False}, {"max_priority": 3}])
async def test_stored_messages_are_not_cleared_for_a_queue_that_cannot_continue_from_them(core, change):
    await core.apply(queue("jobs"))
    await core.publish("jobs", b"job")
    await core.close()
    await core.open(queue("jobs", **change))
    await core.close()
    await core.open(queue("jobs"))
    await assert_kept(core)


@pytest.mark.parametrize("is_adopting", [False, True])
async def test_data_that_a_declaration_adopts_is_not_erased_if_its_queue_cannot_start(is_adopting):
    queues = Mock(_hub=AsyncMock(add=AsyncMock(return_value=[Mock(live=None)])))
    with pytest.raises(UnavailableError):
        await DeclaredQueues._open(queues, pb.QueueDeclaration(), queue("jobs"), None, adopting=is_adopting)
    assert queues._hub.erase.called != is_adopting


async def test_retained_messages_are_not_deleted_without_a_filter(tmp_path):
    store = SocketlessStore(tmp_path)
    async with store.running():
        with pytest.raises(InvalidArgumentError, match="name a topic"):
            await store.call("DeleteRetained")
