"""Failed jobs are found, replayed and deleted with the clients, the command and the console."""

import asyncio
import json
from unittest.mock import Mock

import pytest

from forebay.cli.options import Output
from forebay.cli.store import consume
from forebay.client import NotStoredError, Selector, Store, make_message
from forebay.client.sync import SyncStore
from forebay.console.forms import Form
from forebay.console.kind import Call
from forebay.console.kinds import messages, selected_messages
from forebay.console.kinds.queue import queue_item
from forebay.console.session import Session
from forebay.console.source import Endpoint, Ref
from forebay.store.queueing.dead_letters.set_aside import KEPT, SET_ASIDE
from support.common.commands import run_command
from support.common.eventually import eventually
from support.store.server import StoreServer

pytestmark = pytest.mark.slow

BODIES = [b"%d" % number for number in range(5)]
FAILED = Selector(failed=True)


@pytest.fixture
async def server(tmp_path):
    server = StoreServer(tmp_path, virtualHosts=[{"name": "shop", "limits": {"maxStoredBytes": "1MiB"}}])
    server.queue("jobs", deliveryLimit=1)
    server.queue("audit", bindings=["jobs"])
    server.queue("shop-jobs", queueName="jobs", virtualHost="shop", deliveryLimit=1)
    try:
        await server.start()
        yield server
    finally:
        await server.close()


async def forebay(server, *words, **environment):
    return await run_command(["forebay", "store", *words], {"FOREBAY_STORE": server.address, **environment})


async def contents(store, queue, select=None):
    return [(each.message.body, each.deliveries) async for each in store.browse(queue, select=select)]


async def until_ready(store, queue, count, state="ready"):
    async def has_all():
        return any((each.name, getattr(each, state)) == (queue, count) for each in await store.queues())

    await eventually(has_all)


async def fail(store, count, host=""):
    async with store.consume(f"{host}jobs") as consumer:
        deliveries = aiter(consumer)
        for _ in range(count):
            (await anext(deliveries)).requeue()
    await until_ready(store, f"{host}jobs", count, "failed")


@pytest.mark.parametrize(("host", "route"), [("", {}), ("shop::", {"exchange": "shop::"})])
async def test_replay_returns_jobs_to_their_queue_with_fresh_attempts(server, host, route):
    async with server.client() as store:
        for body in BODIES:
            await store.publish("jobs", body, **route)
        for _ in range(2):
            await fail(store, len(BODIES), host)
            assert await forebay(server, "replay", f"{host}jobs", "--failed") == (
                0,
                f"5 messages replayed from {host}jobs\n",
                "",
            )
            assert await contents(store, f"{host}jobs") == [(body, 0) for body in BODIES]
            assert await contents(store, f"{host}jobs", FAILED) == []
        assert len(await contents(store, "audit")) == (0 if host else len(BODIES))


async def test_replay_without_the_option_points_to_the_failed_jobs(server):
    async with server.client() as store:
        await store.publish("jobs", b"job")
        await fail(store, 1)
        assert await forebay(server, "replay", "jobs") == (
            0,
            "0 messages replayed from jobs\n",
            "1 failed job stays: to replay those, add --failed\n",
        )


async def test_replay_continues_through_many_jobs_until_the_queue_is_full(server):
    async with server.client() as store:
        await store.publish_many(make_message("jobs", b"", exchange="") for _ in range(8200))
        await fail(store, 8200)
        server.queues["jobs"]["maxLength"] = 8150
        await server.applied()
        assert await store.replay("jobs", FAILED, limit=8100) == 8100
        with pytest.raises(NotStoredError, match="queue jobs is full"):
            await store.replay("jobs", FAILED)
        assert (await store.queue("jobs")).status.failed == 50


async def test_job_returns_without_its_route_or_goes_to_another_queue(server):
    async with server.client() as store:
        await store.declare_exchange("old", "fanout")
        await store.bind("old", "jobs")
        for body in (b"back", b"elsewhere"):
            await store.publish("key", body, exchange="old")
        await fail(store, 2)
        await store.delete_exchange("old")
        assert await store.replay("jobs", FAILED, limit=1) == 1
        assert await store.replay("jobs", FAILED, to_queue="audit") == 1
        assert await contents(store, "jobs") == [(b"back", 0)]
        assert await contents(store, "audit") == [(b"elsewhere", 0)]
        assert await contents(store, "jobs", FAILED) == []


async def test_declared_queue_retries_a_job_and_replays_it_beside_its_worker(server):
    def program():
        def handle(job):
            if not is_fixed:
                raise KeyError("customer")
            done.append(job.body)

        with SyncStore(server.address) as store:
            store.declare_queue("invoices", bind="invoices.#", max_attempts=1)
            with store.worker("invoices", handle):
                store.publish("invoices.eu", "job", message_id="order-1")
                (group,) = until(lambda: [group for group in store.errors("invoices") if group.failed])
                assert group.error.startswith("KeyError")
                (match,) = until(
                    lambda: [each for each in store.search(Selector(message_id="order-1")).matches if each.failed]
                )
                assert match.queue == "invoices"
                is_fixed.append(True)
                assert store.replay("invoices", Selector(failed=True, error="KeyError")) == 1
                assert until(lambda: done) == [b"job"]

    def until(condition):
        return asyncio.run(eventually(condition))

    is_fixed, done = [], []
    await asyncio.to_thread(program)


