"""A subscription reports progress by the time that its handler takes."""

import asyncio
from unittest.mock import AsyncMock

import pytest

from forebay.client.conduitservice.progress_reporter import ProgressReporter
from support.common.virtual_time import on_virtual_time


async def handle(reporter, *, busy, idle):
    for _ in range(10):
        reporter.begin_handling()
        await asyncio.sleep(busy)
        await reporter.end_handling()
        await asyncio.sleep(idle)


@pytest.mark.parametrize(("busy", "idle", "reports"), [(0.01, 3, 0), (1.1, 0, 5), (3, 0, 10)])
@on_virtual_time
async def test_only_a_busy_handler_causes_reports_and_their_errors_are_ignored(busy, idle, reports):
    send = AsyncMock(side_effect=OSError)
    await handle(ProgressReporter(send), busy=busy, idle=idle)
    assert send.await_count == reports


@on_virtual_time
async def test_unanswered_reports_hardly_delay_the_handler_and_end_with_the_subscription():
    reporter, loop = ProgressReporter(asyncio.Event().wait), asyncio.get_running_loop()
    began, tasks = loop.time(), asyncio.all_tasks()
    await handle(reporter, busy=3, idle=0)
    assert loop.time() - began < 31
    reporter.cancel()
    await asyncio.sleep(0)
    assert asyncio.all_tasks() == tasks
