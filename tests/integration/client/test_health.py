"""Workers and attachments report their end as a thread does. The conduit node is a fake."""

import asyncio

import pytest

from forebay.client import ClosedError, NotFoundError, Store, UnavailableError
from forebay.client.conduitservice import Attachment
from forebay.client.router import Process
from integration.cancellation.rows import router
from support.client.scripted_conduit import SHUTDOWN_ERROR
from support.common.eventually import eventually
from unit.client.conduitservice.fake_node import FakeNode


async def test_worker_ends_with_its_error(shared_store):
    async with Store.connect(shared_store.address) as store:
        worker = await store.worker("absent", print).__aenter__()
        with pytest.raises(NotFoundError):
            await worker.ended
        with pytest.raises(NotFoundError):
            await worker.__aexit__(None, None, None)


async def test_timeout_around_ended_does_not_end_a_worker(shared_store, broker):
    async with Store.connect(shared_store.address) as store, store.worker("jobs", print) as worker:
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(0):
                await worker.ended
        assert not await asyncio.to_thread(worker.ended.done)
    assert worker.ended.result() is None


def test_blocking_worker_reports_its_end(broker):
    with broker.worker("jobs", print) as worker:
        assert not worker.ended.cancel()
        assert not worker.ended.done()
    assert worker.ended.result(0) is None
    failing = broker.worker("absent", print)
    failing.start()
    assert isinstance(failing.ended.exception(), NotFoundError)


async def test_attachment_outlasts_a_reconnect_and_ends_with_its_block():
    node = FakeNode()
    attachment = Attachment(node, "test")
    assert not attachment.attached
    async with attachment:
        node.attaches[-1].send(SHUTDOWN_ERROR)
        await eventually(lambda: not attachment.attached, every=0)
        await eventually(lambda: attachment.attached)
        assert not attachment.ended.done()
    assert (attachment.ended.result(), attachment.attached) == (None, False)


async def test_attachment_that_gives_up_ends_with_the_error():
    node = FakeNode()
    async with Attachment(node, "test", retry_timeout=0) as attachment:
        node.attaches[-1].send(SHUTDOWN_ERROR)
        with pytest.raises(UnavailableError):
            await attachment.ended
        assert not attachment.attached


async def test_process_that_was_never_opened_says_so():
    process = Process.connect("127.0.0.1:1", "shop")
    with pytest.raises(ClosedError, match="process shop is not open: use it within `async with`"):
        await process.thread("billing")


@pytest.mark.slow
async def test_timeout_around_ended_does_not_end_a_thread(tmp_path):
    async with router.world(tmp_path) as world:
        thread = await world.process.thread("billing")
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(0):
                await thread.ended
        assert not thread.ended.done()
        await thread.end()
        assert thread.ended.result() is None


@pytest.mark.slow
async def test_timeout_around_ended_disturbs_no_other_waiter(tmp_path):
    async def supervise():
        await thread.ended

    async with router.world(tmp_path) as world:
        thread, calls = await world.process.thread("billing"), []
        thread.ended.add_done_callback(calls.append)
        waiters = asyncio.gather(supervise(), thread.wait())
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(0):
                await thread.ended
        await asyncio.sleep(0)
        assert calls == []
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(thread.ended, 0)
        await thread.end()
        assert await waiters == [None, None]


@pytest.mark.slow
async def test_asyncio_accepts_ended_as_a_future(tmp_path):
    async with router.world(tmp_path) as world:
        thread = await world.process.thread("billing")
        assert asyncio.isfuture(thread.ended)
        assert asyncio.wrap_future(thread.ended) is thread.ended
        waiting = asyncio.ensure_future(thread.ended)
        thread.stop()
        done, _ = await asyncio.wait([waiting])
        assert thread.ended in done


@pytest.mark.slow
async def test_shielded_health_check_disturbs_no_other_and_leaves_no_task(tmp_path):
    async with router.world(tmp_path) as world:
        thread, calls = await world.process.thread("billing"), []
        thread.ended.add_done_callback(calls.append)
        tasks = asyncio.all_tasks()
        impatient_check, patient_check = asyncio.shield(thread.ended), asyncio.shield(thread.ended)
        assert asyncio.all_tasks() == tasks
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(impatient_check, 0.001)
        assert (calls, patient_check.done()) == ([], False)
        await thread.end()
        assert await patient_check is None


async def test_cancelling_ended_itself_does_not_end_a_thread(tmp_path):
    async with router.world(tmp_path) as world:
        thread = await world.process.thread("billing")
        _, pending = await asyncio.wait([thread.ended], timeout=0)
        for each in pending:
            each.cancel()
        await asyncio.gather(*pending, return_exceptions=True)
        assert not thread.ended.done()
