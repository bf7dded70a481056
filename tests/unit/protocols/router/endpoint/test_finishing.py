"""The threads of a process whose block is left finish their work together. Time is virtual."""

import asyncio

import pytest

from forebay.client.router import (
    Crashed,
    Dropped,
    DroppedError,
    OutcomeUnknown,
    ProcessSettings,
    QueueLimits,
    ThreadEndedError,
)
from forebay.common.ending import UNFINISHED, until
from forebay.protocols.router.endpoint.thread_state import FINISHING
from support.router.threads import Inbox, undelivered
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
async def test_manual_ack_thread_returns_what_other_processes_still_hold_and_finishes_the_rest(domain, caplog):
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

    assert archive.bodies == [BODIES[0], b"local"]
    assert "had received were not handled" in caplog.text
    assert await outcomes_of(receipts) == [None, DroppedError, DroppedError]


@pytest.mark.parametrize(("is_local", "seconds"), [(False, 0), (True, 2)])
@scenario()
async def test_end_awaits_a_missing_ack_only_for_a_message_of_its_own_process(domain, is_local, seconds):
    inbox = Inbox()
    async with domain.connect("source") as source:
        async with domain.connect("stage", shutdown_timeout=2) as stage:
            await stage.thread("archive", Inbox(), manual_ack=True)
            parse = await (stage if is_local else source).thread("parse", on_event=inbox.on_event)
            parse.send("archive", "record")
            await settle()
            left_at = now()

        assert now() - left_at == pytest.approx(seconds, abs=0.1)
    assert list(map(type, inbox.events)) == [OutcomeUnknown]


@pytest.mark.quick("False")
@pytest.mark.parametrize("has_sender_ended", [False, True])
@scenario()
async def test_local_messages_that_a_manual_ack_handler_has_taken_are_stored(domain, has_sender_ended):
    def store(thread, message):
        stored.append(message.body)
        thread.ack(message)

    async def archive(thread, message):
        asyncio.get_running_loop().call_later(1, store, thread, message)

    stored = []
    async with domain.connect("stage") as stage:
        await stage.thread("archive", archive, manual_ack=True)
        parse = await stage.thread("parse")
        for body in BODIES:
            parse.send("archive", "record", body)
        if has_sender_ended:
            await parse.end()
        await settle()

    assert sorted(stored) == BODIES


@scenario()
async def test_message_back_to_an_earlier_stage_does_not_stop_the_pipeline(domain):
    async def parse(thread, message):
        if message.name == "line":
            await passing_to("archive")(thread, message)

    async def archive(thread, message):
        archived.append(message.body)
        thread.ack(message)
        thread.send("parse", "stored")

    archived = []
    async with undelivered(10), domain.connect("stage") as stage:
        first = await stage.thread("parse", parse)
        last = await stage.thread("archive", archive, manual_ack=True)
        first.send("archive", "record", b"early")
        for body in BODIES:
            last.send("parse", "line", body)

    assert archived == [b"early", *BODIES]


@pytest.mark.parametrize("manual_ack", [False, True])
@pytest.mark.parametrize("seconds", [0, 0.3], ids=["quick members", "slow members"])
@scenario()
async def test_pool_of_the_same_process_gets_every_job(domain, manual_ack, seconds):
    async def parse(thread, message):
        thread.send("pool", "record", message.body, balanced=True)
        await asyncio.sleep(0.02)

    async def archive(thread, message):
        await asyncio.sleep(seconds)
        archived.append(message.body)
        thread.ack(message)

    archived = []
    async with domain.connect("stage", latency=0.02) as stage:
        for name in "first", "second":
            (await stage.thread(name, archive, manual_ack=manual_ack)).join("pool")
        thread = await stage.thread("parse", parse)
        for body in BODIES:
            thread.send("parse", "line", body)
        await asyncio.sleep(0.15)
        left_at = now()

    assert sorted(archived) == BODIES
    assert now() - left_at < 3


