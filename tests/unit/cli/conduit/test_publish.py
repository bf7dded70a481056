"""`forebay conduit pub` neither drops nor repeats a sample because it is part of a batch."""

import asyncio

import pytest

from forebay.cli.conduit.publish import PublishCounts, publish_all
from forebay.client.conduitservice import PublishResult
from forebay.client.conduitservice.results import resolve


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


async def test_samples_that_were_sent_before_a_peer_with_a_smaller_limit_joined_are_not_repeated():
    sent = []

    class FakePublisher:
        async def publish(self, samples):
            accepted = samples.index(b"large") if b"large" in samples else len(samples)
            sent.extend(samples[:accepted])
            outcome = asyncio.Future()
            resolve(outcome, PublishResult(accepted, refused=len(samples) - accepted, problem="too large"))
            return await outcome

    async def source():
        yield [b"1", b"2", b"large", b"3"]

    counts = PublishCounts()
    await publish_all(FakePublisher(), source(), counts)
    assert sent == [b"1", b"2", b"3"]
    assert counts == PublishCounts(accepted=3, refused=1, problem="too large")
