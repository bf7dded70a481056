"""Console actions on a real Store that fails or refuses partway through."""

import asyncio

import pytest
from yarl import URL

from forebay.client import make_message
from forebay.client.store.client import Store
from forebay.client.store.publisher import Publisher
from forebay.client.store.selector import Selector
from forebay.common.errors import ForebayError
from forebay.console.forms import Form
from forebay.console.kind import Call, Caution
from forebay.console.kinds import messages, selected_messages
from forebay.console.kinds.queue import QUEUE
from forebay.console.kinds.selector_fields import read_selector
from forebay.console.model import Item
from forebay.console.session import Session
from forebay.console.source import Endpoint, Ref
from forebay.console.widgets import Table
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.monitoring.status_page import Health
from support.common.eventually import eventually
from support.store.server import run_store

pytestmark = pytest.mark.slow

QUEUES = {"jobs": {}, "dead": {"deliveryLimit": 2}}


@pytest.fixture(autouse=True)
def long_replay_timeouts(monkeypatch):
    monkeypatch.setattr(selected_messages, "REPLAY_SECONDS", 120)


@pytest.fixture
async def server(tmp_path):
    async with run_store(QUEUES, tmp_path) as server:
        yield server


@pytest.fixture
async def call(server):
    async with Session(Ref("Store", "default", "main"), Endpoint(server.address)) as session:
        yield Call(Item(Ref("StoreQueue", "default", "dead"), Health.OK, "running"), session, Form({"expected": "99"}))


@pytest.fixture
def store(call):
    return call.session.client(Store)


async def dead_letter(store, body, address):
    await store.publish("dead", body, headers={"x-shovel-address": address})


async def contents(store, queue):
    return [(each.message.body, each.deliveries) async for each in store.browse(queue)]


async def test_failed_replays_do_not_use_up_the_delivery_limit(call, store):
    await dead_letter(store, b"a", "unbound")
    for _ in range(2):
        with pytest.raises(ForebayError, match="no queue is bound"):
            await selected_messages.replay(call)
    assert await contents(store, "dead") == [(b"a", 0)]


async def test_message_that_a_replay_skips_does_not_count_as_delivered(call, store):
    await dead_letter(store, b"a", "jobs")
    await store.publish("dead", b"other")
    assert await selected_messages.replay(call) == "Replayed: 1. Not dead letters: 1."
    assert await contents(store, "dead") == [(b"other", 0)]


async def test_replay_that_reaches_a_limit_says_so(call, store, monkeypatch):
    for body in (b"a", b"b", b"c"):
        await dead_letter(store, body, "jobs")
    monkeypatch.setattr(selected_messages, "MAX_REPLAY", 1)
    notice = await selected_messages.replay(call)
    assert isinstance(notice, Caution)
    assert notice == "Replayed: 1. More may match. Replay again."


async def test_replay_names_a_consumer_that_holds_the_dead_letters(call, store):
    await dead_letter(store, b"a", "jobs")
    async with store.consume("dead") as consumer:
        await consumer.read()
        with pytest.raises(ForebayError, match="consumer"):
            await selected_messages.replay(call)


async def test_dead_letters_of_a_removed_queue_are_replayed_to_another(call, store):
    await dead_letter(store, b"a", "unbound")
    assert await selected_messages.replay(call._replace(form=Form({"to": "jobs", "expected": "1"}))) == "Replayed: 1."
    assert await contents(store, "jobs") == [(b"a", 0)]


async def test_a_restart_during_a_replay_duplicates_nothing(server, call, store, monkeypatch):
    async def republish_and_restart(*arguments):
        monkeypatch.setattr(Publisher, "_publish_each", republish)
        await republish(*arguments)
        await server.kill()
        await server.start()

    for body in (b"a", b"b"):
        await dead_letter(store, body, "jobs")
    republish = Publisher._publish_each
    monkeypatch.setattr(Publisher, "_publish_each", republish_and_restart)
    assert (await selected_messages.replay(call)).startswith("Replayed: 2.")
    assert await contents(store, "jobs") == [(b"a", 0), (b"b", 0)]
    assert await contents(store, "dead") == []


async def test_errors_of_a_long_queue_are_shown_as_far_as_they_were_read(call, store, monkeypatch):
    async def add_one_page(_, queue, summary):
        summary.add_group(pb.ErrorGroup(queue=queue, error="KeyError", count=7))
        await asyncio.Event().wait()

    assert [type(section) for section in await messages.errors(call)] == [Table]
    monkeypatch.setattr(Store, "add_errors", add_one_page)
    monkeypatch.setattr(messages, "SEARCH_SECONDS", 0)
    problem, table = await messages.errors(call)
    assert "forebay store errors" in problem.remedy
    assert "KeyError" in map(str, table.rows[0])


