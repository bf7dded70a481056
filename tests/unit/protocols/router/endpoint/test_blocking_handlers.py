"""A handler that runs in an OS thread. Its process is inside a router, so it needs no connection."""

import asyncio
import math
import threading

import pytest

from forebay.client.router import DroppedError, QueueLimits
from forebay.common.clock import SystemClock
from forebay.protocols.router.endpoint import handlers
from forebay.router.gateway.embedded import EmbeddedProcess
from forebay.router.processes import ProcessTable
from support.common.eventually import eventually
from support.router.threads import Inbox
from unit.router.switches import make_switch

BODIES = [b"%d" % number for number in range(5)]


@pytest.fixture
def process():
    return EmbeddedProcess("shop", ProcessTable(make_switch()), (), SystemClock())


async def test_blocking_handler_gets_messages_and_events_and_finishes_its_queue(process):
    handled, inbox = [], Inbox()
    async with asyncio.timeout(30), process:
        thread = await process.thread("billing", lambda _, each: handled.append(each.body), on_event=inbox.on_event)
        thread.send("nobody", "charge")
        await inbox.wait_for_events(object)
        await thread.send_confirmed("billing", "charge", b"first")
        for body in BODIES:
            thread.send("billing", "charge", body)

    assert handled == [b"first", *BODIES]


async def test_stopped_blocking_handler_takes_no_further_message(process):
    def charge(thread, message):
        handled.append((message.body, threading.current_thread() is threading.main_thread()))
        thread.stop()

    handled = []
    async with asyncio.timeout(30), process:
        shop = await process.thread("shop")
        billing = await process.thread("billing", charge)
        first, second = (shop.send_confirmed("billing", "charge", body) for body in BODIES[:2])

        await asyncio.gather(first, billing.wait())

        with pytest.raises(DroppedError):
            await second
    assert handled == [(BODIES[0], False)]


async def test_on_event_can_stop_a_blocking_thread(process):
    async with asyncio.timeout(30), process:
        thread = await process.thread("billing", lambda *_: None, on_event=lambda thread, _: thread.stop())
        thread.send("nobody", "charge")

        await thread.wait()


@pytest.mark.parametrize("interruption", ["event", "pause"])
async def test_event_or_pause_comes_before_the_next_message(process, interruption, monkeypatch):
    def forward(thread, message):
        seen.append(len(full.queue))
        thread.send("full", "charge")

    seen = []
    monkeypatch.setattr(handlers, "TURN_SECONDS", math.inf)
    async with asyncio.timeout(30), process:
        full = await process.thread("full", Inbox(), queue=QueueLimits(high=1, low=1))
        shop = await process.thread("shop", forward, on_event=lambda *_: seen.append("event"))
        if interruption == "event":
            full.stop()
        else:
            full.gate.held = True  # Its queue stays full.
        shop.send("shop", "order")
        shop.send("shop", "order")
        await eventually(lambda: seen and not shop.turn and (shop.gate.held or not len(shop.queue)))

        assert seen[:3] == ([0, "event", 0] if interruption == "event" else [0])
        full.gate.held = False
        full.gate.wake()
