"""Spools and entries that compact-spill can pack while their holder runs."""

import asyncio
import json
from contextlib import suppress
from random import Random

import pytest

from forebay.outfeed.article_ref import HEADER_BYTES, decode
from forebay.spill import EntryLayout, LeaseLostError, Spill, SpillSettings
from support.spill.contents import token
from support.spill.packing import compaction_task, run_compaction
from support.spill.strategies import EPOCH


def readings(count, start=0):
    random = Random(start)
    values = (
        {"sensor": f"press-{n % 40}", "number": n, "celsius": round(random.gauss(60, 5), 1)}
        for n in range(start, start + count)
    )
    return [json.dumps(value).encode() for value in values]


def tokens(count, start=0):
    return [token(Random(n).randbytes(16).hex(), seq=n, arrival=EPOCH + n) for n in range(start, start + count)]


async def open_router_spool(url):
    spill = Spill(SpillSettings(url, lease_ttl=60), "router", "uid")
    await spill.ready()
    spool = spill.spool("worker")
    await spool.load()
    return spill, spool


@pytest.fixture
async def backlog(valkey):
    """A spool of a service whose entries are only packed."""
    spill, spool = await open_router_spool(valkey.url)
    yield spool
    await spill.close()


@pytest.fixture
async def articles(spill):
    """An Outfeed's spool, whose holder restores the message IDs of `tokens`."""

    def restore(entries):
        omitted.extend(entry for entry in entries if not any(entry[HEADER_BYTES:]))
        return [entry[:HEADER_BYTES] + tokens(1, decode(entry).seq)[0][HEADER_BYTES:] for entry in entries]

    omitted = []
    spool = spill.spool("peer")
    spool.layout, spool.omitted = EntryLayout(HEADER_BYTES, restore), omitted
    await spool.load()
    return spool


async def pack(valkey, spool, service="router", **options):
    """Run a compaction, which must succeed, while the holder verifies its spool more often than it normally does."""
    job = asyncio.create_task(run_compaction(compaction_task(valkey.url, service, "uid", **options)))
    is_done = False
    while not is_done:
        is_done, _ = await asyncio.wait([job], timeout=0.05)
        with suppress(LeaseLostError):
            await spool.verify()
    assert job.result().failures == ()
    return job.result()
