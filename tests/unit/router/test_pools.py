"""A pool gets its jobs in large parcels, shares them evenly, and keeps its members busy. Time is virtual."""

import asyncio
from collections import Counter

import pytest

from forebay.client.router import Dropped, Flag, OutboxSettings
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint.balancer import REFILL_SECONDS
from forebay.protocols.router.endpoint.settings import DEFAULT_PREFETCH
from support.router.balanced_groups import submit
from support.router.threads import Inbox
from support.router.virtual import LATENCY, FakeCall, scenario, settle

ROUND_TRIP = 2 * LATENCY
"""Seconds from a member's acknowledgement to the sender, and again from there to the member."""
AT_ONCE = 2 * ROUND_TRIP + REFILL_SECONDS / 4


async def join(domain, name, handler, **options):
    member = await domain.thread(name, handler, **options)
    member.join("workers")
    await settle()
    return member


async def warm_up(sender, jobs=1000):
    """Let the sender find the members, and reach its full allowance at each."""
    await asyncio.gather(*submit(sender, jobs))
    await settle()


def leave_waiting(sender, jobs):
    """Send jobs that the test does not finish."""
    for _ in range(jobs):
        sender.send("workers", "job", balanced=True, flags=Flag.NONE)


def count_parcels(router):
    """Return a list that gets the number of jobs in each parcel that the router forwards."""
    switch, counts = router.node.switch, []
    forward = switch.parcels

    def record(parcels, source):
        counts.extend(parcel.count for parcel in parcels if parcel.count)
        forward(parcels, source)

    switch.parcels = record
    return counts


def handler_that_takes(seconds, handled):
    async def handle(thread, message):
        await asyncio.sleep(seconds)
        handled.append((thread.name, int(message.body)))

    return handle


@pytest.mark.slow
@scenario()
async def test_sequential_member_gets_parcels_of_half_its_window_in_order(domain):
    handled = []
    await join(domain, "worker", handler_that_takes(0.00002, handled))  # Each job gets a receipt of its own.
    sender = await domain.thread("sender")
    await warm_up(sender, 100)
    handled.clear()
    parcels = count_parcels(domain.routers[0])

    await asyncio.gather(*submit(sender, 2000))

    assert [number for _, number in handled] == list(range(2000))
    # The last jobs fit into the window, and so are not collected.
    assert len(parcels) <= 2000 / (DEFAULT_PREFETCH / 2) + DEFAULT_PREFETCH / 2
    assert (sum(parcels), max(parcels)) == (2000, DEFAULT_PREFETCH)


@scenario()
async def test_slow_sequential_member_is_refilled_after_a_moment(domain):
    permits = asyncio.Semaphore(1000)

    async def handle(*_):
        await permits.acquire()

    member, sender = await join(domain, "worker", handle), await domain.thread("sender")
    await warm_up(sender)
    leave_waiting(sender, 200)
    await settle()

    permits.release()
    await asyncio.sleep(AT_ONCE)
    assert member.load == DEFAULT_PREFETCH - 1
    await asyncio.sleep(REFILL_SECONDS)
    assert member.load == DEFAULT_PREFETCH


@scenario()
async def test_member_with_manual_ack_gets_a_job_for_each_free_slot_at_once(domain):
    held, is_holding = [], False

    async def handle(thread, message):
        held.append(message) if is_holding else thread.ack(message)

    member, sender = await join(domain, "worker", handle, manual_ack=True), await domain.thread("sender")
    await warm_up(sender)
    is_holding = True
    leave_waiting(sender, 200)
    await settle()

    for index in (7, 0, 30):
        member.ack(held.pop(index))
        await asyncio.sleep(AT_ONCE)
        assert len(held) == DEFAULT_PREFETCH


@pytest.mark.slow
@pytest.mark.parametrize("prefetch", [0, 16])
@scenario()
async def test_subscriber_gets_a_job_for_each_free_slot_at_once(domain, prefetch):
    worker = await domain.worker({"job": 0}, groups=["workers"], prefetch=prefetch)
    sender = await domain.thread("sender")
    await warm_up(sender, 100)
    worker._seconds.clear()  # It acknowledges no further job by itself.
    leave_waiting(sender, 200)
    await settle()
    full = 100 + (prefetch or DEFAULT_PREFETCH)
    assert len(worker.received) == full

    await worker.call.write(pb.SubscribeRequest(acks=[pb.Ack(id=full - 3)]))
    await asyncio.sleep(AT_ONCE)

    assert len(worker.received) == full + 1


@scenario()
async def test_neighboring_jobs_of_one_call_go_to_different_members(domain):
    workers = [await domain.worker({"job": 0.01}, groups=["workers"], prefetch=100) for _ in range(4)]
    gateway = domain.routers[0].node.gateway
    jobs = [pb.Message(name="job", body=b"%d" % number) for number in range(200)]
    request = pb.SendRequest(recipient="workers", messages=jobs, distribution=pb.DISTRIBUTION_ONE_MEMBER)

    for _ in range(2):  # The first call finds the members.
        for worker in workers:
            worker.received.clear()
        await gateway.send(request, ())
        await settle()

    assert [[int(job.body) // 4 for job in worker.received] for worker in workers] == [list(range(50))] * 4


@pytest.mark.slow
@scenario()
async def test_members_share_the_jobs_by_their_speed(domain):
    handled = []
    for name, seconds in (("one", 0.0002), ("two", 0.0002), ("slow", 0.0008)):
        await join(domain, name, handler_that_takes(seconds, handled))

    await asyncio.gather(*submit(await domain.thread("sender"), 3600))

    assert sorted(number for _, number in handled) == list(range(3600))
    assert Counter(name for name, _ in handled) == pytest.approx({"one": 1600, "two": 1600, "slow": 400}, abs=80)


@pytest.mark.slow
@scenario()
async def test_senders_share_a_sequential_member(domain):
    senders, served = [await domain.thread(name) for name in ("one", "two")], []

    async def handle(_, message):
        await asyncio.sleep(0.0001)
        served.append(message.sender)

    await join(domain, "worker", handle)
    await asyncio.gather(*(job for sender in senders for job in submit(sender, 1000)))

    assert min(Counter(served[:1000]).values()) > 400


@scenario()
async def test_send_window_limits_what_a_member_is_given_at_once(domain):
    call = FakeCall(domain.routers[0], "Subscribe")
    await call.write(pb.SubscribeRequest(start=pb.Subscription(groups=["workers"], prefetch=50)))
    process = await domain.process("sender", outbox=OutboxSettings(window_messages=8))

    leave_waiting(await process.thread("sender"), 50)
    await settle()

    assert domain.routers[0].node.switch.messages == 9  # It fills with a whole parcel, and the first holds one job.


@scenario()
async def test_rejected_job_is_reported_with_its_own_marker(domain):
    async def reject_one(thread, message):
        if message.body == b"70":
            thread.reject(message, "invalid")

    inbox = Inbox()
    await join(domain, "worker", reject_one)
    sender = await domain.thread("sender", on_event=inbox.on_event)

    markers = [sender.send("workers", "job", b"%d" % number, balanced=True) for number in range(200)]
    await asyncio.sleep(1)

    assert [(type(event), event.original_marker) for event in inbox.events] == [(Dropped, markers[70])]
    assert sender.is_flushed()
