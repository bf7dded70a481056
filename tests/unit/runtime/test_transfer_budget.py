"""The budget for bytes in transit."""

import asyncio

import pytest

from forebay.runtime import transfer_budget
from forebay.runtime.transfer_budget import TransferBudget
from support.common.fake_clock import settle


@pytest.fixture(autouse=True)
def _no_lapse(monkeypatch):
    monkeypatch.setattr(transfer_budget, "LAPSE_SECONDS", 3600)


async def waiting(budget, *holders, size=100):
    tasks = [asyncio.create_task(budget.acquire(holder, size)) for holder in holders]
    await settle()
    return tasks


async def test_a_transfer_larger_than_the_budget_may_start():
    budget = TransferBudget(100)
    await budget.acquire("large", 1000)
    assert not budget.available


async def test_waiters_start_in_order_as_reservations_end():
    budget = TransferBudget(100)
    tasks = await waiting(budget, "a", "b", "c")
    for done, holder in enumerate("abc", 1):
        assert [task.done() for task in tasks] == [True] * done + [False] * (3 - done)
        budget.release(holder)
        await settle()
    assert budget.available


async def test_a_stalled_transfer_stops_counting_but_pinned_bytes_do_not(monkeypatch):
    monkeypatch.setattr(transfer_budget, "LAPSE_SECONDS", 0.001)
    budget = TransferBudget(100)
    budget.hold("stalled", 100)
    await budget.acquire("next", 100)
    budget.pin(100)
    (task,) = await waiting(budget, "last")
    await asyncio.sleep(0.02)
    assert not task.done()
    budget.pin(-100)
    await task


async def test_canceled_transfer_waiter_reserves_no_budget():
    budget = TransferBudget(100)
    _, canceled, last = await waiting(budget, "first", "cancelled", "last")
    canceled.cancel()
    budget.release("first")
    await settle()
    assert last.done()
    budget.release("last")
    assert budget.available


async def test_raising_the_limit_resumes_waiters():
    budget = TransferBudget(0)
    (task,) = await waiting(budget, "a")
    assert not task.done()
    budget.limit = 1
    await task


async def test_transfers_that_never_yield_are_still_limited_in_each_iteration():
    budget, done = TransferBudget(200), []

    async def read_cached():
        with budget.holder() as holder:
            await budget.acquire(holder, 100)
            done.append(holder)

    reads = asyncio.gather(*(read_cached() for _ in range(10)))
    await asyncio.sleep(0)
    assert len(done) == 2
    await reads
