"""What the matrix cannot show: how soon a cancellation returns, what a worker finishes, and an immediate retry."""

import asyncio
import threading
from unittest.mock import Mock

import anyio
import pytest

from forebay.client.bridge import ZenohSettings
from forebay.client.bridge.zenoh_session import ZenohSession
from forebay.client.router import RegistrationError
from forebay.testing import TemporaryStore
from integration.cancellation.rows import router, store
from integration.cancellation.rows.store import message
from support.common.eventually import eventually


class Shop:
    """A worker's block in an anyio scope, with one job that runs until the test ends it."""

    def __init__(self, client):
        self.scope = anyio.CancelScope()
        self.has_started, self.may_finish, self.may_leave = asyncio.Event(), asyncio.Event(), asyncio.Event()
        self.outcome = ""
        self._client = client
        self.task = asyncio.create_task(self._run())

    async def _run(self):
        await self._client.publish_message(message("jobs"))
        with self.scope:
            async with self._client.worker("jobs", self._handle):
                await self.may_leave.wait()

    async def _handle(self, _job):
        self.has_started.set()
        self.outcome = "abandoned"
        await self.may_finish.wait()
        self.outcome = "finished"


async def turns(count=100):
    for _ in range(count):
        await asyncio.sleep(0)


@pytest.mark.slow
async def test_worker_block_finishes_its_job_unless_it_is_cancelled_during_its_exit(tmp_path):
    cases = [
        (lambda shop: shop.scope.cancel(), lambda _: None, "finished"),
        (lambda shop: shop.task.cancel(), lambda _: None, "finished"),
        (lambda shop: shop.scope.cancel(), lambda shop: shop.task.cancel(), "abandoned"),
        (lambda shop: shop.task.cancel(), lambda shop: shop.task.cancel(), "abandoned"),
        (lambda shop: shop.may_leave.set(), lambda shop: shop.task.cancel(), "abandoned"),
        (lambda shop: shop.may_leave.set(), lambda shop: shop.scope.cancel(), "abandoned"),
    ]
    async with store.world(tmp_path) as world:

        async def is_released():
            return not (await world.store.queue("jobs")).status.consumers

        for leave, interrupt, expected in cases:
            shop = Shop(world.store)
            await shop.has_started.wait()
            leave(shop)
            await turns()
            interrupt(shop)
            if expected == "finished":
                shop.may_finish.set()
            await asyncio.wait([shop.task])
            await eventually(is_released)
            assert (shop.outcome, await world.store.purge("jobs")) == (expected, int(expected == "abandoned"))


@pytest.mark.slow
async def test_name_of_a_cancelled_thread_can_be_used_at_once(tmp_path):
    async with router.world(tmp_path) as world:
        for steps in range(1, 6):
            name = f"late{steps}"
            starting = asyncio.create_task(world.process.thread(name, router.echo))
            await turns(steps)
            if starting.cancel():
                await asyncio.wait([starting])
                await world.process.thread(name, router.echo)
            async with world.server.process("other") as other:
                caller = await other.thread(f"caller{steps}")
                assert (await caller.request(name, "ping", b"17", timeout=120)).body == b"17"


async def test_cancelled_thread_reports_its_messages_and_leaves_the_owner_of_its_name_alone(tmp_path):
    async with router.world(tmp_path) as world:
        world.server.freeze()
        starting = asyncio.create_task(world.process.thread("echo", router.echo))
        await turns()
        outcome = world.caller.send_confirmed("echo", "ping")
        starting.cancel()
        await asyncio.wait([starting])
        assert "before it handled" in str(outcome.exception())
        world.server.thaw()
        with pytest.raises(RegistrationError):
            await world.process.thread("echo", router.echo)
        await world.bystander()


async def test_zenoh_session_that_opens_after_a_cancellation_is_closed(monkeypatch):
    may_open, session = threading.Event(), Mock()
    monkeypatch.setattr("zenoh.open", lambda _: may_open.wait() and session)
    running = asyncio.create_task(ZenohSession(ZenohSettings(), b"tag", [], 1).run())
    await turns()
    running.cancel()
    await asyncio.wait([running])
    may_open.set()
    await eventually(lambda: session.close.called)


@pytest.mark.slow
async def test_cancelled_close_of_a_store_client_does_not_wait_for_a_frozen_store(tmp_path, monkeypatch):
    async with store.world(tmp_path) as world:
        client = world.server.client()
        await client.request("echo", b"17", exchange="", timeout=120)
        monkeypatch.setattr("forebay.client.store.publisher.CLOSE_SECONDS", 600)
        monkeypatch.setattr("forebay.client.store.consumer.CLOSE_SECONDS", 600)
        world.server.freeze()
        try:
            closing = asyncio.create_task(client.close())
            await turns()
            closing.cancel()
            await turns()
            assert closing.cancelled()
        finally:
            world.server.thaw()
        await eventually(lambda: client._route.channel._closed)


def test_cancelled_start_of_a_temporary_store_is_undone_although_the_loop_closes(monkeypatch):
    server, started = TemporaryStore(), []
    is_starting, may_finish = threading.Event(), threading.Event()

    def is_ready(*_):
        started.append((server._process, server._path()))
        is_starting.set()
        return may_finish.wait()

    async def cancel_start():
        starting = asyncio.create_task(server.__aenter__())
        await asyncio.to_thread(is_starting.wait)
        starting.cancel()
        await asyncio.wait([starting])
        may_finish.set()

    monkeypatch.setattr(server, "_is_ready", is_ready)
    with asyncio.Runner(loop_factory=asyncio.new_event_loop) as runner:
        runner.run(cancel_start())
    [(process, directory)] = started
    assert process.returncode is not None
    assert not directory.exists()
