"""A crashed queue restarts with its messages and notifies its clients; other queues are unaffected."""

import pytest

from forebay.common.errors import UnavailableError
from forebay.pb.store.v1 import store_pb2 as pb
from support.common.power_loss import PowerLossDisk
from support.store.hub import (
    CONFIRMED,
    REFUSED,
    REJECT,
    HubHarness,
    RecordingConsumer,
    RecordingPublisher,
    message,
    queue,
    restart_quickly,
)

pytestmark = pytest.mark.slow


class InjectedFault(Exception):  # noqa: N818
    """An unexpected error."""


@pytest.fixture(autouse=True)
def fast_restarts(monkeypatch):
    restart_quickly(monkeypatch)


def live(queues, name):
    return queues.hub.router.queues[name].live


def inject_fault(queues, name, method):
    """Make a method of the backing queue raise, until a restart replaces the backing queue."""

    def fail(*_, **__):
        raise InjectedFault(method)

    backing = live(queues, name).core.backing
    if method in ("cold", "octets", "checkpoint_due"):
        kind = type(backing)
        backing.__class__ = type(kind.__name__, (kind,), {method: property(fail)})
    else:
        setattr(backing, method, fail)


async def crash(queues, name):
    before = live(queues, name)
    before.crash(InjectedFault("the test says so"))
    await queues.until(lambda: live(queues, name) not in (None, before))


async def test_crashed_queue_restarts_with_its_messages_only_if_durable(queues):
    await queues.open(queue("q"), queue("passing", durable=False))
    for name in ("q", "passing"):
        await queues.publish(name, b"1", b"2", bytes(10_000))
    tap = RecordingConsumer(queues.hub, "q", credit=2)
    await tap.deliveries(2)
    await tap.settle_safely(1)
    await crash(queues, "q")
    await crash(queues, "passing")
    assert [(len(each.message.body), each.deliveries) for each in await queues.browse("q")] == [(1, 1), (10_000, 0)]
    assert await queues.contents("passing") == []


async def test_consumers_are_notified_of_a_queue_crash_and_can_reattach(queues):
    await queues.open(queue("q"))
    await queues.publish("q", b"x")
    tap = RecordingConsumer(queues.hub, "q")
    await tap.deliveries(1)
    await crash(queues, "q")
    assert isinstance(tap.session.failure, UnavailableError)
    assert tap.session.failure.reason == "QUEUE_CRASHED"
    tap.settle(1)
    assert tap.session.take() is None
    tap.close()
    assert await RecordingConsumer(queues.hub, "q").bodies(1) == [b"x"]


@pytest.mark.parametrize(
    "method", ["publish", "take", "settle", "fetch", "cold", "octets", "ack", "requeue", "next_expiry"]
)
async def test_failure_in_any_backing_queue_method_does_not_affect_other_queues(queues, method):
    await queues.open(queue("bad", max_bytes=1 << 20), queue("good"))
    await queues.publish("bad", b"before")
    bad, good = RecordingConsumer(queues.hub, "bad", credit=2), RecordingConsumer(queues.hub, "good")
    await bad.deliveries(1)
    before = live(queues, "bad")
    inject_fault(queues, "bad", method)
    both = RecordingPublisher(queues.hub)
    both.send([message("bad", b"1"), message("good", b"1"), message("bad", b"2"), message("good", b"2")])
    if not bad.session.failure:
        bad.settle(1, disposition=pb.DISPOSITION_REQUEUE if method == "requeue" else pb.DISPOSITION_ACK)
    outcomes = await both.outcomes(4)
    assert outcomes[1::2] == [CONFIRMED] * 2
    assert await good.bodies(2) == [b"1", b"2"]
    await queues.until(lambda: live(queues, "bad") not in (None, before))
    found = await queues.contents("bad")
    assert [body for body, outcome in zip((b"1", b"2"), outcomes[::2], strict=True) if outcome == CONFIRMED] <= found
    assert good.session.failure is None
    assert await queues.publish("bad", b"after") == [CONFIRMED]


async def test_publish_interrupted_by_a_queue_crash_is_refused_with_a_retry_hint(queues):
    await queues.open(queue("bad", bindings=("a",)), queue("good", bindings=("a",)))
    inject_fault(queues, "bad", "settle")
    source = RecordingPublisher(queues.hub)
    source.send([message("a", b"x")])
    assert await source.outcomes(1) == [REFUSED]
    assert "crashed before the message was confirmed" in source.confirms[0].reason
    assert await queues.contents("good") == [b"x"]


async def test_crashed_queue_is_unavailable_until_it_restarts(queues, monkeypatch):
    await queues.open(queue("q"), queue("good"))
    process = queues.hub.router.queues["q"]

    async def fail(_):
        raise InjectedFault("no start")

    monkeypatch.setattr(type(process), "_open", fail)
    process.live.crash(InjectedFault("the test says so"))
    await queues.until(lambda: "no start" in process.reason)
    for call in (queues.hub.queue("q").get(1), queues.hub.queue("q").browse(0, 1), queues.hub.queue("q").purge()):
        with pytest.raises(UnavailableError, match="crashed"):
            await call
    with pytest.raises(UnavailableError):
        RecordingConsumer(queues.hub, "q")
    assert await queues.publish("q", b"x") == [REFUSED]
    status = queues.status("q")
    assert status.state == pb.QUEUE_STATE_CRASHED
    assert "Fault: no start" in status.reason
    assert await queues.publish("good", b"x") == [CONFIRMED]
    monkeypatch.undo()
    await queues.until(lambda: process.live is not None)
    assert await queues.publish("q", b"x") == [CONFIRMED]


