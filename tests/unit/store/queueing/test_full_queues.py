"""What a full queue tells its publishers and its administrator, and how a refused message is repeated."""

from dataclasses import replace

import pytest

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.publishing.messages import Messages
from forebay.store.queueing.publishing.topology import Binding
from support.store.mqtt_limits import bind_small_queue
from support.store.socketless import SocketlessStore
from unit.store.mqtt.peers import FIRST, QOS_1, TOPIC, connect, subscriber


def order(body=b"x", address="orders"):
    return pb.Message(address=address, body=body)


@pytest.fixture
async def store(tmp_path, request):
    """A Store whose queue `audit` is full, beside the healthy queue `billing` and a ring buffer."""
    store = SocketlessStore(tmp_path)
    store.add("StoreQueue", "billing", bindings=["orders"])
    store.add("StoreQueue", "ring", bindings=["orders"], maxLength=1, overflow="DropHead")
    store.add("StoreQueue", "audit", bindings=["orders", "audit"], maxLength=1, **getattr(request, "param", {}))
    async with store.running():
        await store.send(order(b"first"))
        yield store


def problems(store):
    return {(each.reason, each.name): each.message for each in store.service.degradations()}


async def keep_refusing(store):
    await store.send(order())
    await store.clock.run(11)
    await store.send(order())


async def test_refusal_names_the_queue_and_says_whether_others_have_the_message(store):
    shared, alone = await store.send(order(), order(address="audit"))
    assert (shared.full, shared.may_arrive, alone.full, alone.may_arrive) == (True, True, True, False)
    assert shared.reason.startswith("queue audit is full")
    assert "publish" not in shared.reason


@pytest.mark.parametrize(
    "store",
    [{"maxLengthBytes": "500B"}, {"overflow": "RejectPublishDeadLetter", "deadLetter": {"address": "failed"}}],
    indirect=True,
)
async def test_refusal_that_room_cannot_end_is_not_to_be_waited_for(store):
    store.add("StoreQueue", "a", bindings=["orders"], maxLength=0)
    await store.apply()
    (result,) = await store.send(order(bytes(1000)))
    assert (result.outcome, result.full, result.may_arrive) == (pb.OUTCOME_REFUSED, False, True)


async def test_single_burst_is_no_problem(store):
    await store.send(order(), order())
    await store.send(order())
    await store.clock.run(11)
    assert problems(store) == {}


@pytest.mark.parametrize("remedy", ["purge", {"maxLength": 10}, {"overflow": "DropHead"}])
async def test_queue_that_keeps_refusing_is_a_problem_until_a_remedy_is_applied(store, remedy):
    await keep_refusing(store)
    ((key, text),) = problems(store).items()
    assert key == ("QueueFull", "audit")
    assert all(part in text for part in ("holds up no other queue", "Make room", "`overflow: DropHead`"))
    if remedy == "purge":
        await store.call("Purge", queue="audit")
    else:
        store.add("StoreQueue", "audit", **store.resources["StoreQueue", "audit"] | remedy)
        await store.apply()
    assert problems(store) == {}


async def test_problem_says_that_waiting_devices_are_held_up(core, monkeypatch):
    monkeypatch.setattr("forebay.store.queueing.refusals.LASTING_SECONDS", 0.001)
    await bind_small_queue(core, max_length=0, overflow="reject-publish")
    (await connect(core)).send(QOS_1, TOPIC + FIRST)
    await core.until(lambda: "holds up their messages to all other queues" in core.hub.queue("small").status().full)


class Stream:
    """A named publisher's stream, and the calls in which it resends a message."""

    def __init__(self, core):
        self.core = core
        self.publisher = core.broker.open_publisher(lambda: None)
        self.publisher.open("app")

    async def publish(self, number):
        self.publisher.publish(number, Messages.of([order(b"%d" % number)]))
        await self.core.until(lambda: not self.publisher.unconfirmed_bytes)
        return self.publisher.take()[0].outcome

    async def resend(self, number):
        messages = Messages.of([order(b"%d" % number)])
        messages.origin = pb.Origin(publisher="app", numbers=[number])
        return await self.core.broker.publisher.publish_call(messages)


@pytest.mark.parametrize("is_interrupted", [False, True])
async def test_resend_reaches_only_the_full_queue_after_a_later_message_and_a_lost_confirm(core, is_interrupted):
    live = await subscriber(core, 0)
    await bind_small_queue(core, max_length=0, overflow="reject-publish")
    small, stream = core.hub.queue("small"), Stream(core)
    assert [await stream.publish(1), await stream.publish(2)] == [pb.OUTCOME_REFUSED] * 2
    if is_interrupted:
        small.bindings_changed()
    assert (await stream.resend(1)).has_refusals
    small.change(replace(small.spec, max_length=None))
    await stream.resend(1)
    assert await stream.publish(3) == pb.OUTCOME_CONFIRMED
    for _ in range(2):
        assert not (await stream.resend(2)).has_refusals
    assert await core.contents("small") == [b"1", b"3", b"2"]
    assert await core.contents("orders") == await live.payloads(3) == [b"1", b"2", b"3"]
    await live.assert_idle()


async def test_resend_that_only_a_live_subscriber_has_seen_is_not_confirmed(core):
    await subscriber(core, 0)
    await bind_small_queue(core, max_length=0, overflow="reject-publish")
    core.broker.topology.unbind(Binding("amq.topic", "orders", "orders"))
    stream = Stream(core)
    assert await stream.publish(1) == pb.OUTCOME_REFUSED
    core.broker.topology.unbind(Binding("amq.topic", "small", "orders"))
    stream.publisher.close()
    assert await Stream(core).publish(1) == pb.OUTCOME_UNROUTED
