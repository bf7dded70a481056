"""Calls that would block a running event loop are refused."""

import asyncio
from contextlib import closing

import pytest

from forebay.client import ClientError, run_worker
from forebay.client.running_loop import abandon, running_loop


async def test_only_the_thread_of_a_loop_finds_it():
    assert running_loop() is asyncio.get_running_loop()
    assert await asyncio.to_thread(running_loop) is None


async def test_run_worker_is_refused_inside_a_loop():
    with pytest.raises(ClientError, match="no running event loop"):
        run_worker("127.0.0.1:1", "jobs", print)


def test_abandoned_task_ends_if_its_loop_runs_again():
    with closing(asyncio.new_event_loop()) as loop:
        task = loop.create_task(asyncio.Event().wait())
        abandon(task)
        loop.run_until_complete(asyncio.wait([task], timeout=1))
    assert task.cancelled()
    abandon(task)
