"""A checkpoint runs while publishers go on. It must not persist messages whose bodies are not stored yet."""

import pytest

from support.common.power_loss import PowerLossDisk
from support.store.hub import CONFIRMED, DUPLICATE, HubHarness, RecordingPublisher, message, queue

BODIES = [letter * 5000 for letter in (b"a", b"b")]


@pytest.mark.quick("True-1", "False-0")
@pytest.mark.parametrize("max_priority", [0, 1])
@pytest.mark.parametrize("crash_at_once", [True, False])
async def test_a_crash_after_a_checkpoint_loses_nothing(monkeypatch, max_priority, crash_at_once):
    queues = HubHarness(PowerLossDisk())
    hub = await queues.open(queue("q", max_priority=max_priority))
    source = RecordingPublisher(hub, "p")
    source.send([message("q", BODIES[0])])
    await source.outcomes(1)

    source.send([message("q", BODIES[1])])
    live = hub._queues["uid-q"].live
    live.mark_sequences()  # as a round does for the mirrors
    with monkeypatch.context() as patch:
        patch.setattr("forebay.msgstore.queue_index.index.JOURNAL_LIMIT", 0)
        live.checkpoint()
    if not crash_at_once:
        await source.outcomes(2)

    hub = await queues.restart(clean=False)
    assert queues.problems() == set()
    source = RecordingPublisher(hub, "p")
    source.send([message("q", body) for body in BODIES])
    assert await source.outcomes(2) == [DUPLICATE, CONFIRMED if crash_at_once else DUPLICATE]
    assert await queues.contents("q") == BODIES
    source.session.close()
    await queues.close()
