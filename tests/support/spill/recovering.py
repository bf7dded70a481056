"""A client of a fake Redis that reconnects with the default delays."""

import asyncio
import time
from contextlib import suppress

import pytest

from forebay.spill import SpillSettings, SpillUnavailableError
from support.spill import writing
from support.spill.writing import write

RECOVERY_SECONDS = 30


def connect(url, **options):
    return writing.connect(url, is_service=False, reconnect_max=SpillSettings(url).reconnect_max, **options)


async def assert_recovers(spill, master):
    deadline = time.monotonic() + RECOVERY_SECONDS
    while time.monotonic() < deadline:
        with suppress(SpillUnavailableError):
            assert await write(spill) in master.written
            return
        await asyncio.sleep(1)
    pytest.fail(f"no write has succeeded: {spill.problem}")
