"""The first format of index summaries and snapshot tables is still used, and gives what a scan gives."""

import pytest

from compat.fixtures import unpack
from compat.summaries import ACKNOWLEDGED, BODIES, DELIVERED, FIXTURE, QUEUES, TTL_SECONDS
from forebay.msgstore import RealDisk, SlabIndex
from support.common.fake_clock import FakeClock
from support.store.hub import HubHarness

OPEN = [number for number in range(len(BODIES)) if number not in ACKNOWLEDGED]


@pytest.fixture
async def queues(tmp_path, monkeypatch):
    unpack(FIXTURE, tmp_path)
    queues = HubHarness(RealDisk(tmp_path / "data"), FakeClock())
    with monkeypatch.context() as patch:
        patch.delattr(SlabIndex, "insert")
        await queues.open(*QUEUES)
    assert [index.unverified for index in queues.hub.storage.logged.all_open()] == [True] * len(QUEUES)
    yield queues
    await queues.close()


@pytest.mark.slow
@pytest.mark.parametrize("name", ["embedded", "stored"])
async def test_summarized_queue_has_its_messages_and_their_delivery_counts(queues, name):
    deliveries = (await queues.hub.queue(name).get(len(BODIES))).deliveries
    assert [each.message.body for each in deliveries] == [BODIES[number] for number in OPEN]
    assert [each.deliveries > deliveries[-1].deliveries for each in deliveries] == [n < DELIVERED for n in OPEN]
    assert queues.status(name).ready_bytes == 0
    assert await queues.contents("copy") == BODIES


async def test_summarized_queue_has_its_expiries(queues):
    [index] = [index for index in queues.hub.storage.logged.all_open() if "embedded" in index.directory]
    assert index.next_expiry(range(1 << 14)) == 1000 * (queues.clock.wall() + TTL_SECONDS)