@scenario()
async def test_queued_job_of_the_same_process_is_not_returned(domain):
    archive = Inbox()
    async with domain.connect("stage") as stage:
        await stage.thread("archive", archive)
        member = await stage.thread("parse", passing_to("archive"))
        member.join("pool")
        for body in BODIES:
            member.send("parse", "line", body)
        member.send("pool", "line", b"job", balanced=True)
        await settle()

    assert archive.bodies == [*BODIES, b"job"]


@scenario()
async def test_cycle_through_a_pool_of_the_same_process_ends(domain):
    async def crawl(thread, message):
        await asyncio.sleep(0.05)
        thread.send("pool", "page", balanced=True)

    ended_at = []
    async with undelivered(1), domain.connect("crawler", shutdown_timeout=2) as process:
        for name in "first", "second":
            (thread := await process.thread(name, crawl)).join("pool")
        thread.send("pool", "page", balanced=True)
        thread.ended.add_done_callback(lambda _: ended_at.append(now()))
        await asyncio.sleep(0.3)
        left_at = now()

    assert ended_at[0] - left_at < 1


@pytest.mark.parametrize("recipient", ["work", "pool"])
@scenario()
async def test_task_that_feeds_its_process_learns_of_the_end(domain, recipient):
    async def work(thread, message):
        await asyncio.sleep(0.05)
        handled.append(message)

    async def feed():
        while True:
            sent.append(source.send(recipient, "job", balanced=recipient == "pool"))
            await asyncio.sleep(0.02)

    sent, handled = [], []
    async with domain.connect("stage") as stage:
        (await stage.thread("work", work)).join("pool")
        source = await stage.thread("source")
        feeding = asyncio.create_task(feed())
        await asyncio.sleep(0.2)
        left_at = now()

    assert now() - left_at < 1
    assert len(handled) == len(sent)
    with pytest.raises(ThreadEndedError):
        await feeding


@scenario()
async def test_handler_can_pass_on_with_a_send_only_thread_but_not_to_itself(domain):
    async def work(thread, message):
        await asyncio.sleep(0.05)
        output.send("archive", "record", message.body)
        output.send("work", "again", b"again")

    archive = Inbox()
    async with undelivered(10), domain.connect("stage") as stage:
        await stage.thread("archive", archive)
        await stage.thread("work", work)
        output = await stage.thread("output")
        for body in BODIES:
            output.send("work", "line", body)

    assert archive.bodies == BODIES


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


@scenario()
async def test_threads_that_resend_dropped_messages_without_end_stop_at_the_timeout(domain):
    async def resend(thread, event):
        await asyncio.sleep(0.01)
        thread.send(event.recipient, "ball")

    async def bounce(thread, message):
        await asyncio.sleep(0.01)
        handled.append(message.body)
        thread.send("pong" if thread.name == "ping" else "ping", "ball")

    handled = []
    async with domain.connect("game", shutdown_timeout=1) as process:
        ping = await process.thread("ping", bounce, on_event=resend)
        await process.thread("pong", bounce, on_event=resend)
        for body in BODIES:
            ping.send("ping", "ball", body)
        left_at = now()

    assert [body for body in handled if body] == BODIES
    assert now() - left_at == pytest.approx(1, abs=0.3)


@pytest.mark.parametrize("attempts", [3, 30])
@scenario()
async def test_on_event_can_try_a_local_thread_several_times_and_then_a_remote_one(domain, attempts):
    def send(thread, attempt, body):
        sent[thread.send("stopped" if attempt < attempts else "spare", "record", body)] = attempt, body

    async def parse(thread, message):
        send(thread, 0, message.body)

    def retry(thread, event):
        attempt, body = sent.pop(event.original_marker)
        send(thread, attempt + 1, body)

    sent, spare = {}, Inbox()
    await domain.thread("spare", spare)
    async with domain.connect("stage", shutdown_timeout=1) as stage:
        stopped = await stage.thread("stopped", Inbox(stalled=True))
        thread = await stage.thread("parse", parse, on_event=retry)
        thread.send("stopped", "record", flags=0)
        await settle()
        stopped.stop()
        for body in BODIES:
            thread.send("parse", "line", body)

    assert spare.bodies == BODIES


