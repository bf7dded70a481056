"""An operator finds, replays, deletes and follows single messages, from the clients, the commands and the console."""

import asyncio
import json
from contextlib import AsyncExitStack, aclosing, closing, suppress

import pika
import pytest

from forebay.client import (
    ArgumentError,
    FailedPreconditionError,
    NotStoredError,
    ResourceExhaustedError,
    Selector,
    Store,
    UnavailableError,
)
from forebay.client.store.trace_events import kind_name
from forebay.client.sync import SyncStore
from forebay.console.forms import Form
from forebay.console.kind import Call
from forebay.console.kinds import messages, selected_messages
from forebay.console.model import Item
from forebay.console.session import Session
from forebay.console.source import ConsoleError, Endpoint, Ref
from forebay.runtime.monitoring.status_page import Health
from forebay.store.grpc.trace_stream import MAX_TRACES
from integration.cli.command import forebay, started
from integration.store_mqtt.clients import Raw
from support.common.eventually import eventually
from support.store.pods import StorePods
from support.store.server import StoreServer, run_store

pytestmark = pytest.mark.slow
QUEUES = {"jobs": {"deadLetter": {"address": "failed"}}, "failed": {}}
CARD = Selector(error="card")


@pytest.fixture
async def server(tmp_path):
    async with run_store(QUEUES, tmp_path) as server:
        yield server


