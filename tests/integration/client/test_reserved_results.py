"""A worker reports the results of reserved jobs after an outage, and hurries to reconnect. The Store is a fake."""

import asyncio

import pytest

from forebay.client import ConsumeSettings, Store
from forebay.client.store import consumer as consumer_module
from forebay.common.backoff import BackoffSettings
from forebay.common.ending import UNFINISHED
from forebay.common.errors import UnavailableError
from forebay.common.grpc.status import as_status
from forebay.pb.store.v1 import store_pb2 as pb
from integration.client.scripted_store import ScriptedStore, serving
from support.common.eventually import eventually

SETTINGS = ConsumeSettings(backoff=BackoffSettings(0.001, 0.001))
OUTAGE = UnavailableError("the store restarts")
JOB = pb.ConsumeResponse(deliveries=[pb.Delivery(number=1, position=1)])


class ReservingStore(ScriptedStore):
    """Promises reservations on each Consume stream, and then sends or raises what is put into `script`."""

    def __init__(self):
        super().__init__()
        self.script = asyncio.Queue()
        self.is_down = False
        self.refusals = 0

    async def Consume(self, requests, context):  # noqa: N802
        start = (await anext(aiter(requests))).start
        if self.is_down:
            self.refusals += 1
            await context.abort_with_status(as_status(OUTAGE, "1"))
        self.starts.append(start)
        report = pb.JobReport(reservation_ms=600_000, incarnation="first")
        yield pb.ConsumeResponse(job_report=report, job_rules=pb.JobRules())
        reading = asyncio.create_task(self.confirm(requests))
        try:
            while (step := await self.script.get()) is not None:
                if step is OUTAGE:
                    await context.abort_with_status(as_status(step, "1"))
                yield step
        finally:
            reading.cancel()

    async def confirm(self, requests):
        async for request in requests:
            for run in request.settlements:
                self.settled.append(run.disposition)
                self.script.put_nowait(pb.ConsumeResponse(settled=[pb.Settled(first=run.first, count=run.count)]))
        self.script.put_nowait(None)

    async def go_down(self):
        """End the stream, and refuse several attempts to open another."""
        self.is_down, self.refusals = True, 0
        self.script.put_nowait(OUTAGE)
        await eventually(lambda: self.refusals > 2)


@pytest.fixture
def scripted():
    return ReservingStore()


@pytest.fixture(autouse=True)
def redials(monkeypatch):
    """The calls of a fake of `redial`, which never connects."""

    async def redial(_channel, seconds):
        calls.append(seconds)
        return False

    calls = []
    monkeypatch.setattr("forebay.client.store.worker_jobs.redial", redial)
    monkeypatch.setattr(consumer_module, "CLOSE_SECONDS", 600)
    return calls


@pytest.fixture
def may_finish():
    return asyncio.Event()


@pytest.fixture
async def store(scripted):
    async with serving(scripted) as port, Store.connect(f"127.0.0.1:{port}", consume_settings=SETTINGS) as store:
        yield store


@pytest.fixture
def worker(store, may_finish):
    async def handle(_job):
        await may_finish.wait()

    return store.worker("jobs", handle, shutdown_timeout=0.001)


async def finish_job_during_outage(scripted, worker, may_finish):
    scripted.script.put_nowait(JOB)
    await eventually(lambda: worker.running_jobs)
    await scripted.go_down()
    may_finish.set()
    await eventually(lambda: not worker.running_jobs)


@pytest.mark.slow
async def test_stopping_worker_waits_until_a_connected_store_returns_its_finished_job(scripted, worker, may_finish):
    running = asyncio.create_task(worker.run())
    await finish_job_during_outage(scripted, worker, may_finish)
    scripted.is_down = False
    await eventually(lambda: worker._consumer.connected_seconds is not None)
    worker.stop()
    await asyncio.wait([running], timeout=0.05)
    scripted.script.put_nowait(pb.ConsumeResponse(job_report=pb.JobReport(resumed=[1])))
    await running
    assert scripted.settled == [pb.DISPOSITION_ACK]


async def test_worker_that_stops_during_an_outage_logs_its_results(scripted, worker, may_finish, caplog):
    async with worker:
        await finish_job_during_outage(scripted, worker, may_finish)
    [line] = [line for line in caplog.messages if UNFINISHED in line]
    assert "messages=1" in line


@pytest.mark.slow
async def test_worker_redials_once_in_each_outage_in_which_it_has_jobs(scripted, worker, redials):
    async def survive_outage():
        await scripted.go_down()
        scripted.is_down = False
        await eventually(lambda: worker._consumer.connected_seconds is not None)
        return len(redials)

    async with worker:
        await eventually(lambda: scripted.starts)
        assert await survive_outage() == 0
        scripted.script.put_nowait(JOB)
        await eventually(lambda: worker.running_jobs)
        assert [await survive_outage(), await survive_outage()] == [1, 2]
