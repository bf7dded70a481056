"""How long a process takes to end, and what it reports of the work that remains. Time is virtual."""

import asyncio
import math
from contextlib import suppress

import pytest

from forebay.client.router import Crashed, Dropped, DroppedError, OutcomeUnknown, ThreadEndedError
from forebay.common.ending import HANDOVER_SECONDS, UNFINISHED, until
from forebay.common.errors import PermissionDeniedError
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint.balancer import GATHER_SECONDS
from support.router.threads import Inbox, undelivered
from support.router.virtual import FakeCall, now, scenario, settle


def entries(caplog, event):
    return [message for message in caplog.messages if message.startswith(event)]


async def ignore(thread, message):
    pass


async def fail(thread, message):
    raise ValueError


@scenario()
async def test_flush_waits_beyond_the_shutdown_timeout(domain, caplog):
    async def work(thread, job):
        await asyncio.sleep(0.02)
        handled.append(job)

    handled = []
    async with domain.connect("workers") as workers, domain.connect("shop", shutdown_timeout=0) as process:
        worker = await workers.thread("worker", work)
        worker.join("pool")
        shop = await process.thread("shop")
        for _ in range(5):
            shop.send("pool", "job", balanced=True)
        await process.flush()

    assert len(handled) == 5
    assert not entries(caplog, UNFINISHED)


@scenario()
async def test_threads_that_keep_each_other_busy_do_not_delay_the_end(domain):
    async def bounce(thread, message):
        thread.send(message.sender, "ball")

    async with asyncio.timeout(60), undelivered(2), domain.connect("game", shutdown_timeout=math.inf) as process:
        ping = await process.thread("ping", bounce)
        await process.thread("pong", bounce)
        ping.send("pong", "ball")
        ping.send("ping", "ball")


@scenario()
async def test_queue_that_outlasts_the_shutdown_is_logged(domain, caplog):
    async def hang(thread, message):
        await asyncio.Future()

    async with (
        undelivered(3),
        domain.connect("shop") as shops,
        domain.connect("billing", shutdown_timeout=0.05) as process,
    ):
        await process.thread("billing", hang)
        shop = await shops.thread("shop")
        for _ in range(4):
            shop.send("billing", "charge")
        await shops.flush()

    assert "client='process billing' messages=4" in entries(caplog, UNFINISHED)[0]


@scenario()
async def test_ending_worker_finishes_the_jobs_that_were_retransmitted(domain):
    async def work(thread, job):
        if job.body == b"slow":
            await until(lambda: thread.ending)

    async with domain.connect("shop") as process:
        shop = await process.thread("shop")
        async with domain.connect("workers") as workers:
            worker = await workers.thread("worker", work)
            worker.join("pool")
            await workers.synchronize(worker)
            for _ in range(3):
                await shop.send_confirmed("pool", "job", balanced=True)
            await asyncio.sleep(GATHER_SECONDS)
            jobs = [shop.send_confirmed("pool", "job", b"slow", balanced=True) for _ in range(3)]
            process.outgoing.take(process.clock.monotonic())  # as if a router had lost them
            process.outboxes.rewind(process.clock.monotonic())
            await until(lambda: worker.load == 3)

        await asyncio.gather(*jobs)


@scenario()
async def test_job_that_crosses_the_end_of_its_worker_is_dropped_conclusively(domain):
    def route_a_job_first(request):
        if request.deaths or request.leaving:
            del to_worker.handle
            outcomes.append(shop.send_confirmed("pool", "job", balanced=True))
            to_shop.handle(process.outgoing.take(process.clock.monotonic()))
        type(to_worker).handle(to_worker, request)

    outcomes = []
    async with domain.connect("shop") as process:
        shop = await process.thread("shop")
        async with domain.connect("workers") as workers:
            worker = await workers.thread("worker", ignore)
            worker.join("pool")
            await workers.synchronize(worker)
            await shop.send_confirmed("pool", "job", balanced=True)
            to_shop, to_worker = sorted(domain.routers[0].node.processes, key=lambda each: each.process)
            to_worker.handle = route_a_job_first

        with pytest.raises(DroppedError, match="no-members"):
            await outcomes[0]


