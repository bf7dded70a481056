"""Store-wide alarms: publishers are blocked, consumers continue, and memory stays bounded."""

import pytest

from forebay.api.v1alpha1 import StoreSpec
from forebay.store.budgets.alarms import PressureAlarms
from support.common.power_loss import PowerLossDisk
from support.store.hub import CONFIRMED, HubHarness, RecordingConsumer, RecordingPublisher, message, queue

pytestmark = pytest.mark.slow

MEBIBYTE = 1 << 20


@pytest.fixture
async def alarmed():
    """A hub with 12.8 MiB for messages and a 64 MiB free limit on a 200 MiB disk, checked after each MiB."""
    queues = HubHarness(PowerLossDisk(limit=200 * MEBIBYTE))
    queues.alarms = PressureAlarms(queues.clock)
    queues.store = StoreSpec.model_validate(
        {"memory": {"limit": "128MiB", "highWatermark": 0.1}, "storage": {"freeLimit": "64MiB"}}
    )
    yield queues
    await queues.close()


async def test_growing_queue_is_paged_to_disk_without_raising_an_alarm(alarmed):
    await alarmed.open(queue("q"))
    changes = alarmed.blocked_changes
    source = RecordingPublisher(alarmed.hub)
    for _ in range(60):
        source.send([message("q", bytes(1000)) for _ in range(1000)])
        await source.outcomes(source.next - 1)
    snapshot = alarmed.hub.snapshot()
    assert snapshot.memory < snapshot.memory_limit
    assert changes == []
    assert alarmed.hub.queue("q").describe().insides[0].delta > 10_000


async def test_messages_that_cannot_be_paged_out_raise_the_memory_alarm_until_they_are_committed(alarmed):
    await alarmed.open(queue("q"))
    changes = alarmed.blocked_changes
    source = RecordingPublisher(alarmed.hub)
    source.send([message("q", bytes(MEBIBYTE)) for _ in range(14)])
    await source.outcomes(14)
    assert changes[0].startswith("MEMORY: messages use")
    alarmed.hub._check_resources()
    assert changes[-1] == ""
    assert alarmed.hub.snapshot().alarms == []


async def test_disk_alarm_is_raised_on_low_space_and_cleared_by_consuming(alarmed):
    await alarmed.open(queue("q"))
    source = RecordingPublisher(alarmed.hub)
    while not alarmed.hub.blocked:
        source.send([message("q", bytes(100_000)) for _ in range(20)])
        await source.outcomes(source.next - 1)
    assert alarmed.hub.blocked.startswith("DISK")
    assert alarmed.hub.snapshot().disk_free < 64 * MEBIBYTE
    assert alarmed.hub.snapshot().disk_free > 50 * MEBIBYTE
    tap = RecordingConsumer(alarmed.hub, "q", credit=60_000)
    await tap.deliveries(source.next - 1)
    await tap.settle_safely(1, source.next - 1)
    await alarmed.until(lambda: alarmed.hub._check_resources() or not alarmed.hub.blocked)
    assert await alarmed.publish("q", b"x") == [CONFIRMED]


async def test_changed_free_disk_limit_applies_without_a_restart(alarmed):
    await alarmed.open(queue("q"))
    alarmed.hub._check_resources()
    assert alarmed.hub.blocked == ""
    alarmed.store = StoreSpec.model_validate({"storage": {"freeLimit": "1GiB"}})
    await alarmed.apply(queue("q"))
    assert alarmed.hub.blocked.startswith("DISK")
    alarmed.store = StoreSpec.model_validate({"storage": {"freeLimit": "64MiB"}})
    await alarmed.apply(queue("q"))
    assert alarmed.hub.blocked == ""
