"""A client that has reached a primary by itself leaves it when a mirror reports a successor. The pods are fakes."""

import asyncio
from contextlib import AsyncExitStack

import pytest

from forebay.client import ConsumeSettings, PublishSettings, Store, make_message
from forebay.client.resending import SAFE_CALL_BYTES
from forebay.client.store import call_guard, primary_discovery, successor_watch
from forebay.client.store import client as client_module
from forebay.common.backoff import BackoffSettings
from forebay.common.errors import UnavailableError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.referrals import ABOUT_POD, EPOCH
from integration.client.scripted_pods import ScriptedPod
from integration.client.scripted_store import serving
from support.common.eventually import eventually
from support.common.link_model import Link
from support.common.lossy_proxy import TcpProxy

BACKOFF = BackoffSettings(0.001, 0.01)
SETTINGS = {"publish_settings": PublishSettings(backoff=BACKOFF), "consume_settings": ConsumeSettings(backoff=BACKOFF)}
MESSAGES = [make_message("jobs", b"job")]
REPEATABLE_CALLS = {
    "ListQueues": lambda store: store.queues(),
    "DeclareQueue": lambda store: store.declare_queue("jobs"),
    "DeclareExchange": lambda store: store.declare_exchange("events"),
    "Bind": lambda store: store.bind("events", "jobs"),
    "CommitPositions": lambda store: store.commit("jobs", 1, [1]),
    "ReadRange": lambda store: store.read_range_serialized("jobs", 1, 2),
    "Publish": lambda store: store.publish_batch(MESSAGES, pb.Origin()),
}


@pytest.fixture(autouse=True)
def short_delays(monkeypatch):
    monkeypatch.setattr(successor_watch, "FIRST_DELAY_SECONDS", 0.001)
    monkeypatch.setattr(successor_watch, "QUICK_SECONDS", 0.01)
    monkeypatch.setattr(successor_watch, "QUICK_ATTEMPTS", 1)
    monkeypatch.setattr(successor_watch, "MAX_DELAY_SECONDS", 0.1)
    monkeypatch.setattr(successor_watch, "ANSWER_SECONDS", 600)
    monkeypatch.setattr(call_guard, "SLOW_CALL_SECONDS", 0.001)
    monkeypatch.setattr(primary_discovery, "CONNECT_SECONDS", 600)


@pytest.fixture
async def stack():
    async with AsyncExitStack() as stack:
        yield stack


async def serve(stack, pod):
    pod.port = await stack.enter_async_context(serving(pod))
    pod.address = f"127.0.0.1:{pod.port}"
    return pod


@pytest.fixture
async def primary(stack):
    return await serve(stack, ScriptedPod("main-0"))


@pytest.fixture
async def mirror(stack, primary):
    primary.mirrors.append(await serve(stack, ScriptedPod("main-1", primary)))
    return primary.mirrors[0]


@pytest.fixture
async def store(stack, primary, mirror):
    store = Store.connect(primary.address, **SETTINGS)
    stack.push_async_callback(store.close)
    return store


async def test_unconfirmed_message_moves_to_the_successor_and_not_before(store, primary, mirror):
    await store.publish("jobs", b"first")
    primary.freeze()
    publishing = asyncio.create_task(store.publish("jobs", b"second"))
    await eventually(lambda: len(mirror.watches) == 1)
    assert (mirror.watches[0][ABOUT_POD], mirror.watches[0][EPOCH]) == (primary.identity, "1")
    assert (publishing.done(), len(primary.streams)) == (False, 1)
    mirror.succeed_primary()
    await publishing
    assert (primary.stored, mirror.stored) == ([b"first"], [b"second"])


async def test_idle_consumer_moves_to_the_successor(store, mirror):
    mirror.queue.append(b"job")
    async with store.consume("jobs") as jobs:
        await eventually(lambda: mirror.watches)
        mirror.succeed_primary()
        assert [each.body for each in await jobs.read()] == [b"job"]


@pytest.mark.quick("ListQueues", "DeclareExchange", "Bind")
@pytest.mark.parametrize("name", REPEATABLE_CALLS)
async def test_repeatable_call_is_made_again_at_the_successor(store, primary, mirror, name):
    call = REPEATABLE_CALLS[name]
    await call(store)
    await eventually(lambda: store._route._guard._latest)  # A task reads the description after `publish_batch`.
    primary.freeze()
    calling = asyncio.create_task(call(store))
    await eventually(lambda: mirror.watches)
    mirror.succeed_primary()
    await calling
    assert (primary.calls.count(name), mirror.calls) == (2, [name])


async def call_during_failover(store, primary, mirror, refusals):
    await store.queues()
    primary.freeze()
    calling = asyncio.create_task(store.queues())
    await eventually(lambda: mirror.watches)
    mirror.electing_calls = refusals
    mirror.succeed_primary()
    await calling


