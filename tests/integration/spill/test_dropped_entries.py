"""Entries dropped by a compaction are reported to the owner's service until it calls `forget_dropped`."""

import pytest

from forebay.spill import Dropped, Kind, Spool, SpoolSettings
from forebay.spill.compaction import Compactor
from integration.spill.conftest import connect
from support.common.eventually import eventually
from support.peers.valkey import Valkey
from support.spill.compacting import Selection, compact
from support.spill.damage import on_keys
from support.spill.timing import overridden

pytestmark = pytest.mark.slow

EXPECTED_DROPS = [
    Dropped("duplicate", [b"b", b"b"], Kind.BACKLOG),
    Dropped("limit-age", [b"0"], Kind.BACKLOG),
    Dropped("duplicate", [b"x"], Kind.DEFERRED),
]


async def filled(spill) -> Spool:
    spool = spill.spool("peer", SpoolSettings(rotate_bytes=1, rotate_age=0))
    await spool.load()
    for entries in ([b"b", b"0"], [b"b"], [b"b", b"c"], [b"open"]):
        await spool.append(Kind.BACKLOG, entries)
    for entries in ([b"x"], [b"x"], [b"open too"]):
        await spool.append(Kind.DEFERRED, entries)
    return spool


def choose(entries):
    """Drop duplicates and the entry `0`."""
    retained = {entry.data: entry for entry in reversed(entries) if entry.data != b"0"}
    duplicates = [entry for entry in entries if entry.data in retained and entry is not retained[entry.data]]
    return Selection(
        sorted(retained.values(), key=lambda entry: entry.data),
        duplicates,
        [entry for entry in entries if entry.data == b"0"],
    )


@pytest.fixture
def compacted(valkey: Valkey):
    """Compact the owner."""

    def run(choose=choose) -> None:
        with Compactor.connect(valkey.url, "outfeed", "uid") as compactor:
            assert compact(compactor, "peer", choose).done

    return run


async def read_dropped(spool: Spool, count: int = 100) -> list[Dropped]:
    found = []
    while dropped := await spool.dropped(count):
        found.append(dropped)
    return found


async def test_trim_finds_the_oldest_entries_after_an_unnoticed_compaction(valkey, compacted):
    async with connect(valkey.url, lease_ttl=600) as spill:
        spool = await filled(spill)
        compacted()
        dropped = await spool.trim(lambda entries: int(entries[0] == b"b"))
        assert dropped == Dropped("limit-bytes", [b"b"], Kind.BACKLOG)


async def test_spool_detects_a_compaction_in_the_background(valkey, compacted):
    async with connect(valkey.url, lease_ttl=0.6) as spill:
        with overridden(spill, lease_ttl=60):
            spool = await filled(spill)
        assert await read_dropped(spool) == []
        compacted()
        assert await eventually(lambda: read_dropped(spool)) == EXPECTED_DROPS
        assert spool.state.backlog.entries == 3
        assert spool.state.deferred.entries == 2


async def test_dropped_entries_are_reported_only_once(valkey, compacted):
    async with connect(valkey.url) as spill:
        spool = await filled(spill)
        compacted()
        await spool.load()
        assert await read_dropped(spool, count=1) == [
            Dropped("duplicate", [b"b"], Kind.BACKLOG),
            Dropped("duplicate", [b"b"], Kind.BACKLOG),
            *EXPECTED_DROPS[1:],
        ]
        assert await read_dropped(spool) == []


async def test_dropped_entries_are_reported_again_after_restart_until_forgotten(valkey, compacted):
    async with connect(valkey.url) as spill:
        spool = await filled(spill)
        compacted()
        await spool.load()
        await spool.dropped(1)
        await spool.forget_dropped()
        await spool.release()
    async with connect(valkey.url) as spill:
        spool = spill.spool("peer")
        await spool.load()
        assert await read_dropped(spool) == EXPECTED_DROPS
        await spool.forget_dropped()
        await spool.release()
    async with connect(valkey.url) as spill:
        spool = spill.spool("peer")
        await spool.load()
        assert await read_dropped(spool) == []
    assert not await valkey.command("KEYS", "*:L:*")


async def test_drops_of_a_second_compaction_are_reported_after_those_of_the_first(valkey, compacted):
    async with connect(valkey.url) as spill:
        spool = await filled(spill)
        compacted()
        await spool.load()
        await spool.dropped(100)
        compacted(lambda entries: Selection([], expired=entries))
        await spool.load()
        assert await read_dropped(spool) == [
            *EXPECTED_DROPS,
            Dropped("limit-age", [b"b", b"c"], Kind.BACKLOG),
            Dropped("limit-age", [b"x"], Kind.DEFERRED),
        ]


async def test_forget_dropped_preserves_drops_that_were_not_yet_read(valkey, compacted):
    async with connect(valkey.url) as spill:
        spool = await filled(spill)
        compacted()
        await spool.load()
        assert await read_dropped(spool) == EXPECTED_DROPS
        compacted(lambda entries: Selection([], expired=entries))
        await spool.forget_dropped()
        await spool.load()
        assert [dropped.reason for dropped in await read_dropped(spool)] == ["limit-age", "limit-age"]


async def test_forget_dropped_can_be_retried_after_a_lost_reply(valkey, compacted):
    async with connect(valkey.url) as spill:
        spool = await filled(spill)
        compacted()
        await spool.load()
        await read_dropped(spool)
        run, lost = spool._context.run, []

        async def run_once(*commands, **options):
            replies = await run(*commands, **options)
            if not lost:
                lost.append(replies)
                raise ConnectionError
            return replies

        spool._context.run = run_once
        with pytest.raises(ConnectionError):
            await spool.forget_dropped()
        await spool.forget_dropped()
        await spool.load()
        assert await read_dropped(spool) == []


async def test_promotion_after_compaction_reports_the_number_of_deferred_entries(valkey, compacted):
    """The spool's cached segment list is stale at the promotion."""
    async with connect(valkey.url) as spill:
        spool = spill.spool("peer", SpoolSettings(rotate_bytes=1, rotate_age=0))
        await spool.load()
        for entries in ([b"x", b"y"], [b"x"], [b"open"]):
            await spool.append(Kind.DEFERRED, entries)
        compacted()
        promotion = await spool.promote(0)
        assert (promotion.done, promotion.recalled) == (True, 2)
        assert [entry.data for entry in await spool.read(10)] == [b"x", b"y"]


async def test_append_after_compaction_reloads_stale_metadata(valkey, compacted):
    async with connect(valkey.url) as spill:
        spool = await filled(spill)
        compacted()
        await spool.append(Kind.BACKLOG, [b"new"])
        assert spool.state.generation == Compactor.connect(valkey.url, "outfeed", "uid").plan("peer").generation
        assert spool.state.backlog.entries == 4


async def test_deleted_stream_of_dropped_entries_triggers_an_audit(valkey, spill, compacted):
    spool = await filled(spill)
    compacted()
    await spill.verify()
    assert spool.epoch == 0
    await on_keys(valkey, "*:L:*", "DEL")
    assert await read_dropped(spool) == []
    await spill.verify()
    assert (await spool.load()).state.dropped_streams == 0
    assert spool.epoch > 0


async def test_a_compaction_does_not_hide_a_trimmed_stream(valkey, spill):
    await filled(spill)
    await on_keys(valkey, "*:B:1", "XTRIM", "MAXLEN", 1)
    with Compactor.connect(valkey.url, "outfeed", "uid") as compactor:
        assert not compact(compactor, "peer", choose).done
