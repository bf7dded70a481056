"""A request that is expensive to route or to list lets other tasks run, and has the same result as in a single step."""

import asyncio
import json
from contextlib import contextmanager
from unittest.mock import patch

import pytest
from pika import spec

from forebay.common import turns
from forebay.common.errors import UnavailableError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.management.queues import QueueReports
from forebay.store.mqtt.wire import packets
from forebay.store.mqtt.wire.fields import string, with_length
from forebay.store.queueing.publishing.batch_routing import MessageRouter
from forebay.store.queueing.publishing.exchange_types import _TopicMatcher
from forebay.store.queueing.publishing.sliced_routing import REPETITIONS, route_in_turns
from forebay.store.queueing.publishing.topology import Binding, ExchangeSpec
from forebay.store.queueing.queue_process import QueueProcess
from support.common.eventually import eventually
from support.store.amqp_peer import publish_frames
from support.store.socketless import SocketlessStore
from unit.store.permissions.clients import Amqp, Mqtt, http

COUNT = 40
BODIES = [b"%d" % number for number in range(COUNT)]
MESSAGES = [pb.Message(address=f"key.{number}", body=body) for number, body in enumerate(BODIES)]
EVERYTHING = {"configure": ".*", "write": ".*", "read": ".*"}


@pytest.fixture(autouse=True)
def _shortest_turns(monkeypatch):
    """Make each turn end after two steps."""
    monkeypatch.setattr(turns, "TURN_SECONDS", 0)


@pytest.fixture
async def store(tmp_path):
    store = SocketlessStore(tmp_path, management=True)
    store.user("app", EVERYTHING)
    async with store.running():
        for name in "old", "new":
            await store.call("DeclareQueue", queue={"name": name, "durable": True})
        await store.call("Bind", binding={"exchange": "amq.topic", "destination": "old", "routing_key": "#"})
        yield store


@contextmanager
def calls_per_iteration(owner, name, between=lambda: None):
    """Yield the number of calls of a method in each iteration of the event loop that has any."""
    original, counts, is_counting = getattr(owner, name), [], False

    def end_iteration():
        nonlocal is_counting
        is_counting = False
        between()

    def counted(*arguments, **options):
        nonlocal is_counting
        if not is_counting:
            is_counting = True
            counts.append(0)
            asyncio.get_running_loop().call_soon(end_iteration)
        counts[-1] += 1
        return original(*arguments, **options)

    with patch.object(owner, name, counted):
        yield counts


async def by_stream(store):
    assert await store.publish(*MESSAGES) == [pb.OUTCOME_CONFIRMED] * COUNT


async def by_send(store):
    assert [result.outcome for result in await store.send(*MESSAGES)] == [pb.OUTCOME_CONFIRMED] * COUNT


async def by_amqp(store):
    client = await Amqp(store).login("app")
    client.write(*(part for each in MESSAGES for part in publish_frames(each.body, each.address, "amq.topic")))
    assert not client.transport.reading
    while (await client.receive()).delivery_tag < COUNT:
        pass
    assert client.transport.reading


async def by_mqtt(store):
    client = await Mqtt(store).login("app")
    await store.flush()
    bodies = [string(f"key/{at}") + (at + 1).to_bytes(2) + body for at, body in enumerate(BODIES)]
    client.transport.protocol.data_received(b"".join(b"\x32" + with_length(body) for body in bodies))
    assert not client.transport.reading
    assert [await client.receive() for _ in BODIES] == [(packets.PUBACK, (at + 1).to_bytes(2)) for at in range(COUNT)]
    assert client.transport.reading


async def by_transaction(store):
    client = await Amqp(store).login("app")
    await client.call(spec.Channel.Open(), 2)
    await client.call(spec.Tx.Select(), 2)
    for message in MESSAGES:
        client.publish(message.body, message.address, "amq.topic", channel=2)
        await store.flush()
    store.session().broker.topology.changed()  # The routes that were found on arrival are now outdated.
    assert isinstance(await client.call(spec.Tx.Commit(), 2), spec.Tx.CommitOk)


@pytest.mark.quick("by_send")
@pytest.mark.parametrize("publish", [by_stream, by_send, by_amqp, by_mqtt, by_transaction])
async def test_messages_are_routed_in_turns_and_keep_their_order(store, publish):
    with calls_per_iteration(_TopicMatcher, "match") as counts:
        await publish(store)
    assert sum(counts) >= COUNT
    assert max(counts) <= 4
    assert await store.bodies("old") == BODIES


async def test_amqp_client_that_closes_during_a_pause_loses_no_message(store):
    client = await Amqp(store).login("app")
    client.write(*(part for each in MESSAGES for part in publish_frames(each.body, each.address, "amq.topic")))
    assert not client.transport.reading
    client.transport.protocol.connection_lost(None)
    await store.flush()
    assert await store.bodies("old") == BODIES


async def test_mqtt_client_that_disconnects_during_a_pause_loses_no_message_and_leaves_no_will(store):
    client = await Mqtt(store).login("app", will_topic="will")
    await store.flush()
    bodies = [body.ljust(3000) for body in BODIES]  # more than a connection holds back as parsed packets
    burst = b"".join(b"\x30" + with_length(string("key") + body) for body in bodies)
    client.transport.protocol.data_received(burst + bytes([packets.DISCONNECT, 0]))
    assert not client.transport.reading
    client.transport.protocol.connection_lost(None)
    await store.flush()
    assert await store.bodies("old") == bodies


