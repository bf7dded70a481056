"""A publisher that resends under the same numbers: each queue gets each of its messages exactly once."""

import pytest

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.publishing.messages import Messages
from support.common.fake_clock import FakeClock
from support.common.power_loss import PowerLossDisk
from support.store.hub import CONFIRMED, DUPLICATE, HubHarness, RecordingPublisher, message, queue

BATCHES = ["...", "x..", "...", ".x.", "...", "..x", "...", "xxx", "..."]
"""`x` is a message that the queue `q` does not take at first."""
MISSES = {"refused": ("q", 3000), "refused while another queue takes it": ("both", 3000), "unrouted": ("later", 0)}
"""The address and size of such a message."""
OTHER = queue("other", bindings=("both",))


async def send(queues, batches, *, origin):
    """Publish in a new stream, and return the outcomes. With `origin`, the requests carry the name and the numbers."""
    publisher = RecordingPublisher(queues.hub, "" if origin else "meter")
    for batch in batches:
        messages, first = Messages.of(batch), publisher.next
        publisher.next += len(batch)
        if origin:
            messages.origin = pb.Origin(publisher="meter", numbers=range(first, publisher.next), ordered=True)
        publisher.session.publish(first, messages)
    return await publisher.outcomes(publisher.next - 1)


@pytest.mark.quick("refused-origin", "unrouted-stream")
@pytest.mark.parametrize("origin", [False, True], ids=["stream", "origin"])
@pytest.mark.parametrize("miss", MISSES)
async def test_resend_after_a_power_loss_stores_exactly_the_messages_that_a_queue_did_not_take(miss, origin):
    def build(mark):
        address, size = MISSES[miss] if mark == "x" else ("q", 0)
        return message(address, (b"%d" % next(numbers)).ljust(size))

    marks = "".join(BATCHES)
    numbers = iter(range(len(marks)))
    batches = [list(map(build, batch)) for batch in BATCHES]
    queues = HubHarness(PowerLossDisk(), FakeClock())
    await queues.open(queue("q", bindings=("q", "both"), max_bytes=2000, overflow="reject-publish"), OTHER)
    outcomes = await send(queues, batches, origin=origin)
    assert [outcome == CONFIRMED for outcome in outcomes] == [mark == "." for mark in marks]
    await queues.restart(clean=False)
    await queues.apply(queue("q", bindings=("q", "both", "later")), OTHER)

    assert await send(queues, batches, origin=origin) == [CONFIRMED if mark == "x" else DUPLICATE for mark in marks]
    assert sorted(map(int, await queues.contents("q"))) == list(range(len(marks)))
    assert len(await queues.contents("other")) == (marks.count("x") if MISSES[miss][0] == "both" else 0)
    await queues.close()
