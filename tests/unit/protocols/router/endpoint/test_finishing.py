"""The threads of a process whose block is left finish their work together. Time is virtual."""

import asyncio

import pytest

from forebay.client.router import Crashed, Dropped, DroppedError, OutcomeUnknown, ProcessSettings, QueueLimits
from forebay.runtime.ending import UNFINISHED
from support.router.threads import Inbox
from support.router.virtual import now, scenario, settle

TIMEOUT = ProcessSettings().shutdown_timeout
BODIES = [b"%d" % number for number in range(10)]


def passing_to(recipient):
    async def pass_on(thread, message):
        await asyncio.sleep(0.05)
        thread.send(recipient, "record", message.body)
        thread.ack(message)

    return pass_on


async def outcomes_of(futures):
    return [type(each) if each else None for each in await asyncio.gather(*futures, return_exceptions=True)]


@pytest.mark.parametrize("delay", [None, 0, 2], ids=["ordinary", "manual_ack", "late manual_ack"])
@scenario()
async def test_pipeline_archives_every_message_that_it_confirms(domain, delay, caplog):
    def store(thread, message):
        archived.append(message.body)
        thread.ack(message)

    async def archive(thread, message):
        if delay:
            asyncio.get_running_loop().call_later(delay, store, thread, message)
        else:
            store(thread, message)

    archived = []
    producer = await domain.thread("producer")
    async with domain.connect("stage") as stage:
        await stage.thread("archive", archive, manual_ack=delay is not None)
        await stage.thread("parse", passing_to("archive"))
        receipts = [producer.send_confirmed("parse", "line", body) for body in BODIES]
        await settle()
        left_at = now()

    assert archived == BODIES
    assert now() - left_at < 3
    await asyncio.gather(*receipts)
    assert UNFINISHED not in caplog.text


@scenario()
async def test_manual_ack_thread_returns_what_other_processes_still_hold_and_finishes_the_rest(domain):
    archive = Inbox()
    producer = await domain.thread("producer")
    async with domain.connect("stage") as stage:
        await stage.thread("archive", archive)
        parse = await stage.thread("parse", passing_to("archive"), manual_ack=True)
        parse.join("news")
        await settle()
        receipts = [producer.send_confirmed("parse", "line", body) for body in BODIES[:3]]
        await asyncio.sleep(0.01)
        producer.multicast("news", "line", b"broadcast")
        await asyncio.sleep(0.01)
        parse.send("parse", "line", b"local")

    assert archive.bodies == [BODIES[0], b"broadcast", b"local"]
    assert await outcomes_of(receipts) == [None, DroppedError, DroppedError]


@pytest.mark.parametrize(("is_queued", "seconds"), [(False, 0), (True, TIMEOUT)])
@scenario()
async def test_end_awaits_a_missing_ack_only_for_a_message_that_was_still_queued(domain, is_queued, seconds):
    inbox = Inbox()
    async with domain.connect("stage") as stage:
        await stage.thread("archive", Inbox(), manual_ack=True)
        parse = await stage.thread("parse", on_event=inbox.on_event)
        parse.send("archive", "record")
        if not is_queued:
            await settle()
        left_at = now()

    assert now() - left_at == pytest.approx(seconds, abs=0.1)
    assert list(map(type, inbox.events)) == [OutcomeUnknown]


@scenario()
async def test_handler_can_use_a_send_only_thread_until_all_queues_are_finished(domain):
    async def forward(thread, message):
        await asyncio.sleep(0.05)
        await output.send_confirmed("sink", "record", message.body)

    sink = Inbox()
    await domain.thread("sink", sink)
    async with domain.connect("stage") as stage:
        output = await stage.thread("output")
        await stage.thread("parse", forward)
        for body in BODIES:
            output.send("parse", "line", body)

    assert sink.bodies == BODIES


@scenario()
async def test_send_only_thread_releases_the_handlers_that_wait_for_it(domain):
    async def confirm(thread, message):
        with pytest.raises(DroppedError):
            await thread.send_confirmed("deaf", "note")
        await thread.drain()
        finished.append(message.body)

    finished = []
    async with domain.connect("stage") as stage:
        await stage.thread("deaf", queue=QueueLimits(high=1, low=1))
        thread = await stage.thread("confirm", confirm)
        for body in BODIES:
            thread.send("confirm", "line", body)
        await asyncio.sleep(4)
        left_at = now()

    assert finished == BODIES
    assert now() - left_at < 0.1


