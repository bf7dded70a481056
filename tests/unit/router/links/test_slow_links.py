"""Links with default settings over slow, lossy and interrupted networks, on a virtual clock."""

import asyncio
from contextlib import asynccontextmanager
from dataclasses import replace

import pytest

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint.errors import DroppedError
from forebay.protocols.router.flags import MULTICAST
from forebay.protocols.router.skal import DROP_NO_NETWORK, OUTCOME_UNKNOWN
from forebay.router.gateway.embedded import EmbeddedProcess
from forebay.router.links.link_output_queue import LinkOutputQueue
from forebay.router.settings import OutputQueueLimits
from support.router.simulation import FakeThread, simulate
from support.router.threads import Inbox
from unit.router.switches import parcel

both_transports = pytest.mark.parametrize("transport", ["grpc", "udp"])
PARCEL = 32_000


def numbers(count):
    return list(range(1, count + 1))


@both_transports
@pytest.mark.parametrize(
    ("bandwidth", "rtt", "loss"),
    [
        (256e3, 0.05, 0.0),
        (256e3, 0.2, 0.05),
        (2e6, 0.2, 0.05),
        (10e6, 0.2, 0.05),
    ],
)
@pytest.mark.slow
def test_slow_link_reaches_70_percent_utilization_with_bounded_overhead(transport, bandwidth, rtt, loss):
    parcels = int(15 * bandwidth / 8 / PARCEL)

    async def scenario(simulation):
        simulation.alice.send(simulation.bob, PARCEL, parcels)
        seconds = await simulation.until(lambda: len(simulation.bob.received) >= parcels)
        assert simulation.bob.received == numbers(parcels)
        assert parcels * PARCEL * 8 / seconds >= 0.7 * bandwidth
        assert simulation.forward.offered_bytes + simulation.backward.offered_bytes <= 1.4 * parcels * PARCEL

    simulate(scenario, transport, bandwidth, rtt, loss)


@pytest.mark.slow
@both_transports
def test_a_message_that_takes_longer_than_every_timeout_arrives_over_the_same_stream(transport):
    async def scenario(simulation):
        link = simulation.link
        simulation.alice.send(simulation.bob, 1_000_000)
        assert await simulation.until(lambda: simulation.bob.received) > 30
        assert (simulation.link, simulation.alice.notices) == (link, {})

    simulate(scenario, transport, 256e3, 0.6, 0.05)


@pytest.mark.slow
@both_transports
def test_an_idle_link_survives_loss_and_a_long_delay(transport):
    async def scenario(simulation):
        link = simulation.link
        await asyncio.sleep(100)
        assert simulation.link == link

    simulate(scenario, transport, 256e3, 0.6, 0.1)


@pytest.mark.slow
@both_transports
def test_a_link_that_slows_down_delivers_everything(transport):
    async def scenario(simulation):
        simulation.alice.send(simulation.bob, 500_000, 8)
        await simulation.until(lambda: len(simulation.bob.received) >= 6)
        simulation.forward.bandwidth = 256e3
        await simulation.until(lambda: len(simulation.bob.received) >= 8)
        assert (simulation.bob.received, simulation.alice.notices) == (numbers(8), {})

    simulate(scenario, transport, 30e6, 0.02)


def test_a_slow_link_pauses_the_sender_and_resumes_it():
    async def scenario(simulation):
        simulation.alice.send(simulation.bob, 250_000, 36)
        await simulation.until(lambda: pb.SIGNAL_KIND_XON in simulation.alice.signals)
        assert simulation.alice.signals == [pb.SIGNAL_KIND_XOFF, pb.SIGNAL_KIND_XON]
        assert not simulation.east.switch.dropped

    simulate(scenario, "grpc")


@pytest.mark.slow
def test_retransmissions_of_parcels_that_the_link_still_holds_are_discarded():
    async def scenario(simulation):
        for _ in range(3):
            simulation.alice.send(simulation.bob, 256_000, numbers=[1, 2])
            await asyncio.sleep(3)
        await asyncio.sleep(60)
        assert simulation.bob.received == [1, 2]
        simulation.alice.send(simulation.bob, 256_000, numbers=[2])
        await simulation.until(lambda: simulation.bob.received == [1, 2, 2])

    simulate(scenario, "grpc", 256e3)


@pytest.mark.slow
@both_transports
def test_a_new_sender_gets_half_of_a_link_that_has_a_long_backlog(transport):
    async def scenario(simulation):
        carol, shares = FakeThread(simulation.east, "carol"), simulation.bob.received_bytes
        simulation.alice.send(simulation.bob, 64_000, 100)
        await asyncio.sleep(2)
        carol.send(simulation.bob, 4000, 1000)
        assert await simulation.until(lambda: shares[carol.address]) < 3
        shares.clear()
        await asyncio.sleep(5)
        assert shares[carol.address] == pytest.approx(shares[simulation.alice.address], rel=0.25)

    simulate(scenario, transport)


@pytest.mark.slow
@both_transports
def test_a_full_slow_direction_does_not_throttle_the_fast_one(transport):
    async def scenario(simulation):
        simulation.backward.bandwidth = 256e3
        simulation.bob.send(simulation.alice, PARCEL, 100)
        await asyncio.sleep(3)
        simulation.alice.send(simulation.bob, PARCEL, 60)
        seconds = await simulation.until(lambda: len(simulation.bob.received) == 60)
        assert 60 * PARCEL * 8 / seconds > 0.5 * 2e6

    simulate(scenario, transport, 2e6, 0.05)


