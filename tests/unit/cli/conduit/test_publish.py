"""`forebay conduit pub` loses no sample because it is part of a batch."""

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
