"""A closing embedded node lets its callbacks finish, and acknowledges no sample that they will not get."""

import asyncio
from contextlib import suppress

import pytest

from forebay.client.conduit import ConduitNodeSettings, Node, SamplesLostError
from forebay.client.conduit import node as node_module
from forebay.common.ending import UNFINISHED
from forebay.protocols.conduit.wire.extras import Extra
from integration.conduit.service.waiting import numbered
from support.common.eventually import eventually

URI = "/edge/oven/set"


def device(*peers, close_timeout=60, **settings):
    return Node(ConduitNodeSettings("udp/127.0.0.1:0", peers=peers, close_timeout=close_timeout, **settings))


@pytest.mark.slow
@pytest.mark.parametrize("unknown", [Extra(0), Extra.LOSSES, Extra.LOSSES | Extra.DISCARDS], ids=["now", "0.9", "0.8"])
async def test_each_delivered_command_is_handled_in_one_of_the_runs(outside, monkeypatch, unknown):
    monkeypatch.setattr(node_module, "OFFERED", node_module.OFFERED & ~unknown)
    office, handled = await outside(), []

    async def obey(delivery):
        await asyncio.sleep(0.1)
        handled.extend(delivery.payloads)

    delivering = asyncio.create_task(office.publisher(URI).deliver(numbered(40)))
    for is_done in (lambda: handled, delivering.done):
        async with device(f"udp/127.0.0.1:{office.address[1]}", queue_samples=5) as node:
            node.subscribe(URI, obey)
            await eventually(is_done)
    assert list(dict.fromkeys(handled)) == numbered(40)


@pytest.mark.parametrize("has_succeeded", [True, False])
async def test_sender_learns_that_a_closing_device_has_not_taken_its_commands(outside, has_succeeded):
    office, handled = await outside(), []
    publisher = office.publisher(URI)
    is_leaving = asyncio.Event()

    async def obey(delivery):
        handled.extend(delivery.payloads)
        # After an error, the callback is cancelled instead.
        with suppress(asyncio.CancelledError):
            await (is_leaving if has_succeeded else asyncio.Event()).wait()
        await publisher.write(numbered(5))
        await asyncio.sleep(0.1)  # Time for a wrong acknowledgement.

    with suppress(RuntimeError):
        async with device(f"udp/127.0.0.1:{office.address[1]}") as node:
            node.subscribe(URI, obey)
            await publisher.deliver([b"calibrate"])
            await node.drained()
            await eventually(lambda: handled)
            is_leaving.set()
            if not has_succeeded:
                raise RuntimeError("the program's own error")
    with pytest.raises(SamplesLostError):
        await office.drained()
    assert (handled, publisher.lost_samples, publisher.unmatched) == ([b"calibrate"], 5, 0)


async def test_closing_device_holds_up_neither_the_sender_nor_another_subscriber(outside):
    office, handled = await outside(), []
    address = f"udp/127.0.0.1:{office.address[1]}"
    publisher, healthy = office.publisher(URI), await outside(address)
    subscription = healthy.subscribe(URI)
    await office.until(lambda: publisher.matched)
    commands = [b"x" * 1000] * 100  # More than a window holds.
    is_leaving, has_ended = asyncio.Event(), asyncio.Event()

    async def obey(delivery):
        handled.extend(delivery.payloads)
        await has_ended.wait()

    async def run_device():
        async with device(address, close_timeout=600) as node:
            node.subscribe(URI, obey)
            await eventually(lambda: handled)
            node.stop_intake()
            is_leaving.set()

    running = asyncio.create_task(run_device())
    written = 0
    try:
        async with asyncio.timeout(30):
            while not is_leaving.is_set():
                await publisher.write([b"probe"])
                written += 1
                await asyncio.sleep(0.01)
            assert await publisher.deliver(commands) == 1
            await office.drained()
        assert not running.done()
    finally:
        has_ended.set()
        await running
    assert subscription.unread == written + len(commands)


async def test_callback_gets_what_another_writes_while_the_node_closes():
    handled = []
    async with device() as node:
        node.subscribe("/second", lambda delivery: handled.extend(delivery.payloads))
        second = node.publisher("/second")
        node.subscribe("/first", lambda delivery: second.write(delivery.payloads))
        await node.publisher("/first").write([b"command"])
    assert handled == [b"command"]


async def test_callback_that_outlasts_the_timeout_is_cancelled_and_logged(caplog):
    async with device(close_timeout=0.05) as node:
        started = asyncio.Event()

        async def hang(_delivery):
            started.set()
            await asyncio.Event().wait()

        node.subscribe(URI, hang)
        await node.publisher(URI).write(numbered(3))
        await started.wait()
    assert UNFINISHED in caplog.text
    assert "messages=3" in caplog.text


@pytest.mark.parametrize("samples", [1, 5])
async def test_callback_finishes_all_samples_although_it_fails_and_its_queue_is_small(caplog, samples):
    async def obey(delivery):
        await asyncio.sleep(0.02)
        handled.extend(delivery.payloads)
        raise RuntimeError("out of order")

    handled = []
    async with device(queue_samples=2) as node:
        node.subscribe(URI, obey)
        publisher = node.publisher(URI)
        for sample in numbered(samples):
            await publisher.write([sample])
    assert handled == numbered(samples)
    assert "subscriber failed" in caplog.text
    assert UNFINISHED not in caplog.text


async def test_peer_gets_what_a_callback_writes_while_its_node_closes(outside):
    async def obey(_delivery):
        await is_leaving.wait()
        await asyncio.sleep(0.02)
        await results.write(samples)

    office, is_leaving = await outside(), asyncio.Event()
    subscription = office.subscribe("/results")
    samples = numbered(5)
    async with device(f"udp/127.0.0.1:{office.address[1]}") as node:
        node.subscribe(URI, obey)
        results = node.publisher("/results")
        await node.until(lambda: results.matched)
        await node.publisher(URI).write([b"command"])
        is_leaving.set()
    assert (subscription.unread, node.lost_samples) == (len(samples), 0)


async def test_error_cancels_the_callbacks_before_the_block_ends():
    async def hang(_delivery):
        try:
            started.set()
            await asyncio.Event().wait()
        finally:
            await asyncio.sleep(0.01)
            ended.set()

    started, ended = asyncio.Event(), asyncio.Event()
    with suppress(RuntimeError):
        async with device(close_timeout=600) as node:
            node.subscribe(URI, hang)
            await node.publisher(URI).write([b"command"])
            await started.wait()
            raise RuntimeError("the program's own error")
    assert ended.is_set()


async def test_cancelled_node_leaves_its_own_last_samples_in_their_subscription():
    with suppress(asyncio.CancelledError):
        async with device() as node:
            subscription, publisher = node.subscribe(URI), node.publisher(URI)
            for sample in numbered(5):
                await publisher.write([sample])
            raise asyncio.CancelledError
    assert [sample async for delivery in subscription for sample in delivery.payloads] == numbered(5)
