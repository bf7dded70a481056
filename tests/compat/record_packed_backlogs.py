"""Records `packed-backlogs.tar.xz`: the fixture `backlogs.tar.xz`, after a run of the job `compact-spill`."""

from pathlib import Path

from compat.fixtures import pack, unpack
from forebay.outfeed.article_ref import HEADER_BYTES
from forebay.spill import EntryLayout, Spill, SpillSettings
from forebay.spill.compaction import Compactor
from support.common.eventually import eventually
from support.peers.valkey import new_valkey
from support.spill.packing import compaction_task, run_compaction

DIRECTORIES = ("outfeed", "announcer", "router", "conduit", "appendonlydir")


async def pack_service(url: str, service: str, uid: str) -> None:
    spill = Spill(SpillSettings(url, lease_ttl=6), service, uid)
    await spill.ready()
    with Compactor.connect(url, service, uid) as compactor:
        spools = [spill.spool(owner) for owner in compactor.owners() if compactor.state(owner).segments]
    for spool in spools:
        spool.layout = EntryLayout(HEADER_BYTES, list) if service == "outfeed" else None
        await spool.load()
    assert not (await run_compaction(compaction_task(url, service, uid))).failures
    for spool in spools:
        await spool.verify()
        assert spool.state.stored_bytes < spool.state.total.bytes, spool.owner
        await spool.release()
    await spill.close()


async def record_packed_backlogs(_directory: Path, target: Path) -> None:
    async def is_rewritten() -> bool:
        return not (await valkey.command("INFO", "persistence"))["aof_rewrite_in_progress"]

    async with new_valkey() as valkey:
        facts = unpack(target / "backlogs.tar.xz", valkey.directory)
        await valkey.start()
        for kind, uids in facts["uids"].items():
            (uid,) = (uid for name, uid in uids.items() if name.startswith(f"{kind}/"))
            await pack_service(valkey.url, kind.lower(), uid)
        await valkey.command("BGREWRITEAOF")
        await eventually(is_rewritten)
        await valkey.stop()
        names = [name for name in DIRECTORIES if (valkey.directory / name).exists()]
        pack(target / "packed-backlogs.tar.xz", {name: valkey.directory / name for name in names}, **facts)
