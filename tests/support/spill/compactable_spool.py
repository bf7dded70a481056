"""A spool with segments to compact, and its entries before and after the compaction."""

from forebay.spill import Kind, Spool, SpoolSettings
from integration.spill.conftest import connect, contents
from support.spill.compacting import KINDS

BACKLOG = [[b"b", b"c"], [b"a", b"b"], [b"c", b"d"], [b"open"]]
DEFERRED = [[b"y", b"x"], [b"x"], [b"open too"]]
BEFORE = {Kind.BACKLOG: [b"b", b"c", b"a", b"b", b"c", b"d", b"open"], Kind.DEFERRED: [b"y", b"x", b"x", b"open too"]}
AFTER = {Kind.BACKLOG: [b"a", b"b", b"c", b"d", b"open"], Kind.DEFERRED: [b"x", b"y", b"open too"]}
SEGMENT_PER_APPEND = SpoolSettings(rotate_bytes=1, rotate_age=0)
"""Each append begins a segment."""


async def fill(spool: Spool) -> Spool:
    """Create three closed backlog segments, two closed deferred segments, and an open one of each kind."""
    spool.settings = SEGMENT_PER_APPEND
    if not spool.lease_holder.run_id:
        await spool.load()
    for kind, segments in zip(KINDS, (BACKLOG, DEFERRED), strict=True):
        for entries in segments:
            await spool.append(kind, entries)
    return spool


async def stored_entries(url: str) -> dict[Kind, list[bytes]]:
    """Take over the spool with a new client, and return its backlog and deferred entries."""
    async with connect(url) as spill:
        spool = spill.spool("peer")
        await spool.load()
        found = await contents(spool)
        state = spool.state
        for kind, depth in zip(KINDS, (state.backlog, state.deferred), strict=True):
            assert (depth.entries, depth.bytes) == (len(found[kind]), sum(map(len, found[kind])))
        await spool.release()
        return {kind: found[kind] for kind in KINDS}
