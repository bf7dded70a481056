"""Garbage collection keeps up with traffic while some messages stay unacknowledged for a long time."""

import random
from contextlib import suppress

import pytest

from support.store.hub import CONFIRMED, RecordingConsumer, RecordingPublisher, message, queue

pytestmark = pytest.mark.slow

FILE = 16 << 20
SIZE = 120_000


def disk_usage(directory):
    size = 0
    for path in directory.glob("persistent/*.messages"):
        # The collector may delete it meanwhile.
        with suppress(FileNotFoundError):
            size += path.stat().st_size
    return size


async def test_disk_usage_stays_below_twice_the_live_bytes_plus_two_files(queues, tmp_path):
    names = [f"q{number}" for number in range(20)]
    await queues.open(queue("held"), *map(queue, names))
    holder = RecordingConsumer(queues.hub, "held", credit=100)
    consumers = [RecordingConsumer(queues.hub, name, credit=10_000) for name in names]
    source, rng = RecordingPublisher(queues.hub), random.Random(7)
    for _ in range(60):
        source.send([message(rng.choice((*names, *names, "held")), bytes(SIZE)) for _ in range(15)])
        assert set(await source.outcomes(source.next - 1)) == {CONFIRMED}
        holder.poll()
        for tap in consumers:
            before = len(tap.received)
            tap.poll()
            if len(tap.received) > before:
                tap.settle(before + 1, len(tap.received) - before)
    for tap in consumers:
        await tap.until(lambda tap=tap: len(tap.settled) == len(tap.received))
    held = min(100, queues.status("held").unacked) + queues.status("held").ready
    assert held > 10

    def stats():
        return queues.hub.snapshot().persistent

    await queues.until(lambda: stats().messages == held)
    await queues.until(lambda: stats().live_bytes + stats().garbage_bytes < 2 * stats().live_bytes + 2 * FILE)
    await queues.until(lambda: 0 < disk_usage(tmp_path) < 2 * stats().live_bytes + 2 * FILE)
    holder.close()
    assert len((await queues.hub.queue("held").get(100)).deliveries) >= 10
