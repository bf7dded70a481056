"""Draining and removing a publisher, without any timer. The window and the spool are fakes."""

import asyncio
from math import inf
from unittest.mock import AsyncMock, Mock

import pytest

from forebay.conduit.spilling.spill_manager import SpillManager
from forebay.conduit.streams.publisher import Publisher
from forebay.protocols.conduit.errors import UnknownPublisherError
from forebay.protocols.conduit.reliability.waiters import Waiters
from support.common.fake_clock import FakeClock, settle
from support.conduit.fake_spilling import FakeSpool, FakeWindow, numbered


class FakeHandle(FakeWindow):
    number = 0
    exists = True
    settings = Mock()
    flush = FakeWindow.receipt

    def __init__(self):
        super().__init__()
        self.removal = Waiters()

    async def change(self, **state):
        """Change the state as a datagram would, and let the tasks react."""
        vars(self).update(state)
        self.waiters.wake(self.acknowledged)
        if not self.exists:
            self.removal.wake()
        await settle(50)


@pytest.fixture
def handle():
    return FakeHandle()


@pytest.fixture
def spool():
    spool = FakeSpool()
    spool.held = True
    return spool


@pytest.fixture
async def spill_queue(handle, spool):
    """A queue whose three samples have passed through the spool, and are not acknowledged yet."""
    manager = SpillManager(Mock(available=True, spool=lambda _: spool), "node", FakeClock())
    running = asyncio.ensure_future(manager.run())
    queue = manager.create_queue(handle, "owner", 1000)
    queue.put(numbered(3))
    await settle()
    handle.room = 3
    queue.capacity_available()
    await settle()
    assert (len(handle.sent), len(spool.stored_entries)) == (3, 3)
    yield queue
    running.cancel()
    await asyncio.wait([running])


async def start_draining(handle, spill_queue=None):
    runtime = Mock(**{"core.local_receipt.return_value": lambda: None})
    draining = asyncio.ensure_future(Publisher(runtime, handle, Mock(), spill_queue, Mock(), AsyncMock()).drained())
    await settle()
    return draining


async def test_drained_returns_with_the_last_acknowledgement(handle):
    handle.sent = numbered(3)
    draining = await start_draining(handle)
    await handle.change(acknowledged=2)
    assert not draining.done()
    await handle.change(acknowledged=3)
    assert draining.result() is None


async def test_acknowledgement_of_spilled_samples_deletes_them_and_ends_the_wait(handle, spool, spill_queue):
    draining = await start_draining(handle, spill_queue)
    await handle.change(acknowledged=2)
    assert not draining.done()
    await handle.change(acknowledged=3)
    assert (draining.result(), spool.stored_entries) == (None, [])


async def test_acknowledgement_of_spilled_samples_ends_the_wait_although_redis_fails(handle, spool, spill_queue):
    draining = await start_draining(handle, spill_queue)
    spool.unavailable = True
    await handle.change(acknowledged=3)
    assert draining.result() is None


async def test_drained_fails_when_its_publisher_is_removed(handle, spill_queue):
    draining = await start_draining(handle, spill_queue)
    await handle.change(exists=False)
    assert isinstance(draining.exception(), UnknownPublisherError)


async def test_publisher_that_is_removed_while_its_batch_waits_writes_nothing(handle):
    handle.settings = Mock(deadline=inf)
    room, runtime = asyncio.Event(), Mock()
    spill_queue = Mock(until_room=room.wait, busy=False)
    publisher = Publisher(runtime, handle, Mock(), spill_queue, AsyncMock(), AsyncMock())
    publishing = asyncio.ensure_future(publisher.publish([b"900"]))
    await settle()
    await handle.change(exists=False)
    room.set()
    with pytest.raises(UnknownPublisherError):
        await publishing
    runtime.write.assert_not_called()


async def test_closing_queue_of_a_refused_publisher_leaves_that_of_the_next_one(handle, spool):
    manager = SpillManager(Mock(available=True, spool=lambda _: spool), "node", FakeClock())
    running = asyncio.ensure_future(manager.run())
    closed = asyncio.Event()
    refused = manager.create_queue(handle, "refused", 1000)
    refused.close, handle.exists, handle.forget = AsyncMock(side_effect=closed.wait), False, Mock()
    refused.retire()
    await settle()
    refused.close.assert_awaited_once()
    successor = manager.create_queue(FakeHandle(), "successor", 1000)
    closed.set()
    await settle()
    running.cancel()
    await asyncio.wait([running])
    assert manager.find_queue(handle.number) is successor


async def test_queue_of_a_closed_publisher_is_removed_once_its_samples_are_acknowledged(handle, spool):
    manager = SpillManager(Mock(available=True, spool=lambda _: spool), "node", FakeClock())
    running = asyncio.ensure_future(manager.run())
    handle.forget = Mock()
    queue = manager.create_queue(handle, "owner", 1000)
    queue.put(numbered(3))
    queue.retire()
    await settle()
    handle.room = 3
    queue.capacity_available()
    await settle()
    assert manager.find_queue(handle.number) is queue
    await handle.change(acknowledged=3)
    running.cancel()
    await asyncio.wait([running])
    assert (handle.sent, manager.find_queue(handle.number)) == (numbered(3), None)
    handle.forget.assert_called_once()
