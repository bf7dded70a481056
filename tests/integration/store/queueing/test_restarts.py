"""Clean and unclean restarts preserve confirmed messages, their order and counts, and settlements."""

import random

import pytest

from support.common.eventually import eventually
from support.common.power_loss import PowerLossDisk
from support.store.hub import CONFIRMED, HubHarness, RecordingConsumer, RecordingPublisher, message, queue

pytestmark = pytest.mark.slow


async def test_restart_preserves_message_order_and_delivery_counts(queues):
    await queues.open(queue("q"), queue("p", max_priority=3))
    rng = random.Random(5)
    source = RecordingPublisher(queues.hub, "loader", 0)
    for start in range(0, 3000, 300):
        batch = [
            message(rng.choice("qp"), bytes(rng.choice((3, 300, 6000))), priority=rng.randrange(5))
            for _ in range(start, start + 300)
        ]
        source.send(batch)
    await source.outcomes(3000)
    tap = RecordingConsumer(queues.hub, "q", credit=500)
    await tap.deliveries(500)
    await tap.settle_safely(100, 200)
    before = {name: await queues.browse(name) for name in ("q", "p")}
    await queues.reopen()
    after = {name: await queues.browse(name) for name in ("q", "p")}
    assert [d.message for d in after["p"]] == [d.message for d in before["p"]]
    assert [d.message for d in after["q"]] == [d.message for d in before["q"]]
    # The unsettled of the first 500 count one delivery; browse shows a thousand at most.
    assert [d.deliveries for d in after["q"][:300]] == [1] * 300
    assert {d.deliveries for d in after["q"][300:]} == {0}
    again = RecordingPublisher(queues.hub, "loader", 2999)
    again.send([message("q", b"x"), message("q", b"new")])
    outcomes = await again.outcomes(2)
    assert outcomes[1] == CONFIRMED


async def test_body_reference_counts_are_correct_after_power_loss():
    disk = PowerLossDisk()
    queues = HubHarness(disk)
    await queues.open(queue("a", bindings=("x",)), queue("b", bindings=("x",)), queue("gone", bindings=("x",)))
    await queues.publish("x", *[bytes([n]) * 10_000 for n in range(20)])
    tap = RecordingConsumer(queues.hub, "a")
    await tap.deliveries(20)
    await tap.settle_safely(1, 10)
    await queues.lose_power(disk.after_power_loss())
    await queues.apply(queue("a", bindings=("x",)), queue("b", bindings=("x",)))
    await queues.hub.erase("uid-gone")
    assert queues.hub.snapshot().persistent.messages == 20
    assert await queues.hub.queue("a").purge() == 10
    assert await queues.hub.queue("b").purge() == 20
    await queues.until(lambda: queues.hub.snapshot().persistent.messages == 0)
    await queues.close()


class TestFullDisk:
    """A disk without free space."""

    async def test_full_disk_blocks_publishers_and_loses_no_confirmed_message(self, timed):
        timed.disk = PowerLossDisk()
        await timed.open(queue("q"), queue("o", bindings=("q",)))
        changes = timed.blocked_changes
        await timed.publish("q", b"0")
        timed.disk.limit = timed.disk.used()
        source = RecordingPublisher(timed.hub)
        source.send([message("q", b"1"), message("q", bytes(10_000))])
        await timed.until(lambda: changes and changes[0].startswith("DISK: disk full"))
        tap = RecordingConsumer(timed.hub, "q")
        assert [d.message.body for d in tap.received] == [b"0"]
        tap.settle(1)
        await timed.pass_time(3)
        assert source.poll() == []
        assert tap.settled == []
        timed.disk.limit = 1 << 40

        async def answered():  # a write that was refused earlier may return late, and wait for the clock again
            await timed.pass_time(1)
            return len(source.poll()) == 2

        await eventually(answered)
        assert source.poll() == [CONFIRMED] * 2
        await timed.until(lambda: timed.hub.blocked == "")
        await timed.until(lambda: tap.poll() or tap.settled == [1])
        await timed.reopen()
        assert len(await timed.contents("q")) == 2

    @pytest.mark.parametrize(("size", "capacity"), [(500, 1_000_000), (10_000, 34_000_000)])
    async def test_publishes_blocked_by_a_full_disk_are_delivered_once_space_is_added(self, size, capacity):
        disk = PowerLossDisk(limit=capacity)
        queues = HubHarness(disk)
        await queues.open(queue("q"))
        source = RecordingPublisher(queues.hub)
        while not queues.hub.blocked:
            source.send(
                [message("q", b"%8d" % number + bytes(size)) for number in range(source.next, source.next + 50)]
            )
            await queues.until(lambda: queues.hub.blocked or not source.session.unconfirmed_bytes)
        sent = source.next - 1
        disk.limit = 80_000_000
        assert await source.outcomes(sent) == [CONFIRMED] * sent
        tap = RecordingConsumer(queues.hub, "q", credit=sent)
        bodies = await tap.bodies(sent)
        assert [int(body[:8]) for body in bodies] == list(range(1, sent + 1))
        await tap.settle_safely(1, sent)
        await queues.until(lambda: not queues.hub.blocked)
        await queues.reopen()
        assert await queues.contents("q") == []
        await queues.close()
