"""A queued parcel leaves memory only when Redis has it, and a slow thread's parcel leaves Redis only when confirmed."""

import asyncio
from contextlib import asynccontextmanager

import pytest

from forebay.protocols.router.flags import MULTICAST
from forebay.router.backlog import BroadcastBacklog, Fate, ThreadId
from forebay.router.output_queue import OutputQueue
from forebay.router.overflow import backlog_worker
from forebay.router.overflow.overflow_pump import OverflowPump
from forebay.router.overflow.overflow_queue import OverflowQueue
from forebay.runtime.host import cancel_and_wait
from forebay.spill import Kind
from support.common.fake_clock import FakeClock, settle
from support.spill.memory_spool import MemoryRedis, MemorySpill
from unit.router.switches import LIMITS, parcel

NUMBERS = [1, 2, 3]
FAILURES = {
    "unreachable": ("unavailable", True),
    "reply lost": ("mute", 1),
    **{f"full after {room}": ("room", room) for room in range(len(NUMBERS))},
}


@pytest.fixture
def redis(monkeypatch):
    monkeypatch.setattr(backlog_worker, "RETRY_DELAY", 0)
    return MemoryRedis(FakeClock())


async def run_retries(redis):
    await redis.clock.run(2)


def take(output_queue):
    return [each for freight in iter(output_queue.take, None) for each in freight.parcels]


async def forward(redis, backlog):
    """Connect the thread, and return what it gets before it has to confirm."""
    backlog.process = OutputQueue("p", LIMITS)
    backlog.wake()
    await run_retries(redis)
    backlog.forward(backlog.process)
    return take(backlog.process)


async def consume(redis, backlog):
    """Return the numbers of all parcels of a backlog, and confirm them."""
    received = []
    while parcels := await forward(redis, backlog):
        received += [each.first for each in parcels]
        backlog.confirm(parcels[-1].held_ticket)
    return received


@asynccontextmanager
async def served_backlog(redis):
    """Yield a new router's backlog of a disconnected thread. The router is killed at the end."""
    backlog = BroadcastBacklog(ThreadId("b@x", 1), LIMITS, is_adopted=True)
    running = asyncio.create_task(backlog_worker.BacklogWorker(backlog, MemorySpill(redis).spool("held")).run())
    await settle()
    try:
        yield backlog
    finally:
        await cancel_and_wait(running)


@asynccontextmanager
async def slow_thread(redis):
    async with served_backlog(redis) as backlog:
        yield backlog.put, lambda: consume(redis, backlog)


@asynccontextmanager
async def full_output_queue(redis):
    pump, output_queue = OverflowPump(MemorySpill(redis), "r", redis.clock), OutputQueue("p", LIMITS)
    output_queue.parcel(parcel(messages=bytes(LIMITS.high)))
    queue = pump.create_queue(output_queue)
    await queue.transfer()

    async def drain():
        take(output_queue)
        await run_retries(redis)
        return [each.first for each in take(output_queue)]

    running = asyncio.create_task(pump.run())
    try:
        yield queue.put, drain
    finally:
        await cancel_and_wait(running)


def fill(put):
    assert all(put(parcel(first=number)) for number in NUMBERS)


@pytest.mark.parametrize("failure", FAILURES)
@pytest.mark.parametrize("writer", [slow_thread, full_output_queue])
async def test_queued_parcels_are_delivered_in_order_after_a_failed_write(redis, writer, failure):
    async with writer(redis) as (put, drain):
        setattr(redis, *FAILURES[failure])
        fill(put)
        await run_retries(redis)
        redis.unavailable, redis.room = False, None
        await run_retries(redis)
        # A write with an unknown outcome is repeated, and the recipient discards the duplicates.
        assert await drain() == NUMBERS * (2 if failure == "reply lost" else 1)


async def test_refused_write_delays_neither_the_reads_of_its_queue_nor_other_queues(redis):
    pump, output_queues = (
        OverflowPump(MemorySpill(redis), "r", redis.clock),
        [OutputQueue(name, LIMITS) for name in "ab"],
    )
    for output_queue in output_queues:
        output_queue.parcel(parcel(messages=bytes(LIMITS.high)))
    large = pump.create_queue(output_queues[0])
    running = asyncio.create_task(pump.run())
    redis.room = 2
    fill(large.put)
    await settle(200)
    assert "full" in pump.problem
    redis.room = 3
    small = pump.create_queue(output_queues[1])
    fill(small.put)
    await settle(200)
    assert (redis.room, small.usable, large.usable) == (0, True, False)
    take(output_queues[0])
    await settle(200)
    assert [each.first for each in take(output_queues[0])] == NUMBERS
    await run_retries(redis)
    assert not pump.problem
    await cancel_and_wait(running)