async def test_queue_keeps_its_messages_through_repeated_crashes(queues):
    await queues.open(queue("q"))
    for number in range(5):
        await queues.publish("q", b"%d" % number)
        await crash(queues, "q")
    assert await queues.contents("q") == [b"0", b"1", b"2", b"3", b"4"]
    assert queues.status("q").counters.published == 5


async def test_get_interrupted_by_a_queue_crash_raises_unavailable(queues):
    await queues.open(queue("q"))
    await queues.publish("q", b"x")
    inject_fault(queues, "q", "settle")
    with pytest.raises(UnavailableError):
        await queues.hub.queue("q").get(1)


async def test_dead_letters_arrive_once_although_their_target_queue_crashes(queues):
    await queues.open(queue("q", dead_letter_address="dead"), queue("dead"))
    await queues.publish("q", b"1", b"2")
    tap = RecordingConsumer(queues.hub, "q")
    await tap.deliveries(2)
    before = live(queues, "dead")
    inject_fault(queues, "dead", "settle")
    tap.settle(1, 2, REJECT)
    await queues.until(lambda: tap.poll() or tap.settled == [1, 2])
    await queues.until(lambda: live(queues, "dead") not in (None, before))
    assert await queues.contents("dead") == [b"1", b"2"]
    assert queues.status("q").unacked == 0


async def test_failed_checkpoint_restarts_its_queue_without_losing_messages(queues):
    await queues.open(queue("q"), queue("good"))
    await queues.publish("q", b"x")
    before = live(queues, "q")
    backing = before.core.backing

    def fail():
        raise InjectedFault("checkpoint")

    backing.checkpoint = fail
    kind = type(backing)
    backing.__class__ = type(kind.__name__, (kind,), {"checkpoint_due": True})
    await queues.publish("q", b"y")
    await queues.until(lambda: live(queues, "q") not in (None, before))
    assert await queues.contents("q") == [b"x", b"y"]


async def test_disk_failure_crashes_the_whole_store(queues):
    queues.disk = PowerLossDisk()
    await queues.open(queue("q"))
    queues.disk.sync_errors = 1
    source = RecordingPublisher(queues.hub)
    source.send([message("q", b"x")])
    assert "StoreFailedError" in str(await queues.tasks.crashed())
    assert source.poll() == []


@pytest.mark.quick("checkpoint")
@pytest.mark.parametrize("work", ["trim", "checkpoint"])
async def test_failed_sync_in_the_background_ends_the_store_and_loses_nothing(queues, work):
    queues.disk = PowerLossDisk()
    await queues.open(queue("q"))
    await queues.publish("q", b"x")
    storage = queues.hub._storage
    if work == "trim":
        storage.wal.rotate()
        queues.disk.sync_errors = 1
        await storage.trimmer.trim(rotate=False)
    else:
        queues.disk.sync_errors = 1
        queues.hub._committer._checkpoints.start(live(queues, "q"))
    assert "StoreFailedError" in str(await queues.tasks.crashed())
    restarted = HubHarness(queues.disk.after_power_loss())
    await restarted.open(queue("q"))
    assert await restarted.contents("q") == [b"x"]
    await restarted.close()


async def test_erasing_a_queue_preserves_bodies_shared_with_another_queue(queues):
    await queues.open(queue("a", bindings=("x",)), queue("b", bindings=("x",)))
    for _ in range(3):
        await queues.publish("x", bytes(10_000), b"small")
    tap = RecordingConsumer(queues.hub, "a", credit=2)
    await tap.deliveries(2)
    await queues.apply(queue("b", bindings=("x",)))
    assert tap.session.failure is not None
    await queues.hub.erase("uid-a")
    assert queues.hub.stored() == ["uid-b"]
    assert len(await queues.contents("b")) == 6
    await queues.hub.queue("b").purge()
    await queues.until(lambda: queues.hub.snapshot().persistent.messages == 0)


async def test_a_crashed_queue_can_be_removed(queues, monkeypatch):
    await queues.open(queue("q", bindings=("x",)), queue("b", bindings=("x",)))
    await queues.publish("x", bytes(10_000))
    process = queues.hub.router.queues["q"]

    async def fail(_):
        raise InjectedFault("no start")

    monkeypatch.setattr(type(process), "_open", fail)
    process.live.crash(InjectedFault("the test says so"))
    await queues.until(lambda: "no start" in process.reason)
    await queues.apply(queue("b", bindings=("x",)))
    await queues.hub.erase("uid-q")
    assert queues.hub.stored() == ["uid-b"]
    await queues.hub.queue("b").purge()
    await queues.until(lambda: queues.hub.snapshot().persistent.messages == 0)