@scenario()
async def test_failed_sends_without_on_event_share_a_log_entry(domain, caplog):
    async with undelivered(54), domain.connect("shop") as process:
        deaf = await process.thread("deaf")
        listener = await process.thread("listener", on_event=ignore)
        for _ in range(50):
            deaf.send("nobody", "job")
            listener.send("nobody", "job")

        await asyncio.sleep(1)
        [warning] = entries(caplog, "sent messages have failed")
        for _ in range(2):
            deaf.send("nobody", "job")
            await asyncio.sleep(2)
        assert len(entries(caplog, "sent messages have failed")) == 1
        await asyncio.sleep(20)
        assert len(entries(caplog, "sent messages have failed")) == 2
        for _ in range(2):
            deaf.send("nobody", "job")
            await asyncio.sleep(1)

    assert "messages=50 sender='deaf@local' recipient='nobody@local' problem='skal-drop-no-recipient" in warning
    assert "on_event" in warning
    counts = [entry.split("messages=")[1].split()[0] for entry in entries(caplog, "sent messages have failed")]
    assert counts == ["50", "2", "1", "1"]
    assert not entries(caplog, UNFINISHED)


@pytest.mark.parametrize("cause", ["handler", "on_event"])
@scenario()
async def test_crash_of_a_thread_is_logged_and_raised(domain, cause, caplog):
    thread = await domain.thread("billing", fail, on_event=fail, on_error="stop" if cause == "handler" else "reject")
    thread.send("billing" if cause == "handler" else "nobody", "charge")

    with pytest.raises(ValueError):  # noqa: PT011 - the handler's own
        await thread.wait()

    assert len(entries(caplog, "thread crashed")) == 1


@scenario()
async def test_late_handler_gets_its_whole_time_and_leaves_the_rest_for_receipts(domain):
    async def work(thread, message):
        thread.send("deaf", "note")
        try:
            await asyncio.sleep(0.8 if message.name == "first" else 60)
        finally:
            ended_after.append(now() - left_at)

    ended_after = []
    await domain.thread("deaf", ignore, manual_ack=True)
    async with undelivered(2), domain.connect("billing", shutdown_timeout=1) as process:
        billing = await process.thread("billing", work)
        billing.send("billing", "first")
        await asyncio.sleep(0.3)
        billing.send("billing", "second")
        left_at = now()

    assert ended_after == pytest.approx([0.5, 1.5], abs=0.05)
    assert now() - left_at == pytest.approx(2, abs=0.05)


@scenario()
async def test_handler_that_was_already_running_gets_the_timeout_from_the_end_of_the_block(domain):
    inbox = Inbox(stalled=True)
    async with domain.connect("billing", shutdown_timeout=1) as process:
        (await process.thread("billing", inbox)).send("billing", "charge")
        await asyncio.sleep(5)
        left_at = now()

    assert now() - left_at == pytest.approx(1, abs=0.05)


@pytest.mark.parametrize("error", [SystemExit(0), SystemExit(1), ValueError()], ids=repr)
@scenario()
async def test_only_a_successful_end_finishes_the_queue_and_calls_on_event(domain, error, caplog):
    inbox, is_successful = Inbox(), error.args == (0,)
    await domain.thread("deaf", ignore, manual_ack=True)
    process = await domain.connect("shop", shutdown_timeout=0.1).__aenter__()
    shop = await process.thread("shop", inbox, on_event=inbox.on_event)
    await settle()
    shop.send("deaf", "note")
    await settle()
    shop.gate.held = not is_successful
    shop.send("shop", "order")

    await process.__aexit__(type(error), error, None)

    assert (len(inbox.messages), list(map(type, inbox.events))) == ((1, [OutcomeUnknown]) if is_successful else (0, []))
    assert len(entries(caplog, UNFINISHED)) == (1 if is_successful else 2)


@scenario()
async def test_confirmed_message_that_remains_is_left_to_its_sender_to_report(domain, caplog):
    shop = await domain.thread("shop")
    async with domain.connect("billing", shutdown_timeout=0.1) as process:
        await process.thread("billing", Inbox(stalled=True))
        receipts = [shop.send_confirmed("billing", "charge") for _ in range(2)]
        await settle()

    assert all(await asyncio.gather(*receipts, return_exceptions=True))
    assert not entries(caplog, UNFINISHED)


