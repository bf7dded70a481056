"""The hash tables in a snapshot spare the next start the insertion of each entry."""

from contextlib import closing
from functools import partial

import pytest

from forebay.msgstore import MessageStore, SlabIndex, StoreSettings
from support.common.message_stores import ids, lost, puts
from support.common.power_loss import PowerLossDisk

pytestmark = pytest.mark.slow

SNAPSHOT = "persistent/index.snapshot"
SIZE = 8
NUMBERS = range(5000)
"""More than one chunk."""


def opened(disk, *, trusted_ids=True):
    settings = StoreSettings(file_size=100_000, reserve=0)
    return closing(MessageStore.open(disk, settings, index=partial(SlabIndex, trusted_ids=trusted_ids)))


def describe(store):
    shared = store._shared
    return sorted(entry for page in shared.pages() for entry in page), shared.usage()


async def fill(disk, removed=()):
    with opened(disk) as store:
        await store.put(puts(NUMBERS, SIZE))
        await store.put(puts(NUMBERS[1::7], SIZE))
        store.remove(ids(removed))
        return describe(store)


@pytest.mark.parametrize("removed", [(), NUMBERS[::7]], ids=["dense", "free slots"])
async def test_start_reuses_the_tables(removed, monkeypatch):
    disk = PowerLossDisk()
    before = await fill(disk, removed)
    with monkeypatch.context() as patch:
        patch.delattr(SlabIndex, "insert")
        reopening = opened(disk)
    with reopening as store:
        assert describe(store) == before
        assert lost(store, NUMBERS[::-1], SIZE) == list(removed[::-1])
        await store.put(puts(range(6000, 7000), SIZE))
        store.remove(ids(NUMBERS))
        assert store.stats.messages == 1000 + len(NUMBERS[1::7])
        assert lost(store, [*range(6000, 7000), *NUMBERS[1::7]], SIZE) == []


@pytest.mark.parametrize("fault", ["damaged", "truncated", "another hash"])
async def test_entries_suffice_if_the_tables_are_of_no_use(fault):
    disk = PowerLossDisk()
    before = await fill(disk)
    if fault == "damaged":
        disk.contents(SNAPSHOT)[-1000] ^= 1
    elif fault == "truncated":
        del disk.contents(SNAPSHOT)[-1:]
    with opened(disk, trusted_ids=fault != "another hash") as store:
        assert store.report.clean
        assert describe(store) == before
        assert lost(store, NUMBERS[::-9], SIZE) == []