@pytest.fixture
async def store(server):
    """A client of a Store whose queue `failed` has m0 to m5. The even ones have failed because of their card."""

    async def has_all():
        return (await store.queue("failed")).status.ready == 6

    async def reject(job):
        job.reject(error="no stock" if int(job.body) % 2 else "no card")

    async with server.client() as store:
        for number in range(6):
            await store.publish("jobs", str(number), message_id=f"m{number}", headers={"half": str(number // 3)})
        async with store.worker("jobs", reject):
            await eventually(has_all)
        yield store


async def ids(store, queue, select=None):
    return " ".join([each.message.message_id async for each in store.browse(queue, select=select)])


@pytest.mark.quick
async def test_replay_and_purge_leave_the_other_messages_untouched(store):
    assert (
        await ids(store, "failed", Selector(routing_key="jobs", headers={"half": "1"}, reason="rejected")) == "m3 m4 m5"
    )
    assert await store.replay("failed", CARD, limit=2) == 2
    assert await store.replay("failed", CARD) == 1
    assert await store.count_messages("failed", Selector(message_id="m3")) == 1
    assert await store.purge("failed", select=Selector(message_id="m3")) == 1
    assert (await ids(store, "jobs"), await ids(store, "failed")) == ("m0 m2 m4", "m1 m5")
    assert [each.deliveries async for each in store.browse("failed")] == [0, 0]


async def test_replay_needs_exclusive_access_and_keeps_what_no_queue_has_stored(store):
    async with store.consume("failed", prefetch=1) as consumer:
        await consumer.read()
        with pytest.raises(FailedPreconditionError):
            await store.replay("failed", CARD)
    with pytest.raises(NotStoredError):
        await store.replay("failed", CARD, to_queue="absent")
    assert (await ids(store, "jobs"), await ids(store, "failed", CARD)) == ("", "m0 m2 m4")


async def test_replay_publishes_no_copy_of_a_message_that_a_client_holds(store):
    await store.declare_queue("brief", auto_delete=True)
    await store.publish("brief", "held", message_id="held", exchange="")
    async with store.consume("brief") as consumer:
        await consumer.read()
        with pytest.raises(UnavailableError, match="1 selected message is in use in brief"):
            await store.replay("brief", Selector(message_id="held"), to_queue="jobs")
    assert await ids(store, "jobs") == ""


async def test_command_replays_a_paused_queue(server, store):
    server.queues["failed"]["pause"] = True
    await server.applied()
    result = await forebay("store", "replay", "failed", "--address", server.address)
    assert result.out == "6 messages replayed from failed\n"


async def test_replay_into_its_own_queue_ends(store, monkeypatch):
    monkeypatch.setattr("forebay.client.store.selection.MAX_COUNT", 2)
    assert await store.replay("failed", Selector(headers={"half": "0"}), to_queue="failed") == 3
    assert await ids(store, "failed") == "m3 m4 m5 m0 m1 m2"


async def test_replay_keeps_the_other_messages_of_an_auto_delete_queue(store):
    await store.declare_queue("brief", auto_delete=True)
    for name in ("b1", "b2"):
        await store.publish("brief", name, message_id=name, exchange="")
    assert await store.replay("brief", Selector(message_id="b2"), to_queue="jobs") == 1
    assert await ids(store, "brief") == "b1"


async def test_scheduled_message_is_cancelled(store):
    for name in ("cancelled", "kept"):
        await store.publish("jobs", name, message_id=name, delay=3600)
    assert await store.purge("amq.delayed", select=Selector(message_id="cancelled")) == 1
    assert await ids(store, "amq.delayed") == "kept"


@pytest.mark.quick
@pytest.mark.parametrize(
    "fields", [{}, {"message_id": ""}, {"position": []}, {"headers": {}, "error": "e"}, {"reason": "x"}], ids=str
)
def test_selector_without_a_value_is_refused(fields):
    with pytest.raises(ArgumentError):
        Selector(**fields)


@pytest.mark.quick
@pytest.mark.parametrize("field", ["message_id", "position"])
def test_selector_with_an_empty_generator_is_refused(field):
    with pytest.raises(ArgumentError, match=field):
        Selector(**{field: iter([])}, reason="rejected")


async def test_selector_keeps_the_values_that_it_was_given(store):
    names, headers = ["m3"], {"half": "1"}
    selectors = [
        Selector(message_id=iter(names), reason="rejected"),
        Selector(message_id=names, reason="rejected"),
        Selector(position=iter([3]), reason="rejected"),
        Selector(message_id=["m0", "m3"], headers=headers),
    ]
    names.clear()
    headers.clear()
    assert [await store.count_messages("failed", select) for select in selectors] == [1, 1, 1, 1]
    assert await store.purge("failed", select=selectors[0]) == 1


async def test_blocking_client_selects_and_traces(server, store):
    def use():
        with SyncStore(server.address) as blocking:
            responses = blocking.trace("jobs", Selector(message_id="m2"), bodies=True)
            assert not next(responses).events
            assert [each.position for each in blocking.browse("failed", 1, select=CARD)] == [2, 4]
            assert blocking.replay("failed", Selector(position=[0, 2])) == 2
            assert [event.body for event in next(responses).events] == [b"2"]
            responses.close()
            assert (blocking.count_messages("failed", CARD), blocking.purge("failed", select=CARD)) == (1, 1)

    await asyncio.to_thread(use)
    assert await ids(store, "failed") == "m1 m3 m5"


async def test_commands_count_before_they_delete(server, store):
    async def run(*arguments):
        return await forebay("store", *arguments, "--address", server.address)

    found = (await run("browse", "failed", "--error", "card", "--header", "half=0", "-o", "json")).json()
    assert [each["message_id"] for each in found] == ["m0", "m2"]
    counted = await run("purge", "failed", "--error", "stock")
    assert (counted.status, counted.out, "add --yes" in counted.err) == (1, "3 messages selected in failed\n", True)
    for careless in (["--id", ""], ["--error", ""]):
        assert (await run("purge", "failed", *careless, "--yes")).status == 2
    assert (await run("purge", "failed", "--error", "stock", "--yes")).out == "3 messages removed from failed\n"
    unrouted = await run("replay", "failed", "--id", "m2", "--to-queue", "absent")
    assert (unrouted.status, "--to-queue" in unrouted.err) == (1, True)
    assert (await run("replay", "failed", "--at", "2", "--at", "3")).out == "1 message replayed from failed\n"
    assert (await ids(store, "jobs"), await ids(store, "failed")) == ("m2", "m0 m4")
    assert "not a dead letter" in (await run("replay", "jobs", "--id", "m2")).err
    assert (await run("replay", "jobs", "--id", "m2", "--to-queue", "failed")).status == 0


async def test_trace_command_prints_no_body_unless_asked(server, store):
    command = "store", "trace", "jobs", "--id", "m0", "--limit", "1", "--address", server.address
    async with started(*command) as plain, started(*command, "--bodies", "-o", "json") as detailed:
        await eventually(lambda: all("Tracing jobs" in each.process.log.read_text() for each in (plain, detailed)))
        await store.replay("failed", CARD)
        await eventually(lambda: plain.out and detailed.out)
    assert plain.out[0].split()[1:] == ["arrived", "position=6", "message_id=m0", "routing_key=jobs"]
    assert json.loads(detailed.out[0])["body"] == "0"


@pytest.mark.quick
async def test_console_selects_and_counts_before_it_deletes(server, store, monkeypatch):
    monkeypatch.setattr(messages, "PAGE_SIZE", 2)
    monkeypatch.setattr(selected_messages, "MAX_EVENTS", 1)
    async with Session(Ref("Store", "default", "main"), Endpoint(server.address)) as session:

        def call(**values):
            item = Item(Ref("StoreQueue", "default", "failed"), Health.OK, "running")
            return Call(item, session, Form({"reason": "any", **values}))

        [page] = await messages.browse(call(error="card"))
        assert [each.position for each in page.messages] == [0, 2]
        assert page.next_url.endswith("next=4&error=card")
        with pytest.raises(ConsoleError, match="no message is selected"):
            await selected_messages.delete(call(expected="6"))
        assert (await selected_messages.count_deletable(call(error="stock"))).number == 3
        assert await selected_messages.delete(call(error="stock", expected="3")) == "Deleted: 3."
        assert await selected_messages.replay(call(at="0", expected="1")) == "Replayed: 1."
        assert (await ids(store, "jobs"), await ids(store, "failed")) == ("m0", "m2 m4")

        tracing = asyncio.create_task(selected_messages.trace(call(id="new")))
        while not tracing.done():
            await store.publish("failed", "x", message_id="new")
        [table] = tracing.result()
        assert (table.rows[0][1], table.rows[0][3]) == ("arrived", "new")


async def test_traces_are_limited_and_end_with_the_store(server, store):
    async with AsyncExitStack() as stack:
        traces = [await stack.enter_async_context(aclosing(store.trace("jobs"))) for _ in range(MAX_TRACES)]
        for trace in traces:
            await anext(trace)
        with pytest.raises(ResourceExhaustedError, match="end one of them"):
            await anext(store.trace("jobs"))
        await traces.pop().aclose()

        async def has_room():
            with suppress(ResourceExhaustedError):
                return await anext(await stack.enter_async_context(aclosing(store.trace("jobs")))) is not None

        await eventually(has_room)
        await server.stop()
        with pytest.raises(UnavailableError):
            await anext(traces[0])


async def next_events(responses, count):
    events = []
    while len(events) < count:
        events += (await anext(responses)).events
    return [(kind_name(event), event.body) for event in events]


async def test_trace_covers_mqtt_and_amqp_and_ends_when_its_user_loses_access(tmp_path):
    def use_other_protocols():
        with closing(Raw(server.mqtt_port, "oven")) as device:
            device.publish_all("jobs", [b"mqtt"])
        with pika.BlockingConnection(pika.URLParameters(server.amqp_url)) as connection:
            channel = connection.channel()
            channel.basic_nack(channel.basic_get("jobs")[0].delivery_tag)
            channel.basic_ack(next(channel.consume("jobs"))[0].delivery_tag)
            channel.cancel()
            channel.confirm_delivery()
            channel.basic_publish("", "jobs", b"amqp")

    server = StoreServer(tmp_path)
    server.enable_amqp()
    server.enable_mqtt()
    server.queue("jobs")
    await server.start()
    try:
        async with Store.connect(server.address, username="guest", password="guest") as store:
            responses = store.trace("jobs", bodies=True)
            await anext(responses)
            await asyncio.to_thread(use_other_protocols)
            journey = [(kind, b"mqtt") for kind in ("arrived", "delivered", "requeued", "delivered", "acked")]
            assert await next_events(responses, 6) == [*journey, ("arrived", b"amqp")]

            server.users["guest"]["permissions"] = [{"write": ".*"}]
            await server.applied()
            with pytest.raises(UnavailableError):
                await anext(responses)
    finally:
        await server.close()


@pytest.mark.long("a failover in real time")
async def test_mirror_forwards_the_calls_and_keeps_the_deletion(tmp_path):
    pods = StorePods(tmp_path)
    pods.queue("jobs")
    try:
        await pods.start()
        await pods.wait_in_sync()
        first = pods.holder
        async with pods.mirrors()[0].client() as store, aclosing(store.trace("jobs", bodies=True)) as responses:
            await anext(responses)
            for name in ("m0", "m1", "m2"):
                await store.publish("jobs", name, message_id=name)
            assert await store.purge("jobs", select=Selector(message_id="m1")) == 1
            assert (await next_events(responses, 4))[-1] == ("deleted", b"m1")
            assert await store.replay("jobs", Selector(message_id="m0"), to_queue="jobs") == 1
        await pods.primary.kill()
        async with (await pods.wait_for_failover(first)).client() as store:
            assert await ids(store, "jobs", Selector(routing_key="jobs")) == "m2 m0"
    finally:
        await pods.close()
