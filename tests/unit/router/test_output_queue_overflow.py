"""An output queue with an overflow, as a switch uses it."""

import pytest

from forebay.protocols.router.flags import MULTICAST
from forebay.router.settings import OutputQueueLimits
from unit.router.switches import attach, make_switch, parcel

LIMITS = OutputQueueLimits(high=20, low=10, limit=30, response=100)


class MemoryOverflow:
    """An overflow in memory."""

    is_congested = False

    def __init__(self, output_queue):
        self.output_queue = output_queue
        self.parcels = []
        self.refuses = self.closed = False
        self.woken = 0

    def put(self, parcel):
        if self.refuses:
            return False
        self.parcels.append(parcel)
        self.output_queue.spilling = True
        return True

    def wake(self):
        self.woken += 1

    def close(self):
        self.closed = True

    def drain(self):
        for each in self.parcels:
            self.output_queue.parcel(each)
        self.parcels.clear()
        self.output_queue.end_spilling()


@pytest.fixture
def switch():
    switch = make_switch(output_queues=LIMITS)

    def create_overflow(output_queue):
        output_queue.overflow = MemoryOverflow(output_queue)
        return output_queue.overflow

    switch.overflows = create_overflow
    return switch


def send_parcels(switch, source, numbers, **options):
    switch.parcels([parcel(first=number, **options) for number in numbers], source)


def sequence_numbers(batch):
    return [each.first for each in batch.parcels]


def test_parcels_over_the_limit_overflow_and_keep_their_order(switch):
    one, two = attach(switch, "a"), attach(switch, "b")
    send_parcels(switch, one, range(1, 6))
    assert [each.first for each in two.overflow.parcels] == [4, 5]
    assert sequence_numbers(two.take()) == [1, 2, 3]
    send_parcels(switch, one, [6])
    assert [each.first for each in two.overflow.parcels] == [4, 5, 6]
    two.overflow.drain()
    assert sequence_numbers(two.take()) == [4, 5, 6]
    send_parcels(switch, one, [7])
    assert sequence_numbers(two.take()) == [7]
    assert switch.dropped == {}


def test_xon_is_sent_only_after_the_overflow_drains(switch):
    one, two = attach(switch, "a"), attach(switch, "b")
    send_parcels(switch, one, range(1, 6))
    one.take()
    two.take()
    assert two.overflow.woken
    assert one.take() is None, "no xon yet"
    two.overflow.drain()
    two.take()
    assert [each.recipient for each in one.take().signals] == ["a@x"]


def test_parcel_refused_by_the_overflow_is_counted_and_its_sender_paused(switch):
    one, two = attach(switch, "a"), attach(switch, "b")
    send_parcels(switch, one, range(1, 5))
    two.overflow.refuses = True
    one.take()
    send_parcels(switch, one, [5])
    assert switch.dropped == {"skal-drop-full": 1}
    assert len(one.take().signals) == 1


def test_multicast_parcels_overflow_instead_of_being_dropped(switch):
    one, two = attach(switch, "a"), attach(switch, "b")
    switch.join("g", "b", two)
    send_parcels(switch, one, range(1, 8), recipient="g@x", flags=MULTICAST)
    assert len(two.overflow.parcels) == 4
    assert switch.dropped == {}


def test_new_output_queue_adopts_the_overflow_of_the_old_one(switch):
    one, two = attach(switch, "a"), attach(switch, "b")
    send_parcels(switch, one, range(1, 6))
    overflow, later = two.overflow, switch.output_queue("p")
    later.adopt(two)
    two.close()
    assert (overflow.output_queue, later.overflow, later.spilling, overflow.closed) == (later, overflow, True, False)


def test_closing_an_output_queue_closes_its_overflow(switch):
    one, two = attach(switch, "a"), attach(switch, "b")
    send_parcels(switch, one, range(1, 6))
    overflow = two.overflow
    two.close()
    assert overflow.closed
    assert not two.spilling


def test_new_output_queue_limits_apply_immediately(switch):
    from dataclasses import replace

    one, two = attach(switch, "a"), attach(switch, "b")
    switch.configure(replace(switch.settings, output_queues=OutputQueueLimits(high=5, low=2, limit=10), router="other"))
    send_parcels(switch, one, range(1, 4))
    assert len(two.overflow.parcels) == 2
    assert switch.settings.router == "r", "its name stays"
