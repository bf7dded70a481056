"""A service's real client of a fake Redis. A write registers an owner."""

import asyncio
import time
from contextlib import asynccontextmanager, suppress
from uuid import uuid4

from forebay.spill import Spill, SpillSettings, SpillUnavailableError


@asynccontextmanager
async def connect(url, *, ready=True, is_service=True, **settings):
    settings = {"reconnect_max": 0.2} | settings
    spill = Spill(SpillSettings(url, is_service=is_service, **settings), "outfeed", "uid")
    try:
        if ready:
            await spill.ready()
        yield spill
    finally:
        await spill.close()


async def write(spill):
    """Return the name of a confirmed write."""
    name = uuid4().hex
    await spill.register(name)
    return name


async def write_for(spill, seconds, every=0.1):
    """Write as a service does, which goes on after an error. Return the names of the confirmed writes."""
    confirmed, end = set(), time.monotonic() + seconds
    while time.monotonic() < end:
        with suppress(SpillUnavailableError):
            confirmed.add(await write(spill))
        await asyncio.sleep(every)
    return confirmed
