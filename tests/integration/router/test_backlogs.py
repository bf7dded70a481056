"""The broadcasts that wait for a slow thread outlast its connection and its router."""

from contextlib import AsyncExitStack
from dataclasses import replace

import pytest

from forebay.client.router import Flag, OutcomeUnknownError, Process, ProcessSettings, QueueLimits
from forebay.common.backoff import BackoffSettings
from forebay.protocols.router.skal import DROP_DISCONNECTED, DROP_GROUP_FULL, OUTCOME_UNKNOWN
from forebay.router import held_broadcasts
from forebay.router.links.settings import LinksSettings
from forebay.router.settings import OutputQueueLimits
from forebay.spill import Spill, SpillSettings
from support.common.eventually import eventually
from support.peers.valkey import run_valkey
from support.router.routers import NO_GRACE, Router
from support.router.threads import Inbox

pytestmark = pytest.mark.slow

SETTINGS = replace(NO_GRACE, output_queues=OutputQueueLimits(high=50_000, low=25_000))
PROCESS = ProcessSettings(shutdown_timeout=0.1, backoff=BackoffSettings(0.05, 0.2))
BACKLOG = 50


class Domain:
    """Routers that share a Spill, a sender of broadcasts, and a stalled member."""

    def __init__(self, stack, valkey):
        self.stack = stack
        self.valkey = valkey
        self.inbox = Inbox(stalled=True)
        self.sibling = None
        """The inbox of a fast member in the same process, if there is one."""
        self.sent = 0

    async def start_router(self, name, peers=()):
        router = Router(replace(SETTINGS, router=name), LinksSettings(peers=peers))
        router.make_spill = lambda: Spill(SpillSettings(url=self.valkey.url, holder=name), "router", "uid")
        await router.start()
        self.stack.push_async_callback(router.stop)
        return router

    async def fall_behind(self, *routers):
        """Attach to the first router. The others are for a failover."""
        addresses = [router.address for router in routers]
        enter = self.stack.enter_async_context
        self.process = await enter(Process.connect(addresses, "viewer", settings=PROCESS))
        (await self.process.thread("slow", self.inbox, queue=QueueLimits(group_messages=4))).join("viewers")
        if self.sibling:
            (await self.process.thread("fast", self.sibling)).join("viewers")
            await eventually(lambda: routers[0].switch.groups.of("fast"))
        self.sender = await (await enter(Process.connect(addresses, "camera", settings=PROCESS))).thread("camera")
        await self.wait_until_attached(routers[0])
        await self.broadcast(6)
        (backlog,) = await eventually(routers[0].switch.held_broadcasts.queues)
        await self.broadcast(BACKLOG)
        await eventually(lambda: not backlog.unwritten)
        if self.sibling:
            await self.sibling.wait_for_messages(self.sent)
        return backlog

    async def wait_until_attached(self, router):
        await eventually(lambda: router.switch.groups.of("slow") and "camera" in router.switch.registry.entries)

    async def broadcast(self, count):
        for _ in range(count):
            await self.sender.send_confirmed(
                "viewers", "m", self.sent.to_bytes(4) + bytes(10_000), flags=Flag.MULTICAST
            )
            self.sent += 1

    async def assert_all_arrive(self, router):
        await self.wait_until_attached(router)
        await self.broadcast(5)
        self.inbox.open.set()
        await self.inbox.wait_for_messages(self.sent)
        assert [int.from_bytes(body[:4]) for body in self.inbox.bodies] == list(range(self.sent))
        assert not router.switch.dropped
        await eventually(self.is_redis_empty)

    async def is_redis_empty(self):
        return not await self.valkey.command("KEYS", "*held*")


@pytest.fixture
async def domain():
    async with run_valkey() as valkey, AsyncExitStack() as stack:
        yield Domain(stack, valkey)


@pytest.fixture
async def router(domain):
    return await domain.start_router("aa")


async def test_backlog_survives_a_restart_of_the_router(domain, router):
    await domain.fall_behind(router)
    await router.stop()
    await router.start()
    await domain.assert_all_arrive(router)


async def test_backlog_grows_while_the_process_is_disconnected(domain, router, monkeypatch):
    await domain.fall_behind(router)
    with monkeypatch.context() as patch:
        patch.setattr(router.switch, "settings", replace(router.switch.settings, max_processes=1))
        domain.process._stream.cut()
        await eventually(lambda: router.switch.held_broadcasts.detached)
        with pytest.raises(OutcomeUnknownError, match="disconnected"):
            await domain.broadcast(1)
        domain.sent += 1
        await eventually(lambda: router.switch.dropped.pop(OUTCOME_UNKNOWN, 0))
    await domain.assert_all_arrive(router)


async def test_broadcasts_that_a_broken_connection_has_lost_are_sent_again(domain, router, monkeypatch):
    await domain.fall_behind(router)
    lost = []
    with monkeypatch.context() as patch:
        patch.setattr(domain.process.incoming, "freight", lost.append)
        domain.inbox.open.set()
        await eventually(lambda: lost)
        domain.process._stream.cut()
    await eventually(lambda: domain.process._stream.attachments > 1)
    await domain.assert_all_arrive(router)


async def test_backlog_follows_its_thread_to_another_replica(domain, router):
    other = await domain.start_router("bb", (router.address,))
    await domain.fall_behind(router, other)
    domain.process._stream.cut()
    await eventually(lambda: router.switch.peers.intersection(router.switch.groups.output_queues("viewers")))
    await domain.assert_all_arrive(other)


@pytest.mark.parametrize("restart", [False, True])
async def test_backlog_of_a_thread_that_does_not_return_is_deleted_and_counted(domain, router, monkeypatch, restart):
    messages = (await domain.fall_behind(router)).messages
    monkeypatch.setattr(domain.process.outgoing, "take", lambda _: None)  # A crash sends nothing more.
    await domain.process._close()
    if restart:
        await router.stop()
        await router.start()
    held = router.switch.held_broadcasts
    await eventually(lambda: any(each.backlog.stored for each in held.detached.values()))
    monkeypatch.setattr(held_broadcasts, "RETURN_SECONDS", 0)
    await eventually(domain.is_redis_empty)
    assert router.switch.dropped == {DROP_GROUP_FULL: messages}


async def test_backlog_of_a_thread_that_leaves_its_group_is_counted(domain, router):
    messages = (await domain.fall_behind(router)).messages
    domain.process.threads["slow"].leave("viewers")
    domain.inbox.open.set()
    await eventually(lambda: router.switch.dropped == {DROP_GROUP_FULL: messages})


@pytest.mark.parametrize("has_sibling", [False, True])
async def test_broadcasts_that_are_missing_after_a_restart_are_counted(domain, router, has_sibling):
    domain.sibling = Inbox() if has_sibling else None
    messages = (await domain.fall_behind(router)).messages
    await router.stop()
    await domain.valkey.command("FLUSHALL")
    await router.start()
    await domain.wait_until_attached(router)
    await domain.broadcast(1)
    domain.inbox.open.set()
    assert await eventually(lambda: router.switch.dropped) == {DROP_DISCONNECTED: messages}