@pytest.mark.slow
@both_transports
@pytest.mark.parametrize("seconds", [1, 3, 4.5, 6, 8, 20])
def test_after_an_outage_each_message_has_arrived_once_or_was_reported_truthfully(transport, seconds):
    async def scenario(simulation):
        simulation.alice.send(simulation.bob, 5000, 60)
        await asyncio.sleep(2)
        for link in (simulation.forward, simulation.backward):
            link.outage(simulation.loop.now, seconds)
        await asyncio.sleep(seconds + 25)
        received, notices = simulation.bob.received, simulation.alice.notices
        assert received == sorted(set(received))
        assert sorted({*received, *notices}) == numbers(60)
        assert {notices[number] for number in received if number in notices} <= {OUTCOME_UNKNOWN}
        if seconds <= 4.5:
            assert not notices
        if seconds == 20:
            assert set(notices.values()) == {OUTCOME_UNKNOWN, DROP_NO_NETWORK}
        simulation.alice.send(simulation.bob, 10)
        await simulation.until(lambda: received[-1] == 61, limit=2)

    simulate(scenario, transport, 256e3)


@both_transports
def test_a_message_whose_acknowledgement_was_lost_is_reported_as_unknown(transport):
    async def scenario(simulation):
        simulation.backward.down = True
        simulation.alice.send(simulation.bob, 10)
        await simulation.until(lambda: simulation.alice.notices)
        assert (simulation.bob.received, simulation.alice.notices) == ([1], {1: OUTCOME_UNKNOWN})

    simulate(scenario, transport)


@pytest.mark.slow
def test_a_udp_link_follows_a_change_of_the_callers_address():
    async def scenario(simulation):
        link = simulation.link
        simulation.alice.send(simulation.bob, 5000, 90)
        for address in (("10.0.0.1", 77), ("10.0.0.9", 78)):
            await asyncio.sleep(3)
            simulation.loop.nat = address
        await simulation.until(lambda: len(simulation.bob.received) >= 90)
        assert (simulation.bob.received, simulation.link) == (numbers(90), link)

    simulate(scenario, "udp", 256e3)


@pytest.mark.slow
def test_a_router_that_sends_heartbeats_but_acknowledges_nothing_is_down():
    async def scenario(simulation):
        [neighbor] = simulation.west.neighbors
        neighbor.incoming.accept = lambda _: False
        simulation.alice.send(simulation.bob, 10)
        assert 120 < await simulation.until(lambda: simulation.alice.notices) < 130

    simulate(scenario, "grpc")


def test_a_longer_retry_setting_applies_to_an_incoming_link_that_is_up():
    async def scenario(simulation):
        for node in (simulation.east, simulation.west):
            links = node.neighbors.settings
            await node.configure(node.switch.settings, replace(links, retry=replace(links.retry, attempts=60)))
        for link in (simulation.forward, simulation.backward):
            link.outage(simulation.loop.now, 20)
        simulation.bob.send(simulation.alice, 10)
        await simulation.until(lambda: simulation.alice.received or simulation.bob.notices)
        assert (simulation.alice.received, simulation.bob.notices) == ([1], {})

    simulate(scenario, "udp")


@asynccontextmanager
async def sender_to_group(simulation, pattern=""):
    """Yield a thread of east, while a thread of west is a member of `workers`."""
    async with (
        EmbeddedProcess("one", simulation.east.processes, (), simulation.loop) as one,
        EmbeddedProcess("two", simulation.west.processes, (), simulation.loop) as two,
    ):
        (await two.thread("worker", Inbox())).join("workers", pattern)
        yield await one.thread("carol")


@pytest.mark.slow
@pytest.mark.parametrize(("count", "size"), [(24, 64_000), (1, 1_500_000)])
def test_a_load_balanced_message_waits_for_a_backlog_that_outlasts_the_block_limit(count, size):
    async def scenario(simulation):
        async with sender_to_group(simulation) as carol, asyncio.timeout(100):
            for _ in range(count):
                carol.send("worker@west", "bulk", bytes(size))
            await asyncio.sleep(1)
            await carol.send_confirmed("workers@west", "job", balanced=True)

    simulate(scenario, "grpc", 256e3)


def test_a_load_balanced_message_that_no_member_of_another_domain_accepts_is_dropped():
    async def scenario(simulation):
        async with sender_to_group(simulation, "other") as carol, asyncio.timeout(40):
            with pytest.raises(DroppedError, match="no member of workers@west has accepted"):
                await carol.send_confirmed("workers@west", "job", balanced=True)

    simulate(scenario, "grpc", 256e3)


def test_only_a_probe_for_members_overtakes_the_backlog_of_its_sender():
    output_queue = LinkOutputQueue("peer", OutputQueueLimits())
    output_queue.parcel(parcel(first=1, messages=bytes(1000)))
    output_queue.parcel(parcel(first=2, count=0, messages=b""))
    output_queue.parcel(parcel("g@x", first=3, count=0, flags=MULTICAST, messages=b""))
    assert [each.first for each in output_queue.take().parcels] == [3, 1, 2]
