"""A client of a mirrored Store serves one event loop after another, even if the first leaves its tasks behind."""

import asyncio
from contextlib import AsyncExitStack
from functools import partial

import pytest

from forebay.client import Store
from forebay.client.store import primary_discovery
from integration.client.scripted_pods import ScriptedPod
from integration.client.scripted_store import serving
from support.common.eventually import eventually
from support.common.processes import Forked


def use_two_loops(address, is_first_closed, second_body):
    """Run in a process of its own, which takes the abandoned tasks with it."""

    async def last_task():
        if second_body:
            await store.publish("jobs", second_body)
        await store.close()

    primary_discovery.CONNECT_SECONDS = 60
    store, first = Store.connect(address), asyncio.new_event_loop()
    first.run_until_complete(store.publish("jobs", b"first"))
    if is_first_closed:
        first.close()
    asyncio.new_event_loop().run_until_complete(last_task())


@pytest.mark.quick("False--mirror")
@pytest.mark.parametrize("entry", ["primary", "mirror"])
@pytest.mark.parametrize(("is_first_closed", "second_body"), [(True, b"second"), (False, b"")])
async def test_client_publishes_and_closes_on_its_second_loop(tmp_path, entry, is_first_closed, second_body):
    primary = ScriptedPod("main-0")
    pods = {"primary": primary, "mirror": ScriptedPod("main-1", primary)}
    async with AsyncExitStack() as stack:
        for pod in pods.values():
            pod.address = f"127.0.0.1:{await stack.enter_async_context(serving(pod))}"
        main = partial(use_two_loops, pods[entry].address, is_first_closed, second_body)
        process = await asyncio.to_thread(Forked, main, tmp_path / "log")
        stack.callback(process.kill)
        assert await asyncio.to_thread(process.wait, 60) == 0, process.tail()
        if entry == "mirror" and second_body:  # Only a watch on the second loop would notice a failover.
            await eventually(lambda: pods["mirror"].closed_watches == 2)
    assert b"".join(primary.stored) == b"first" + second_body
