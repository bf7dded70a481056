"""When a virtual host is short of disk space, and the order in which data then gives way."""

import asyncio
from collections import Counter
from types import SimpleNamespace

import pytest

from forebay.store.tenancy.disk_relief import DiskRelief
from forebay.store.tenancy.shortage import COLLECTION_SECONDS, RECLAIM_SECONDS, FreeSpace, Space
from forebay.store.tenancy.undo_space import UndoSpace
from support.common.fake_clock import FakeClock, settle


class FakeHolder:
    def __init__(self, sizes):
        self.held = sizes
        self.freed = Counter()
        self.protected = set()
        self.may_finish = asyncio.Event()
        self.may_finish.set()

    def sizes(self):
        return self.held

    def may_drop(self, host):
        return host not in self.protected

    async def free(self, host, size):
        await self.may_finish.wait()
        self.freed[host] += size()


class FakeUndoSpace:
    def __init__(self, size):
        self.size = size
        self.erased = 0

    def choose(self, needed, protected):
        return {"copy": self.size} if self.size else {}

    async def erase(self, data_ids):
        self.erased += self.size


class Volume:
    def __init__(self, undo=0, refused=None, set_aside=None, backlogs=None, failed=None):
        self.undo = FakeUndoSpace(undo)
        self.refused, self.set_aside, self.backlogs = (
            FakeHolder(each or {}) for each in (refused, set_aside, backlogs)
        )
        self.failed = FakeHolder(failed or {})
        self.relief = DiskRelief(
            self.undo,
            FakeClock(),
            failed=self.failed,
            refused=self.refused,
            set_aside=self.set_aside,
            backlogs=self.backlogs,
        )

    async def relieve(self, urgent=0, **spaces):
        """Return the bytes that each kind has freed so far."""
        self.relief.relieve(spaces, urgent, lambda _: 0)
        await settle()
        return self.undo.erased, *(each.freed.total() for each in (self.refused, self.set_aside, self.backlogs))


@pytest.mark.parametrize(
    ("sizes", "freed"),
    [
        ((200, 300, 300, 300), (200, 0, 0, 0)),
        ((20, 300, 300, 300), (20, 81, 0, 0)),
        ((20, 130, 300, 300), (20, 30, 51, 0)),
        ((20, 130, 110, 500), (20, 30, 10, 41)),
        ((0, 100, 100, 260), (0, 0, 0, 10)),
        ((200, 100, 100, 250), (0, 0, 0, 0)),
    ],
)
async def test_each_kind_gives_way_in_turn_down_to_its_minimum(sizes, freed):
    volume = Volume(sizes[0], *({"a": size} for size in sizes[1:]))
    assert await volume.relieve(a=Space(1000, room=0)) == freed


@pytest.mark.parametrize(
    ("room", "recovering", "freed"), [(50, False, 0), (49, False, 52), (90, True, 11), (101, True, 0)]
)
async def test_shortage_begins_at_a_twentieth_and_frees_a_tenth(room, recovering, freed):
    volume = Volume(set_aside={"a": 800})
    assert await volume.relieve(a=Space(1000, room, recovering=recovering)) == (0, 0, freed, 0)


async def test_undo_copy_stays_if_only_the_limit_of_a_virtual_host_is_reached():
    volume = Volume(undo=500, set_aside={"a": 900, "b": 900})
    assert await volume.relieve(a=Space(1000, room=5000, allowance=0), b=Space(9000, room=5000)) == (0, 0, 101, 0)
    assert volume.set_aside.freed.keys() == {"a"}


async def test_full_virtual_host_drops_nothing_that_its_settings_protect():
    volume = Volume(refused={"a": 300}, backlogs={"a": 700, "b": 700})
    volume.refused.protected = volume.backlogs.protected = {"a"}
    assert await volume.relieve(a=Space(1000, 5000, 0), b=Space(1000, 5000, 0)) == (0, 0, 0, 101)
    assert volume.backlogs.freed.keys() == {"b"}


@pytest.mark.parametrize(
    ("needed", "protected", "chosen"),
    [
        (1, {}, {"large"}),
        (301, {}, {"large", "medium"}),
        (1, {"a": 301}, {"medium"}),
        (900, {"a": 301, "b": 301}, set()),
    ],
)
def test_undo_copies_stay_unless_their_space_is_needed_and_not_reserved(needed, protected, chosen):
    sizes = {"large": (300, "a"), "medium": (200, "b"), "small": (100, "b")}
    copies = {key: SimpleNamespace(id=key, size_bytes=size, host=host) for key, (size, host) in sizes.items()}
    lifecycle = SimpleNamespace(report=SimpleNamespace(detached={}))
    space = UndoSpace(SimpleNamespace(by_id=copies), lifecycle, None, FakeClock())
    assert space.choose(needed, lambda host: protected.get(host, 0)).keys() == chosen


async def test_undo_copy_gives_way_to_publishers():
    assert await Volume(undo=500).relieve(urgent=1) == (500, 0, 0, 0)


async def test_virtual_hosts_make_up_for_a_shared_shortage_once_and_the_largest_first():
    volume = Volume(set_aside={"a": 200, "b": 600}, backlogs={"a": 300})
    assert await volume.relieve(a=Space(1000, 0), b=Space(1000, 0)) == (0, 0, 101, 0)
    assert volume.set_aside.freed.keys() == {"b"}


async def test_letters_of_all_hosts_share_their_minimum():
    volume = Volume(set_aside={"a": 90, "b": 1, "c": 1, "d": 1, "empty": 0})
    assert await volume.relieve(a=Space(1000, 0)) == (0, 0, 90 - 25, 0)


async def test_slow_holder_is_awaited_and_drops_nothing_once_the_shortage_is_over():
    volume = Volume(set_aside={"a": 500}, backlogs={"a": 500, "b": 500})
    volume.set_aside.may_finish.clear()
    assert await volume.relieve(a=Space(1000, 5000, 0), b=Space(1000, 5000, 0)) == (0, 0, 0, 101)
    assert (volume.backlogs.freed.keys(), volume.relief.busy_hosts) == ({"b"}, {"a"})
    await volume.relieve(a=Space(2000, 1000))
    volume.set_aside.may_finish.set()
    await settle()
    assert (volume.set_aside.freed.total(), volume.relief.busy_hosts) == (0, set())


def test_space_of_removed_messages_counts_as_free_until_the_volume_should_have_it_back():
    space = FreeSpace()
    expected = []
    for now, free, stored in (0, 10, 990), (1, 10, 900), (2, 5, 905), (3, 95, 905), (RECLAIM_SECONDS + 4, 20, 905):
        space.record(now, free, stored)
        expected.append(space.expected)
    assert expected == [10, 100, 95, 95, 20]


@pytest.mark.parametrize(("before", "now", "lack"), [(10, 10, 90), (10, 20, 0), (200, 10, 0)])
def test_garbage_collection_gets_its_turn_before_undo_copies_are_needed(before, now, lack):
    space = FreeSpace()
    space.record(0, before, 0)
    assert not space.lasting_lack(100)
    space.record(COLLECTION_SECONDS, now, before - now)
    assert space.lasting_lack(100) == lack


async def test_all_failed_jobs_give_way_before_any_dead_letter():
    volume = Volume(failed={"shop": 30}, set_aside={"shop": 500})
    assert await volume.relieve(shop=Space(1000, 1000, allowance=0)) == (0, 0, 71, 0)
    assert volume.failed.freed.total() == 30