@scenario()
async def test_pending_event_is_work_that_the_end_waits_for(domain):
    def redirect(thread, event):
        thread.send("spare", "job")

    spare = Inbox()
    await domain.thread("spare", spare)
    async with domain.connect("shop") as process:
        shop = await process.thread("shop", Inbox(), on_event=redirect)
        shop.advance(FINISHING)
        shop.send("shop", "job")
        assert shop.has_work()

    assert len(spare.messages) == 1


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
    async with undelivered(1), domain.connect("shop", shutdown_timeout=0) as process:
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


@pytest.mark.parametrize("remedy", ["flush while ending", "stop the thread first"])
@scenario()
async def test_manual_ack_collector_does_not_delay_the_end_with_either_remedy(domain, remedy):
    def flush(thread):
        while batch:
            stored.append(batch[0].body)
            thread.ack(batch.pop(0))

    async def collect(thread, message):
        batch.append(message)
        if remedy == "flush while ending" and thread.ending:
            flush(thread)
        await asyncio.sleep(0.05)

    batch, stored, inbox = [], [], Inbox()
    async with domain.connect("archive") as process:
        thread = await process.thread("archive", collect, manual_ack=True)
        source = await process.thread("source", on_event=inbox.on_event)
        for body in BODIES:
            source.send("archive", "record", body)
        await settle()
        if remedy == "stop the thread first":
            thread.stop()
        flush(thread)
        left_at = now()

    assert now() - left_at < 1
    assert list(map(type, inbox.events)) == [Dropped] * (len(BODIES) - len(stored))
    assert (stored == BODIES) == (remedy == "flush while ending")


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


@pytest.mark.parametrize("is_queued", [False, True], ids=["new jobs", "queued jobs"])
@scenario()
async def test_jobs_go_to_a_member_in_another_process_if_there_is_one(domain, is_queued):
    async def work(thread, message):
        if message.name == "pause":
            await asyncio.sleep(1)
        else:
            local.append(message.body)

    async def submit(thread, message):
        await asyncio.sleep(0.2)
        thread.send("pool", "job", message.body, balanced=True)

    local, remote = [], Inbox()
    (await domain.thread("remote", remote)).join("pool")
    async with domain.connect("stage") as stage:
        (await stage.thread("local", work)).join("pool")
        thread = await stage.thread("submit", submit)
        await settle()
        if is_queued:
            thread.send("local", "pause")
        for body in BODIES:
            thread.send("pool" if is_queued else "submit", "job", body, balanced=is_queued)
        await settle()

    assert (local, sorted(remote.bodies)) == ([], BODIES)


@scenario()
async def test_handler_that_has_already_used_a_pool_leaves_its_later_jobs_to_another_process(domain):
    async def submit(thread, message):
        await asyncio.gather(*(thread.send_confirmed("pool", "job", balanced=True) for _ in range(4)))
        await until(lambda: thread.ending)
        for body in BODIES:
            await thread.send_confirmed("pool", "job", body, balanced=True)

    local, remote = Inbox(), Inbox()
    (await domain.thread("remote", remote)).join("pool")
    async with domain.connect("stage") as stage:
        (await stage.thread("local", local)).join("pool")
        thread = await stage.thread("submit", submit)
        await settle()
        thread.send("submit", "start")
        await asyncio.sleep(1)

    assert not any(local.bodies)
    assert list(filter(None, remote.bodies)) == BODIES


@scenario()
async def test_jobs_come_back_from_a_member_whose_process_ends_shortly_afterwards(domain):
    async def work(thread, message):
        if message.body:
            await asyncio.sleep(0.5)
            handled.append(message.body)

    async def run_replica():
        async with domain.connect("replica") as replica:
            (await replica.thread("remote", work)).join("pool")
            await has_left.wait()
            await asyncio.sleep(1.2)

    handled, has_left = [], asyncio.Event()
    replica = asyncio.create_task(run_replica())
    async with domain.connect("stage") as stage:
        (await stage.thread("local", work)).join("pool")
        thread = await stage.thread("submit")
        await settle()
        # A member gets several jobs at once only after it has finished some.
        await asyncio.gather(*(thread.send_confirmed("pool", "job", balanced=True) for _ in range(40)))
        for body in BODIES:
            thread.send("pool", "job", body, balanced=True)
        await settle()
        has_left.set()

    await replica
    assert sorted(handled) == BODIES


