"""Which backlogs may grow into the last part of a shared Redis."""

import pytest

from forebay.common.sizes import MEBIBYTE
from forebay.spill.sharing.reserve import ServerMemory

LIMIT = 64 * MEBIBYTE
STEP = 50_000


def fill(*services, limit=LIMIT, used=0):
    """Grow all backlogs of these services in turn until each is refused, and return the free memory."""
    free = limit - used - sum(map(sum, services))
    while True:
        before = free
        for sizes in services:
            for index, size in enumerate(sizes):
                if ServerMemory(limit, free).allows(STEP, size, sizes):
                    sizes[index] += STEP
                    free -= STEP
        if free == before:
            return free


@pytest.mark.quick("20-64-8")
@pytest.mark.parametrize(("limit", "reserve"), [(64, 8), (512, 32), (1024, 32)])
@pytest.mark.parametrize("backlogs", [1, 20])
def test_stuck_backlogs_of_one_service_take_everything_but_the_reserve(limit, reserve, backlogs):
    free = fill([0] * backlogs, limit=limit * MEBIBYTE)
    assert 0 <= free - reserve * MEBIBYTE < STEP


def test_small_backlog_grows_in_the_reserve_also_beside_a_large_one_of_its_service():
    memory, sizes = ServerMemory(LIMIT, 4 * MEBIBYTE), [58 * MEBIBYTE, MEBIBYTE]
    assert [memory.allows(STEP, size, sizes) for size in sizes] == [False, True]


def test_further_stuck_services_leave_room_for_a_healthy_one():
    free = fill([0], [0], used=56 * MEBIBYTE)
    assert ServerMemory(LIMIT, free).allows(STEP, STEP, [STEP])


def test_write_that_would_reach_into_the_reserve_counts_as_inside_it():
    memory, size = ServerMemory(LIMIT, 10 * MEBIBYTE), 50 * MEBIBYTE
    assert [memory.allows(added * MEBIBYTE, size, [size]) for added in (1, 3)] == [True, False]


@pytest.mark.parametrize(
    ("info", "memory"),
    [
        pytest.param({}, (1000, 200), id="buffers are not counted"),
        pytest.param({"maxmemory": "0"}, (0, 0), id="no limit"),
        pytest.param({"db0": "keys=9,expires=3,avg_ttl=5"}, (1000, 200), id="mostly backlogs"),
        pytest.param({"db0": "keys=9,expires=3,avg_ttl=5", "db1": "keys=90,expires=90"}, (0, 0), id="mostly a cache"),
    ],
)
def test_memory_is_read_from_info(info, memory):
    common = {"maxmemory": "1000", "used_memory": "900", "mem_not_counted_for_evict": "100"}
    assert ServerMemory.parse(common | {"maxmemory_policy": "volatile-lru"} | info) == memory
