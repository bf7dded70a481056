"""A Store whose disk is completely full is drained through ordinary consumption, dead-lettering or a purge."""

import asyncio

import pytest

from forebay.msgstore import reclaimer
from forebay.msgstore.reserve import Reserve
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.grpc.servicer import store_status
from forebay.store.queueing.commit import full_disk
from support.common.ballast import FakeBallast, fill
from support.common.power_loss import PowerLossDisk
from support.store.hub import CONFIRMED, REJECT, HubHarness, RecordingConsumer, RecordingPublisher, message, queue

pytestmark = pytest.mark.slow

EMBEDDED, STORED = 3000, 20_000
COUNT = 100


@pytest.fixture
async def queues(monkeypatch):
    monkeypatch.setattr(reclaimer, "ROUND_SECONDS", 0.02)
    monkeypatch.setattr(full_disk, "RETRY_SECONDS", 0.02)
    queues = HubHarness(PowerLossDisk(limit=100 << 20))
    queues.ballast = FakeBallast(queues.disk)
    queues.reserve = lambda disk: Reserve(queues.ballast)
    yield queues
    queues.disk.limit = 1 << 40
    await queues.close()


async def fill_after_publishing(queues, size):
    await queues.publish("q", *[bytes(size)] * COUNT)
    await queues.until(lambda: queues.ballast.size() >= 2 * size * COUNT)
    fill(queues.disk)


async def postponed_publish(queues, size):
    source = RecordingPublisher(queues.hub, "publisher")
    source.send([message("q", b"x" * size)])
    await queues.until(lambda: queues.hub.blocked.startswith("DISK"))
    return source


@pytest.mark.parametrize("max_priority", [0, 3])
@pytest.mark.parametrize("size", [EMBEDDED, STORED])
async def test_consumers_free_space_while_a_publish_does_not_fit(queues, size, max_priority):
    await queues.open(queue("q", max_priority=max_priority))
    await fill_after_publishing(queues, size)
    source = await postponed_publish(queues, size)
    tap = RecordingConsumer(queues.hub, "q")
    await tap.deliveries(COUNT)
    await tap.settle_safely(1, 10)
    assert source.poll() == []
    await tap.settle_safely(12, COUNT - 11)
    await queues.until(lambda: queues.disk.used() < 10 * size)
    queues.disk.limit += 50 << 20
    assert await source.outcomes(1) == [CONFIRMED]
    await queues.until(lambda: not queues.hub.blocked)
    await queues.restart(clean=False)
    assert await queues.contents("q") == [bytes(size), b"x" * size]


async def test_a_power_loss_keeps_acknowledgements_and_omits_the_postponed_message(queues):
    await queues.open(queue("q"))
    await fill_after_publishing(queues, STORED)
    await postponed_publish(queues, STORED)
    assert len((await queues.hub.queue("q").get(COUNT - 1)).deliveries) == COUNT - 1
    await queues.restart(clean=False)
    assert (await queues.contents("q"), queues.problems()) == ([bytes(STORED)], set())


@pytest.mark.parametrize("size", [EMBEDDED, STORED])
async def test_dead_letters_use_the_reserve_while_a_publish_does_not_fit(queues, size):
    await queues.open(queue("q", dead_letter_address="dead"), queue("dead"))
    await fill_after_publishing(queues, size)
    await postponed_publish(queues, size)
    tap = RecordingConsumer(queues.hub, "q")
    await tap.deliveries(COUNT)
    await tap.settle_safely(1, COUNT, REJECT)
    assert await queues.hub.queue("dead").purge() == COUNT
    await queues.until(lambda: queues.disk.used() < 10 * size)


@pytest.mark.parametrize("clean", [True, False])
@pytest.mark.parametrize("size", [EMBEDDED, STORED])
async def test_a_purge_frees_space_after_a_restart_on_the_full_disk(queues, size, clean):
    await queues.open(queue("q"), queue("temporary", durable=False))
    await fill_after_publishing(queues, size)
    if clean:
        await queues.close()
    else:
        await queues.abandon()
        queues.disk = queues.ballast.disk = queues.disk.after_power_loss()
    fill(queues.disk)
    await queues.open(*queues.specs)
    assert queues.problems() == set()
    assert await queues.hub.queue("q").purge() == COUNT
    await queues.until(lambda: queues.disk.used() < 10 * size)


async def test_the_status_counts_embedded_bodies_and_their_garbage(queues):
    await queues.open(queue("q"), queue("detached"))
    await queues.publish("q", *[bytes(EMBEDDED)] * 10)
    await queues.publish("detached", *[bytes(EMBEDDED)] * 10)
    await queues.apply(queue("q"))
    await queues.hub.queue("q").get(2)
    status = store_status(queues.hub.snapshot())
    assert status.index_bytes + status.garbage_bytes == pytest.approx(queues.disk.used(), abs=100)
    assert 18 * EMBEDDED < status.index_bytes < 19 * EMBEDDED


@pytest.mark.parametrize("max_priority", [0, 3])
async def test_a_shutdown_neither_awaits_nor_records_a_message_whose_body_does_not_fit(queues, max_priority):
    await queues.open(queue("q", max_priority=max_priority))
    await queues.publish("q", b"first", b"second")
    queues.disk.limit = queues.disk.used() + 500_000
    large = message("q", bytes(1_000_000), priority=max_priority)
    RecordingPublisher(queues.hub, "publisher").send([large])
    await queues.until(lambda: queues.hub.blocked.startswith("DISK"))
    await queues.hub.queue("q").get(1)
    await asyncio.wait_for(queues.close(), 30)
    queues.disk.limit += 100 << 20
    await queues.open(*queues.specs)
    source = RecordingPublisher(queues.hub, "publisher")
    source.send([large])
    assert await source.outcomes(1) == [CONFIRMED]
    assert (sorted(await queues.contents("q")), queues.problems()) == ([large.body, b"second"], set())


async def test_postponed_messages_do_not_cause_one_checkpoint_after_another(queues, monkeypatch):
    monkeypatch.setattr(full_disk, "RETRY_SECONDS", 1000)
    monkeypatch.setattr("forebay.msgstore.queue_index.index.JOURNAL_LIMIT", 10)
    await queues.open(queue("q"), queue("other"))
    await queues.publish("other", *[b"x"] * 50)
    queues.disk.limit = queues.disk.used() + 100_000
    RecordingPublisher(queues.hub).send([message("q", bytes(STORED))] * 20)
    await queues.until(lambda: queues.hub.blocked.startswith("DISK"))
    for _ in range(50):
        await queues.hub.queue("other").get(1)
    assert queues.disk.names("queues/uid-q") in (["0000000000.journal"], ["0000000001.journal"])


@pytest.mark.parametrize("max_priority", [0, 3])
@pytest.mark.parametrize("size", [EMBEDDED, STORED])
async def test_a_claimed_queue_is_drained_by_position_after_a_restart_on_the_full_disk(queues, size, max_priority):
    await queues.open(queue("q", max_priority=max_priority))
    await queues.hub.queue("q").claim("reader")
    await fill_after_publishing(queues, size)
    await queues.close()
    fill(queues.disk)
    hub = await queues.open(*queues.specs)

    async with asyncio.timeout(60):
        token = await hub.queue("q").claim("reader")
        positions = await hub.queue("q").positions(pb.GetPositionsRequest(queue="q", token=token))
        ends = [level.next for level in positions.levels]
        assert await hub.queue("q").commit_positions(token, ends, positions.incarnation) == COUNT
    await queues.until(lambda: queues.disk.used() < 10 * size)
