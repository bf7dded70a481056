"""PublisherSpillQueue with a fake spool and a fake window."""

import asyncio

import pytest

from forebay.conduit.spilling.publisher_spill_queue import PublisherSpillQueue
from forebay.spill.errors import SpillFullError, SpillUnavailableError
from support.conduit.fake_spilling import FakeSpool, FakeWindow, numbered


async def transfer_with_capacity(spill_queue, window, room):
    """Signal that the window has capacity for `room` samples, and run one transfer."""
    window.room = room
    spill_queue.capacity_available()
    await spill_queue.transfer()


@pytest.fixture
def spool():
    return FakeSpool()


@pytest.fixture
def window():
    return FakeWindow()


@pytest.fixture
def spill_queue(spool, window):
    return PublisherSpillQueue(window, spool, 1000, lambda: None)


async def test_samples_beyond_the_window_are_stored_in_redis_and_sent_in_order(spill_queue, spool, window):
    spill_queue.put(numbered(10))
    await spill_queue.transfer()
    assert [entry.data for entry in spool.stored_entries] == numbered(10)
    spill_queue.put(numbered(5, 10))
    await transfer_with_capacity(spill_queue, window, 100)
    assert window.sent == numbered(15)
    assert len(spool.stored_entries) == 10
    assert not spill_queue.busy
    assert window.endings


async def test_samples_that_fit_the_window_bypass_redis(spill_queue, spool, window):
    window.room = 100
    spill_queue.put(numbered(10))
    spill_queue.capacity_available()
    await spill_queue.transfer()
    assert window.sent == numbered(10)
    assert spool.stored_entries == []


async def test_entries_leave_redis_once_they_are_acknowledged(spill_queue, spool, window):
    spill_queue.put(numbered(10))
    await spill_queue.transfer()
    await transfer_with_capacity(spill_queue, window, 4)
    assert window.sent == numbered(4)
    assert len(spool.stored_entries) == 10
    assert spill_queue.pending
    window.acknowledged = 4
    await spill_queue.transfer()
    assert [entry.data for entry in spool.stored_entries] == numbered(6, 4)
    assert not spill_queue.pending


async def test_later_entries_are_sent_only_after_earlier_ones_are_acknowledged(spill_queue, spool, window):
    """Redis returns no later entries until then, even if the window has capacity. New samples queue behind them."""
    spill_queue.put(numbered(3))
    await spill_queue.transfer()
    await transfer_with_capacity(spill_queue, window, 2)
    spill_queue.put(numbered(3, 3))
    await spill_queue.transfer()
    await transfer_with_capacity(spill_queue, window, 100)
    assert window.sent == numbered(3)
    assert spill_queue.busy
    assert not window.endings
    spill_queue.put(numbered(3, 6))
    await spill_queue.transfer()
    assert window.sent == numbered(3)
    window.acknowledged = 3
    await spill_queue.transfer()
    assert window.sent == numbered(9)


async def test_queue_stops_waiting_for_entries_that_redis_lost(spill_queue, spool, window):
    spill_queue.put(numbered(3))
    await spill_queue.transfer()
    spool.read = lambda count: asyncio.sleep(0, [])
    await transfer_with_capacity(spill_queue, window, 100)
    assert not spill_queue.busy
    assert window.endings


async def test_restarted_queue_resends_unacknowledged_entries(spill_queue, spool, window):
    spill_queue.put(numbered(10))
    await spill_queue.transfer()
    await transfer_with_capacity(spill_queue, window, 4)
    restarted = PublisherSpillQueue(window, spool, 1000, lambda: None)
    window.room, window.sent = 100, []
    restarted.resume()
    assert restarted.busy
    await restarted.transfer()
    assert window.sent == numbered(10)


async def test_no_entry_is_sent_twice_after_a_redis_restart(spill_queue, spool, window):
    spill_queue.put(numbered(10))
    await spill_queue.transfer()
    await transfer_with_capacity(spill_queue, window, 4)
    spill_queue.lost()
    await transfer_with_capacity(spill_queue, window, 100)
    await spill_queue.transfer()
    assert window.sent == numbered(10)


async def test_no_entry_is_sent_twice_if_the_lease_is_lost_while_the_window_is_full(spill_queue, window):
    spill_queue.put(numbered(10))
    await spill_queue.transfer()
    await transfer_with_capacity(spill_queue, window, 4)
    spill_queue.lost()
    await spill_queue.transfer()
    window.acknowledged = 4
    await transfer_with_capacity(spill_queue, window, 100)
    assert window.sent == numbered(10)


