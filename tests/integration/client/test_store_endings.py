"""A Store's client hands over its messages at a successful end, and otherwise logs them. The Store is a fake."""

import asyncio
import sys
from contextlib import suppress
from unittest.mock import patch

import pytest

from forebay.client import ClosedError, Store, make_message
from forebay.client.sync import SyncStore
from forebay.common.ending import UNFINISHED
from forebay.common.errors import UnauthenticatedError
from integration.client.scripted_store import ScriptedStore, serving
from support.client.fake_store import FakeStore
from support.common.eventually import eventually

SLOW_SECONDS = 0.05
"""Longer than an end takes that does not wait. If it is not, a test only misses a fault."""


@pytest.fixture(autouse=True)
def unlimited_handover(monkeypatch):
    for module in ("client", "publisher"):
        monkeypatch.setattr(f"forebay.client.store.{module}.HANDOVER_SECONDS", 600)


@pytest.fixture
def scripted():
    return ScriptedStore()


@pytest.fixture
async def address(scripted):
    async with serving(scripted) as port:
        yield f"127.0.0.1:{port}"


def confirm_slowly(scripted):
    scripted.open.clear()
    asyncio.get_running_loop().call_later(SLOW_SECONDS, scripted.open.set)


async def until_sent(scripted):
    await eventually(lambda: scripted.streams and scripted.streams[0][1])


def unfinished(caplog):
    """Return the number of messages in each warning."""
    return [int(line.partition("messages=")[2].split()[0]) for line in caplog.messages if UNFINISHED in line]


async def test_successful_end_stores_the_message_of_a_task_that_has_not_started(address, scripted, caplog):
    confirm_slowly(scripted)
    async with Store.connect(address) as store:
        publishing = asyncio.create_task(store.publish("jobs", b"job"))
    await publishing
    assert (scripted.stored, unfinished(caplog)) == ([b"job"], [])
    with pytest.raises(ClosedError):
        await store.queues()


async def test_blocking_client_waits_for_the_message_of_another_thread(address, scripted):
    scripted.open.clear()
    store = SyncStore(address, timeout=None)
    publishing = asyncio.create_task(asyncio.to_thread(store.publish, "jobs", b"job"))
    await until_sent(scripted)
    confirm_slowly(scripted)
    await asyncio.to_thread(store.__exit__, None, None, None)
    await publishing
    assert scripted.stored == [b"job"]


async def test_blocking_close_does_not_wait_for_the_message_of_another_thread(address, scripted, caplog):
    scripted.open.clear()
    store = SyncStore(address, timeout=None)
    publishing = asyncio.create_task(asyncio.to_thread(store.publish, "jobs", b"job"))
    await until_sent(scripted)
    with patch("forebay.client.store.publisher.CLOSE_SECONDS", 0):
        await asyncio.to_thread(store.close)
    with pytest.raises(ClosedError):
        await publishing
    assert unfinished(caplog) == [1]


async def test_exit_with_status_0_stores_the_messages_and_logs_the_refused_ones(address, scripted, caplog):
    confirm_slowly(scripted)
    async with Store.connect(address) as store:
        with suppress(SystemExit):
            async with store.publisher() as publisher:
                await publisher.send([make_message("jobs", b"job"), make_message("full", b"refused")])
                sys.exit(0)
        assert (scripted.stored, unfinished(caplog)) == ([b"job"], [1])


async def test_error_does_not_wait_and_logs_the_unconfirmed_messages(address, scripted, caplog):
    scripted.open.clear()
    with suppress(RuntimeError), patch("forebay.client.store.publisher.CLOSE_SECONDS", 0):
        async with Store.connect(address) as store, store.publisher() as publisher:
            await publisher.send([make_message("jobs", b"job")] * 2)
            raise RuntimeError("the program's own error")
    assert unfinished(caplog) == [2]


async def test_end_neither_awaits_nor_logs_a_message_that_its_caller_has_given_up(address, scripted, caplog):
    scripted.open.clear()
    with patch("forebay.client.store.publisher.CLOSE_SECONDS", 0):
        async with Store.connect(address) as store:
            publishing = asyncio.create_task(store.publish("jobs", b"job"))
            await until_sent(scripted)
            publishing.cancel()
    assert unfinished(caplog) == []


async def test_cancelled_flush_does_not_give_up_its_messages(address, scripted):
    scripted.open.clear()
    async with Store.connect(address) as store:
        publisher = await store.publisher().__aenter__()
        await publisher.send([make_message("jobs", b"job")])
        flushing = asyncio.create_task(publisher.flush())
        await until_sent(scripted)
        flushing.cancel()
        confirm_slowly(scripted)
    assert (scripted.stored, publisher.over) == ([b"job"], True)


@pytest.mark.parametrize(("is_flushed", "logged"), [(False, [1]), (True, [])])
async def test_failure_of_a_publisher_is_logged_unless_a_call_raises_it(address, scripted, caplog, is_flushed, logged):
    scripted.faults.append((0, False, UnauthenticatedError("the user was deleted")))
    async with Store.connect(address) as store:
        publisher = await store.publisher().__aenter__()
        await publisher.send([make_message("jobs", b"job")])
        if is_flushed:
            with pytest.raises(UnauthenticatedError):
                await publisher.flush()
    assert unfinished(caplog) == logged


async def test_closing_sends_the_acknowledgements_of_an_open_consumer(address, scripted):
    scripted.queue.append(b"job")
    async with Store.connect(address) as store:
        _never_opened = store.consume("jobs")
        consumer = await store.consume("jobs").__aenter__()
        [job] = await consumer.read()
        job.ack()
    assert scripted.settled == [("ACK", b"job")]
    await consumer.close()


@pytest.mark.parametrize(("no_ack", "logged"), [(True, [2]), (False, [])])
async def test_unread_messages_are_logged_if_they_do_not_return(address, scripted, caplog, no_ack, logged):
    scripted.queue += b"1", b"2", b"3"
    async with Store.connect(address) as store, store.consume("jobs", no_ack=no_ack) as consumer:
        await anext(aiter(consumer))
    assert unfinished(caplog) == logged


async def test_closing_a_consumer_ends_the_read_of_another_task():
    async with FakeStore().serving() as port, Store.connect(f"127.0.0.1:{port}") as store:
        async with store.consume("jobs") as jobs:
            await jobs.read()
            reading = asyncio.create_task(jobs.read())
            await asyncio.sleep(0)
        with pytest.raises(ClosedError):
            await asyncio.wait_for(reading, 10)
