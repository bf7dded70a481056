"""The fake HTTP tracker, whose shutdown other fake servers share."""

import asyncio
import socket

import pytest

from support.announcer.trackers import HttpTracker
from support.common.fake_clock import settle

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("turns", range(6))
async def test_stop_closes_a_connection_that_is_just_being_accepted(turns):
    tracker = HttpTracker()
    await tracker.start()
    with socket.create_connection(("127.0.0.1", tracker.port)):
        await settle(turns)
        async with asyncio.timeout(30):
            await tracker.stop()
        await settle()
        assert tracker.open == 0