@pytest.mark.parametrize("is_async", [False, True])
@scenario()
async def test_threads_that_resend_dropped_messages_finish_their_queues_and_end_promptly(domain, is_async):
    def resend(thread, event):
        events.append(event)
        assert len(events) < 100
        thread.send(event.recipient, "ball")

    async def resend_later(thread, event):
        await asyncio.sleep(0.001)
        resend(thread, event)

    async def bounce(thread, message):
        await asyncio.sleep(0.01)
        handled.append(message.body)
        thread.send("pong" if thread.name == "ping" else "ping", "ball")

    events, handled = [], []
    async with domain.connect("game") as process:
        on_event = resend_later if is_async else resend
        ping = await process.thread("ping", bounce, on_event=on_event)
        await process.thread("pong", bounce, on_event=on_event)
        for body in BODIES:
            ping.send("ping", "ball", body)
        left_at = now()

    assert [body for body in handled if body] == BODIES
    assert now() - left_at < 1
    # Each ball is reported once while the thread can send it again, and once in the last report.
    assert list(map(type, events)) == [Dropped] * 2 * len(BODIES)


@scenario()
async def test_finishing_thread_can_send_a_dropped_message_elsewhere(domain):
    async def redirect(thread, event):
        await asyncio.sleep(0.1)
        thread.send("spare", "job")

    async def work(thread, message):
        for _ in range(2):
            thread.send("nobody", "job")
            await asyncio.sleep(0.01)
        thread.send("nobody", "job")  # Its failure arrives while `redirect` runs.

    spare = Inbox()
    await domain.thread("spare", spare)
    async with domain.connect("shop") as process:
        shop = await process.thread("shop", work, on_event=redirect)
        shop.send("shop", "order")

    assert len(spare.messages) == 3


@scenario()
async def test_resending_to_a_stopped_thread_lets_other_tasks_run(domain):
    def resend(thread, event):
        events.append(event)
        assert len(events) < 100
        thread.send("slow", "job")

    events = []
    async with domain.connect("shop", shutdown_timeout=0) as process:
        slow = await process.thread("slow", Inbox(stalled=True))
        shop = await process.thread("shop", on_event=resend)
        shop.send("slow", "job")
        await settle()
        slow.stop()
        shop.send("slow", "job")
        for _ in range(5):
            await asyncio.sleep(0)
        shop.stop()
        await shop.wait()

    assert 2 <= len(events) <= 5


@pytest.mark.parametrize("remedy", ["stop the thread first", "flush after the block"])
@scenario()
async def test_handler_that_collects_a_batch_loses_nothing_silently_with_either_remedy(domain, remedy):
    async def collect(thread, message):
        batch.append(message.body)
        await asyncio.sleep(0.05)

    batch, stored = [], []
    producer = await domain.thread("producer")
    async with domain.connect("archive") as process:
        thread = await process.thread("archive", collect)
        receipts = [producer.send_confirmed("archive", "record", body) for body in BODIES]
        await settle()
        if remedy == "stop the thread first":
            await thread.end()
            stored += batch
    if remedy == "flush after the block":
        stored += batch

    outcomes = await outcomes_of(receipts)
    assert stored == batch == BODIES[: len(stored)]
    assert outcomes == [None] * len(stored) + [DroppedError] * (len(BODIES) - len(stored))
    assert (stored == BODIES) == (remedy == "flush after the block")


@scenario()
async def test_queue_of_a_send_only_thread_does_not_delay_the_end(domain, caplog):
    async with domain.connect("shop") as process:
        (await process.thread("deaf")).send("deaf", "note")
        left_at = now()

    assert now() - left_at < 0.1
    assert "had received were not handled" in caplog.text


@scenario()
async def test_stopped_thread_that_is_stuck_does_not_keep_the_others_running(domain):
    async with domain.connect("shop") as process:
        stuck, idle = await process.thread("stuck", Inbox(stalled=True)), await process.thread("idle", Inbox())
        stuck.send("stuck", "job")
        await settle()
        stuck.stop()
        left_at, ended_at = now(), []
        idle.ended.add_done_callback(lambda _: ended_at.append(now()))

    assert ended_at == [pytest.approx(left_at, abs=0.1)]


@scenario()
async def test_crash_notice_that_arrives_during_on_event_is_delivered_while_finishing(domain):
    async def note(thread, event):
        events.append((type(event), thread.ended.done()))
        if isinstance(event, Dropped):
            thread.notify(Crashed("other", (), "killed"))

    events = []
    async with domain.connect("shop", shutdown_timeout=0.2) as process:
        shop = await process.thread("shop", passing_to("shop"), on_event=note)
        await process.thread("busy", Inbox(stalled=True))
        shop.send("shop", "order")
        shop.send("busy", "order")

    assert events == [(Dropped, False), (Crashed, False)]
