"""Every published message has its own, true outcome."""

import asyncio
from secrets import token_hex

import pytest

from forebay.client import (
    AbortedError,
    BackoffSettings,
    ClosedError,
    DeadlineExceededError,
    FailedPreconditionError,
    InvalidArgumentError,
    Message,
    MissingExchangeError,
    NotFoundError,
    NotStoredError,
    PublishCounts,
    PublishSettings,
    Store,
    UnavailableError,
    make_message,
)
from forebay.client.sync import SyncStore
from forebay.pb.store.v1 import store_pb2 as pb
from integration.client.scripted_store import ScriptedStore, serving
from support.common.eventually import eventually
from support.common.fake_clock import settle

QUICK = PublishSettings(batch_messages=10, window_messages=50, backoff=BackoffSettings(0.01, 0.05), retry_timeout=60)


class HeldStore(ScriptedStore):
    """Until `release` is set, its streams are silent, or report that publishing is blocked."""

    def __init__(self, state):
        super().__init__()
        self.release = asyncio.Event()
        self._state = state

    async def Publish(self, requests, context):  # noqa: N802
        if self._state == "blocked":
            yield pb.PublishResponse(blocked="the disk is full")
        await self.release.wait()
        yield pb.PublishResponse(blocked="")
        async for response in super().Publish(requests, context):
            yield response


@pytest.fixture
def scripted(request):
    return HeldStore(request.param) if hasattr(request, "param") else ScriptedStore()


@pytest.fixture
async def address(scripted):
    async with serving(scripted) as port:
        yield f"127.0.0.1:{port}"


@pytest.fixture
async def store(address):
    async with Store.connect(address, publish_settings=QUICK) as store:
        yield store


@pytest.fixture
async def real(shared_store, broker):
    async with Store.connect(shared_store.address, publish_settings=QUICK) as store:
        yield store


def job(body):
    return make_message("jobs", body)


async def bodies(store):
    return [each.message.body async for each in store.browse("jobs")]


held = pytest.mark.parametrize("scripted", ["silent", "blocked"], indirect=True)


@held
async def test_message_that_is_given_up_before_it_was_sent_never_is(store, scripted):
    async with store.publisher() as publisher:
        with pytest.raises(DeadlineExceededError, match="was not sent, and never will be") as caught:
            await publisher.publish(job("timed out"), timeout=0.05)
        assert not caught.value.may_arrive
        calls = [publisher.publish(job("cancelled")), publisher.publish(job("kept")), publisher.send([job("last")])]
        cancelled, *kept = map(asyncio.ensure_future, calls)
        await settle()
        cancelled.cancel()
        scripted.release.set()
        assert await asyncio.gather(*kept) == [pb.OUTCOME_CONFIRMED, 2]
    assert scripted.stored == [b"kept", b"last"]


@held
async def test_cancelled_send_withdraws_its_unsent_messages(store, scripted):
    async with store.publisher() as publisher:
        await publisher.send([job("kept")])
        sending = asyncio.ensure_future(publisher.send([job("withdrawn")] * 100))
        await settle()
        flushing = asyncio.ensure_future(publisher.flush())
        await settle()
        sending.cancel()
        await settle()
        scripted.release.set()
        await flushing
        assert publisher.next_number == 2
    assert scripted.stored == [b"kept"]


@held
async def test_blocking_publish_that_times_out_before_it_was_sent_never_is(address, scripted):
    with SyncStore(address) as store:
        with pytest.raises(DeadlineExceededError) as caught:
            await asyncio.to_thread(store.publish, "jobs", "timed out", timeout=0.05)
        assert not caught.value.may_arrive
        scripted.release.set()
        await asyncio.to_thread(store.publish, "jobs", "kept")
        await asyncio.to_thread(store.close)
    assert scripted.stored == [b"kept"]


async def test_closing_tells_each_caller_whether_its_message_was_sent(store, scripted):
    scripted.open.clear()
    sent = asyncio.ensure_future(store.publish("jobs", "sent"))
    await eventually(lambda: scripted.streams and scripted.streams[0][1])
    unsent = asyncio.ensure_future(store.publish("jobs", "unsent"))
    await asyncio.sleep(0)
    await store.close()
    errors = await asyncio.gather(sent, unsent, return_exceptions=True)
    assert [(type(error), error.may_arrive) for error in errors] == [(ClosedError, True), (ClosedError, False)]


async def test_timeout_of_a_sent_message_says_that_it_may_arrive(store, scripted):
    await store.publish("jobs", "connect")
    scripted.open.clear()
    with pytest.raises(DeadlineExceededError, match="may still arrive") as caught:
        await store.publish("jobs", "sent", timeout=0.05)
    assert caught.value.may_arrive


async def test_refusal_of_a_resent_message_says_that_it_may_have_arrived(store, scripted):
    scripted.faults = [(0, False, UnavailableError("gone"))]
    for may_arrive in (True, False):
        with pytest.raises(NotStoredError) as caught:
            await store.publish("full", "")
        assert caught.value.may_arrive is may_arrive


