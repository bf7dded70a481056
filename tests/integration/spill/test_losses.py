"""A running Redis loses data: the client detects it, corrects the metadata, and reports it."""

import pytest

from forebay.spill import DeadLetter, Depth, Kind, LeaseLostError
from forebay.spill.metrics import REPORT_SECONDS, LossTracker
from integration.spill.conftest import contents, drain
from support.common.eventually import eventually
from support.spill.damage import on_keys, snapshot

pytestmark = pytest.mark.slow

ENTRIES = [b"%020d" % number for number in range(20)]


@pytest.fixture
async def filled(spool):
    """Eight entries after the resend checkpoint, ten in the backlog, and one dead letter."""
    await spool.append(Kind.BACKLOG, ENTRIES[:10])
    await spool.promote(0)
    spool.ack([entry.id for entry in await spool.read(2)])
    await spool.checkpoint()
    await spool.append(Kind.BACKLOG, ENTRIES[10:])
    await spool.dead_letter([DeadLetter(b"dead", "reason", 1, 1)])
    return spool


async def assert_loss_detected(spill, spool):
    """Assert that verification voids the lease, and that one load repairs the spool."""
    await spill.verify()
    assert not spool.held
    await spool.load()
    await spill.verify()
    assert spool.held
    assert spool.epoch > 0


async def test_verification_of_an_intact_spool_reports_no_loss(spill, filled):
    await spill.verify()
    await filled.load()
    assert (filled.epoch, spill.losses.events, spill.metrics.leases_lost) == (0, 0, 0)


@pytest.mark.parametrize(
    ("damage", "left", "lost"),
    [
        (("*", "DEL"), [], 19),
        (("*:R", "DEL"), ENTRIES[10:], 8),
        (("*:B:2", "DEL"), ENTRIES[2:10], 10),
        (("*:X", "DEL"), ENTRIES[2:], 1),
        (("*:R", "XTRIM", "MAXLEN", 7), ENTRIES[3:], 1),
        (("*:B:2", "XTRIM", "MAXLEN", 3), ENTRIES[2:10] + ENTRIES[17:], 7),
        (("*:meta", "DEL"), ENTRIES[2:], 0),
        (("*:meta", "HDEL", "B"), ENTRIES[2:], 0),
    ],
)
async def test_surviving_entries_are_served_and_lost_entries_are_counted(valkey, spill, filled, damage, left, lost):
    await on_keys(valkey, *damage)
    await assert_loss_detected(spill, filled)
    assert filled.state.backlog + filled.state.resend == Depth(len(left), 20 * len(left))
    await filled.append(Kind.BACKLOG, [b"later"])
    assert await drain(filled) == [*left, b"later"]
    assert spill.losses.entries == lost


@pytest.mark.parametrize("key", ["*:R", "*:B:2"])
async def test_a_loss_is_found_even_if_the_stream_was_drained_first(valkey, spill, filled, key):
    await on_keys(valkey, key, "XTRIM", "MAXLEN", 1)
    drained = await drain(filled)
    await assert_loss_detected(spill, filled)
    assert spill.losses.entries == 18 - len(drained)


async def test_redis_rollback_under_the_same_lease_is_detected(valkey, spill, filled):
    roll_back = await snapshot(valkey)
    await filled.append(Kind.BACKLOG, [b"a", b"b"])
    await roll_back()
    await assert_loss_detected(spill, filled)
    assert spill.losses.entries == 2


async def test_no_checkpoint_passes_an_entry_whose_move_was_rolled_back(valkey, filled):
    first, second = await filled.read(2)
    roll_back = await snapshot(valkey)
    await filled.defer([first])
    await roll_back()
    filled.ack([second.id])
    with pytest.raises(LeaseLostError):
        await filled.checkpoint()
    await filled.load()
    assert (await contents(filled))[Kind.RESEND] == ENTRIES[2:10]


async def test_a_deleted_registry_is_rebuilt(valkey, spill, filled):
    await on_keys(valkey, "*:owners", "DEL")
    await spill.verify()
    assert await spill.owners() == ["peer"]


async def test_an_idle_spool_is_verified_in_the_background(valkey, clients):
    spool = (await clients()).spool("idle")
    await spool.load()
    await spool.append(Kind.BACKLOG, ENTRIES)
    await on_keys(valkey, "*:B:1", "DEL")
    await eventually(lambda: not spool.held)


async def test_entries_left_before_the_checkpoint_by_older_versions_are_not_a_loss(valkey, spill, spool):
    await spool.append(Kind.BACKLOG, ENTRIES)
    await spool.promote(0)
    (first,) = await spool.read(1)
    await spool.release()
    await on_keys(valkey, "*:meta", "HSET", "checkpoint", first.id, "1:entries", 19, "1:bytes", 380)
    await spool.load()
    await spill.verify()
    assert (await drain(spool), spill.losses.events) == (ENTRIES[1:], 0)


def test_data_loss_expires_from_the_status_but_stays_in_the_metrics():
    now = 0.0
    losses = LossTracker(lambda: now)
    losses.record("peer", 3)
    assert "at least 3 entries" in losses.degradations("")[0].message
    now = REPORT_SECONDS
    assert not losses.degradations("")
    assert [metric.samples[0].value for metric in losses.collect()] == [1, 3]