async def test_slow_thread_reads_its_backlog_without_waiting_for_the_next_write(redis, monkeypatch):
    monkeypatch.setattr(backlog_worker, "RETRY_DELAY", 3600)
    redis.room = 2
    async with served_backlog(redis) as backlog:
        fill(backlog.put)
        await run_retries(redis)
        assert "full" in backlog.problem
        assert await consume(redis, backlog) == NUMBERS


@pytest.mark.parametrize("confirmed", [1, 2])
@pytest.mark.parametrize("interruption", ["thread reconnects", "router is killed"])
async def test_unconfirmed_broadcasts_are_delivered_again(redis, interruption, confirmed):
    async with served_backlog(redis) as backlog:
        fill(backlog.put)
        await run_retries(redis)
        backlog.confirm((await forward(redis, backlog))[confirmed - 1].held_ticket)
        await run_retries(redis)
        if interruption == "thread reconnects":
            backlog.disconnect()
            assert await consume(redis, backlog) == NUMBERS[confirmed:]
            return
    async with served_backlog(redis) as adopted:
        assert await consume(redis, adopted) == NUMBERS[confirmed:]


@pytest.mark.parametrize("room", [None, 2])
async def test_stopping_router_leaves_the_next_one_all_broadcasts_that_fit_into_redis(redis, room):
    redis.room = room
    async with served_backlog(redis) as backlog:
        fill(backlog.put)
        backlog.fate = Fate.HANDED_OVER
        await run_retries(redis)
    async with served_backlog(redis) as adopted:
        assert await consume(redis, adopted) == NUMBERS[:room]


async def test_starting_router_purges_only_the_overflow_of_its_earlier_incarnations(redis):
    spill, others = MemorySpill(redis), ["@held/1/b@x", "r2/old/1/p"]
    for owner in (*others, "r/old/1/p"):
        await spill.spool(owner).load()
        await spill.spool(owner).append(Kind.BACKLOG, [b"parcel"])
    await OverflowPump(spill, "r", redis.clock).purge_stale()
    assert await spill.owners() == others


async def test_broadcast_is_not_refused_during_an_outage_while_its_output_queue_has_memory_left(redis):
    queue = OverflowPump(MemorySpill(redis), "r", redis.clock).create_queue(OutputQueue("p", LIMITS))
    fill(queue.put)
    queue.failed()
    assert not queue.put(parcel(first=len(NUMBERS) + 1))
    assert queue.put(parcel("news@x", flags=MULTICAST))


async def test_overflow_stays_in_redis_until_its_output_queue_has_taken_it(redis):
    spill, output_queue = MemorySpill(redis), OutputQueue("p", LIMITS)
    queue = OverflowQueue(output_queue, spill.spool("overflow"), lambda: None)
    output_queue.parcel(parcel(messages=bytes(LIMITS.high)))
    numbers = range(1, 11)
    for number in numbers:
        # The first one fills the output queue, so that others of its batch stay in the read buffer.
        assert queue.put(parcel(first=number, messages=bytes(LIMITS.high if number == 1 else 1)))
    await queue.transfer()
    take(output_queue)
    await queue.transfer()
    queue.lost()
    received = []
    for _ in numbers:
        await queue.transfer()
        received += take(output_queue)
    assert {each.first for each in received} == set(numbers)


async def test_parcel_for_one_queue_causes_no_work_for_the_others(redis, monkeypatch):
    pump = OverflowPump(MemorySpill(redis), "r", redis.clock)
    busy, *_ = [pump.create_queue(OutputQueue(name, LIMITS)) for name in "abc"]
    served = set()
    monkeypatch.setattr(OverflowQueue, "check_lease", lambda queue: served.add(queue))
    running = asyncio.create_task(pump.run())
    fill(busy.put)
    await settle(200)
    await cancel_and_wait(running)
    assert served == {busy}
