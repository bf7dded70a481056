"""A full queue or send window pauses a sender, which then resumes. `test_paused_senders.py` has the harder cases."""

import asyncio
from contextlib import suppress

import pytest

from forebay.client.router import Flag, FlowSettings, OutboxSettings, QueueLimits, SendBufferFullError
from support.router.threads import Inbox
from support.router.virtual import scenario, settle

SMALL = QueueLimits(high=4, low=2)
either_place = pytest.mark.parametrize("is_local", [True, False], ids=["local", "remote"])


async def fill(domain, handler, *, is_local, **settings):
    """Return a sender that has filled the queue of a recipient, with its waiting `drain`."""
    process = await domain.process("shop", **settings)
    shop = await process.thread("shop")
    billing = await (process if is_local else domain).thread("billing", handler, queue=SMALL)
    for _ in range(6):
        shop.send("billing", "charge")
    await settle()
    draining = asyncio.create_task(shop.drain())
    await settle()
    assert not draining.done()
    return shop, billing, draining


def alarm_names(domain):
    return [alarm.name for alarm in domain.routers[0].node.switch.alarms.raised()]


@either_place
@pytest.mark.parametrize("seconds", [0, 4], ids=["before it asks", "after it has asked"])
@scenario()
async def test_sender_resumes_as_soon_as_the_queue_is_short(domain, is_local, seconds):
    inbox = Inbox(stalled=True)
    _, _, draining = await fill(domain, inbox, is_local=is_local)
    await asyncio.sleep(seconds)
    assert not draining.done()

    inbox.open.set()

    await asyncio.wait_for(draining, 0.05)
    assert len(inbox.messages) == 6


@either_place
@scenario()
async def test_sender_resumes_as_soon_as_the_recipient_has_ended(domain, is_local):
    inbox = Inbox(stalled=True)
    _, billing, draining = await fill(domain, inbox, is_local=is_local)

    billing.stop()
    inbox.open.set()

    await asyncio.wait_for(draining, 0.05)


@either_place
@scenario()
async def test_sender_resumes_while_a_stopped_recipient_completes_its_message(domain, is_local):
    _, billing, draining = await fill(domain, Inbox(stalled=True), is_local=is_local)

    billing.stop()

    await asyncio.wait_for(draining, 5)


@scenario()
async def test_drain_returns_when_its_own_thread_ends(domain):
    shop, _, draining = await fill(domain, Inbox(stalled=True), is_local=True)

    shop.stop()

    await asyncio.wait_for(draining, 0.05)


@either_place
@scenario()
async def test_stalled_recipient_lets_one_message_pass_and_has_an_alarm_until_it_works(domain, is_local):
    inbox = Inbox(stalled=True)
    shop, _, draining = await fill(domain, inbox, is_local=is_local, flow=FlowSettings(block_limit=2))

    await draining
    shop.send("billing", "charge")
    draining = asyncio.create_task(shop.drain())
    await settle()

    assert (draining.done(), alarm_names(domain)) == (False, ["skal-recipient-stalled"])
    inbox.open.set()
    await settle()
    assert (draining.done(), alarm_names(domain)) == (True, [])


@pytest.mark.slow
@either_place
@scenario()
async def test_recipient_that_is_stalled_for_hours_still_gets_one_message_in_each_interval(domain, is_local):
    shop, billing, draining = await fill(domain, Inbox(stalled=True), is_local=is_local)
    billing.turn.started -= 24 * 3600
    await draining
    queued = len(billing.queue)

    with suppress(TimeoutError):
        async with asyncio.timeout(3.5 * FlowSettings().block_limit):
            for _ in range(100):
                shop.send("billing", "charge")
                await shop.drain()

    assert (len(billing.queue) - queued, alarm_names(domain)) == (4, ["skal-recipient-stalled"])


@scenario()
async def test_slow_handler_counts_as_stalled_only_after_its_limit(domain):
    flow = FlowSettings(block_limit=2, handler_limit=10)
    _, _, draining = await fill(domain, Inbox(stalled=True), is_local=True, flow=flow)

    await asyncio.sleep(9)
    assert (draining.done(), alarm_names(domain)) == (False, [])
    await asyncio.sleep(8)
    assert (draining.done(), alarm_names(domain)) == (True, ["skal-recipient-stalled"])


@pytest.mark.parametrize("balanced", [False, True])
@scenario()
async def test_full_window_pauses_the_sender_and_limits_its_memory(domain, balanced):
    async def hold(thread, message):
        await may_finish.wait()
        thread.ack(message)

    may_finish = asyncio.Event()
    process = await domain.process("shop", outbox=OutboxSettings(window_bytes=1000), max_bytes=3000)
    shop = await process.thread("shop")
    (await domain.thread("billing", hold, manual_ack=True)).join("billing")
    await settle()

    for _ in range(4):
        shop.send("billing", "charge", bytes(800), balanced=balanced)
    with pytest.raises(SendBufferFullError):
        shop.send("billing", "charge", bytes(800), balanced=balanced)
    draining = asyncio.create_task(shop.drain())
    await settle()
    assert not draining.done()
    may_finish.set()

    await asyncio.wait_for(draining, 0.2)


@scenario()
async def test_paused_handler_takes_no_message_and_a_thread_never_pauses_itself(domain):
    async def forward(thread, message):
        thread.send("billing", "charge")

    inbox = Inbox(stalled=True)
    process = await domain.process("shop")
    billing = await process.thread("billing", inbox, queue=SMALL)
    shop = await process.thread("shop", forward, queue=SMALL)

    for _ in range(10):
        shop.send("shop", "order")
    await settle()
    assert len(billing.queue) + 1 == SMALL.high
    inbox.open.set()
    await settle()

    assert (len(inbox.messages), alarm_names(domain)) == (10, [])


@either_place
@scenario()
async def test_events_and_urgent_messages_go_first(domain, is_local):
    async def note(thread, message):
        seen.append(message.name)
        if message.name == "first":
            thread.send("nobody", "note")
            await asyncio.sleep(0.004)

    seen = []
    process = await domain.process("shop")
    shop = await process.thread("shop")
    await (process if is_local else domain).thread("billing", note, on_event=lambda *_: seen.append("event"))

    shop.send("billing", "first")
    shop.send("billing", "second")
    shop.send("billing", "urgent", flags=Flag.URGENT)
    await settle()

    assert seen == ["urgent", "first", "event", "second"]


@scenario()
async def test_sender_that_missed_its_signal_to_resume_asks_again(domain):
    inbox = Inbox(stalled=True)
    _, billing, draining = await fill(domain, inbox, is_local=False)

    billing.gate.waiters.clear()
    inbox.open.set()

    await asyncio.wait_for(draining, 5)


@scenario()
async def test_crash_of_a_recipient_reopens_the_window(domain):
    process = await domain.process("shop", outbox=OutboxSettings(window_bytes=1000))
    shop = await process.thread("shop")
    victim = await domain.connect("billing").__aenter__()
    await victim.thread("billing", Inbox(), manual_ack=True)
    shop.send("billing", "charge", bytes(2000))
    draining = asyncio.create_task(shop.drain())
    await settle()
    assert not draining.done()

    await victim.__aexit__(ValueError, ValueError(), None)

    await asyncio.wait_for(draining, 0.1)