async def test_command_finds_a_message_in_every_place_and_says_what_it_has_left_out(server):
    await forebay(server, "publish", "jobs", "--body", "now", "--id", "order-1")
    await forebay(server, "publish", "jobs", "--body", "later", "--id", "order-1", "--delay", "1h")
    async with server.client() as store:
        await fail(store, 1)
        assert (await store.search(FAILED, timeout=1e-9)).unsearched == [
            "the failed jobs of jobs: the search has taken 1e-09 s"
        ]
    found = json.loads((await forebay(server, "browse", "--id", "order-1", "-o", "json")).out)
    assert [(each["queue"], each["failed"]) for each in found] == [
        ("amq.delayed", False),
        ("audit", False),
        ("jobs", True),
    ]
    limited = await forebay(server, "browse", "--id", "order-1", "--limit", 1)
    assert limited.status == 1
    assert " due " in limited.out
    assert "Not searched to its end: the failed jobs of jobs" in limited.err
    assert (await forebay(server, "browse", KEPT)).status == 0


async def test_purge_needs_a_confirmation_and_leaves_the_failed_jobs(server):
    async with server.client() as store:
        await store.publish("jobs", "failed")
        await fail(store, 1)
        await store.publish("jobs", "waiting")
        refused = await forebay(server, "purge", "jobs")
        assert refused.status == 1
        assert "To delete 1 message from jobs, add --yes." in refused.err
        purged = await forebay(server, "purge", "jobs", "--yes")
        assert purged.out == "1 message removed from jobs\n1 failed job stays: to delete those, add --failed\n"
        assert (await forebay(server, "purge", "jobs", "--failed", "--yes")).out == "1 failed job removed from jobs\n"


async def test_get_removes_nothing_that_it_cannot_print(server, monkeypatch):
    monkeypatch.setattr(consume, "echo", Mock(side_effect=BrokenPipeError))
    async with server.client() as store:
        await store.publish("jobs", "job")
        with pytest.raises(BrokenPipeError):
            await consume.get_messages("audit", 1, server.address, None, Output.TABLE)
        assert [body for body, _ in await contents(store, "audit")] == [b"job"]


async def test_replay_also_returns_the_letters_that_a_declared_queue_has_set_aside(server):
    async with server.client() as store:
        await store.declare_queue(
            "declared", arguments={"x-queue-type": "classic", "x-dead-letter-exchange": "missing"}
        )
        async with store.consume("declared") as consumer:
            await store.publish("declared", b"job", exchange="")
            (await anext(aiter(consumer))).reject()
        await until_ready(store, SET_ASIDE, 1)
        assert (await forebay(server, "replay", SET_ASIDE)).status == 0
        assert await contents(store, "declared") == [(b"job", 0)]


async def test_command_counts_failed_jobs_apart_from_dead_letters(server):
    async with Store.connect(server.address) as store:
        await store.declare_queue("own")
        await store.publish("own", b"a", exchange="")
        async with store.consume("own") as consumer:
            (await anext(aiter(consumer))).reject()
            await until_ready(store, "own", 1, "failed")
    assert "dead lettered" not in (await forebay(server, "queue", "own")).out
    assert "Failed jobs: 1." in (await forebay(server, "delete-queue", "own")).out


async def test_console_browses_replays_and_purges_the_jobs(server):
    ref = Ref("Store", "default", "main")
    async with Session(ref, Endpoint(server.address)) as session:
        store = session.client(Store)
        for body in BODIES:
            await store.publish("jobs", body)
        await fail(store, len(BODIES))
        item, among = queue_item(ref, (await store.queue("jobs")).status), {"among": "failed jobs"}
        (page,) = await messages.browse(Call(item, session, Form(among)))
        assert len(page.messages) == len(BODIES)
        assert (await messages.download(Call(item, session, Form(among | {"position": "4"})))).content == b"4"
        assert (
            await selected_messages.replay(Call(item, session, Form(among | {"count": "2", "expected": "5"})))
            == "Replayed: 2."
        )
        assert await contents(store, "jobs") == [(body, 0) for body in BODIES[:2]]
        assert await selected_messages.PURGE.run(Call(item, session, Form({"expected": "2"}))) == "Purged: 2."
        assert await selected_messages.delete(Call(item, session, Form(among | {"expected": "3"}))) == "Deleted: 3."


async def test_jobs_that_fill_their_virtual_host_stop_only_its_publishers_until_a_purge(server):
    async def is_refused():
        try:
            await store.publish("jobs", b"more", exchange="shop::")
        except NotStoredError:
            return True
        await store.purge("shop::jobs")
        return False

    async def is_accepted():
        return not await is_refused()

    async with server.client() as store:
        await store.publish("jobs", bytes(2 << 20), exchange="shop::")
        await fail(store, 1, "shop::")
        await eventually(is_refused)
        await store.publish("jobs", b"neighbor")
        assert await store.purge("shop::jobs", select=FAILED) == 1
        await eventually(is_accepted)
