"""A store with many queues: its descriptors, its memory and its work while idle are bounded."""

from unittest.mock import patch

import psutil
import pytest

from forebay.api.v1alpha1 import StoreSpec
from forebay.msgstore.queue_index import open_journals
from forebay.store.budgets.alarms import PressureAlarms
from forebay.store.budgets.memory_shares import MemoryShares
from forebay.store.queueing import hub
from forebay.store.queueing.accounting import memory_usage
from support.store.hub import CONFIRMED, queue

pytestmark = pytest.mark.slow

NAMES = [f"q{number}" for number in range(20)]


async def test_queues_share_a_limited_number_of_descriptors(queues, tmp_path, monkeypatch):
    monkeypatch.setattr(open_journals, "MAX_OPEN_JOURNALS", 4)
    await queues.open(*map(queue, NAMES))
    for body in (b"first", b"second"):
        for name in NAMES:
            assert await queues.publish(name, body) == [CONFIRMED]
    journals = [file for file in psutil.Process().open_files() if file.path.startswith(str(tmp_path / "queues"))]
    assert len(journals) == 4
    await queues.reopen()
    assert [await queues.contents(name) for name in NAMES] == [[b"first", b"second"]] * len(NAMES)


async def test_startup_preloading_respects_the_shared_message_budget(volatile, monkeypatch):
    monkeypatch.setattr(hub, "PRELOAD_MESSAGES", 0)
    bodies = [b"%d" % number for number in range(30)]
    await volatile.open(queue("q"))
    await volatile.publish("q", *bodies)
    await volatile.reopen()
    assert volatile.hub.queue("q").describe().insides[0].delta == len(bodies) - hub.MIN_PRELOAD
    assert volatile.status("q").HasField("head_time")
    assert [each.message.body for each in (await volatile.hub.queue("q").get(100)).deliveries] == bodies


async def test_a_memory_check_visits_the_changed_queues_and_a_few_others(volatile, monkeypatch):
    monkeypatch.setattr(memory_usage, "ROTATION", 2)
    await volatile.open(*map(queue, NAMES))
    await volatile.pass_time(hub.TICK_SECONDS)
    await volatile.publish(NAMES[10], bytes(1000))
    with patch.object(memory_usage.QueueMemory, "of", wraps=memory_usage.QueueMemory.of) as measure:
        assert volatile.hub.snapshot().memory > 1000
    assert measure.call_count <= 3


async def test_the_memory_of_a_removed_queue_is_no_longer_counted(volatile):
    await volatile.open(queue("q"))
    await volatile.publish("q", bytes(1000))
    assert volatile.hub.snapshot().memory
    await volatile.apply()
    assert volatile.hub.snapshot().memory == 0


async def test_many_small_backlogs_are_paged_out(volatile):
    volatile.checked = False
    volatile.store = StoreSpec.model_validate({"memory": {"limit": "128MiB", "highWatermark": 0.1}})
    await volatile.open(*map(queue, NAMES))
    bodies = [bytes([number]) * 3000 for number in range(150)]
    for name in NAMES:
        await volatile.publish(name, *bodies)
    threshold = MemoryShares.of(volatile.store).cache
    assert len(NAMES) * sum(map(len, bodies)) > threshold
    await volatile.pass_time(3 * hub.TICK_SECONDS)
    await volatile.until(lambda: volatile.hub.snapshot().memory < threshold)
    assert [await volatile.contents(name) for name in NAMES] == [bodies] * len(NAMES)


async def test_metadata_of_one_queue_does_not_block_publishers_permanently(volatile, monkeypatch):
    monkeypatch.setattr(
        memory_usage, "RUN_OVERHEAD", 1 << 20
    )  # stands for thousands of messages that arrive one by one
    volatile.alarms = PressureAlarms(volatile.clock)
    volatile.store = StoreSpec.model_validate({"memory": {"limit": "128MiB", "highWatermark": 0.1}})
    await volatile.open(queue("q"))
    bodies = [b"%d" % number for number in range(20)]
    for body in bodies:
        await volatile.publish("q", body)
    for _ in range(3):
        await volatile.pass_time(hub.TICK_SECONDS)
    assert "MEMORY" not in volatile.hub.blocked
    assert await volatile.contents("q") == bodies
