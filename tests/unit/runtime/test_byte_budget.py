import asyncio

import pytest

from forebay.common.errors import ResourceExhaustedError
from forebay.runtime import ByteBudget
from support.common.fake_clock import settle


async def test_byte_budget_grants_requests_that_fit_and_releases_them_on_exit():
    budget = ByteBudget(10)
    async with budget.hold(6), budget.hold(4):
        assert budget.used == 10
    assert budget.used == 0


async def test_byte_budget_blocks_a_request_until_capacity_is_released():
    budget = ByteBudget(10)
    await budget.acquire(8)
    waiting = asyncio.create_task(budget.acquire(5))
    await settle()
    assert not waiting.done()
    budget.release(8)
    await waiting
    assert budget.used == 5


async def test_small_budget_request_does_not_overtake_an_earlier_large_one():
    budget, order = ByteBudget(10), []

    async def take(name, size):
        async with budget.hold(size):
            order.append(name)

    await budget.acquire(8)
    tasks = [asyncio.create_task(take("large", 9)), asyncio.create_task(take("small", 1))]
    await settle()
    assert order == []
    budget.release(8)
    await asyncio.gather(*tasks)
    assert order == ["large", "small"]


async def test_request_larger_than_the_whole_byte_budget_is_refused():
    with pytest.raises(ResourceExhaustedError, match="11 bytes exceeds the limit of 10"):
        await ByteBudget(10).acquire(11)


async def test_canceling_a_budget_waiter_unblocks_the_next_one():
    budget = ByteBudget(10)
    await budget.acquire(8)
    large, small = (asyncio.create_task(budget.acquire(size)) for size in (9, 2))
    await settle()
    large.cancel()
    await settle()
    assert small.done()
    assert budget.used == 10


async def test_budget_granted_during_cancellation_is_released():
    budget = ByteBudget(10)
    await budget.acquire(8)
    waiting = asyncio.create_task(budget.acquire(9))
    await settle()
    budget.release(8)
    waiting.cancel()
    await settle()
    assert waiting.cancelled()
    assert budget.used == 0
