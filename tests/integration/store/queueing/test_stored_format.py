"""Recorded queue indexes keep opening. Never record the files again."""

import pytest

from forebay.pb.store.v1 import store_pb2 as pb
from support.store.hub import CONFIRMED, DUPLICATE, RecordingPublisher, message, queue
from support.store.recorded_data import extract

pytestmark = pytest.mark.slow


async def test_recorded_v1_priority_queue_opens_with_its_messages_claim_and_publisher(queues, tmp_path):
    """Level 0 has a generation record, level 1 a compacted segment, and level 2 a boundary and copies of a mark."""
    extract("queue-index-v1.tar.xz", tmp_path)
    hub = await queues.open(queue("q", max_priority=2))

    assert await queues.contents("q") == [bytes(1 << 20), b"high", b"survivor", b"low"]
    assert (queues.status("q").claimed_by, queues.problems()) == ("reader", set())
    await hub.queue("q").positions(pb.GetPositionsRequest(queue="q", token=2806042556436796967))
    source = RecordingPublisher(hub, "till")
    source.send([message("q", b"again")] * 4)
    assert await source.outcomes(4) == [DUPLICATE, DUPLICATE, DUPLICATE, CONFIRMED]


async def test_a_released_claim_that_was_stored_in_every_level_does_not_retain_a_detached_queue(queues, tmp_path):
    extract("claim-v1.tar.xz", tmp_path)
    hub = await queues.open(queue("q", max_priority=1))
    await hub.queue("q").release()
    await queues.apply()
    assert not (await hub.inspect("uid-q")).claimed
