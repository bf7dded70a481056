"""Jobs that a StoreQueue has set aside return to it with the command or the console, and can fill their host."""

import pytest

from forebay.client import NotStoredError, Store
from forebay.console.forms import Form
from forebay.console.kind import Call
from forebay.console.kinds import messages
from forebay.console.kinds.queue import queue_item
from forebay.console.session import Session
from forebay.console.source import Endpoint, Ref
from forebay.store.queueing.dead_letters.set_aside import KEPT, SET_ASIDE
from support.common.commands import run_command
from support.common.eventually import eventually
from support.store.server import StoreServer

pytestmark = pytest.mark.slow

BODIES = [b"%d" % number for number in range(5)]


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


async def contents(store, queue):
    return [(each.message.body, each.deliveries) async for each in store.browse(queue)]


async def until_ready(store, queue, count):
    async def has_all():
        return any((each.name, each.ready) == (queue, count) for each in await store.queues())

    await eventually(has_all)


async def fail(store, count, host=""):
    async with store.consume(f"{host}jobs") as consumer:
        deliveries = aiter(consumer)
        for _ in range(count):
            (await anext(deliveries)).requeue()
    await until_ready(store, host + KEPT, count)


@pytest.mark.parametrize(("host", "route"), [("", {}), ("shop::", {"exchange": "shop::"})])
async def test_replay_returns_jobs_to_their_queue_with_fresh_attempts(server, host, route):
    async with server.client() as store:
        for body in BODIES:
            await store.publish("jobs", body, **route)
        for _ in range(2):
            await fail(store, len(BODIES), host)
            assert await forebay(server, "replay", host + KEPT) == (0, f"5 messages replayed from {host}{KEPT}\n", "")
            assert await contents(store, f"{host}jobs") == [(body, 0) for body in BODIES]
            assert await contents(store, host + KEPT) == []
        assert len(await contents(store, "audit")) == (0 if host else len(BODIES))


async def test_job_whose_route_is_gone_stays_until_it_is_given_a_queue(server):
    async with server.client() as store:
        await store.declare_exchange("old", "fanout")
        await store.bind("old", "jobs")
        await store.publish("key", b"job", exchange="old")
        await fail(store, 1)
        await store.delete_exchange("old")
        assert (await forebay(server, "replay", KEPT)).status == 1
        assert (await forebay(server, "replay", KEPT, "--to-queue", "jobs", "--limit", 1)).status == 0
        assert (await contents(store, "jobs"), await contents(store, KEPT)) == ([(b"job", 0)], [])


async def test_replay_also_returns_the_letters_that_a_declared_queue_has_set_aside(server):
    async with server.client() as store:
        await store.declare_queue("declared", arguments={"x-dead-letter-exchange": "missing"})
        async with store.consume("declared") as consumer:
            await store.publish("declared", b"job", exchange="")
            (await anext(aiter(consumer))).reject()
        await until_ready(store, SET_ASIDE, 1)
        assert (await forebay(server, "replay", SET_ASIDE)).status == 0
        assert await contents(store, "declared") == [(b"job", 0)]


async def test_console_browses_replays_and_purges_the_jobs(server):
    ref = Ref("Store", "default", "main")
    async with Session(ref, Endpoint(server.address)) as session:
        store = session.client(Store)
        for body in BODIES:
            await store.publish("jobs", body)
        await fail(store, len(BODIES))
        (item,) = [queue_item(ref, status) for status in await store.queues() if status.name == KEPT]
        assert await messages.browse(Call(item, session, Form({})))
        assert await messages.replay(Call(item, session, Form({"count": "2"}))) == "Replayed: 2."
        assert await contents(store, "jobs") == [(body, 0) for body in BODIES[:2]]
        assert await messages.purge(Call(item, session, Form({}))) == "Purged: 3."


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
        assert await store.purge(f"shop::{KEPT}") == 1
        await eventually(is_accepted)