async def test_missing_exchange_fails_only_its_own_among_concurrent_calls(real):
    bad = {0, 7, 8, 25, 59}
    calls = [real.publish("jobs", str(each), exchange="missing" if each in bad else None) for each in range(60)]
    results = await asyncio.gather(*calls, return_exceptions=True)
    assert {at: type(error) for at, error in enumerate(results) if error} == dict.fromkeys(bad, MissingExchangeError)
    assert list(map(int, await bodies(real))) == [each for each in range(60) if each not in bad]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fields", "kind"), [({"exchange": "missing"}, NotFoundError), ({"amqp_properties": b"?"}, InvalidArgumentError)]
)
async def test_invalid_message_in_a_batch_fails_no_other(real, fields, kind):
    with pytest.raises(kind, match="message 2 was not stored"):
        async with real.publisher() as publisher:
            await publisher.send([job("a"), Message(address="jobs", **fields), job("b")])
    assert publisher.counts == PublishCounts(confirmed=2, refused=1)
    assert await bodies(real) == [b"a", b"b"]


@pytest.mark.slow
async def test_rerun_skips_the_single_messages_that_are_stored_and_adds_the_rest(real):
    name = token_hex(8)
    async with real.publisher(name) as publisher:
        await publisher.publish(job("a"))
    async with real.publisher(name) as publisher:
        assert await publisher.publish(job("a")) == pb.OUTCOME_DUPLICATE
        assert await publisher.publish(job("b")) == pb.OUTCOME_CONFIRMED
    assert await bodies(real) == [b"a", b"b"]


async def test_single_message_is_refused_if_a_different_one_has_its_number(real):
    name = token_hex(8)
    async with real.publisher(name) as publisher:
        await publisher.publish(job("a"))
    async with real.publisher(name) as publisher:
        with pytest.raises(NotStoredError, match="for a different message"):
            await publisher.publish(job("b"))


@pytest.mark.quick("1")
@pytest.mark.parametrize("first", [None, 1])
async def test_second_replica_waits_for_the_name_and_is_told_of_its_dropped_messages(real, first):
    name = token_hex(8)
    second = real.publisher(name, first)
    async with real.publisher(name, first) as publisher:
        await publisher.publish(job("a1"))
        second.start()
        await second.send([job("b1")])
        await eventually(lambda: "is in use" in real.problem)
    with pytest.raises(NotStoredError, match="for a different message"):
        await second.flush()
    await second.close()


async def test_later_run_may_repeat_messages_but_not_reuse_their_numbers(real):
    name = token_hex(8)
    async with real.publisher(name) as publisher:
        await publisher.send([job("a"), job("b")])
    with pytest.raises(NotStoredError, match="for a different message"):
        async with real.publisher(name) as publisher:
            await publisher.send([job("a"), job("other"), job("c")])
    assert publisher.counts == PublishCounts(duplicate=1, refused=1, confirmed=1)
    assert await bodies(real) == [b"a", b"b", b"c"]


@pytest.mark.slow
async def test_repetition_succeeds_after_waiting_for_its_predecessor(real):
    name = token_hex(8)
    second = real.publisher(name, 1)
    async with real.publisher(name) as publisher:
        await publisher.publish(job("a"))
        second.start()
        await second.send([job("a")])
        await eventually(lambda: "is in use" in real.problem)
    await second.flush()
    await second.close()
    assert second.counts == PublishCounts(duplicate=1)


async def test_second_replica_fails_after_the_retry_timeout(real):
    name = token_hex(8)
    async with real.publisher(name) as publisher:
        await publisher.publish(job("a1"))
        with pytest.raises(FailedPreconditionError, match="is in use"):
            await real.resume_publisher(name, PublishSettings(retry_timeout=0))


@pytest.mark.slow
async def test_resuming_replica_continues_where_the_old_one_ends(real):
    name = token_hex(8)
    async with await real.resume_publisher(name) as old:
        await old.publish(job("old 1"))
        resuming = asyncio.ensure_future(real.resume_publisher(name))
        await eventually(lambda: "is in use" in real.problem)
        await old.publish(job("old 2"))
    async with await resuming as new:
        await new.publish(job("new"))
    assert await bodies(real) == [b"old 1", b"old 2", b"new"]


async def test_resumed_publisher_fails_if_another_has_come_between(real):
    name = token_hex(8)
    late = await real.resume_publisher(name)
    async with await real.resume_publisher(name) as publisher:
        await publisher.publish(job("a"))
    with pytest.raises(AbortedError, match="has taken over"):
        async with late:
            await late.publish(job("b"))


@pytest.mark.slow
async def test_publishers_of_the_same_messages_may_share_a_name(real):
    name = token_hex(8)

    async def attempt():
        async with real.publisher(name, exclusive=False) as publisher:
            await publisher.send([job(str(number)) for number in range(100)])

    await asyncio.gather(attempt(), attempt())
    assert list(map(int, await bodies(real))) == list(range(100))


async def test_first_message_of_a_named_publisher_succeeds_if_its_confirm_was_lost(store, scripted):
    scripted.faults = [None, (0, True, UnavailableError("gone"))]
    async with store.publisher("billing") as publisher:
        assert await publisher.publish(job("resent")) == pb.OUTCOME_DUPLICATE


def test_confirm_is_judged_apart_for_resent_and_new_messages():
    publisher = Store.connect("127.0.0.1:1").publisher("billing")
    publisher._name.note_resumed()
    window = publisher._window
    window.add([job("resent")])
    window.take()
    window.rewind()
    window.add([job("new")])
    while window.ready:
        window.take()
    publisher._settle(pb.Confirm(first=1, count=2, outcome=pb.OUTCOME_DUPLICATE))
    assert publisher.counts == PublishCounts(duplicate=1, refused=1)