@scenario()
async def test_task_of_a_manual_ack_handler_can_use_a_send_only_thread(domain):
    async def store(thread, message):
        await asyncio.sleep(0.1)
        output.send("index", "record", message.body)
        thread.ack(message)

    async def archive(thread, message):
        tasks.append(asyncio.create_task(store(thread, message)))

    tasks, index = [], Inbox()
    async with domain.connect("stage") as stage:
        await stage.thread("index", index)
        await stage.thread("archive", archive, manual_ack=True)
        output = await stage.thread("output")
        for body in BODIES:
            output.send("archive", "record", body)

    await asyncio.gather(*tasks)
    assert sorted(index.bodies) == BODIES


@scenario()
async def test_timer_can_flush_a_batch_with_a_message_to_its_own_thread(domain):
    async def collect(thread, message):
        if not batch:
            asyncio.get_running_loop().call_later(0.5, thread.send, "archive", "flush")
        batch.append(message)
        while message.name == "flush" and batch:
            thread.ack(batch.pop())

    batch = []
    async with domain.connect("stage") as stage:
        await stage.thread("archive", collect, manual_ack=True)
        source = await stage.thread("source")
        for body in BODIES:
            source.send("archive", "record", body)
        left_at = now()

    assert not batch
    assert now() - left_at < 1


@scenario()
async def test_cycle_through_the_timers_of_a_manual_ack_thread_ends(domain):
    def go_on(thread, message):
        thread.send("crawl", "page")
        thread.ack(message)

    async def crawl(thread, message):
        asyncio.get_running_loop().call_later(0.1, go_on, thread, message)

    async with undelivered(1), domain.connect("crawler") as process:
        (await process.thread("crawl", crawl, manual_ack=True)).send("crawl", "page")
        left_at = now()

    assert now() - left_at < 1


@pytest.mark.parametrize("seconds", [0, 0.12, 0.51], ids=["all queued", "some on their way", "last on its way"])
@scenario()
async def test_members_of_the_same_process_get_every_multicast(domain, seconds):
    async def parse(thread, message):
        await asyncio.sleep(0.05)
        thread.multicast("records", "record", message.body)

    archive = Inbox()
    async with domain.connect("stage", latency=0.04) as stage:
        (await stage.thread("archive", archive)).join("records")
        thread = await stage.thread("parse", parse)
        for body in BODIES:
            thread.send("parse", "line", body)
        await asyncio.sleep(seconds)
        left_at = now()

    assert archive.bodies == BODIES
    assert now() - left_at < 1.5


@scenario()
async def test_cycle_of_multicasts_ends(domain):
    async def echo(thread, message):
        thread.multicast("pong" if thread.name == "ping" else "ping", "ball")

    async with domain.connect("game", latency=0.02) as process:
        for name in "ping", "pong":
            (thread := await process.thread(name, echo)).join(name)
        thread.multicast("ping", "ball")
        await settle()
        left_at = now()

    assert now() - left_at < 1
    assert domain.routers[0].node.switch.dropped == {"skal-msg-drop-shutdown": 1}


@scenario()
async def test_multicast_that_never_comes_back_delays_the_end_only_briefly(domain):
    async with domain.connect("stage") as stage:
        archive, parse = await stage.thread("archive", Inbox()), await stage.thread("parse")
        parse.multicast("records", "record")
        await settle()
        archive.join("records")
        left_at = now()

    assert now() - left_at < 3


@scenario()
async def test_task_cannot_multicast_new_work_into_an_ending_process(domain):
    async def work(thread, message):
        await asyncio.sleep(1)

    async def multicast_late():
        await asyncio.sleep(0.5)
        feeder.multicast("records", "record")

    async with domain.connect("stage") as stage:
        (await stage.thread("archive", work)).join("records")
        feeder = await stage.thread("feeder")
        feeder.send("archive", "record")
        late = asyncio.create_task(multicast_late())

    with pytest.raises(ThreadEndedError, match="only handlers can send"):
        await late
