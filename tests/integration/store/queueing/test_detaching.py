"""A queue that leaves the configuration keeps its data until it is erased."""

import asyncio
from dataclasses import replace

import pytest

from forebay.common.errors import FailedPreconditionError, NotFoundError
from forebay.msgstore import RealDisk
from forebay.store.backing.queue_directory import DATA, stored_queues
from support.common.power_loss import PowerLossDisk
from support.store.hub import CONFIRMED, UNROUTED, HubHarness, RecordingConsumer, RecordingPublisher, message, queue

pytestmark = pytest.mark.slow

BODIES = [b"a" * 10_000, b"b", b"c" * 10_000]


@pytest.mark.parametrize("max_priority", [0, 2])
async def test_detached_queue_reopens_under_another_name_with_all_messages(queues, max_priority):
    spec = queue("q", max_priority=max_priority)
    await queues.open(spec)
    await queues.publish("q", *BODIES)
    tap = RecordingConsumer(queues.hub, "q", credit=2)
    running = await queues.hub.inspect("uid-q")
    await queues.apply()
    assert isinstance(tap.session.failure, NotFoundError)
    assert await queues.publish("q", b"late") == [UNROUTED]
    assert await queues.hub.inspect("uid-q") == running
    assert (running.messages, running.max_priority) == (3, max_priority)
    await queues.apply(replace(spec, name="renamed"))
    assert await queues.contents("renamed") == BODIES


async def test_renaming_a_queue_disconnects_its_consumers(queues):
    await queues.open(queue("q"))
    await queues.publish("q", *BODIES)
    tap = RecordingConsumer(queues.hub, "q")
    await queues.apply(replace(queue("q"), name="renamed"))
    assert isinstance(tap.session.failure, NotFoundError)
    assert await RecordingConsumer(queues.hub, "renamed").bodies(3) == BODIES


async def test_calls_in_progress_finish_before_the_queue_is_detached(queues):
    await queues.open(queue("q"))
    await queues.publish("q", *BODIES)
    await queues.reopen()
    source = RecordingPublisher(queues.hub)
    source.send([message("q", b"pending")])
    received, _ = await asyncio.gather(queues.hub.queue("q").get(3), queues.apply())
    assert [delivery.message.body for delivery in received.deliveries] == BODIES
    assert await source.outcomes(1) == [CONFIRMED]
    await queues.apply(queue("q"))
    assert await queues.contents("q") == [b"pending"]


@pytest.mark.parametrize("clean", [True, False])
async def test_shared_bodies_stay_until_the_detached_queue_is_erased(clean):
    queues = HubHarness(PowerLossDisk())
    a, b = queue("a", bindings=("x",)), queue("b", bindings=("x",))
    await queues.open(a, b)
    await queues.publish("x", *BODIES)
    await queues.apply(a)
    await queues.restart(clean=clean)
    await queues.hub.queue("a").purge()
    await queues.apply(a, b)
    assert await queues.contents("b") == BODIES
    await queues.apply(a)
    await queues.hub.erase("uid-b")
    assert queues.hub.stored() == ["uid-a"]
    assert queues.hub.snapshot().persistent.messages == 0
    with pytest.raises(NotFoundError):
        await queues.hub.inspect("uid-b")
    await queues.close()


async def test_a_configured_queue_cannot_be_erased(queues):
    await queues.open(queue("q"))
    with pytest.raises(FailedPreconditionError):
        await queues.hub.erase("uid-q")


async def test_stored_queues_are_listed_without_a_hub(tmp_path):
    assert stored_queues(tmp_path) == {}
    (tmp_path / DATA).mkdir()
    queues = HubHarness(RealDisk(tmp_path / DATA))
    await queues.open(queue("q"), queue("p", max_priority=10))
    await queues.close()
    assert stored_queues(tmp_path) == {"uid-p": 10, "uid-q": 0}


@pytest.mark.parametrize(
    ("stored", "change"),
    [(0, {"durable": False}), (0, {"max_priority": 2}), (2, {"max_priority": 0}), (2, {"max_priority": 1})],
)
async def test_conflicting_settings_stop_the_queue_and_keep_its_messages(volatile, stored, change):
    spec, sibling = queue("q", max_priority=stored), queue("sibling", bindings=("q",))
    await volatile.open(spec, sibling)
    await volatile.publish("q", *BODIES, priority=2)
    volatile.specs = [replace(spec, **change), sibling]
    await volatile.restart(clean=False)
    assert f"spec.maxPriority {stored}" in volatile.status("q").reason
    assert ("DeletionHeld", "") in volatile.problems()
    await volatile.hub.queue("sibling").purge()
    await volatile.apply(spec, sibling)
    assert await volatile.contents("q") == BODIES
