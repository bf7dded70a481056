"""Nothing waits for an event that can no longer come."""

import asyncio
from contextlib import suppress
from dataclasses import replace

import pytest

from forebay.client.router import Crashed, Flag, OutcomeUnknownError, Process
from support.common.eventually import eventually
from support.router.routers import NO_GRACE
from support.router.threads import Inbox


class CrashError(Exception):
    """Ends a process without a goodbye."""


@pytest.mark.parametrize("broadcast", [True, False])
async def test_sender_resumes_after_a_burst_that_needs_no_receipts(attach, broadcast):
    alice = await (await attach()).thread("alice")
    send = alice.multicast if broadcast else alice.send
    for _ in range(20):
        send("nobody", "frame", bytes(500_000), flags=Flag.DROP_OK)
    assert alice.gate.held
    await asyncio.wait_for(alice.drain(), 60)


@pytest.mark.parametrize("balanced", [False, True])
async def test_request_fails_when_the_process_that_has_received_it_crashes(router, attach, balanced):
    process = await attach()
    alice = await process.thread("alice")
    inbox = Inbox()
    with suppress(CrashError):
        async with Process.connect(router.address, "two") as two:
            (await two.thread("bob", inbox)).join("bob")
            await eventually(router.switch.groups.here)
            request = asyncio.create_task(alice.request("bob", "m", timeout=60, balanced=balanced))
            await inbox.wait_for_messages(1)
            await process.flush()
            raise CrashError
    with pytest.raises(OutcomeUnknownError, match="has crashed"):
        await request


async def fail(thread, message):
    raise CrashError


def fail_blocking(thread, message):
    raise CrashError


@pytest.mark.parametrize("handler", [fail, fail_blocking])
@pytest.mark.parametrize("is_local", [False, True])
async def test_request_fails_when_its_handler_raises(attach, handler, is_local):
    one = await attach("one")
    await (one if is_local else await attach("two")).thread("bob", handler)
    with pytest.raises(OutcomeUnknownError):
        await (await one.thread("alice")).request("bob", "m", timeout=60)


async def test_idle_member_that_has_crashed_is_given_no_more_work(router, attach):
    router.switch.configure(replace(NO_GRACE, grace=600))
    events = Inbox()
    alice = await (await attach("one")).thread("alice", on_event=events.on_event)
    with suppress(CrashError):
        async with Process.connect(router.address, "two") as two:
            (await two.thread("bob", Inbox())).join("workers")
            await eventually(router.switch.groups.here)
            await alice.send_confirmed("workers", "job", balanced=True)
            raise CrashError
    await events.wait_for_events(Crashed)
    (await (await attach("three")).thread("carol", Inbox())).join("workers")
    await eventually(router.switch.groups.here)
    await asyncio.wait_for(alice.send_confirmed("workers", "job", balanced=True), 60)
