"""A Shovel that pauses or stops in the middle of a batch acknowledges what its destination has confirmed."""

import asyncio

import pytest

from forebay.shovel import service
from forebay.shovel.service import FINISH_SECONDS
from integration.shovel.conftest import numbered, publish, until_depth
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
