"""Damage that stays on disk is counted once, however many starts find it."""

import pytest

from forebay.msgstore import RealDisk, recorded_places
from forebay.msgstore.bodies.recovery import snapshot_name
from forebay.msgstore.damage_log import MARKER, DamageLog, Finding
from support.store.logged_queues import NAMES, opened, use_small_parts

INDEX, BODIES = NAMES[:1], NAMES
"""The queues to publish to, so that the body is in these files."""


@pytest.fixture
def disk(tmp_path, monkeypatch):
    use_small_parts(monkeypatch)
    return RealDisk(tmp_path)


async def fill(queues, names):
    for _ in range(7):
        queues.publish(*names)
    queues.commit()
    await queues.storage.trimmer.trim()


def corrupt(directory, body):
    [path] = (path for path in directory.rglob("*") if path.is_file() and body in path.read_bytes())
    path.write_bytes(path.read_bytes().replace(body, body.upper()))


def record(damage):
    """Return the number of messages and records that a loss would be recorded for."""
    findings = damage.take()
    damage.settle(findings, durable=True)
    return sum(map(sum, findings.by_owner.values()))


async def restart(disk):
    """Read all files as after a crash, and return the count of `record`."""
    if disk.exists(snapshot_name("persistent")):
        disk.unlink(snapshot_name("persistent"))
    async with opened(disk) as queues:
        return record(queues.storage.damage)


@pytest.mark.slow
@pytest.mark.parametrize("names", [INDEX, BODIES], ids=["index", "bodies"])
async def test_only_new_damage_is_counted_at_a_start(disk, tmp_path, names):
    async with opened(disk) as queues:
        await fill(queues, names)
    for body in (b"body 2", b"body 3", b"body 5"):
        corrupt(tmp_path, body)
        assert await restart(disk)
        assert not await restart(disk)


@pytest.mark.quick("index")
@pytest.mark.parametrize("names", [INDEX, BODIES], ids=["index", "bodies"])
async def test_damage_that_a_read_has_found_is_not_counted_at_a_start(disk, tmp_path, names):
    async with opened(disk) as queues:
        await fill(queues, names)
    async with opened(disk) as queues:
        corrupt(tmp_path, b"body 2")
        await queues.found()
        assert record(queues.storage.damage) == 1
    assert not await restart(disk)


async def test_recorded_damage_still_calls_for_a_repair_and_keeps_a_queue_from_looking_empty(disk, tmp_path):
    async with opened(disk) as queues:
        await fill(queues, INDEX)
    corrupt(tmp_path, b"body 2")
    await restart(disk)
    async with opened(disk) as queues:
        assert queues.storage.damage.pending
        assert queues.indexes[NAMES[0]].report.damaged
    assert not disk.exists(MARKER)


@pytest.mark.slow
async def test_places_are_forgotten_with_their_file(disk, tmp_path):
    async with opened(disk) as queues:
        await fill(queues, INDEX)
    corrupt(tmp_path, b"body 2")
    await restart(disk)
    assert disk.exists(recorded_places.NAME)
    async with opened(disk) as queues:
        queues.indexes[NAMES[0]].acknowledge(range(6))
        queues.indexes[NAMES[0]].checkpoint()
    assert not disk.exists(recorded_places.NAME)


def test_place_is_counted_again_unless_its_record_was_durable(disk):
    damage = DamageLog(disk)
    damage.add_places("queue", ["file 1 2"])
    damage.settle(damage.take(), durable=False)
    restarted = DamageLog(disk)
    restarted.add_places("queue", ["file 1 2"])
    assert restarted.take().by_owner["queue"] == Finding(records=1)


def test_message_without_a_body_is_not_counted_again_after_its_loss_was_recorded(disk):
    def count():
        damage = DamageLog(disk)
        damage.add_messages("queue", {7: bytes(16)})
        findings = damage.take()
        damage.settle(findings, durable=True)
        return findings.by_owner["queue"].messages

    assert [count(), count()] == [1, 0]
