"""Records `packing-hints-v1.json`: a segment that is marked as incompressible, in a spool that was then adopted.

In tests/: `python -m compat.record_packing_hints FILE`.
"""

import asyncio
from random import Random

from compat.record_packed_subscription import EXPORT, write_fixture
from forebay.spill import Kind, Spill, SpillSettings
from support.peers.valkey import run_valkey
from support.spill.packing import compaction_task, run_compaction

ENTRIES = [Random(seed).randbytes(1000) for seed in range(8)]


async def fill(url: str) -> None:
    spill = Spill(SpillSettings(url), "conduitnode", "old", "press")
    await spill.ready()
    spool = spill.spool("noise")
    await spool.load()
    await spool.append(Kind.BACKLOG, ENTRIES)
    await run_compaction(compaction_task(url, "conduitnode", "old"))
    await spool.release()
    await spill.close()


async def adopt(url: str) -> None:
    spill = Spill(SpillSettings(url), "conduitnode", "new", "press")
    await spill.ready()
    [predecessor] = await spill.predecessors()
    await predecessor.ready()
    spool = predecessor.spool("noise")
    await spool.load()
    await spool.release()
    await spill.close()


async def record() -> dict:
    async with run_valkey() as valkey:
        await fill(valkey.url)
        await adopt(valkey.url)
        return {"commands": await valkey.command("EVAL", EXPORT, 0)}


if __name__ == "__main__":
    write_fixture(asyncio.run(record()))
