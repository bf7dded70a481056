"""A worker ends the jobs that exceed the queue's `ackTimeout`, and goes on with its others."""

import asyncio
import threading
from contextlib import aclosing, suppress
from time import monotonic
from types import SimpleNamespace

import pytest

from forebay.client.errors import ClientError, SettledError
from forebay.client.store import worker as worker_module
from forebay.client.store.delivery import SettlementBuffer
from forebay.client.store.jobs import JobTracker
from forebay.client.store.worker import Worker
from forebay.pb.store.v1 import store_pb2 as pb
from support.client.one_message import OneMessage
from support.common.eventually import eventually

TIMEOUT = 0.2


class Jobs(OneMessage):
    """A fake consumer of a queue with an `ackTimeout`."""

    def __init__(self, *bodies):
        super().__init__()
        self._start = SimpleNamespace(queue="jobs", prefetch=1)
        self._bodies = bodies
        self._buffer = SettlementBuffer(100, *[lambda *_: None] * 3)

    def _follow_ack_timeout(self, on_change):
        on_change(TIMEOUT)

    def _return_unstarted(self):
        pass

    async def __aiter__(self):
        self.tracker = tracker = JobTracker(monotonic, lambda _: None)
        for number, body in enumerate(self._bodies, 1):
            if not self._stopped.is_set():
                raw = pb.Delivery(number=number, position=70 + number, message=pb.Message(body=body, message_id="m7"))
                yield tracker.arrive([raw], self._buffer)[0]
        await self._stopped.wait()

    async def __aexit__(self, *_):
        runs = (self._buffer.take() or pb.ConsumeRequest()).settlements
        names = {pb.DISPOSITION_ACK: "ack", pb.DISPOSITION_REQUEUE: "requeue"}
        each = [(run.first + at, run) for run in runs for at in range(run.count)]
        self.settled = ["late" if run.timed_out else names[run.disposition] for _, run in sorted(each)]


@pytest.fixture
def release():
    event = threading.Event()
    yield event
    event.set()


@pytest.mark.parametrize("kind", ["async", "wrapped", "suppressing"])
async def test_async_handler_is_cancelled(kind, caplog):
    async def handle(job):
        try:
            if job.body == b"hang":
                await asyncio.Event().wait()
        except asyncio.CancelledError:
            if kind != "suppressing":
                raise
        finally:
            ended.append(job.body)

    ended, consumer = [], Jobs(b"hang", b"fine")
    async with Worker(consumer, (lambda job: handle(job)) if kind == "wrapped" else handle, 1, None):
        await eventually(lambda: len(ended) == 2)
    assert consumer.settled == ["late", "ack"]
    assert all(word in caplog.text for word in ("cancelled", "jobs", "71", "m7"))
    assert "the handler failed" not in caplog.text


async def test_thread_is_abandoned_and_its_result_is_ignored(release):
    def handle(job):
        if job.body == b"hang":
            release.wait()
            lost.append(job.lost)
        release.set()

    lost, consumer = [], Jobs(b"hang", b"fine")
    async with Worker(consumer, handle, 1, None) as worker:
        await eventually(lambda: lost and not worker._late)
    assert (consumer.settled, lost) == (["late", "ack"], [True])


async def test_job_that_has_timed_out_cannot_be_acknowledged():
    async with Jobs(b"hang") as consumer, aclosing(aiter(consumer)) as jobs:
        job = await anext(jobs)
        job._time_out()
        with pytest.raises(SettledError):
            job.ack()
    assert consumer.settled == ["late"]


async def test_stop_does_not_wait_for_a_thread_that_never_ends(release):
    consumer = Jobs(b"hang")
    async with Worker(consumer, lambda _: release.wait(), 1, None) as worker:
        await eventually(lambda: worker.running_jobs or worker._late)
    assert consumer.settled == ["late"]


async def test_handler_that_has_settled_its_job_is_left_alone():
    async def handle(job):
        job.ack()
        await asyncio.sleep(1.5 * TIMEOUT)
        ended.append(job)

    ended, consumer = [], Jobs(b"long")
    async with Worker(consumer, handle, 1, None):
        await eventually(lambda: ended)
    assert consumer.settled == ["ack"]


@pytest.mark.parametrize("kind", ["plain", "async"])
async def test_handler_that_hangs_after_its_ack_loses_its_slot_but_is_awaited_at_the_stop(kind, release):
    def plain(job):
        job.ack()
        if job.body == b"hang":
            release.wait()
        ended.append(job.body)

    async def waiting(job):
        job.ack()
        if job.body == b"hang":
            await asyncio.to_thread(release.wait)
        ended.append(job.body)

    ended, consumer = [], Jobs(b"hang", b"fine")
    async with Worker(consumer, plain if kind == "plain" else waiting, 1, None):
        try:
            await eventually(lambda: ended)
        finally:
            asyncio.get_running_loop().call_later(TIMEOUT, release.set)
    assert (consumer.settled, ended, consumer.tracker.unfinished) == (["ack", "ack"], [b"fine", b"hang"], 0)


@pytest.mark.parametrize("kind", ["plain", "async"])
async def test_worker_ends_with_too_many_handlers_that_never_end(kind, release, monkeypatch):
    async def resist(_):
        while not release.is_set():
            with suppress(asyncio.CancelledError):
                await asyncio.sleep(0.01)

    monkeypatch.setattr(worker_module, "MAX_ABANDONED", 1)
    monkeypatch.setattr(worker_module, "CLEANUP_SECONDS", 0.01)
    consumer = Jobs(*[b"hang"] * 3)
    worker = Worker(consumer, resist if kind == "async" else lambda _: release.wait(), 1, None)
    with pytest.raises(ClientError, match="2 handlers are still running after the ackTimeout of queue jobs"):
        await worker.run()
    assert consumer.settled == ["late", "late"]
    release.set()
    await eventually(lambda: not worker._late)
