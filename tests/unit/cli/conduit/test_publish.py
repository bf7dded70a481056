"""`forebay conduit pub` neither drops nor repeats a sample because it is part of a batch."""

import pytest

from forebay.cli.conduit.publish import PublishCounts, publish_all
from forebay.client.conduitservice import PublishResult


class FakeDroppingPublisher:
    """Has a window of two samples, which is empty again before each call."""

    def __init__(self):
        self.sent = []
        self.dropped = 0

    async def publish(self, samples):
        self.sent += samples[:2]
        self.dropped += len(samples[2:])
        return PublishResult(len(samples[:2]), dropped=len(samples[2:]))


async def test_samples_beyond_a_small_window_are_published_singly():
    lines = [b"%d" % number for number in range(10)]

    async def source():
        yield lines[:5]
        yield lines[5:]

    publisher, counts = FakeDroppingPublisher(), PublishCounts()
    await publish_all(publisher, source(), counts)
    assert publisher.sent == lines
    assert counts == PublishCounts(accepted=10)
    assert publisher.dropped == 3


class FakeExpiringPublisher:
    """Has a subscriber that gets every sample, and a slow peer that takes two before the deadline."""

    def __init__(self):
        self.received = []

    async def publish(self, samples):
        self.received += samples
        return PublishResult(len(samples[:2]), expired=len(samples[2:]))


@pytest.mark.parametrize(("singly", "expired"), [(False, 3), (True, 0)])
async def test_slow_peer_causes_no_duplicates_for_another_subscriber(singly, expired):
    lines = [b"%d" % number for number in range(10)]

    async def source():
        yield lines[:5]
        yield lines[5:]

    publisher, counts = FakeExpiringPublisher(), PublishCounts()
    await publish_all(publisher, source(), counts, singly=singly)
    assert publisher.received == lines
    assert counts == PublishCounts(accepted=10 - expired, expired=expired)
