"""Every view of a queue's depth shows the same numbers, whatever the state of its messages."""

import asyncio
import json
from contextlib import contextmanager
from unittest.mock import AsyncMock, patch

import pytest
from pika.spec import Queue

from forebay.cli.store.views import queue_row
from forebay.common.errors import UnavailableError
from forebay.console.kinds.queue import queue_item
from forebay.console.source import Ref
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.queue_depth import MESSAGE_STATES
from forebay.store.service_metrics import service_metrics
from forebay_operator.conditions import storequeue_status
from forebay_operator.pods.queue_summary import QueueSummary
from support.common.eventually import eventually
from support.common.manifests import storequeue
from support.store.hub import REJECT, REQUEUE, RecordingConsumer, RecordingPublisher, message
from support.store.socketless import EVERYTHING, SocketlessStore
from unit.operator.conditions.builders import NOW, view
from unit.store.permissions.clients import Amqp, http

BODY = bytes(1000)
METRICS = {
    "arriving": "messages_arriving",
    "ready": "messages_ready",
    "unacked": "messages_unacked",
    "delayed": "messages_delayed",
    "dead_letters_pending": "dead_letters_pending",
    "total": "queue_messages",
}
MANAGEMENT = {
    "ready": "messages_ready",
    "unacked": "messages_unacknowledged",
    "delayed": "messages_delayed",
    "dead_letters_pending": "messages_dlx",
    "total": "messages",
}


@pytest.fixture
def store(tmp_path):
    store = SocketlessStore(tmp_path, management=True)
    store.add("StoreQueue", "jobs", requeueDelay="1h", deadLetter={"address": "nowhere"})
    store.user("admin", EVERYTHING, tags=["administrator"])
    return store


def hub_of(store):
    return store.service._serving.broker._hub


def metric_values(families):
    samples = (sample for family in families for sample in family.samples if sample.labels == {"queue": "jobs"})
    return {sample.name.removeprefix("forebay_store_"): sample.value for sample in samples}


async def assert_views(store, **states):
    """Check that the queue `jobs` has these messages and no others, in each view but that of AMQP."""
    expected = dict.fromkeys(MESSAGE_STATES, 0) | states
    await eventually(lambda: all(getattr(hub_of(store).queue("jobs").status(), k) == n for k, n in expected.items()))
    total = expected["total"] = sum(states.values())
    ready, unacked = expected["ready"], expected["unacked"]

    [status] = (await store.call("ListQueues")).queues
    assert status.messages == total
    assert status.message_bytes // len(BODY) == total

    metrics = metric_values(store.service.collect())
    assert {state: metrics[name] for state, name in METRICS.items()} == expected
    assert metrics["queue_bytes"] == status.message_bytes

    described = json.loads((await http(store, "admin", "GET", "queues/%2F/jobs"))[1])
    assert {state: described[key] for state, key in MANAGEMENT.items()}.items() <= expected.items()
    assert described["message_bytes"] == status.message_bytes
    assert json.loads((await http(store, "admin", "GET", "overview"))[1])["queue_totals"]["messages"] == total

    values = queue_item(Ref("Store", "default", "main"), status).values
    assert (values["total"], values["ready"], values["unacked"]) == (total, ready, unacked)
    assert queue_row(status)[2:6] == (ready, unacked, status.consumers, status.message_bytes)

    resource = storequeue("jobs")
    resource["metadata"]["uid"] = status.uid
    reported = storequeue_status(resource, [view(queues=[status])], NOW)
    assert (reported["messages"], reported["ready"], reported["unacknowledged"]) == (total, ready, unacked)
    assert QueueSummary().extended([status]).messages == total


async def amqp_count(store):
    client = await Amqp(store).login("admin")
    return (await client.call(Queue.Declare(queue="jobs", passive=True))).message_count


async def fill(store):
    """Leave 4 ready messages, 3 unacknowledged ones, 2 delayed ones and a dead letter without a target."""
    await store.publish(*[message("jobs", BODY)] * 10)
    await assert_views(store, ready=10)
    consumer = RecordingConsumer(hub_of(store), "jobs", credit=6)
    await consumer.deliveries(6)
    await assert_views(store, ready=4, unacked=6)
    consumer.settle(1, 2, REQUEUE)
    await assert_views(store, ready=4, unacked=4, delayed=2)
    consumer.settle(3, 1, REJECT)
    await assert_views(store, ready=4, unacked=3, delayed=2, dead_letters_pending=1)
    return consumer


@contextmanager
def held_commits(store):
    """Keep commits from writing until the block ends."""
    writer = hub_of(store)._committer._writer
    write, released = writer.write, asyncio.Event()

    async def held_write(*arguments, **options):
        await released.wait()
        return await write(*arguments, **options)

    with patch.object(writer, "write", held_write):
        try:
            yield
        finally:
            released.set()


@pytest.mark.slow
async def test_views_agree_while_messages_pass_through_every_state(store):
    async with store.running():
        await assert_views(store)
        consumer = await fill(store)
        assert await amqp_count(store) == 4

        with held_commits(store):
            RecordingPublisher(hub_of(store)).send([message("jobs", BODY)] * 5)
            await assert_views(store, arriving=5, ready=4, unacked=3, delayed=2, dead_letters_pending=1)
        await assert_views(store, ready=9, unacked=3, delayed=2, dead_letters_pending=1)

        consumer.settle(4, 3)
        await assert_views(store, ready=9, delayed=2, dead_letters_pending=1)
        await store.call("Purge", queue="jobs")
        await assert_views(store)


@pytest.mark.slow
async def test_total_is_the_same_after_a_restart(store):
    async with store.running():
        await fill(store)
        await store.flush()
    async with store.running():
        await assert_views(store, ready=9, dead_letters_pending=1)
        RecordingConsumer(hub_of(store), "jobs")
        await assert_views(store, unacked=7, delayed=2, dead_letters_pending=1)


async def test_crashed_queue_keeps_its_total_in_every_view(store):
    async with store.running():
        await fill(store)
        process = hub_of(store).queue("jobs")
        with patch.object(process, "_open", AsyncMock(side_effect=OSError("unreadable"))):
            with pytest.raises(UnavailableError), process.running():
                raise RuntimeError("a fault")
            await assert_views(store, ready=10)
            assert process.state == pb.QUEUE_STATE_CRASHED


async def test_queue_that_has_not_opened_has_no_total_for_an_autoscaler(store):
    async with store.running():
        crashed = pb.QueueStatus(name="jobs", durable=True, state=pb.QUEUE_STATE_CRASHED)
        metrics = metric_values(service_metrics(hub_of(store).snapshot(), [crashed]))
    assert "messages_ready" in metrics
    assert "queue_messages" not in metrics