async def test_backlog_drains_after_redis_failed_at_a_checkpoint(spill_queue, spool, window):
    spill_queue.put(numbered(3))
    await spill_queue.transfer()
    await transfer_with_capacity(spill_queue, window, 3)
    spill_queue.put(numbered(3, 3))
    await spill_queue.transfer()
    window.acknowledged, spool.unavailable = 3, True
    with pytest.raises(SpillUnavailableError):
        await spill_queue.transfer()
    spool.unavailable = False
    spill_queue.lost()
    for _ in range(3):
        await transfer_with_capacity(spill_queue, window, 100)
        window.acknowledged = len(window.sent)
    assert list(dict.fromkeys(window.sent)) == numbered(6)
    assert spill_queue.settled


async def test_spilled_samples_are_held_while_there_are_no_subscribers(spill_queue, spool, window):
    spill_queue.put(numbered(3))
    window.room, window.has_subscribers = 100, False
    spill_queue.capacity_available()
    await spill_queue.transfer()
    assert window.sent == []
    window.has_subscribers = True
    await spill_queue.transfer()
    assert window.sent == numbered(3)


async def test_writer_waits_for_storage_and_capacity_while_redis_is_unavailable(spill_queue, spool):
    spool.unavailable = True
    spill_queue.put(numbered(3))
    with pytest.raises(SpillUnavailableError):
        await spill_queue.transfer()
    spill_queue.failed()
    stored, room = asyncio.ensure_future(spill_queue.until_stored()), asyncio.ensure_future(spill_queue.until_room())
    await asyncio.sleep(0)
    assert not stored.done()
    assert not room.done()
    spool.unavailable = False
    await spill_queue.transfer()
    spill_queue.succeeded()
    await asyncio.gather(stored, room)
    assert spill_queue.waiting == 3


@pytest.mark.parametrize("capacity", range(3))
async def test_writer_waits_for_the_samples_that_a_full_redis_refused(spill_queue, spool, capacity):
    spool.capacity = capacity
    spill_queue.put(numbered(3))
    stored = asyncio.ensure_future(spill_queue.until_stored())
    with pytest.raises(SpillFullError):
        await spill_queue.transfer()
    await asyncio.sleep(0)
    assert not stored.done()
    spool.capacity = None
    await spill_queue.transfer()
    await stored
    assert [entry.data for entry in spool.stored_entries] == numbered(3)


async def test_memory_buffer_is_full_until_transferred_to_redis(spill_queue):
    assert spill_queue.has_room
    spill_queue.put([bytes(1000)])
    assert not spill_queue.has_room
    await spill_queue.transfer()
    assert spill_queue.has_room


async def test_close_stores_remaining_samples_and_releases_the_spool(spill_queue, spool, window):
    spill_queue.put(numbered(3))
    await spill_queue.close()
    assert [entry.data for entry in spool.stored_entries] == numbered(3)
    assert spool.calls[-1] == "release"


async def test_close_keeps_sent_entries_that_are_not_acknowledged(spill_queue, spool, window):
    spill_queue.put(numbered(3))
    await spill_queue.transfer()
    await transfer_with_capacity(spill_queue, window, 100)
    await spill_queue.close()
    assert [entry.data for entry in spool.stored_entries] == numbered(3)


async def test_close_purges_an_empty_spool(spill_queue, spool, window):
    spill_queue.put(numbered(3))
    await spill_queue.transfer()
    await transfer_with_capacity(spill_queue, window, 100)
    window.acknowledged = 3
    await spill_queue.close()
    assert spool.calls[-1] == "purge"


@pytest.mark.parametrize(
    ("sole_subscriber", "expected"), [(True, [0, 1, 2, 3, 2, 3, 4, 5]), (False, [0, 1, 2, 3, 4, 5])]
)
async def test_unacknowledged_entries_are_resent_only_for_a_sole_subscriber(
    spill_queue, spool, window, sole_subscriber, expected
):
    window.has_one_subscriber = sole_subscriber
    spill_queue.put(numbered(6))
    await spill_queue.transfer()
    await transfer_with_capacity(spill_queue, window, 2)
    await transfer_with_capacity(spill_queue, window, 2)
    window.acknowledged, window.forfeited, window.has_subscribers = 2, range(3, 5), False
    await spill_queue.transfer()
    assert len(spool.stored_entries) == (4 if sole_subscriber else 2)
    window.has_subscribers = True
    await transfer_with_capacity(spill_queue, window, 10)
    assert list(map(int, window.sent)) == expected
    # `deliver` would otherwise judge a sample by the outcome of the one that has taken its promised position.
    assert window.voided == {position for position in range(6) if int(window.sent[position]) != position}