@scenario()
async def test_message_that_fails_during_the_end_is_counted(domain, caplog):
    async with undelivered(3), domain.connect("shop") as process:
        shop = await process.thread("shop")
        for _ in range(3):
            shop.send("nobody", "job")

    [warning] = entries(caplog, UNFINISHED)
    assert "messages=3" in warning
    assert not entries(caplog, "sent messages have failed")


@scenario()
async def test_last_report_goes_on_after_an_exception_and_logs_only_the_first(domain, caplog):
    async def resend(thread, event):
        events.append(event)
        thread.send("nobody", "job")

    events = []
    async with domain.connect("shop") as process:
        shop = await process.thread("shop", on_event=resend)
        markers = [shop.send("nobody", "job") for _ in range(3)]

    assert [(type(event), event.original_marker) for event in events] == [(Dropped, marker) for marker in markers]
    [record] = [record for record in caplog.records if "on_event failed" in record.getMessage()]
    assert record.exc_info[0] is ThreadEndedError


@scenario()
async def test_last_report_has_a_time_limit(domain):
    async def hang(thread, event):
        await asyncio.Future()

    async with undelivered(2), domain.connect("shop") as process:
        shop = await process.thread("shop", on_event=hang)
        for _ in range(3):
            shop.send("nobody", "job")
        left_at = now()

    assert now() - left_at == pytest.approx(HANDOVER_SECONDS, abs=0.1)


@scenario()
async def test_failures_that_a_stopped_thread_never_hears_of_are_logged_and_not_reported_later(domain, caplog):
    inbox = Inbox(stalled=True)
    async with undelivered(2), domain.connect("shop") as process:
        shop = await process.thread("shop", inbox, on_event=inbox.on_event)
        shop.send("shop", "order")
        shop.send("nobody", "job")
        shop.notify(Crashed("other", (), "killed"))
        shop.stop()
        await shop.wait()
        await settle()

    assert inbox.events == []
    assert [entry.split()[4] for entry in entries(caplog, "sent messages have failed")] == ["messages=2"]


@scenario()
async def test_events_that_wait_behind_the_last_message_of_a_thread_are_logged(domain, caplog):
    inbox = Inbox(stalled=True)
    async with undelivered(1), domain.connect("shop") as process:
        shop = await process.thread("shop", inbox, on_event=inbox.on_event)
        shop.send("shop", "order")
        shop.send("nobody", "job")
        await settle()
        shop.notify(Crashed("other", (), "killed"))
        shop.stop()
        inbox.open.set()
        await shop.wait()

    assert inbox.events == []
    assert [entry.split()[4] for entry in entries(caplog, "sent messages have failed")] == ["messages=1"]


@scenario()
async def test_ending_worker_leaves_its_queued_jobs_to_another_member(domain):
    async def work(thread, job):
        await asyncio.sleep(0.01 if job.body else 0)
        await until(lambda: thread.ending or not job.body)
        handled.append(job.body)

    handled, other = [], Inbox()
    shop = await domain.thread("shop")
    async with domain.connect("workers") as workers:
        worker = await workers.thread("worker", work)
        worker.join("pool")
        await settle()
        for _ in range(3):
            await shop.send_confirmed("pool", "job", balanced=True)
        await settle()
        jobs = [shop.send_confirmed("pool", "job", b"%d" % number, balanced=True) for number in range(3)]
        await until(lambda: worker.load == 3)
        (await domain.thread("other", other)).join("pool")

    await asyncio.gather(*jobs)
    assert (handled[3:], sorted(other.bodies)) == ([b"0"], [b"1", b"2"])


@scenario(routers=2)
async def test_process_that_ends_between_two_routers_still_sends_its_receipts(domain):
    inbox = Inbox(stalled=True)
    first, second = domain.routers
    shop = await domain.thread("shop")
    async with domain.connect("billing") as process:
        await process.thread("billing", inbox)
        receipt = shop.send_confirmed("billing", "charge")
        await settle()
        second.refused.add("Attach")
        await first.stop()
        inbox.open.set()
        asyncio.get_running_loop().call_later(1, second.refused.clear)

    await receipt