async def test_repeated_call_waits_until_the_successor_serves(store, primary, mirror):
    await call_during_failover(store, primary, mirror, refusals=2)
    assert mirror.calls == ["ListQueues"]


async def test_repeated_call_fails_if_the_successor_never_serves(store, primary, mirror, monkeypatch):
    monkeypatch.setattr(client_module, "SUCCESSOR_SECONDS", 0.05)
    with pytest.raises(UnavailableError, match="being elected"):
        await call_during_failover(store, primary, mirror, refusals=10**6)


async def test_first_attempt_of_a_call_does_not_wait_for_an_election(store, primary):
    primary.electing_calls = 1
    with pytest.raises(UnavailableError, match="being elected"):
        await store.queues()


@pytest.mark.parametrize("call", [lambda store: store.get("jobs"), lambda store: store.publish_batch(MESSAGES)])
async def test_call_that_must_not_be_repeated_waits_for_the_former_primary(store, primary, mirror, call):
    await store.queues()
    primary.freeze()
    calling = asyncio.create_task(call(store))
    await eventually(lambda: len(primary.calls) == 2)
    mirror.succeed_primary()
    await store.queues()
    primary.open.set()
    primary.answers.set()
    await calling
    assert mirror.calls == ["ListQueues"]


@pytest.mark.parametrize(("origin", "is_repeated"), [(pb.Origin(), True), (None, False)])
async def test_migration_moves_to_the_successor_only_with_an_origin(store, primary, mirror, origin, is_repeated):
    await store.queues()
    primary.freeze()
    migrating = asyncio.create_task(store.migrate_batch("jobs", MESSAGES, origin))
    await eventually(lambda: "Publish" in primary.calls)
    mirror.succeed_primary()
    await (migrating if is_repeated else store.queues())
    primary.open.set()
    await migrating
    assert mirror.stored == [b"job"] * is_repeated


async def test_large_message_that_is_resent_in_a_call_of_its_own_moves_to_the_successor(store, primary, mirror):
    await store.queues()
    primary.freeze()
    primary.cuts_next_stream = True
    publishing = asyncio.create_task(store.publish("jobs", bytes(SAFE_CALL_BYTES)))
    await eventually(lambda: "Publish" in primary.calls)
    mirror.succeed_primary()
    await publishing
    assert (primary.stored, len(mirror.stored)) == ([], 1)


@pytest.mark.slow
async def test_mirror_is_found_through_the_service_if_its_own_address_is_unreachable(stack, primary, mirror):
    service = TcpProxy(("127.0.0.1", primary.port), forward=Link(), backward=Link())
    await stack.enter_async_context(service)
    mirror.address = "an invalid address"
    store = Store.connect(service.address, **SETTINGS)
    stack.push_async_callback(store.close)
    await store.publish("jobs", b"first")
    await eventually(lambda: primary.closed_watches)
    service.target = "127.0.0.1", mirror.port
    await eventually(lambda: mirror.watches)
    assert mirror.watches[0][ABOUT_POD] == "main-0"
    primary.freeze()
    service.target = "127.0.0.1", primary.port  # A Service leads to a lost node for a while.
    mirror.succeed_primary()
    await store.publish("jobs", b"second")
    assert mirror.stored == [b"second"]


@pytest.mark.slow
@pytest.mark.parametrize("ending", ["stream", "client"])
async def test_watch_ends_with_the_last_stream_or_the_client(store, mirror, ending):
    consumer = await store.consume("jobs").__aenter__()
    await eventually(lambda: mirror.watches)
    await (consumer if ending == "stream" else store).close()
    assert ending == "stream" or "successor watch" not in {task.get_name() for task in asyncio.all_tasks()}
    await eventually(lambda: not mirror.watches)
    await consumer.close()


async def test_referred_stream_needs_only_the_watch_of_its_link(stack, primary, mirror):
    async with Store.connect(mirror.address) as store:
        await store.publish("jobs", b"job")
        assert "successor watch" not in {task.get_name() for task in asyncio.all_tasks()}
    assert primary.stored == [b"job"]


async def test_client_that_was_redirected_to_the_former_primary_returns_to_its_own_address(primary, mirror):
    async with Store.connect(mirror.address) as store:
        await store.queues()
        primary.freeze()
        mirror.succeed_primary()
        await store.queues()
    assert mirror.calls == ["ListQueues"]


async def test_notice_about_ignored_arguments_is_logged_once(store, caplog):
    for name in "plain", "odd", "odd":
        await store.declare_queue(name)
    assert caplog.messages == ["queue arguments are ignored: queue='odd' problem='x-unknown is ignored'"]
