"""A Shovel that pauses or stops in the middle of a batch acknowledges what its destination has confirmed."""

import asyncio

import pytest

from forebay.client.router import Thread
from forebay.shovel import service, store_source
from forebay.shovel.router import ThreadWriter
from forebay.shovel.sender import WINDOW_GROWTH
from forebay.shovel.service import FINISH_SECONDS
from integration.shovel.conftest import bodies, numbered, publish, until_depth
from support.common.eventually import eventually

pytestmark = pytest.mark.slow
JOBS = numbered(0, 1000)


async def start_worker(deployment, handler, **options):
    await deployment.router()
    process = await deployment.process("workers")
    worker = await process.thread("worker", handler, **options)
    worker.join("pool")


@pytest.mark.parametrize("pauses", [True, False], ids=["pause", "stop"])
async def test_pool_gets_no_job_twice(deployment, source, monkeypatch, pauses):
    async def work(thread, job):
        # The rest of the batch would take much longer than the Shovel waits.
        await asyncio.sleep(0.02 if len(handled) > 350 else 0)
        handled.append(job.body)

    monkeypatch.setattr(service, "FINISH_SECONDS", FINISH_SECONDS)
    handled = []
    await start_worker(deployment, work)
    await publish(source, JOBS)
    shovel = await deployment.shovel(destination={"router": {"name": "router", "group": "pool"}})
    await eventually(lambda: len(handled) > 350)

    shovel.spec["pause"] = True
    await (shovel.applied() if pauses else shovel.stop())

    async with source.client() as store:
        kept = [delivery.message.body async for delivery in store.browse("in")]
    assert kept
    assert sorted(handled + kept) == sorted(JOBS)


async def test_recipient_that_hangs_leaves_only_its_unconfirmed_messages(deployment, source):
    async def work(thread, job):
        if int(job.body) < 10:
            thread.ack(job)
        received.append(job)

    received = []
    await start_worker(deployment, work, manual_ack=True)
    await publish(source, JOBS)
    shovel = await deployment.shovel(destination={"router": {"name": "router", "thread": "worker"}})
    await eventually(lambda: len(received) > 10)

    await shovel.stop()

    await until_depth(source, "in", len(JOBS) - 10)


async def test_stop_acknowledges_the_confirmed_part_of_a_batch(deployment, source, monkeypatch):
    async def work(thread, job):
        received.append(job)
        if int(job.body) < 3:
            thread.ack(job)

    def has_three_confirmations():
        return len(received) == 5 and sum(receipt.done() for receipt in receipts) == 3

    def send_confirmed(*arguments, **options):
        receipts.append(send(*arguments, **options))
        return receipts[-1]

    received, receipts, send = [], [], Thread.send_confirmed
    monkeypatch.setattr(Thread, "send_confirmed", send_confirmed)
    monkeypatch.setattr(service, "FINISH_SECONDS", 0)
    monkeypatch.setattr(service, "ACKNOWLEDGE_SECONDS", 120)
    monkeypatch.setattr(store_source, "CLOSE_SECONDS", 120)
    await start_worker(deployment, work, manual_ack=True)
    await publish(source, JOBS[:5])
    shovel = await deployment.shovel(destination={"router": {"name": "router", "thread": "worker"}})
    await eventually(has_three_confirmations)

    await asyncio.wait_for(shovel.stop(), 60)

    assert await bodies(source, "in", 2) == JOBS[3:5]


@pytest.mark.quick
async def test_stop_does_not_wait_for_the_jobs_that_no_worker_has(deployment, source, monkeypatch):
    async def work(thread, job):
        handled.append(job.body)
        if len(handled) == 2:
            await released.wait()

    handled, released = [], asyncio.Event()
    monkeypatch.setattr(service, "FINISH_SECONDS", 120)
    await start_worker(deployment, work)
    await publish(source, JOBS[:100])
    shovel = await deployment.shovel(destination={"router": {"name": "router", "group": "pool"}})
    await eventually(lambda: len(handled) == 2)

    withdraw = ThreadWriter.withdraw
    monkeypatch.setattr(ThreadWriter, "withdraw", lambda writer: withdraw(writer) or released.set())
    await shovel.stop()

    kept = await bodies(source, "in", 100 - len(handled))
    assert sorted(handled + kept) == sorted(JOBS[:100])
    assert len(handled) < 1 + WINDOW_GROWTH, "the rest of the first window was not withdrawn"
