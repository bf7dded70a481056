"""Publishers that wait for room in a full queue, beside a healthy one."""

import asyncio
from dataclasses import replace
from secrets import token_hex

import pytest
from grpc import StatusCode
from grpc.aio import AioRpcError, Metadata

from forebay.client import (
    BackoffSettings,
    DeadlineExceededError,
    NotStoredError,
    OversizedError,
    PublishSettings,
    Store,
    make_message,
)
from forebay.client.store import room_wait
from forebay.client.sync import SyncStore
from forebay.pb.store.v1 import store_pb2 as pb
from integration.cli.command import forebay
from support.common.eventually import eventually

pytestmark = pytest.mark.slow
QUICK = PublishSettings(batch_messages=4, backoff=BackoffSettings(0.005, 0.02))


class Queues:
    """The queues `healthy` and `small`, which get the routing key `key`. `small` has room for two messages."""

    def __init__(self, store):
        self.store = store
        self.key = token_hex(4)
        self.healthy, self.small = f"healthy-{self.key}", f"small-{self.key}"

    async def bodies(self, name):
        return [each.message.body async for each in self.store.browse(name)]

    async def refusals(self, count=2):
        async def refused():
            return (await self.store.queue(self.small)).status.counters.refused

        target = await refused() + count

        async def is_reached():
            return await refused() >= target

        await eventually(is_reached, every=0.005)

    async def drain(self, publishing):
        """Take messages from the small queue until `publishing` has ended, and return their bodies."""
        taken = []
        while not publishing.done():
            taken += [each.message.body for each in await self.store.get(self.small, 2)]
        return taken + await self.bodies(self.small)

    def messages(self, bodies):
        return [make_message(self.key, body) for body in bodies]


@pytest.fixture
async def queues(shared_store, request):
    limits = {"x-max-length": 2, "x-max-length-bytes": 5000, "x-overflow": "reject-publish"}
    async with Store.connect(shared_store.address, publish_settings=QUICK) as store:
        own = Queues(store)
        for name, arguments in (own.healthy, {}), (own.small, limits | getattr(request, "param", {})):
            await store.declare_queue(name, arguments=arguments)
            await store.bind("amq.topic", name, own.key)
        await store.publish_many(own.messages([b"a", b"b"]))
        yield own
        for name in own.healthy, own.small:
            await store.delete_queue(name)


async def test_error_says_that_another_queue_has_the_message(queues):
    for publishing in queues.store.publish(queues.key, b"x"), queues.store.publish_many(queues.messages([b"x"])):
        with pytest.raises(NotStoredError, match=f"in every queue: queue {queues.small} is full.*duplicate") as raised:
            await publishing
        assert raised.value.may_arrive
    with pytest.raises(NotStoredError, match="was not stored: queue") as raised:
        await queues.store.publish(queues.small, b"x", exchange="")
    assert not raised.value.may_arrive


@pytest.mark.quick
async def test_waiting_call_holds_up_no_other_and_survives_a_lost_confirm(queues, monkeypatch):
    async def lose_the_first_confirm(request, stub):
        confirms = await call(request, stub)
        if confirms[0].outcome == pb.OUTCOME_CONFIRMED:
            raise AioRpcError(StatusCode.UNAVAILABLE, Metadata(), Metadata(), "connection reset")
        return confirms

    call, store = room_wait._call, queues.store
    monkeypatch.setattr(room_wait, "_call", lose_the_first_confirm)
    waiting = asyncio.ensure_future(store.publish(queues.key, b"waits", wait_for_room=True))
    await queues.refusals()
    await store.publish(queues.healthy, b"bystander", exchange="", wait_for_room=True)
    assert not waiting.done()
    await store.purge(queues.small)
    await store.publish(queues.key, b"later")
    await waiting
    assert sorted(await queues.bodies(queues.small)) == [b"later", b"waits"]
    assert await queues.bodies(queues.healthy) == [b"a", b"b", b"waits", b"bystander", b"later"]


@pytest.mark.quick("queues1-import")
@pytest.mark.parametrize("name", ["", "import"])
@pytest.mark.parametrize("queues", [{}, {"x-ordering-key": "address"}], indirect=True)
async def test_publish_many_keeps_the_order_and_can_be_repeated(queues, name):
    bodies, name = [b"%d" % number for number in range(11)], name and queues.key
    publishing = asyncio.ensure_future(queues.store.publish_many(queues.messages(bodies), name, wait_for_room=True))
    await queues.refusals()
    assert not publishing.done()
    taken = []
    async with queues.store.consume(queues.small, prefetch=1) as deliveries:
        async for delivery in deliveries:
            taken.append(delivery.body)
            delivery.ack()
            if len(taken) == 13:
                break
    await publishing
    if name:
        await queues.store.publish_many(queues.messages(bodies), name, wait_for_room=True)
    assert taken == await queues.bodies(queues.healthy) == [b"a", b"b", *bodies]
    assert await queues.bodies(queues.small) == []


