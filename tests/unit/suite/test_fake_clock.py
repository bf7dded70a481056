"""The fake clock does not run past work in a thread."""

import asyncio
import threading
import time
from contextlib import closing

import pytest
import uvloop

from forebay.msgstore.committer import Committer
from forebay.msgstore.worker import Worker
from support.common.fake_clock import FakeClock


def work(*_):
    time.sleep(0.01)


async def in_executor():
    await asyncio.to_thread(work)


async def in_worker():
    with closing(Worker("test")) as worker:
        await worker.run(work)


async def in_committer():
    with closing(Committer("test", work, limit=1)) as committer:
        await committer.submit(None)


@pytest.mark.quick("in_worker-asyncio")
@pytest.mark.parametrize("new_loop", [asyncio.new_event_loop, uvloop.new_event_loop], ids=["asyncio", "uvloop"])
@pytest.mark.parametrize("in_thread", [in_executor, in_worker, in_committer])
def test_time_stands_still_while_a_thread_works(new_loop, in_thread):
    clock, times = FakeClock(0), []

    async def periodic():
        while True:
            await in_thread()
            await in_thread()
            times.append(clock.monotonic())
            await clock.sleep(1)

    async def main():
        task = asyncio.create_task(periodic())
        await clock.run(2)
        task.cancel()

    with asyncio.Runner(loop_factory=new_loop) as runner:
        runner.run(main())
    assert times == [0, 1, 2]


@pytest.mark.holds_threads
async def test_time_passes_beside_a_thread_that_the_test_holds():
    release = threading.Event()
    held = asyncio.create_task(asyncio.to_thread(release.wait))
    await FakeClock().run(1)
    assert not held.done()
    release.set()
    await held
