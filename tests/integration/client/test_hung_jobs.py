"""A hung job, with a real Store and a worker in its own process."""

import asyncio
import sys
from contextlib import asynccontextmanager

import pytest

from forebay.store.queueing.delivery import dispatcher
from support.common.eventually import eventually
from support.store.server import run_store

pytestmark = pytest.mark.slow

PROGRAM = """
import asyncio, sys, threading, time
from forebay.client import run_worker, worker_program

worker_program.BLOCKED_SECONDS = 2

def plain(job):
    if job.body == b"hang":
        threading.Event().wait()

async def with_thread(job):
    await asyncio.to_thread(plain, job)

async def blocking(job):
    plain(job)

async def with_background_call(job):
    if job.body == b"hang":
        await asyncio.Event().wait()
    asyncio.get_running_loop().run_in_executor(None, time.sleep, 4)

run_worker(sys.argv[1], "jobs", globals()[sys.argv[2]])
"""


@asynccontextmanager
async def run_program(server, handler):
    command = sys.executable, "-c", PROGRAM, server.address, handler
    worker = await asyncio.create_subprocess_exec(*command, stderr=asyncio.subprocess.PIPE)
    try:
        yield worker
    finally:
        if worker.returncode is None:
            worker.kill()
            await worker.wait()


@pytest.mark.parametrize(("handler", "status"), [("plain", 0), ("with_thread", 1), ("with_background_call", 0)])
async def test_hung_job_stops_neither_the_next_job_nor_the_exit(handler, status):
    async def is_done():
        counters = (await client.queue("jobs")).status.counters
        return (counters.timed_out, counters.delivery_limited, counters.acked) == (1, 1, 1)

    async with run_store({"jobs": {"ackTimeout": "1s", "deliveryLimit": 1}}) as server, server.client() as client:
        await client.publish("jobs", "hang", message_id="invoice-7")
        await client.publish("jobs", "fine")
        async with run_program(server, handler) as worker:
            await eventually(is_done, within=30)
            worker.terminate()
            _, log = await asyncio.wait_for(worker.communicate(), 20)
    assert (worker.returncode, b"invoice-7" in log) == (status, True)


async def test_hung_executor_threads_starve_no_job_and_end_the_worker():
    async with run_store({"jobs": {"ackTimeout": "1s", "deliveryLimit": 1}}) as server, server.client() as client:
        for body in [*["hang"] * 10, "fine", "hang", "fine"]:
            await client.publish("jobs", body)
        async with run_program(server, "with_thread") as worker:
            await asyncio.wait_for(worker.communicate(), 60)
        status = (await client.queue("jobs")).status
    assert (worker.returncode, status.counters.delivery_limited, status.counters.acked) == (1, 11, 1)


async def test_blocked_event_loop_ends_the_process():
    async with run_store({"jobs": {"ackTimeout": "1s"}}) as server, server.client() as client:
        await client.publish("jobs", "hang")
        async with run_program(server, "blocking") as worker:
            _, log = await asyncio.wait_for(worker.communicate(), 40)
    assert (worker.returncode, b"event loop is blocked" in log) == (1, True)


@pytest.mark.parametrize("key", [{}, {"orderingKey": "address"}], ids=str)
async def test_job_behind_a_handler_that_hangs_after_its_ack_gets_its_whole_timeout(key, monkeypatch):
    async def handle(job):
        if job.body == b"hang":
            job.ack()
            await has_finished.wait()
        else:
            await asyncio.sleep(1.5)
            has_finished.set()

    monkeypatch.setattr(dispatcher, "REPORT_SECONDS", 1.0)
    has_finished = asyncio.Event()
    queues = {"jobs": {"ackTimeout": "3s", "deliveryLimit": 1, **key}}
    async with run_store(queues) as server, server.client() as client:
        for body in ("hang", "fine"):
            await client.publish("jobs", body)
        async with client.worker("jobs", handle, shutdown_timeout=5):
            await asyncio.wait_for(has_finished.wait(), 20)
        counters = (await client.queue("jobs")).status.counters
    assert (counters.acked, counters.timed_out) == (2, 0)
