"""A hung job, with a real Store and a worker in its own process."""

import asyncio
import sys

import pytest

from support.common.eventually import eventually
from support.store.server import run_store

pytestmark = pytest.mark.slow

PROGRAM = """
import asyncio, sys, threading
from forebay.client import run_worker

def plain(job):
    if job.body == b"hang":
        threading.Event().wait()

async def with_thread(job):
    await asyncio.to_thread(plain, job)

run_worker(sys.argv[1], "jobs", globals()[sys.argv[2]])
"""


@pytest.mark.parametrize(("handler", "status"), [("plain", 0), ("with_thread", 1)])
async def test_hung_job_stops_neither_the_next_job_nor_the_exit(handler, status):
    async def is_done():
        counters = (await client.queue("jobs")).status.counters
        return (counters.timed_out, counters.delivery_limited, counters.acked) == (1, 1, 1)

    async with run_store({"jobs": {"ackTimeout": "1s", "deliveryLimit": 1}}) as server, server.client() as client:
        await client.publish("jobs", "hang", message_id="invoice-7")
        await client.publish("jobs", "fine")
        command = sys.executable, "-c", PROGRAM, server.address, handler
        worker = await asyncio.create_subprocess_exec(*command, stderr=asyncio.subprocess.PIPE)
        try:
            await eventually(is_done, within=30)
            worker.terminate()
            _, log = await asyncio.wait_for(worker.communicate(), 20)
        finally:
            if worker.returncode is None:
                worker.kill()
                await worker.wait()
    assert (worker.returncode, b"invoice-7" in log) == (status, True)
