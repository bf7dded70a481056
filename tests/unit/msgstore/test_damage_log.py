"""Damage stays pending, also across a restart, until all of it has been recorded."""

import asyncio

import pytest

from forebay.msgstore import RealDisk
from forebay.msgstore.damage_log import DamageLog, Finding


@pytest.fixture
def disk(tmp_path):
    return RealDisk(tmp_path)


def test_damage_that_a_process_did_not_record_is_found_by_the_next(disk):
    DamageLog(disk).add("queue", messages=1)
    restarted = DamageLog(disk)
    assert (restarted.pending, restarted.take().by_owner) == (True, {"": Finding(records=1)})


@pytest.mark.parametrize("durable", [True, False])
def test_settled_damage_returns_at_a_restart_only_if_its_record_is_not_durable(disk, durable):
    damage = DamageLog(disk)
    damage.add(records=1)
    damage.settle(damage.take(), durable=durable)
    assert (damage.pending, DamageLog(disk).pending) == (False, not durable)


def test_damage_that_is_found_during_the_recording_stays_pending(disk):
    damage = DamageLog(disk)
    damage.add("queue", messages=1)
    findings = damage.take()
    damage.add("queue", messages=2)
    damage.settle(findings, durable=True)
    assert (damage.pending, damage.take().by_owner) == (True, {"queue": Finding(messages=2)})


async def test_report_from_a_thread_wakes_the_owner():
    damage = DamageLog()
    await asyncio.gather(damage.wait(), asyncio.to_thread(damage.add))
