"""A Router and a ConduitNode share a Spill, and one member of a group hangs."""

import asyncio
from contextlib import AsyncExitStack

import pytest

from forebay.client.router import Process, ProcessSettings, QueueLimits
from support.common.eventually import eventually
from support.conduit.server import ConduitServer
from support.peers.valkey import run_small_valkey
from support.router.server import RouterServer
from support.router.threads import Inbox

pytestmark = pytest.mark.slow

PROCESS = ProcessSettings(shutdown_timeout=0.1)


async def test_stuck_group_member_leaves_room_for_a_subscription_and_is_named(tmp_path):
    async with AsyncExitStack() as stack:
        enter = stack.enter_async_context
        valkey = await enter(run_small_valkey("32mb"))
        router = RouterServer(tmp_path / "router", "chat", valkey.url)
        node = ConduitServer(tmp_path / "node", "gateway", valkey.url)
        for server in (router, node):
            stack.push_async_callback(server.close)
            await server.start()
        client = await enter(node.client())
        await client.create_subscription("billing", "/meters/**")
        publisher = await (await enter(client.attach("meter"))).publisher("/meters/one")
        await eventually(lambda: router.service._spill.spill._share.is_shared)

        screen, newsroom = [await enter(Process.connect(router.address, name, settings=PROCESS)) for name in "ab"]
        (await screen.thread("viewer", Inbox(stalled=True), queue=QueueLimits(group_messages=4))).join("screens")
        camera = await newsroom.thread("camera")
        async with asyncio.timeout(120):
            while not (problems := await router.degradations()):
                for _ in range(5):
                    camera.multicast("screens", "frame", bytes(100_000))
                await camera.drain()
            assert "keeps its last 4 MiB for small backlogs" in problems[0].message
            for _ in range(20):
                await publisher.deliver([bytes(50_000)], durable=True)

        assert not await node.degradations()
        viewer, billing = [(await server.status()).spill_backlogs[0] for server in (router, node)]
        assert (viewer.name.partition("@")[0], billing.name) == ("thread viewer", "subscription billing")
        assert viewer.memory_bytes > 16 << 20
        assert billing.memory_bytes == pytest.approx(1_000_000, rel=0.1)
        assert (await router.status()).packable_bytes > 8 << 20
        assert (await node.status()).spill_usage.subscription_bytes > 0
