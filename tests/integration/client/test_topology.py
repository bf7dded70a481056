"""Declarations, properties and delays, through the clients and the commands that use them."""

import asyncio
import json

import pytest

from forebay.cli.options import Output
from forebay.cli.store import consume, selected, topology, views
from forebay.client import ArgumentError, FailedPreconditionError, NotStoredError, Store
from forebay.client.store.target import PublishTarget
from forebay.client.sync import SyncStore
from integration.cli.command import forebay
from support.common.eventually import eventually
from support.store.server import run_store

pytestmark = pytest.mark.slow

PROPERTIES = {
    "content_type": "a/b",
    "content_encoding": "gzip",
    "correlation_id": b"\xff",
    "reply_to": "r",
    "message_id": "7",
}


@pytest.fixture
async def address(tmp_path):
    async with run_store({"dead": {}, "other": {}}, tmp_path) as server:
        yield server.address


@pytest.fixture
async def store(address):
    async with Store.connect(address) as store:
        yield store


async def test_blocking_client_declares_binds_publishes_and_deletes(address):
    def application(store):
        store.declare_exchange("events", "headers")
        assert store.declare_queue("jobs", arguments={"x-max-length": 5}).name == "jobs"
        with pytest.raises(FailedPreconditionError, match="x-max-length"):
            store.declare_queue("jobs")
        store.bind("events", "jobs", arguments={"kind": "job"})
        assert "events" in [each.exchange for each in store.bindings("jobs")]
        store.publish("", "hook", exchange="events", headers={"kind": "job"}, delay=0.01, **PROPERTIES)
        with store.consume("jobs") as jobs:
            job = jobs.receive()
            assert (job.exchange, {name: getattr(job, name) for name in PROPERTIES}) == ("events", PROPERTIES)
            with pytest.raises(ArgumentError, match="delay is -1"):
                job.requeue(delay=-1)
            job.requeue(delay=3600)
            assert jobs.flush()
        assert store.queue("jobs").status.delayed == 1
        store.unbind("events", "jobs", arguments={"kind": "job"})
        with pytest.raises(NotStoredError):
            store.publish("", "hook", exchange="events", headers={"kind": "job"})
        store.delete_queue("jobs")
        store.delete_exchange("events", if_unused=True)
        assert not {"events", "jobs"} & {each.name for each in (*store.exchanges(), *store.queues())}
        assert {each.protocol for each in store.connections()} == {"gRPC"}

    with SyncStore(address, timeout=120) as store:
        await asyncio.to_thread(application, store)


@pytest.mark.parametrize(("to", "queue", "exchange"), [("", "jobs", ""), ("other", "other", None)])
async def test_replay_keeps_properties_and_uses_the_former_exchange_unless_redirected(
    store, address, capsys, to, queue, exchange
):
    await store.declare_queue("jobs", arguments={"x-dead-letter-exchange": "amq.fanout"})
    await store.bind("amq.fanout", "dead")
    await store.publish("jobs", "hook", exchange="", **PROPERTIES)
    async with store.consume("jobs") as jobs:
        (await jobs.read())[0].reject()
    await eventually(lambda: anext(store.browse("dead"), None))
    await selected.replay_messages("dead", None, PublishTarget(to), False, None, address, None, Output.JSON)
    capsys.readouterr()
    await consume.get_messages(queue, 9, address, None, Output.JSON)
    [found] = json.loads(capsys.readouterr().out)
    assert (found.get("exchange"), found["message_id"], found["correlation_id_base64"]) == (exchange, "7", "/w==")


async def test_publish_command_delays_a_message_for_an_exchange(store, address):
    await forebay(
        "store", "publish", "other", "--body", "a", "--exchange", "amq.topic", "--delay", "1h", "--address", address
    )
    waiting = (await store.queue("amq.delayed")).status
    assert (waiting.counters.published, await store.get("other")) == (1, [])


async def test_listings_show_whole_names_without_control_characters(store, address, capsys):
    name = "[red]\x1b[2J" + "x" * 240
    await store.declare_queue(name)
    await store.declare_exchange(name)
    await store.bind(name, name)
    capsys.readouterr()
    await views.show_queues(address, None, Output.TABLE)
    await topology.show_exchanges(address, None, Output.TABLE)
    await topology.show_bindings(name, address, None, Output.TABLE)
    assert capsys.readouterr().out.count(name.replace("\x1b", r"\x1b")) == 4


async def test_listing_follows_page_tokens(store, monkeypatch):
    names = ["page-a", "page-b", "page-c"]
    for name in names:
        await store.declare_queue(name)
    monkeypatch.setattr("forebay.client.store.client.QUEUES_PAGE_SIZE", 2)
    assert [each.name for each in await store.queues() if each.name in names] == names


async def test_dead_letters_that_were_set_aside_are_listed_and_resent(store, address, capsys):
    await store.declare_queue(
        "brief", arguments={"x-queue-type": "classic", "x-dead-letter-exchange": "amq.direct", "x-message-ttl": 0}
    )
    for body in "ab":
        await store.publish("brief", body, exchange="")

    async def are_set_aside():
        return any((each.name, each.ready) == ("amq.set-aside", 2) for each in await store.queues())

    await eventually(are_set_aside)
    assert await store.resend() == 0
    await store.declare_queue("expired")
    await store.bind("amq.direct", "expired", "brief")
    capsys.readouterr()
    await views.resend_letters("amq.set-aside", "brief", address, None, Output.JSON)
    assert json.loads(capsys.readouterr().out) == {"resent": 2, "remaining": 0}
    assert [each.message.body async for each in store.browse("expired")] == [b"a", b"b"]