async def test_mqtt_connection_stops_reading_while_too_much_waits_at_a_full_virtual_host(store):
    client = await Mqtt(store).login("app")
    await store.flush()
    store.session().broker.gates["/"].full = "the virtual host is full"
    client.transport.protocol.data_received(COUNT * (b"\x30" + with_length(string("key") + bytes(3000))))
    await store.flush()
    assert (client.transport.reading, await store.bodies("old")) == (False, [])


@pytest.mark.slow
@pytest.mark.parametrize("publish", [by_stream, by_send, by_transaction])
async def test_batch_follows_the_bindings_at_the_moment_when_it_is_stored(store, publish):
    exchanges = store.session().broker.exchanges

    def rebind():
        if sum(counts) > (COUNT + 10 if publish is by_transaction else 10):
            exchanges.bind(Binding("amq.topic", "new", "#"), durable=False)
            exchanges.unbind([Binding("amq.topic", "old", "#")])

    with calls_per_iteration(_TopicMatcher, "match", rebind) as counts:
        await publish(store)
    assert (await store.bodies("old"), await store.bodies("new")) == ([], BODIES)


async def test_send_stores_nothing_if_an_alarm_begins_while_it_is_routed(store):
    with (
        calls_per_iteration(_TopicMatcher, "match", lambda: store.service._servicer.block("alarm")),
        pytest.raises(UnavailableError, match="nothing was stored"),
    ):
        await store.send(*MESSAGES)
    assert (await store.bodies("old"), store.session().broker.intake.pinned) == ([], 0)


async def test_stream_waits_for_an_alarm_that_begins_while_it_is_routed(store):
    with calls_per_iteration(_TopicMatcher, "match", lambda: store.service._servicer.block("alarm")) as counts:
        publishing = asyncio.ensure_future(by_stream(store))
        await eventually(lambda: sum(counts) == COUNT)
        await store.flush()
    assert await store.bodies("old") == []
    store.service._servicer.block("")
    await publishing
    assert await store.bodies("old") == BODIES


@pytest.mark.parametrize("publish", [by_stream, by_send])
async def test_call_that_is_cancelled_while_it_is_routed_leaves_nothing(store, publish):
    publishing = asyncio.ensure_future(publish(store))
    with calls_per_iteration(_TopicMatcher, "match", publishing.cancel):
        await asyncio.wait([publishing])
        await store.flush()
    assert (await store.bodies("old"), store.session().broker.intake.pinned) == ([], 0)


def router_with_queues(*names):
    router = MessageRouter(None)
    router.queues.update(dict.fromkeys(names))
    router.topology.bind(Binding("amq.topic", names[0], "#"))
    return router


async def test_endless_changes_elsewhere_cause_no_long_step():
    router = router_with_queues("q")
    with (
        calls_per_iteration(MessageRouter, "route", router.topology.changed) as routed,
        calls_per_iteration(_TopicMatcher, "match") as matched,
    ):
        assert await route_in_turns(router, MESSAGES) == [("q",)] * COUNT
    assert sum(routed) == (REPETITIONS + 2) * COUNT
    assert (sum(matched), max(matched)) == (2 * COUNT, 2)


CHANGES = {
    "bind": lambda topology: topology.bind(Binding("amq.topic", "other", "key.*")),
    "unbind": lambda topology: topology.unbind(Binding("amq.topic", "q", "#")),
    "suspend": lambda topology: topology.suspend(Binding("amq.topic", "q", "#"), True),
    "retype": lambda topology: topology.set_exchange(ExchangeSpec("amq.topic", "direct")),
}


@pytest.mark.parametrize("change", CHANGES)
async def test_change_just_before_the_last_attempt_applies_to_all_messages(change):
    router = router_with_queues("q", "other")

    def disturb():
        router.topology.changed()
        if sum(counts) == (REPETITIONS + 1) * COUNT:
            CHANGES[change](router.topology)

    with calls_per_iteration(MessageRouter, "route", disturb) as counts:
        routes = await route_in_turns(router, MESSAGES)
    assert routes == list(map(router.route, MESSAGES)) != [("q",)] * COUNT


@pytest.mark.quick("100")
@pytest.mark.parametrize("page_size", [0, 100])
async def test_queues_are_listed_in_turns_even_if_one_is_deleted_meanwhile(store, page_size):
    names = [f"q{number}" for number in range(10)]
    for name in names:
        await store.call("DeclareQueue", queue={"name": name})
    queues = store.session().broker.queues

    def delete():
        if "q9" in queues.by_name:
            queues.delete(queues.by_name["q9"], "deleted")

    with calls_per_iteration(QueueProcess, "status", delete) as counts:
        listed = await store.call("ListQueues", page_size=page_size)
    assert [each.name for each in listed.queues if each.name.startswith("q")] == names
    assert max(counts) <= 3


@pytest.mark.quick("page=1&page_size=1&sort=name&sort_reverse=true")
@pytest.mark.parametrize(
    "query", ["page=2&page_size=1", "page=1&page_size=1&sort=name&sort_reverse=true", "page=1&name=LD"]
)
async def test_page_of_the_management_api_describes_only_its_own_queues(store, query):
    with calls_per_iteration(QueueReports, "_describe") as counts:
        status, text = await http(store, "app", "GET", f"queues?{query}&columns=name,durable")
    page = json.loads(text)
    assert (status, page["items"], page["item_count"]) == (200, [{"name": "old", "durable": True}], 1)
    assert (page["total_count"], counts) == (2, [1])


async def test_page_of_the_management_api_can_be_sorted_by_a_count(store):
    await by_send(store)
    _, text = await http(store, "app", "GET", "queues?page=1&page_size=1&sort=messages&sort_reverse=true")
    assert [(each["name"], each["messages"]) for each in json.loads(text)["items"]] == [("old", COUNT)]
