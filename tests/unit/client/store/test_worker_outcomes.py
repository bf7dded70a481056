"""How a worker settles a message, for each way in which its handler can end."""

import asyncio
from contextlib import nullcontext, suppress

import pytest

from forebay.client.errors import InvalidMessageError, PublishDeniedError
from forebay.client.store import worker as worker_module
from forebay.client.store.worker import QUICK_RETRIES, Worker
from forebay.pb.store.v1 import store_pb2 as pb
from support.client.one_message import OneMessage
from support.common.fake_clock import settle

ACK, REQUEUE, REJECT = (pb.DISPOSITION_ACK, 0), (pb.DISPOSITION_REQUEUE, 0), (pb.DISPOSITION_REJECT, 0)


class Abort(BaseException):
    """Like `SystemExit`, but a failing test does not end the test run."""


@pytest.mark.parametrize("kind", ["plain", "async"])
@pytest.mark.parametrize(
    ("action", "error", "expected"),
    [
        pytest.param(None, None, ACK, id="returns"),
        pytest.param(None, RuntimeError, REQUEUE, id="raises"),
        pytest.param(None, asyncio.CancelledError, REQUEUE, id="raises CancelledError"),
        pytest.param(None, Abort, REQUEUE, id="exits"),
        pytest.param(lambda job: job.ack(), RuntimeError, ACK, id="acknowledges and raises"),
        pytest.param(lambda job: job.reject(), None, REJECT, id="rejects"),
        pytest.param(lambda job: job.requeue(), None, REQUEUE, id="requeues"),
        pytest.param(lambda job: job.requeue(delay=2), None, (pb.DISPOSITION_REQUEUE, 2000), id="postpones"),
        pytest.param(lambda job: (job.reject(), job.ack()), None, REJECT, id="settles twice"),
    ],
)
async def test_message_is_settled_once_according_to_the_end_of_its_handler(kind, action, error, expected):
    consumer, loop = OneMessage(), asyncio.get_running_loop()

    def handle(job):
        loop.call_soon_threadsafe(worker.stop)
        if action:
            action(job)
        if error:
            raise error

    async def handle_later(job):
        await asyncio.sleep(0)
        handle(job)

    worker = Worker(consumer, handle if kind == "plain" else handle_later, 1, None)
    with pytest.raises(Abort) if error is Abort else nullcontext():
        await worker.run()
    assert consumer.settled == [expected]


@pytest.mark.parametrize("reaction", ["propagates", "returns", "raises"])
@pytest.mark.parametrize("end", ["shutdown timeout", "worker cancelled", "all tasks cancelled"])
async def test_interrupted_job_is_left_unsettled_however_its_handler_reacts(end, reaction):
    consumer, started = OneMessage(), asyncio.get_running_loop().create_future()

    async def handle(_job):
        started.set_result(asyncio.current_task())
        with suppress(asyncio.CancelledError) if reaction != "propagates" else nullcontext():
            await asyncio.Event().wait()
        if reaction == "raises":
            raise RuntimeError

    worker = Worker(consumer, handle, 1, 0)
    running = asyncio.create_task(worker.run())
    job = await started
    if end == "all tasks cancelled":
        job.cancel()
    if end == "shutdown timeout":
        worker.stop()
    else:
        running.cancel()
    await asyncio.wait([running])
    assert (job.done(), consumer.settled) == (True, [])


@pytest.mark.parametrize("kind", ["plain", "async"])
async def test_job_whose_handler_returns_after_it_has_seen_it_lost_is_requeued(kind):
    consumer, loop = OneMessage(), asyncio.get_running_loop()

    def handle(job):
        loop.call_soon_threadsafe(worker.stop)
        consumer._buffer.lost = True
        seen.append(job.lost)
        consumer._buffer.lost = False  # as when the worker gets the message back

    async def handle_later(job):
        handle(job)

    seen = []
    worker = Worker(consumer, handle if kind == "plain" else handle_later, 1, None)
    await worker.run()
    assert seen == [True]
    assert consumer.settled == [REQUEUE]


async def test_job_that_finishes_as_the_worker_is_cancelled_is_acknowledged():
    async def handle(_job):
        running.cancel()

    consumer = OneMessage()
    running = asyncio.create_task(Worker(consumer, handle, 1, None).run())
    await asyncio.wait([running])
    assert consumer.settled == [ACK]


async def test_job_whose_own_task_is_cancelled_is_requeued():
    async def handle(_job):
        worker.stop()
        asyncio.current_task().cancel()
        await asyncio.sleep(0)

    worker = Worker(consumer := OneMessage(), handle, 1, None)
    await worker.run()
    assert consumer.settled == [REQUEUE]


@pytest.mark.parametrize(
    ("deliveries", "delay", "expected"),
    [(QUICK_RETRIES - 1, 3600, [REQUEUE]), (QUICK_RETRIES, 3600, []), (QUICK_RETRIES, 0, [REQUEUE])],
    ids=["quick retry", "during the delay", "after the delay"],
)
async def test_job_that_keeps_failing_is_requeued_only_after_a_delay(monkeypatch, deliveries, delay, expected):
    async def handle(_job):
        failed.set()
        raise RuntimeError

    monkeypatch.setattr(worker_module, "SLOW_RETRY_SECONDS", delay)
    consumer, failed = OneMessage(deliveries), asyncio.Event()
    worker = Worker(consumer, handle, 1, 0)
    running = asyncio.create_task(worker.run())
    await failed.wait()
    await settle()
    worker.stop()
    await running
    assert consumer.settled == expected


async def test_failed_job_is_requeued_at_once_if_the_store_delays_it(monkeypatch):
    async def handle(_job):
        worker.stop()
        raise RuntimeError

    monkeypatch.setattr(worker_module, "SLOW_RETRY_SECONDS", 3600)
    worker = Worker(consumer := OneMessage(QUICK_RETRIES, pb.REQUEUE_MODE_DELAYED), handle, 1, None)
    await worker.run()
    assert consumer.settled == [REQUEUE]


@pytest.mark.parametrize(
    ("failing", "expected"),
    [
        (None, (1, ACK)),
        ("handler", (0, REQUEUE)),
        ("store", (1, REQUEUE)),
        ("access", (1, REQUEUE)),
        ("reply", (1, REJECT)),
    ],
)
async def test_request_is_acknowledged_only_once_its_reply_is_stored(failing, expected):
    async def handle(job):
        worker.stop()
        job.message.reply_to = "answers"
        job.reply("answer")
        if failing == "handler":
            raise RuntimeError

    async def send_reply(message):
        sent.append(message)
        if failing == "store":
            raise RuntimeError
        if failing == "access":
            raise PublishDeniedError(1, pb.Confirm(outcome=pb.OUTCOME_REFUSED, reason="denied"))
        if failing == "reply":
            raise InvalidMessageError(1, pb.Confirm(outcome=pb.OUTCOME_REFUSED, reason="invalid"))

    sent = []
    worker = Worker(consumer := OneMessage(), handle, 1, None, send_reply=send_reply)
    await worker.run()
    assert (len(sent), *consumer.settled) == expected
