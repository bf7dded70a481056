"""The requests of gRPC publishers that share a batch keep their own numbers and outcomes."""

import asyncio

import pytest

from support.store.broker import BrokerHarness
from support.store.hub import CONFIRMED, DUPLICATE, REFUSED, RecordingPublisher, message, queue


@pytest.fixture
async def core():
    core = BrokerHarness()
    await core.open(queue("a"), queue("b"), queue("small", max_length=1, overflow="reject-publish"))
    yield core
    await core.close()


def publisher(core, name="", first=1):
    return RecordingPublisher(core.hub, name, first, core.broker.publisher)


def to(*addresses):
    return [message(address, b"x") for address in addresses]


async def stored(core, name):
    return [(each.message.publisher, each.message.number) for each in await core.browse(name)]


async def test_each_publisher_of_a_batch_keeps_its_name_numbers_and_outcomes(core):
    first, anonymous, second = publisher(core, "first", 0), publisher(core), publisher(core, "second", 70)
    second.add(to("a", "small"))
    anonymous.add(to("a", "b"))
    first.add(to("small", "a", "b"))
    assert await first.outcomes(3) == [REFUSED, CONFIRMED, CONFIRMED]
    assert await anonymous.outcomes(2) == await second.outcomes(2) == [CONFIRMED] * 2
    assert [(each.first, bool(each.reason)) for each in first.confirms + second.confirms] == [(0, 1), (1, 0), (70, 0)]
    assert await stored(core, "a") == [("second", 70), ("", 0), ("first", 1)]
    assert (core.hub.intake.pinned, core.hub.snapshot().unconfirmed) == (0, 0)


async def test_resend_after_a_power_loss_stores_only_what_a_shared_batch_refused(core):
    await core.publish("small", b"filler")
    publishers = [publisher(core, name) for name in ("first", "second")]
    for each in publishers:
        each.add(to("a", "small", "b"))
    for each in publishers:
        assert await each.outcomes(3) == [CONFIRMED, REFUSED, CONFIRMED]
    await core.apply(queue("a"), queue("b"), queue("small"))
    for each in publishers:
        each.add(to("small"))
    for each in publishers:
        await each.outcomes(4)
    await core.restart(clean=False)
    publishers = [publisher(core, name) for name in ("first", "second")]
    for each in publishers:
        each.add(to("a", "small", "b", "small", "a"))
    for each in publishers:
        assert await each.outcomes(5) == [DUPLICATE, CONFIRMED, DUPLICATE, DUPLICATE, CONFIRMED]


async def test_reconnect_is_deduplicated_against_its_pending_request(core):
    old, new = publisher(core, "till"), publisher(core, "till")
    old.add(to("a"))
    new.add(to("a", "a"))
    assert await new.outcomes(2) == [DUPLICATE, CONFIRMED]


@pytest.mark.quick("till")
@pytest.mark.parametrize("name", ["", "till"])
async def test_large_request_does_not_overtake_a_pending_one(core, name):
    source = publisher(core, name)
    source.add([message("a", b"small")])
    source.add([message("a", bytes(20_000))])
    await source.outcomes(2)
    assert await core.contents("a") == [b"small", bytes(20_000)]


async def test_last_number_includes_a_pending_request(core):
    publisher(core, "till", 5).add(to("a"))
    assert await core.broker.last_number("till") == 5


async def test_waiting_sender_continues_after_a_pause_that_cannot_be_extended(core):
    resumed = asyncio.Event()
    core.hub.intake.pause(0.001)
    core.hub.intake.pause(3600)
    core.hub.memory.check_process()
    assert core.broker.publisher.congested
    core.broker.publisher.wait(resumed.set)
    await resumed.wait()
    assert not core.broker.publisher.congested
