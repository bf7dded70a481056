"""Retention and failures, with a fake backend that only holds counts."""

import errno
import os
from unittest.mock import Mock

import pytest

from forebay.common.errors import FailedPreconditionError, NotFoundError, UnavailableError
from forebay.lifecycle import catalog_file
from forebay.lifecycle.loss_recorder import LossRecorder
from forebay.msgstore import RealDisk
from forebay.msgstore.damage_log import DamageLog
from support.common.eventually import eventually
from support.common.lifecycle_harness import RETENTION, LifecycleHarness


@pytest.fixture
async def rig(tmp_path):
    rig = LifecycleHarness(tmp_path)
    await rig.start()
    await rig.apply(a="1")
    yield rig
    await rig.stop()


async def test_retention_counts_uptime_since_detaching(rig):
    rig.clock.advance(RETENTION)
    await rig.apply()
    rig.clock.advance(RETENTION - 100)
    await rig.stop()
    rig.clock.advance(RETENTION)
    await rig.start()
    await rig.apply()
    assert rig.manager.report.retention_left(rig.manager.report.detached["1"]) == pytest.approx(100)
    await rig.until(["DetachedDataExpired"])
    assert rig.counts == {}


async def test_only_data_whose_retention_has_ended_is_deleted(rig):
    rig.counts["2"] = 7
    await rig.apply(b="2")
    rig.clock.advance(RETENTION / 2)
    await rig.apply()
    rig.clock.advance(RETENTION / 2)
    await eventually(lambda: rig.clock.advance(30) or "1" not in rig.counts)
    assert rig.counts == {"2": 7}


async def test_empty_data_that_a_reader_has_claimed_is_kept(rig):
    rig.counts["1"] = 0
    rig.backend.claimed.return_value = True
    await rig.apply()
    assert rig.counts == {"1": 0}


async def test_resource_replaced_while_the_pod_was_down_adopts_the_old_data(rig):
    await rig.stop()
    await rig.start()
    await rig.apply(a="2")
    assert [entry.id for entry in rig.backend.serve.call_args.args[0]] == ["1"]


async def test_empty_data_is_removed_but_unreadable_data_is_kept(rig):
    rig.counts["1"] = 0
    await rig.apply(b="2")
    assert (rig.counts, rig.reasons()) == ({}, [])
    rig.backend.count.side_effect = UnavailableError("damaged")
    await rig.apply()
    assert rig.manager.report.detached["2"].error == "damaged"


async def test_a_full_disk_blocks_no_change_and_the_catalog_is_saved_later(rig, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(catalog_file, "write", Mock(side_effect=OSError(errno.ENOSPC, "No space left on device")))
        await rig.apply()
        await rig.manager.purge("a")
        assert (rig.counts, rig.reasons()) == ({}, ["CatalogUnsaved"])
    await rig.until([])
    assert catalog_file.read(rig.directory, ("Store", "n", "s")).entries == {}


async def test_data_that_waits_for_disk_space_is_not_detached(rig):
    await rig.apply(a="1", b="2")
    rig.backend.held_up = lambda: {"1"}
    await rig.apply(a="1")
    rig.backend.serve.reset_mock()
    with pytest.raises(FailedPreconditionError, match="purge it first"):
        await rig.apply()
    assert not rig.backend.serve.called
    rig.backend.held_up = tuple
    await rig.apply()
    assert rig.manager.report.detached.keys() == {"1"}


async def test_damage_leaves_no_marker_once_its_loss_has_been_saved_late(rig, monkeypatch):
    disk = RealDisk(rig.directory)
    damage = DamageLog(disk)
    damage.add(records=1)
    with monkeypatch.context() as patch:
        patch.setattr(catalog_file, "write", Mock(side_effect=OSError(errno.ENOSPC, "No space left on device")))
        await LossRecorder(damage, rig.manager, lambda owner: (owner, "")).record()
    assert DamageLog(disk).pending
    await rig.manager.clear_losses()
    assert not DamageLog(disk).pending


@pytest.mark.parametrize("step", ["fdatasync", "fsync"], ids=["content", "rename"])
async def test_catalog_counts_as_unsaved_after_a_failed_sync_until_it_is_written_again(rig, monkeypatch, step):
    with monkeypatch.context() as patch:
        patch.setattr(os, step, Mock(side_effect=OSError(errno.EIO, "sync failed")))
        await rig.apply(a="1", b="2")
    assert rig.reasons() == ["CatalogUnsaved"]
    monkeypatch.setattr(catalog_file, "write", write := Mock(wraps=catalog_file.write))
    await rig.until([])
    assert write.called
    assert catalog_file.read(rig.directory, ("Store", "n", "s")).entries.keys() == {"1", "2"}


async def test_only_unambiguous_detached_data_is_purged(rig):
    with pytest.raises(FailedPreconditionError, match="in use"):
        await rig.manager.purge("a")
    with pytest.raises(NotFoundError):
        await rig.manager.purge("b")
    rig.counts["2"] = 1
    await rig.apply(a="2")
    await rig.apply()
    with pytest.raises(FailedPreconditionError, match=r"specify an ID \(1, 2\)"):
        await rig.manager.purge("a")
    await rig.manager.purge("2")
    assert rig.counts == {"1": 5}


async def test_data_reattached_to_an_unconfigured_name_is_adopted_once_configured(rig):
    await rig.apply()
    assert not (await rig.manager.reattach("a", "b", swap=False))[1]
    await rig.apply(b="2")
    assert [(entry.name, entry.id) for entry in rig.backend.serve.call_args.args[0]] == [("b", "1")]


async def test_data_of_a_resource_is_not_purged_for_space(rig):
    await rig.apply()
    await rig.manager.purge_for_space(["1"])
    assert (rig.counts, rig.manager.report.detached.keys()) == ({"1": 5}, {"1"})
