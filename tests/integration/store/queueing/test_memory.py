"""Each kind of memory use stays within its share of the smallest memory limit."""

import pytest

from forebay.api.v1alpha1 import StoreSpec
from forebay.runtime import transfer_budget
from forebay.runtime.memory import Pressure, ProcessMemory
from forebay.store.backing.queue_reader import LOAD_BYTES
from forebay.store.budgets.alarms import PressureAlarms
from forebay.store.budgets.memory_shares import MemoryShares
from forebay.store.queueing import hub
from forebay.store.queueing.accounting import memory_usage
from forebay.store.storage import CountedBodies
from support.common.fake_clock import settle
from support.store.hub import (
    CONFIRMED,
    DUPLICATE,
    REFUSED,
    REJECT,
    REQUEUE,
    RecordingConsumer,
    RecordingPublisher,
    attach,
    message,
    queue,
)

pytestmark = pytest.mark.slow

SMALLEST = StoreSpec.model_validate({"memory": {"limit": "128MiB"}, "storage": {"freeLimit": "64MiB"}})
SHARES = MemoryShares.of(SMALLEST)
LARGE = bytes(500_000)


@pytest.fixture
def small(volatile):
    volatile.store, volatile.checked = SMALLEST, False
    return volatile


@pytest.fixture
def fetched(small, monkeypatch):
    """The size of each read from the message store."""
    sizes = []

    async def fetch(self, ids):
        bodies = await original(self, ids)
        sizes.append(sum(map(len, bodies)))
        return bodies

    original = CountedBodies.fetch
    monkeypatch.setattr(CountedBodies, "fetch", fetch)
    return sizes


