"""Nothing waits for an event that can no longer come."""

import asyncio
from dataclasses import replace

import pytest

from forebay.client.router import Crashed, Flag, OutcomeUnknownError
from support.common.eventually import eventually
from support.router.routers import NO_GRACE
from support.router.threads import Inbox

pytestmark = pytest.mark.slow


def crash(router, process):
    """Have the router lose a process, which then cannot return."""
    (attachment,) = [each for each in router.node.processes if each.process == process.name]
    router.switch.configure(replace(router.switch.settings, max_processes=0))
    attachment.lost("link closed")


@pytest.mark.parametrize("broadcast", [True, False])
async def test_sender_resumes_after_a_burst_that_needs_no_receipts(attach, broadcast):
    alice = await (await attach()).thread("alice")
    send = alice.multicast if broadcast else alice.send
    for _ in range(20):
        send("nobody", "frame", bytes(500_000), flags=Flag.DROP_OK)
    assert alice.gate.held
    await asyncio.wait_for(alice.drain(), 60)


@pytest.mark.parametrize("method", ["multicast", "send_confirmed"])
async def test_drain_yields_after_every_multicast(attach, method):
    """Nothing pauses the sender, so a batch could overflow a small queue whose handler keeps up."""
    alice = await (await attach()).thread("alice")
    turns = []
    for number in range(100):
        getattr(alice, method)("viewers", "frame", flags=Flag.MULTICAST)
        asyncio.get_running_loop().call_soon(turns.append, number)
        await alice.drain()
        assert turns[-1] == number


@pytest.mark.parametrize("method", ["send", "send_confirmed"])
async def test_drain_lets_a_handler_in_the_same_process_keep_up(attach, method):
    async def count(thread, message):
        handled.append(message.body)

    handled = []
    process = await attach()
    await process.thread("bob", count)
    alice = await process.thread("alice")
    for number in range(1, 201):
        getattr(alice, method)("bob", "row")
        await alice.drain()
        assert len(handled) == number


@pytest.mark.parametrize("balanced", [False, True])
async def test_request_fails_when_the_process_that_has_received_it_crashes(router, attach, balanced):
    process = await attach()
    alice = await process.thread("alice")
    inbox = Inbox()
    two = await attach("two")
    (await two.thread("bob", inbox)).join("bob")
    await eventually(router.switch.groups.here)
    request = asyncio.create_task(alice.request("bob", "m", timeout=30, balanced=balanced))
    await inbox.wait_for_messages(1)
    await process.flush()
    crash(router, two)
    with pytest.raises(OutcomeUnknownError, match="has crashed"):
        await request


async def fail(thread, message):
    raise ValueError("a bug")


def fail_blocking(thread, message):
    raise ValueError("a bug")


@pytest.mark.parametrize("handler", [fail, fail_blocking])
@pytest.mark.parametrize("is_local", [False, True])
async def test_request_fails_when_its_handler_raises(attach, handler, is_local):
    one = await attach("one")
    await (one if is_local else await attach("two")).thread("bob", handler, on_error="stop")
    with pytest.raises(OutcomeUnknownError):
        await (await one.thread("alice")).request("bob", "m", timeout=60)


async def test_idle_member_that_has_crashed_is_given_no_more_work(router, attach):
    router.switch.configure(replace(NO_GRACE, grace=600))
    events = Inbox()
    alice = await (await attach("one")).thread("alice", on_event=events.on_event)
    two = await attach("two")
    carol = await (await attach("three")).thread("carol", Inbox())
    (await two.thread("bob", Inbox())).join("workers")
    await eventually(router.switch.groups.here)
    await alice.send_confirmed("workers", "job", balanced=True)
    crash(router, two)
    await events.wait_for_events(Crashed)
    carol.join("workers")
    await eventually(router.switch.groups.here)
    await asyncio.wait_for(alice.send_confirmed("workers", "job", balanced=True), 60)
