"""Load-balanced groups: one member gets each message."""

import asyncio
from contextlib import AsyncExitStack

import pytest

from forebay.client.router import (
    Dropped,
    DroppedError,
    FlowSettings,
    OutboxSettings,
    OutcomeUnknownError,
    Process,
    ProcessSettings,
)
from support.common.eventually import eventually
from support.router.balanced_groups import add_member, submit
from support.router.domains import router_network
from support.router.threads import Inbox

pytestmark = pytest.mark.slow


def numbers(*inboxes):
    return sorted(int(body) for inbox in inboxes for body in inbox.bodies)


@pytest.fixture
async def alice(attach):
    return await (await attach("one")).thread("alice")


async def test_members_at_several_routers_share_the_messages_from_another_domain():
    inboxes = [Inbox(stalled=True) for _ in range(3)]
    async with router_network({"east": 1, "west": 2}, [("east-0", "west-0")]) as network, AsyncExitStack() as stack:
        for number, router in enumerate(["west-0", "west-1", "west-1"]):
            process = await stack.enter_async_context(Process.connect(network.address(router), f"p{number}"))
            await add_member(network[router], process, f"w{number}", inboxes[number])
        await network.reaches("east-0", "west")
        await network.reaches("west-1", "east")
        await network.knows("west-0", "w1", "w2")
        east = await stack.enter_async_context(Process.connect(network.address("east-0"), "east"))
        receipts = submit(await east.thread("alice"), 300, "workers@west")
        await eventually(lambda: east.outboxes.to({"w0@west"}) and len(east.outboxes.to({"w1@west", "w2@west"})) == 2)
        for inbox in inboxes:
            inbox.open.set()
        await asyncio.gather(*receipts)
    assert numbers(*inboxes) == list(range(300))
    assert all(inbox.messages for inbox in inboxes)


async def test_stalled_group_member_delays_only_one_message(router, attach, alice):
    two, stuck, quick = await attach("two"), Inbox(stalled=True), Inbox()
    await add_member(router, two, "stuck", stuck)
    await add_member(router, two, "quick", quick)
    receipts = submit(alice, 200)
    await quick.wait_for_messages(199)
    stuck.open.set()
    await asyncio.gather(*receipts)
    assert numbers(stuck, quick) == list(range(200))


@pytest.mark.parametrize("departure", ["ends", "leaves"])
async def test_messages_for_a_departing_member_are_handled_once_by_another(router, attach, alice, departure):
    two, first, second = await attach("two"), [], Inbox()

    async def handler(thread, message):
        first.append(int(message.body))
        if len(first) == 20:
            await add_member(router, two, "second", second)
            thread.stop() if departure == "ends" else thread.leave("workers")

    await add_member(router, two, "first", handler)
    await asyncio.gather(*submit(alice, 200))
    assert sorted(first + numbers(second)) == list(range(200))
    assert len(first) <= 40


async def test_a_message_that_crashes_a_member_is_not_given_to_another(router, attach, alice):
    async def crash(thread, message):
        await add_member(router, two, "second", second)
        raise RuntimeError

    two, second = await attach("two"), Inbox()
    await add_member(router, two, "first", crash, on_error="stop")
    outcomes = await asyncio.gather(*submit(alice, 3), return_exceptions=True)
    assert list(map(type, outcomes)) == [OutcomeUnknownError, type(None), type(None)]
    assert numbers(second) == [1, 2]


async def test_a_request_is_answered_by_a_member_whose_filter_accepts_it(router, attach, alice):
    async def answer(thread, message):
        thread.reply(message, "answer")

    two = await attach("two")
    for name in ("resize", "crop"):
        await add_member(router, two, name, answer, pattern=name)
    for name in ("resize", "crop") * 2:
        assert (await alice.request("workers", name, balanced=True)).sender == f"{name}@local"


async def test_messages_to_an_empty_group_are_reported_and_counted(router, attach):
    inbox = Inbox()
    alice = await (await attach("one")).thread("alice", on_event=inbox.on_event)
    markers = [alice.send("workers", "job", balanced=True) for _ in range(3)]
    events = await inbox.wait_for_events(Dropped, 3)
    assert [(event.name, event.original_marker) for event in events] == [("skal-drop-no-members", m) for m in markers]
    await eventually(lambda: router.switch.dropped == {"skal-drop-no-members": 3})
    with pytest.raises(DroppedError, match="no route to domain north"):
        await alice.request("workers@north", "job", balanced=True)


async def test_a_message_that_no_filter_accepts_is_dropped_after_the_block_limit(router, attach):
    await add_member(router, await attach("two"), "bob", Inbox(), pattern="other")
    alice = await (await attach("one", ProcessSettings(flow=FlowSettings(block_limit=0.1)))).thread("alice")
    with pytest.raises(DroppedError, match="no member of workers@local has accepted"):
        await alice.send_confirmed("workers", "job", balanced=True)


async def test_a_backlog_pauses_the_sender(router, attach):
    stalled = Inbox(stalled=True)
    await add_member(router, await attach("two"), "bob", stalled)
    alice = await (await attach("one", ProcessSettings(outbox=OutboxSettings(window_messages=8)))).thread("alice")
    receipts = submit(alice, 20)
    assert alice.gate.held
    stalled.open.set()
    await alice.drain()
    await asyncio.gather(*receipts)


async def test_the_time_without_a_router_does_not_count_towards_the_block_limit(router, attach, monkeypatch):
    one, inbox = await attach("one"), Inbox()
    await add_member(router, await attach("two"), "bob", inbox)
    alice = await one.thread("alice")
    one._stream.cut()
    receipts = submit(alice, 1)
    monotonic = one.clock.monotonic
    monkeypatch.setattr(one.clock, "monotonic", lambda: monotonic() + 2 * one.settings.flow.block_limit)
    await asyncio.gather(*receipts)
    assert numbers(inbox) == [0]