async def fill(queues, count):
    for _ in range(count // 4):
        await queues.publish("q", *[LARGE] * 4)
        assert queues.hub.snapshot().memory < 2 * SHARES.cache


@pytest.mark.parametrize("clean", [True, False])
async def test_a_backlog_of_large_messages_is_loaded_a_few_megabytes_at_a_time(small, fetched, clean):
    await small.open(queue("q"))
    await fill(small, 80)
    await small.restart(clean=clean)
    consumer = RecordingConsumer(small.hub, "q")
    await consumer.until(lambda: small.hub.snapshot().memory >= 2 * SHARES.cache or len(consumer.received) == 80)
    assert len(consumer.received) == 80
    assert max(fetched) <= LOAD_BYTES


async def test_a_consumer_without_credit_causes_little_read_ahead(small, fetched):
    await small.open(queue("q"))
    await fill(small, 40)
    await small.reopen()
    fetched.clear()
    consumer = RecordingConsumer(small.hub, "q", credit=1)
    await consumer.deliveries(1)
    await small.pass_time(hub.TICK_SECONDS)
    await small.hub.flush()
    assert sum(fetched) <= 2 * LOAD_BYTES


async def test_reading_ahead_reserves_space_for_one_message_only(small):
    await small.open(queue("q"))
    await fill(small, 12)
    small.process = ProcessMemory()
    await small.reopen()
    await RecordingConsumer(small.hub, "q").deliveries(12)
    assert len(LARGE) < small.process._expected < 2 * len(LARGE)


async def test_byte_credit_limits_deliveries_without_blocking_large_messages(small):
    await small.open(queue("q"))
    await small.publish("q", *[bytes(1000)] * 5, LARGE, b"last")
    consumer = RecordingConsumer(small.hub, "q", credit_bytes=2500)
    assert len(consumer.received) == 3
    assert consumer.used_bytes == small.status("q").unacked_bytes
    consumer.session.allow(0, consumer.used_bytes)
    consumer.poll()
    assert len(consumer.received) == 6
    consumer.session.allow(0, len(LARGE))
    consumer.poll()
    assert consumer.received[-1].message.body == b"last"


async def test_unsent_batches_wait_for_the_budget_of_the_whole_store(small, monkeypatch):
    monkeypatch.setattr(transfer_budget, "LAPSE_SECONDS", 3600)
    await small.open(queue("q"))
    await fill(small, 12)
    sessions = [attach(small.hub, "q", credit=1) for _ in range(12)]
    for session in sessions:
        session.take()
    await settle()
    in_transit = small.status("q").unacked
    assert in_transit == SHARES.deliveries // len(LARGE) + 1
    sessions[0].take()  # its batch has been sent
    await settle()
    assert small.status("q").unacked == in_transit + 1


async def test_a_message_that_the_memory_limit_cannot_hold_is_too_large(small):
    await small.open(queue("q"))
    source = RecordingPublisher(small.hub)
    source.send([message("q", bytes(SHARES.largest_message)), message("q", b"fits")])
    assert await source.outcomes(2) == [REFUSED, CONFIRMED]
    assert source.confirms[0].too_large
    assert "raise spec.memory.limit" in source.confirms[0].reason


@pytest.fixture
def _costly_messages(monkeypatch):
    monkeypatch.setattr(memory_usage, "MESSAGE_OVERHEAD", SHARES.held // 10)  # stands for tens of thousands


@pytest.mark.usefixtures("_costly_messages")
async def test_unacknowledged_memory_limit_restricts_each_consumer_to_one_message(small):
    await small.open(queue("q"), queue("other"))
    greedy = RecordingConsumer(small.hub, "q")
    await small.publish("q", *[b"held"] * 20)
    await greedy.deliveries(20)
    await small.pass_time(hub.TICK_SECONDS)
    assert small.problems() == {("DeliveriesLimited", "q")}
    modest, unaffected = RecordingConsumer(small.hub, "q"), RecordingConsumer(small.hub, "other")
    await small.publish("q", *[b"later"] * 5)
    await small.publish("other", b"1", b"2", b"3")
    await unaffected.deliveries(3)
    await modest.deliveries(1)
    greedy.poll()
    assert (len(greedy.received), len(modest.received)) == (20, 1)
    modest.settle(1)
    await modest.deliveries(2)
    greedy.settle(1, 20)
    await small.pass_time(hub.TICK_SECONDS)
    assert small.problems() == set()
    await greedy.until(lambda: modest.poll() or len(greedy.received) + len(modest.received) == 25)


@pytest.mark.usefixtures("_costly_messages")
async def test_delayed_message_memory_limit_pauses_deliveries_until_the_delay_ends(small):
    await small.open(queue("q", redelivery_delay_ms=10_000, max_redelivery_delay_ms=10_000))
    consumer = RecordingConsumer(small.hub, "q")
    await small.publish("q", *[b"delayed"] * 20)
    await consumer.deliveries(20)
    await consumer.settle_safely(1, 20, REQUEUE)
    await small.pass_time(hub.TICK_SECONDS)
    await small.publish("q", b"later")
    consumer.poll()
    assert len(consumer.received) == 20
    assert "redelivery delay" in small.status("q").delivery_problem
    await small.pass_time(10 + hub.TICK_SECONDS)
    assert (await consumer.bodies(21))[-1] == b"delayed"


@pytest.mark.parametrize(("priority", "clean"), [(0, False), (2, True)])
async def test_oldest_publishers_are_evicted_from_memory_and_the_index(small, monkeypatch, priority, clean):
    monkeypatch.setattr("forebay.store.queueing.publishing.publisher_sequences.NAME_BYTES", SHARES.publishers // 100)

    async def publish(name):
        source = RecordingPublisher(small.hub, name)
        source.send([message("q", b"", priority=priority)])
        return await source.outcomes(1)

    await small.open(queue("q", max_priority=priority))
    for number in range(200):
        await publish(f"job-{number}")
    snapshot = small.hub.snapshot()
    assert snapshot.publisher_bytes < 1.1 * SHARES.publishers
    assert snapshot.publishers_forgotten > 100
    await small.hub.flush()
    await small.restart(clean=clean)
    marks = small.hub.queue("q").backing.marks()
    assert [name for name in marks if name.endswith(b"job-0")] == []
    assert b"job-199" in marks
    assert (await publish("job-199"), await publish("job-0")) == ([DUPLICATE], [CONFIRMED])


class FakeProcessMemory(ProcessMemory):
    """A fake whose pressure the test sets."""

    level = Pressure.NORMAL

    def pressure(self):
        return self.level


async def test_a_process_near_its_limit_pages_out_and_blocks_publishers_while_consumers_continue(small):
    small.process, small.alarms = FakeProcessMemory(), PressureAlarms(small.clock)
    small.process.limit = SMALLEST.memory.limit
    await small.open(queue("q"))
    await fill(small, 12)
    small.process.level = Pressure.HIGH
    await small.pass_time(2 * hub.TICK_SECONDS)
    assert small.hub.blocked.startswith("MEMORY: the process uses")
    assert small.hub.snapshot().memory < len(LARGE)
    assert await RecordingConsumer(small.hub, "q").bodies(12) == [LARGE] * 12
    small.process.level = Pressure.NORMAL
    await small.pass_time(hub.TICK_SECONDS)
    assert small.hub.blocked == ""


@pytest.mark.usefixtures("_costly_messages")
async def test_full_queues_that_dead_letter_to_each_other_keep_delivering_when_limited(small):
    full = {"max_length": 20, "overflow": "reject-publish"}
    await small.open(queue("a", dead_letter_address="b", **full), queue("b", dead_letter_address="a", **full))
    consumers = {name: RecordingConsumer(small.hub, name, credit=20) for name in "ab"}
    for name, consumer in consumers.items():
        await small.publish(name, *[b"rejected"] * 20)
        await consumer.deliveries(20)
        await small.publish(name, *[b"ready"] * 20)
    for consumer in consumers.values():
        consumer.settle(1, 20, REJECT)
    await small.pass_time(2 * hub.TICK_SECONDS)
    assert small.status("a").delivery_problem
    consumers["a"].session.allow(1)
    assert (await consumers["a"].bodies(21))[-1] == b"ready"


async def test_messages_loaded_under_pressure_are_paged_out_without_a_delay(small):
    small.process = FakeProcessMemory()
    await small.open(queue("q"))
    await fill(small, 20)
    await small.reopen()
    small.process.level = Pressure.HIGH
    small.hub.memory.check_process()
    await RecordingConsumer(small.hub, "q").deliveries(20)
    assert small.hub.memory.check() < SHARES.deliveries