@pytest.mark.quick
async def test_message_that_can_never_fit_fails_after_the_others_have_waited(queues):
    messages = queues.messages([b"1", bytes(6000), b"2"])
    publishing = asyncio.ensure_future(queues.store.publish_many(messages, wait_for_room=True))
    await queues.refusals()
    assert await queues.drain(publishing) == [b"a", b"b", b"1", b"2"]
    with pytest.raises(OversizedError):
        await publishing


@pytest.mark.quick
@pytest.mark.parametrize("queues", [{"x-ordering-key": "address"}], indirect=True)
async def test_no_message_is_resent_past_a_failed_one_with_its_ordering_key(queues):
    with pytest.raises(NotStoredError) as raised:
        await queues.store.publish_many(queues.messages([bytes(6000), b"1", b"2"]), wait_for_room=True)
    assert raised.value.count == 3


@pytest.mark.quick
async def test_wait_ends_with_an_error_if_the_queues_are_unbound(queues):
    publishing = asyncio.ensure_future(queues.store.publish(queues.key, b"x", wait_for_room=True))
    await queues.refusals()
    for name in queues.healthy, queues.small:
        await queues.store.unbind("amq.topic", name, queues.key)
    with pytest.raises(NotStoredError, match="no queue is bound") as raised:
        await publishing
    assert raised.value.may_arrive


@pytest.mark.quick
async def test_resent_messages_keep_their_numbers_among_messages_for_other_queues(queues):
    shared, own = [b"1", b"3", b"5", b"7"], make_message(queues.healthy, b"own", exchange="")
    messages = [each for message in queues.messages(shared) for each in (message, own)]
    settings = replace(QUICK, batch_messages=8)
    publishing = asyncio.ensure_future(queues.store.publish_many(messages, queues.key, 1, settings, wait_for_room=True))
    await queues.refusals()
    assert await queues.drain(publishing) == [b"a", b"b", *shared]
    await publishing
    assert await queues.bodies(queues.healthy) == [b"a", b"b", *(each.body for each in messages)]


@pytest.mark.quick
async def test_cancelled_send_does_not_confirm_a_message_that_waits(queues):
    settings = replace(QUICK, batch_messages=1, window_messages=1)
    async with queues.store.publisher(settings=settings, wait_for_room=True) as publisher:
        settled = asyncio.ensure_future(publisher.settled(await publisher.send(queues.messages([b"waits"]))))
        await queues.refusals()
        sending = asyncio.ensure_future(publisher.send(queues.messages([b"withdrawn", b"unsent"])))
        await eventually(lambda: publisher.next_number == 3)
        sending.cancel()
        await queues.refusals()
        assert not settled.done()
        assert await queues.drain(settled) == [b"a", b"b", b"waits"]


async def test_attempts_are_spaced_by_the_backoff(queues):
    settings = replace(QUICK, backoff=BackoffSettings(3600, 3600))
    publishing = queues.store.publish_many(queues.messages([b"x"]), settings=settings, wait_for_room=True)
    waiting = asyncio.ensure_future(publishing)
    await eventually(lambda: "is full" in queues.store.problem)
    for _ in range(10):
        assert (await queues.store.queue(queues.small)).status.counters.refused == 1
    waiting.cancel()
    await asyncio.wait([waiting])


async def test_cancelled_wait_leaves_no_problem_behind(queues):
    store = queues.store
    calls = store.publish(queues.key, b"x", wait_for_room=True)
    waiting = asyncio.gather(calls, store.publish_many(queues.messages([b"y"]), wait_for_room=True))
    await queues.refusals(4)
    waiting.cancel()
    with pytest.raises(asyncio.CancelledError):
        await waiting
    await eventually(lambda: not store.problem)


async def test_blocking_client_waits_until_its_timeout_which_names_the_queue(queues, shared_store):
    def publish():
        with SyncStore(shared_store.address) as store:
            store.publish(queues.healthy, b"connected", exchange="")
            store.publish(queues.key, b"x", wait_for_room=True, timeout=2)

    with pytest.raises(DeadlineExceededError, match=f"queue {queues.small} is full") as raised:
        await asyncio.to_thread(publish)
    assert raised.value.may_arrive


async def test_command_advises_a_repetition_that_adds_no_duplicate(queues, shared_store):
    command = "store", "publish", queues.key, "--body", "x", "--address", shared_store.address
    refused = await forebay(*command)
    name = refused.err.partition("--publisher ")[2].partition(".")[0]
    publishing = asyncio.ensure_future(forebay(*command, "--publisher", name, "--wait-for-room"))
    await queues.refusals(1)
    assert await queues.drain(publishing) == await queues.bodies(queues.healthy) == [b"a", b"b", b"x"]
    assert (refused.status, publishing.result().status) == (1, 0)
