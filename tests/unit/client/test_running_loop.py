"""Calls that would block a running event loop are refused."""

import asyncio

import pytest

from forebay.client import ClientError, run_worker
from forebay.client.running_loop import running_loop


async def test_only_the_thread_of_a_loop_finds_it():
    assert running_loop() is asyncio.get_running_loop()
    assert await asyncio.to_thread(running_loop) is None


async def test_run_worker_is_refused_inside_a_loop():
    with pytest.raises(ClientError, match="no running event loop"):
        run_worker("127.0.0.1:1", "jobs", print)
