"""A caller's mistake ends no thread."""

import asyncio
import logging

import pytest

from forebay.cli.errors import IncompleteError
from forebay.cli.options import Output
from forebay.cli.router.send import SendOptions, send_message
from forebay.client.router import Dropped, DroppedError, Flag, OutcomeUnknownError, Process, ProcessSettings
from forebay.common.errors import ArgumentError
from support.common.eventually import eventually
from support.router.threads import Inbox

pytestmark = pytest.mark.slow


def double_blocking(thread, message):
    thread.reply(message, "doubled", b"%d" % (2 * int(message.body)))


async def double(thread, message):
    double_blocking(thread, message)


@pytest.mark.parametrize("handler", [double, double_blocking])
@pytest.mark.parametrize("is_local", [False, True])
async def test_exception_fails_only_its_message_and_is_logged_once(router, attach, caplog, handler, is_local):
    one, events = await attach("one"), Inbox()
    bob = await (one if is_local else await attach("two")).thread("bob", handler)
    alice = await one.thread("alice", on_event=events.on_event)
    bob.join("pool")
    await eventually(router.switch.groups.here)
    reason = r"skal-drop-rejected: the handler of bob@local raised ValueError$"
    for recipient in ("bob", "pool"):
        for call in (alice.request, alice.send_confirmed):
            with pytest.raises(DroppedError, match=reason):
                await call(recipient, "double", b"bad", balanced=recipient == "pool")
    alice.multicast("pool", "double", b"bad")
    marker = alice.send("bob", "double", b"bad")
    [dropped] = await events.wait_for_events(Dropped)
    assert (dropped.name, dropped.original_marker) == ("skal-drop-rejected", marker)
    assert (await alice.request("pool", "double", b"21", balanced=True)).body == b"42"
    assert router.switch.alarms.raised() == []
    [record] = [each for each in caplog.records if each.levelno == logging.ERROR]
    assert record.exc_info[0] is ValueError


@pytest.mark.parametrize("handler", [double, double_blocking])
async def test_reply_that_nobody_awaits_does_not_end_a_thread(attach, handler):
    await (await attach("two")).thread("bob", handler)
    alice = await (await attach("one")).thread("alice")
    await alice.send_confirmed("bob", "double", b"1")
    assert (await alice.request("bob", "double", b"21")).body == b"42"
    assert len(alice.queue) == 0


async def test_handler_can_tell_a_request_from_a_message(attach):
    async def answer(thread, message):
        if Flag.REQUEST in message.flags:
            thread.reply(message, "answer")
        else:
            thread.send(message.sender, "note")

    inbox = Inbox()
    await (await attach("two")).thread("bob", answer)
    alice = await (await attach("one")).thread("alice", inbox)
    alice.send("bob", "ask")
    assert (await alice.request("bob", "ask")).name == "answer"
    assert [each.name for each in await inbox.wait_for_messages(1)] == ["note"]


@pytest.mark.parametrize("on_error", ["stop", "reject"])
async def test_handler_continues_after_an_unawaited_reply(attach, on_error):
    done = []

    async def accept(thread, message):
        thread.reply(message, "accepted")
        done.append(message)

    await (await attach("two")).thread("bob", accept, on_error=on_error)
    alice = await (await attach("one")).thread("alice")
    for _ in range(2):
        await alice.send_confirmed("bob", "job")
    assert len(done) == 2


def reply_with_a_bad_field(thread, message):
    thread.reply(message, "answer", fields={"value": None})


async def await_a_cancelled_task(thread, message):
    task = asyncio.create_task(asyncio.sleep(60))
    task.cancel()
    await task


async def raise_invalid_text(thread, message):
    raise ValueError("\udc80")


async def fail_in_a_task_group(thread, message):
    async with asyncio.TaskGroup() as group:
        group.create_task(double(thread, message))


@pytest.mark.parametrize(
    "handler", [reply_with_a_bad_field, await_a_cancelled_task, raise_invalid_text, fail_in_a_task_group]
)
async def test_unusual_errors_are_rejected_too(attach, handler):
    # A parallel run cannot report a test whose captured log has invalid text.
    logging.disable(logging.ERROR)
    await (await attach("two")).thread("bob", handler)
    alice = await (await attach("one")).thread("alice")
    for _ in range(2):
        with pytest.raises(DroppedError, match="skal-drop-rejected"):
            await alice.request("bob", "ask")


async def test_process_that_closes_cancels_a_running_handler(router, attach):
    async def hang(thread, message):
        await asyncio.Event().wait()

    alice = await (await attach("one")).thread("alice")
    async with Process.connect(router.address, "two", settings=ProcessSettings(shutdown_timeout=0.1)) as process:
        bob = await process.thread("bob", hang)
        request = asyncio.create_task(alice.request("bob", "ask"))
        await eventually(lambda: bob.turn)
    with pytest.raises(OutcomeUnknownError):
        await request


@pytest.mark.parametrize("is_local", [False, True])
@pytest.mark.parametrize("recipient", ["bob", "pool"])
async def test_reply_that_precedes_an_exception_is_the_outcome_of_its_request(router, attach, is_local, recipient):
    async def handle(thread, message):
        thread.reply(message, "answer")
        raise ValueError(message.name)

    one, events = await attach("one"), Inbox()
    bob = await (one if is_local else await attach("two")).thread("bob", handle)
    alice = await one.thread("alice", on_event=events.on_event)
    bob.join("pool")
    await eventually(router.switch.groups.here)
    assert (await alice.request(recipient, "ask", balanced=recipient == "pool")).name == "answer"
    marker = alice.send("bob", "tell")
    assert [each.original_marker for each in await events.wait_for_events(Dropped)] == [marker]


async def test_exception_after_a_manual_acknowledgement_does_not_reject_the_message(attach):
    async def handle(thread, message):
        if message.name == "acknowledged":
            thread.ack(message)
        raise ValueError(message.name)

    events = Inbox()
    await (await attach("two")).thread("bob", handle, manual_ack=True)
    alice = await (await attach("one")).thread("alice", on_event=events.on_event)
    alice.send("bob", "acknowledged")
    marker = alice.send("bob", "open")
    assert [each.original_marker for each in await events.wait_for_events(Dropped)] == [marker]


@pytest.mark.parametrize(
    ("recipient", "reply", "handled"), [("nobody", None, None), ("bob", 0.1, None), ("bob", None, 0.1)]
)
async def test_send_command_that_fails_is_not_reported_as_a_crash(router, attach, recipient, reply, handled):
    await (await attach()).thread("bob", Inbox(stalled=True))
    options = SendOptions(
        recipient, "m", "", [], group=False, urgent=False, ttl=4, reply=reply, sender="", handled=handled
    )
    with pytest.raises(IncompleteError):
        await send_message(options, router.address, None, Output.TABLE)
    await eventually(lambda: len(list(router.node.processes)) == 1)
    assert router.switch.alarms.raised() == []


async def test_unknown_on_error_is_refused(attach):
    with pytest.raises(ArgumentError, match="on_error is 'ignore': use 'reject' or 'stop'"):
        await (await attach()).thread("bob", double, on_error="ignore")
