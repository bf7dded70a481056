"""Removals reach the mirrors of real processes, and users can see the comparison that checks it."""

import asyncio
import os
import re

import pytest

from compat import drift
from forebay.lifecycle import catalog_file
from support.common.commands import run_command
from support.common.eventually import eventually
from support.store.pods import StorePods

pytestmark = pytest.mark.slow


@pytest.fixture
async def pair(tmp_path):
    pods = StorePods(tmp_path, mirrors=1)
    drift.configure(pods)
    try:
        await pods.start()
        await pods.wait_in_sync()
        yield pods
    finally:
        await pods.close()


@pytest.mark.quick
async def test_removals_stay_removed_after_a_handover(pair):
    await asyncio.to_thread(drift.create_and_remove, pair.primary)
    await pair.compare_replicas()
    former = pair.holder
    async with drift.checked_handover(pair):
        await pair.primary.stop()
        await pair.wait_for_failover(former)


async def test_mirror_frees_the_space_of_delivered_mqtt_messages(pair):
    await asyncio.to_thread(drift.create_and_remove, pair.primary)
    [mirror] = pair.mirrors()
    await eventually(lambda: drift.has_freed_images(mirror.data), within=120)


async def test_status_and_metrics_show_a_repair(pair):
    await pair.compare_replicas()
    [mirror] = pair.mirrors()
    name = mirror.directory.name
    (mirror.data / catalog_file.NAME).unlink()
    pair.provoked_repairs = 1
    await eventually((mirror.data / catalog_file.NAME).exists)

    async def shows_repair():
        result = await run_command(["forebay", "store", "status", "--address", pair.primary.address], dict(os.environ))
        return re.search(rf"last comparison of {name}: equal at \S+Z; repairs so far: 1\n", result.out)

    await eventually(shows_repair, within=60)
    assert (await pair.primary.metrics())["forebay_store_mirror_repairs_total", name] == 1
