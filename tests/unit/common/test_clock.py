import asyncio
import time

import pytest

from forebay.common.clock import SystemClock
from support.common.fake_clock import FakeClock, settle


async def test_system_clock_follows_real_time():
    clock = SystemClock()
    assert clock.wall() == pytest.approx(time.time(), abs=1)
    before = clock.monotonic()
    await clock.sleep(0.001)
    assert clock.monotonic() > before


async def test_sleepers_of_the_fake_clock_wake_in_order_and_only_when_due():
    clock, woken = FakeClock(), []

    async def sleeper(seconds):
        await clock.sleep(seconds)
        woken.append((seconds, clock.monotonic()))

    tasks = [asyncio.create_task(sleeper(seconds)) for seconds in (3, 1, 2)]
    await settle()
    await clock.run(2)
    assert woken == [(1, 1001.0), (2, 1002.0)]
    await clock.run(1)
    await asyncio.gather(*tasks)
    assert woken[-1] == (3, 1003.0)