@scenario()
async def test_process_without_a_router_and_with_nothing_to_send_ends_at_once(domain):
    async with domain.connect("billing") as process:
        (await process.thread("billing", ignore)).join("pool")
        await domain.routers[0].stop()
        left_at = now()

    assert now() - left_at < 0.1


@scenario()
async def test_restarted_caller_does_not_get_the_reply_to_its_earlier_run(domain):
    async def quote(thread, request):
        await asyncio.sleep(1)
        thread.reply(request, "price", request.body)

    await domain.thread("prices", quote)
    async with domain.connect("shop") as process:
        earlier = asyncio.create_task((await process.thread("shop")).request("prices", "quote", b"earlier"))
        await settle()
        earlier.cancel()
    shop = await domain.thread("shop")

    assert (await shop.request("prices", "quote", b"later")).body == b"later"


@pytest.mark.parametrize("has_unconfirmed", [False, True])
@scenario()
async def test_distant_worker_that_ends_under_load_loses_no_job_and_leaves_promptly(domain, has_unconfirmed):
    async def produce():
        for number in range(60):
            jobs.append(shop.send_confirmed("pool", "job", b"%d" % number, balanced=True))
            await asyncio.sleep(0.02)

    jobs, inbox = [], Inbox()
    shop, other = await domain.thread("shop"), await domain.thread("other", inbox)
    async with domain.connect("workers", latency=0.05) as workers:
        worker = await workers.thread("worker", inbox)
        worker.join("pool")
        await settle()
        producing = asyncio.create_task(produce())
        await asyncio.sleep(0.7)
        other.join("pool")
        if has_unconfirmed:
            worker.send("other", "note", b"note")
        left_at = now()

    assert now() - left_at < 0.5
    await producing
    await asyncio.gather(*jobs)
    assert len(inbox.bodies) == len(set(inbox.bodies)) == 60 + has_unconfirmed


@scenario(routers=2)
async def test_process_that_ends_while_its_router_is_about_to_stop_sends_its_receipts_through_the_next(domain):
    inbox, first = Inbox(stalled=True), domain.routers[0]
    silent = FakeCall(first, "Attach")  # It keeps the router's streams open for a second.
    await silent.write(pb.AttachRequest(hello=pb.Hello(process="silent", incarnation=1)))
    shop = await domain.thread("shop")
    async with domain.connect("billing") as process:
        await process.thread("billing", inbox)
        receipt = shop.send_confirmed("billing", "charge")
        await settle()
        stopping = asyncio.create_task(first.stop())
        await asyncio.sleep(0.3)
        inbox.open.set()

    await asyncio.gather(receipt, stopping)


@scenario()
async def test_threads_end_when_no_router_accepts_their_process_even_if_a_handler_ignores_that(domain):
    async def stubborn(thread, message):
        with suppress(asyncio.CancelledError):
            await asyncio.Future()

    def refuse(*_):
        raise PermissionDeniedError("the process is not allowed")

    process = await domain.process("billing")
    billing = await process.thread("billing", stubborn)
    billing.send("billing", "charge")
    await settle()

    domain.routers[0].node.processes.attach = refuse
    process._stream.cut()

    with pytest.raises(PermissionDeniedError):
        await billing.wait()


@scenario()
async def test_last_report_to_a_plain_function_lets_other_tasks_run(domain):
    def note(thread, event):
        order.append("event")
        asyncio.get_running_loop().call_soon(order.append, "other")

    order = []
    async with domain.connect("shop") as process:
        shop = await process.thread("shop", on_event=note)
        shop.send("nobody", "job")
        shop.send("nobody", "job")

    assert order == ["event", "other"] * 2


@pytest.mark.slow  # The slow tier of CI has a Python on which this can fail.
@scenario()
async def test_process_ends_directly_after_the_last_of_its_own_tasks(domain):
    with suppress(asyncio.CancelledError):
        async with domain.connect("shop") as process:
            # As `asyncio.run` does when the program ends.
            tasks = list(process._tasks)
            for task in tasks:
                task.cancel()
            while not all(task.done() for task in tasks):  # noqa: ASYNC110 - a wait would run their callbacks first
                await asyncio.sleep(0)
            raise asyncio.CancelledError

    assert not process.threads