async def test_a_search_that_runs_out_of_time_continues_on_the_next_page(call, store, monkeypatch):
    await store.publish_many(make_message("dead", b"", message_id=f"m{number}") for number in range(8100))
    monkeypatch.setattr(messages, "SEARCH_SECONDS", 0)
    problem, page = await messages.browse(call._replace(form=Form({"id": "m8050"})))
    assert (problem.reason, page.messages) == ("Incomplete", [])
    [page] = await messages.browse(call._replace(form=Form(dict(URL(page.next_url).query))))
    assert [message.facts["Message ID"] for message in page.messages] == ["m8050"]
    assert not page.next_url


async def test_replay_publishes_in_batches_and_keeps_the_order(call, store, monkeypatch):
    async def count_and_publish(publisher, copies, *arguments):
        sizes.append(len(copies))
        await publish(publisher, copies, *arguments)

    bodies = [b"%d" % number for number in range(20)]
    for body in bodies:
        await dead_letter(store, body, "jobs")
    sizes, publish = [], Publisher._publish_each
    monkeypatch.setattr(Publisher, "_publish_each", count_and_publish)
    assert await selected_messages.replay(call) == "Replayed: 20."
    assert max(sizes) > 1
    assert await contents(store, "jobs") == [(body, 0) for body in bodies]


async def test_no_action_exceeds_the_count_that_was_shown(call, store):
    for body in (b"a", b"b", b"c"):
        await dead_letter(store, body, "jobs")
    await store.publish("dead", b"other")
    assert (await selected_messages.count_replayable(call)).number == 3
    with pytest.raises(ForebayError, match="count of the selected messages is required"):
        await selected_messages.replay(call._replace(form=Form({})))
    with pytest.raises(ForebayError, match="grown from 3 to 4"):
        await selected_messages.delete(call._replace(form=Form({"key": "dead", "expected": "3"})))
    assert (
        await selected_messages.replay(call._replace(form=Form({"expected": "1"})))
        == "Replayed: 1. Not dead letters: 1."
    )
    assert [body for body, _ in await contents(store, "dead")] == [b"b", b"c", b"other"]


@pytest.mark.parametrize(
    ("name", "fields"), [("purge", {}), ("delete-messages", {"key": "dead"}), ("replay", {"to": "jobs"})]
)
async def test_messages_that_arrive_after_the_count_are_spared(call, store, name, fields):
    [action] = (each for each in QUEUE.actions if each.name == name)
    await store.publish_many(make_message("dead", body) for body in (b"consumed", b"counted"))
    counted = await action.count(call._replace(form=Form(fields)))
    assert counted.number == 2
    await store.get("dead")
    await store.publish_many(make_message("dead", body) for body in (b"late", b"later"))
    shown = {"expected": "2", "ends": " ".join(map(str, counted.ends))}
    assert (await action.run(call._replace(form=Form(fields | shown)))).endswith(": 1.")
    assert await contents(store, "dead") == [(b"late", 0), (b"later", 0)]


@pytest.mark.parametrize(
    ("name", "fields"), [("purge", {}), ("delete-messages", {"key": "own"}), ("replay", {"to": "jobs"})]
)
async def test_queue_that_was_created_again_after_the_count_is_spared(call, store, name, fields):
    [action] = (each for each in QUEUE.actions if each.name == name)
    call = call._replace(item=Item(Ref("StoreQueue", "default", "own"), Health.OK, "running"))
    await store.declare_queue("own")
    await store.publish("own", b"counted", exchange="")
    counted = await action.count(call._replace(form=Form(fields)))
    assert counted.number == 1
    await store.delete_queue("own")
    await store.declare_queue("own")
    await store.publish("own", b"new", exchange="")
    shown = {"expected": "1", "ends": " ".join(map(str, counted.ends)), "uid": counted.uid}
    with pytest.raises(ForebayError, match="created again"):
        await action.run(call._replace(form=Form(fields | shown)))
    assert await contents(store, "own") == [(b"new", 0)]


async def test_replay_spares_a_job_that_fails_after_the_count(call, store):
    async def fail(body):
        await store.publish("dead", body)
        async with store.consume("dead") as consumer:
            for delivery in await consumer.read():
                delivery.reject()
        await eventually(lambda: store.count_messages("dead", Selector(failed=True)))

    among = {"among": "failed jobs"}
    await fail(b"counted")
    counted = await selected_messages.count_replayable(call._replace(form=Form(among)))
    await store.purge("dead", select=Selector(failed=True))
    await fail(b"late")
    shown = {"expected": "1", "ends": " ".join(map(str, counted.ends))}
    assert await selected_messages.replay(call._replace(form=Form(among | shown))) == "Replayed: 0."


def test_selector_takes_the_values_that_the_errors_page_shows():
    selector = read_selector(Form({"at": "2,000", "error": '"id" ' + "é" * 300}))
    assert (selector.position, selector.error) == (2000, '"id" ' + "é" * 125)
