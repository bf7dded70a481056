"""What is retained of a declared queue that goes away: each cause, with each kind of content."""

import pytest

from forebay.store.broker.declared_queues import CAUSES
from support.store.hub import REJECT, RecordingConsumer, RecordingPublisher, message

RETAINED_AFTER = {
    "nothing": (),
    "uncommitted": ("deleted",),
    "damage": ("deleted",),
    "ready": ("deleted",),
    "unacknowledged": ("deleted",),
    "dead letter": CAUSES,
    "unknown": CAUSES,
}
"""The causes after which a durable queue with this content is retained. The others mean that nobody wants it."""


async def fill(core, name, content):
    if content == "uncommitted":
        RecordingPublisher(core.hub).send([message(name, b"x", exchange="")])
    elif content == "damage":
        core.hub.queue(name).counters.index_damage += 1
    elif content != "nothing":
        await core.publish(name, b"x", exchange="")
    if content in ("unacknowledged", "dead letter"):
        consumer = RecordingConsumer(core.hub, name)
        await consumer.deliveries(1)
        if content == "dead letter":
            consumer.settle(1, disposition=REJECT)
            await consumer.until(lambda: consumer.deferred)
    if content == "unknown":
        core.hub.queue(name).live.crash(RuntimeError("injected"))
        await core.until(lambda: not core.hub.queue(name).live)


@pytest.mark.quick("nothing", "damage", "dead letter", "unknown")
@pytest.mark.parametrize("content", RETAINED_AFTER)
async def test_data_of_a_durable_queue_is_erased_only_if_nobody_can_want_it(core, content):
    await core.declare("full", {"x-max-length": 0, "x-overflow": "reject-publish"})
    for cause in CAUSES:
        target = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "full"}
        await core.declare(cause, target | {"x-dead-letter-strategy": "at-least-once"})
        uid = core.hub.queue(cause).spec.uid
        await fill(core, cause, content)
        await core.broker.queues.delete(core.broker.queues.by_name[cause], cause)
        assert core.hub.is_stored(uid) == (cause in RETAINED_AFTER[content]), cause
    assert core.retained() == list(RETAINED_AFTER[content])
