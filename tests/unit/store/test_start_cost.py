"""After a clean stop, a start reads next to nothing of the backlog."""

from collections import Counter
from pathlib import PurePath

import pytest

from forebay.msgstore.queue_index.checkpoint_group import MIN_MEMBERS
from forebay.store.queueing import hub
from support.common.fake_clock import FakeClock
from support.common.power_loss import PowerLossDisk, PowerLossFile
from support.store.hub import HubHarness, RecordingConsumer, queue

BODY = bytes(1000)
MESSAGES = 200
"""For each address and priority."""
BACKLOGS = {
    "embedded": [queue("a")],
    "stored": [queue("a"), queue("b", bindings=("a",))],
    "ttl and priorities": [queue("a", ttl_ms=3_600_000, max_priority=2)],
    "many queues": [queue("a"), *(queue(f"q{number}") for number in range(MIN_MEMBERS))],
}


def count_reads(monkeypatch):
    """Return the bytes that are read from now on, by file name extension."""
    read, pread = Counter(), PowerLossFile.pread

    def counted(file, size, offset):
        data = pread(file, size, offset)
        read[PurePath(file.name).suffix] += len(data)
        return data

    monkeypatch.setattr(PowerLossFile, "pread", counted)
    return read


@pytest.mark.quick("ttl and priorities")
@pytest.mark.parametrize("specs", BACKLOGS.values(), ids=BACKLOGS)
async def test_start_after_a_clean_stop_does_not_read_the_backlog(specs, monkeypatch):
    def depths():
        return [(status.ready, status.ready_bytes) for status in map(queues.status, (spec.name for spec in specs))]

    monkeypatch.setattr(hub, "PRELOAD_MESSAGES", 0)
    queues = HubHarness(PowerLossDisk(), FakeClock(), checked=False)
    await queues.open(*specs)
    for address in {spec.bindings[0] for spec in specs}:
        for priority in range(specs[0].max_priority + 1):
            await queues.publish(address, *[BODY] * MESSAGES, priority=priority)
    consumer = RecordingConsumer(queues.hub, "a", credit=10)
    await consumer.deliveries(10)
    await consumer.settle_safely(3, 5)
    consumer.close()
    before = depths()
    await queues.close()
    read = count_reads(monkeypatch)
    await queues.open(*specs)
    assert depths() == before
    assert read.total() < queues.disk.used() / 8, read
    await queues.close()
