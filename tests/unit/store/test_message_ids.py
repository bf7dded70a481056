"""A queue with a deduplication window stores the first message with each ID, and confirms the others."""

import tracemalloc

import pytest
from pika.spec import Basic, Confirm, Tx

from forebay.client.shovel import REASON_HEADER
from forebay.client.store.replays import replayed_message
from forebay.client.store.target import PublishTarget
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.publishing import message_ids
from forebay.store.queueing.publishing.incoming_batch import IncomingBatch
from forebay.store.queueing.publishing.message_ids import BLOCK_MARK, MessageIds
from forebay.store.queueing.publishing.messages import Messages
from support.common.eventually import eventually
from support.common.fake_clock import FakeClock
from support.common.power_loss import PowerLossDisk
from support.store.amqp_peer import AmqpPeer
from support.store.broker import BrokerHarness
from support.store.deduplication import WINDOW_MS, send, windowed
from support.store.hub import (
    CONFIRMED,
    DUPLICATE,
    REFUSED,
    REJECT,
    HubHarness,
    RecordingConsumer,
    RecordingPublisher,
    message,
    queue,
)


def with_ids(ids, address="orders", **fields):
    return [message(address, id.encode(), message_id=id, **fields) for id in ids]


@pytest.fixture
async def store():
    harness = HubHarness(PowerLossDisk(), FakeClock())
    await harness.open(windowed())
    yield harness
    await harness.close()


async def stored(store, name="orders"):
    return b"".join(await store.contents(name)).decode()


def id_marks(store):
    return [name for name in store.hub.queue("orders").backing.marks() if name.startswith(BLOCK_MARK)]


async def transient_flags(store, messages):
    publisher = RecordingPublisher(store.hub)
    publisher.send(messages)
    await publisher.outcomes(len(messages))
    return [confirm.transient for confirm in publisher.confirms for _ in range(confirm.count)]


async def test_repeated_id_is_not_reported_as_transient_because_of_another_message_in_its_batch(store):
    await send(store, with_ids("a"))
    assert await transient_flags(store, [*with_ids("a"), *with_ids("b", transient=True)]) == [False, True]


@pytest.mark.parametrize("transient", [False, True])
async def test_repeated_id_is_reported_as_transient_if_its_original_is(store, transient):
    original, repetition = with_ids("a", transient=transient), with_ids("a", transient=not transient)
    assert await transient_flags(store, [*original, *repetition]) == [transient, transient]
    assert await transient_flags(store, repetition) == [transient]


async def test_id_of_a_transient_message_can_be_reused_for_a_durable_one_after_the_window(store):
    await send(store, with_ids("a", transient=True))
    store.clock.advance(WINDOW_MS / 1000 + 1)
    assert await transient_flags(store, with_ids("a")) == [False]
    assert await transient_flags(store, with_ids("a")) == [False]


async def test_repeated_id_is_confirmed_counted_and_not_stored_even_after_the_first_was_consumed(store):
    assert await send(store, with_ids("abab")) == [CONFIRMED] * 4
    assert len((await store.hub.queue("orders").get(10)).deliveries) == 2
    assert await send(store, with_ids("bca")) == [CONFIRMED] * 3
    assert await stored(store) == "c"
    status = store.status("orders")
    assert (status.counters.published, status.counters.duplicates, status.remembered_ids) == (3, 4, 3)


async def test_messages_without_an_id_are_never_duplicates(store):
    await store.publish("orders", b"x", b"x")
    await send(store, [message("orders", b"x"), *with_ids("a"), message("orders", b"x")])
    assert await stored(store) == "xxxax"
    assert store.status("orders").remembered_ids == 1


@pytest.mark.slow
async def test_window_begins_with_the_stored_message_and_then_frees_everything(store):
    await send(store, with_ids("a"))
    await store.pass_time(59)
    await send(store, with_ids("ab"))
    await store.pass_time(1.01)
    await send(store, with_ids("ab"))
    assert await stored(store) == "aba"
    await store.pass_time(62)
    await store.until(lambda: not id_marks(store))
    assert store.hub.queue("orders").live.deduplication.memory_bytes == 0


async def test_window_can_be_switched_on_and_off_with_a_backlog(store):
    await store.apply(queue("orders"))
    await send(store, with_ids("aa"))
    await store.apply(windowed())
    await send(store, with_ids("bb"))
    await store.apply(queue("orders"))
    await send(store, with_ids("b"))
    assert await stored(store) == "aabb"
    await store.until(lambda: not store.status("orders").remembered_ids)


async def test_each_queue_decides_for_itself(store):
    await send(store, with_ids("a"))
    await store.apply(windowed(), windowed("new", bindings=("orders",)), queue("plain", bindings=("orders",)))
    assert await send(store, with_ids("aa")) == [CONFIRMED] * 2
    assert [await stored(store, name) for name in ("orders", "new", "plain")] == ["a", "a", "aa"]


async def test_refused_message_leaves_no_id_and_its_repetition_is_refused_too(store):
    await store.apply(windowed(max_length=1, overflow="reject-publish"))
    assert await send(store, with_ids("abba"), "till") == [CONFIRMED, REFUSED, REFUSED, CONFIRMED]
    await store.hub.queue("orders").get(1)
    assert await send(store, with_ids("b"), "till", first=3) == [CONFIRMED]
    assert await stored(store) == "b"


async def test_duplicates_do_not_count_toward_the_length_limit(store):
    await store.apply(windowed(max_length=3, overflow="reject-publish"))
    await send(store, with_ids("ab"), "till")
    assert await send(store, with_ids("abacd"), "till") == [DUPLICATE, DUPLICATE, CONFIRMED, CONFIRMED, REFUSED]
    assert await stored(store) == "abc"


async def test_named_publisher_resumes_after_a_repeated_id(store):
    await send(store, with_ids("aa"), "till")
    assert await store.hub.last_number("till") == 2
    assert await send(store, with_ids("aa"), "till") == [DUPLICATE] * 2


async def test_repetition_is_not_confirmed_before_the_first_message_is_stored(store):
    await send(store, with_ids("a"))
    store.disk.limit = store.disk.used()
    first, second = RecordingPublisher(store.hub), RecordingPublisher(store.hub)
    first.send(with_ids("b"))
    await store.until(lambda: store.hub.disk_full)
    second.send(with_ids("b"))
    await store.pass_time(3)
    assert first.poll() == second.poll() == []

    store.disk.limit = 1 << 40
    while not second.poll():
        await store.pass_time(1)
    await store.restart(clean=False)
    assert await stored(store) == "ab"


@pytest.mark.quick("settings0-True")
@pytest.mark.parametrize("clean", [True, False])
@pytest.mark.parametrize("settings", [{}, {"max_priority": 3}])
async def test_id_outlasts_a_restart_exactly_if_its_message_does(store, clean, settings):
    await store.apply(windowed("jobs", **settings))
    await send(store, [*with_ids("a", "jobs", priority=2), *with_ids("t", "jobs", transient=True)])
    await send(store, with_ids("b", "jobs"))
    await store.restart(clean=clean)
    await send(store, with_ids("abt", "jobs"))
    assert await stored(store, "jobs") == "abt"


async def test_message_that_a_crashed_queue_has_saved_keeps_its_id(store):
    publisher = RecordingPublisher(store.hub)
    publisher.send(with_ids("a"))
    process = store.hub.queue("orders")
    crashed = process.live
    crashed.crash(RuntimeError("a defect"))
    assert await publisher.outcomes(1) == [REFUSED]
    # Advance in small steps, so that the deduplication window does not end while a thread reads the queue.
    await store.until(lambda: store.clock.advance(0.005) or process.live not in (None, crashed))
    await send(store, with_ids("a"))
    assert await stored(store) == "a"


async def test_dead_letter_returns_from_a_retry_queue(store):
    await store.apply(windowed(dead_letter_address="retry"), windowed("retry", ttl_ms=10, dead_letter_address="orders"))
    await send(store, with_ids("a"))
    consumer = RecordingConsumer(store.hub, "orders")
    for attempt in (1, 2):
        await consumer.deliveries(attempt)
        await consumer.settle_safely(attempt, 1, REJECT)
        await store.pass_time(1)
    assert await consumer.bodies(3) == [b"a"] * 3


async def test_replayed_message_is_no_duplicate(store):
    await send(store, with_ids("a"))
    (letter,) = with_ids("a", "rejects", deaths=[pb.Death(queue="orders", address="orders")])
    copies = [
        replayed_message(letter, pb.QueueStatus(name="rejects"), PublishTarget(), all_queues=True),
        *with_ids("a", headers={REASON_HEADER: "no queue is bound"}),
        *with_ids("a", deaths=letter.deaths),
        *with_ids("a", headers={"x-forebay-replay": "run"}),
    ]
    await send(store, [*copies, *with_ids("a")])
    assert await stored(store) == "a" * 5


@pytest.mark.parametrize("origin", [None, pb.Origin(publisher="shovel", numbers=[1])], ids=["program", "shovel"])
async def test_forwarded_message_with_a_known_id_is_a_duplicate(store, origin):
    await send(store, with_ids("a"))
    forwarded = Messages.of(with_ids("a"))
    forwarded.forwarding, forwarded.origin = True, origin
    forwarder = RecordingPublisher(store.hub, "forwarder")
    other = RecordingPublisher(store.hub, shared=forwarder.shared)
    forwarder.session.publish(1, forwarded)
    other.send(with_ids("ab"))
    assert [*await forwarder.outcomes(1), *await other.outcomes(2)] == [CONFIRMED] * 3
    assert await stored(store) == "ab"


@pytest.fixture
async def delaying():
    harness = BrokerHarness(FakeClock())
    await harness.open(windowed(), queue("plain", bindings=("orders",)))
    await harness.broker.delayed.open()
    yield harness
    await harness.close()


async def end_delays(store):
    async def is_empty():
        await store.pass_time(1)
        status = store.broker.delayed.process.status()
        return not status.ready + status.dead_letters_pending

    await eventually(is_empty)


@pytest.mark.slow
async def test_resent_delayed_message_is_stored_once(delaying):
    await send(delaying, with_ids("aab", delay_ms=5000))
    await delaying.pass_time(3)
    await send(delaying, with_ids("b", delay_ms=5000))
    await end_delays(delaying)
    await delaying.restart(clean=False)
    await send(delaying, with_ids("a"))
    assert [await stored(delaying, name) for name in ("orders", "plain")] == ["ab", "aabba"]


async def test_consumer_can_retry_a_message_with_a_delay(delaying):
    await send(delaying, with_ids("a"))
    for _ in range(2):
        assert len((await delaying.hub.queue("orders").get(10)).deliveries) == 1
        await send(delaying, with_ids("aa", delay_ms=1000))
        await end_delays(delaying)
    assert await stored(delaying) == "a"


async def test_delayed_message_and_its_repetition_wait_for_a_full_queue(delaying):
    await delaying.apply(windowed(max_length=1, overflow="reject-publish"))
    await send(delaying, [*with_ids("a"), *with_ids("bb", delay_ms=1000)])
    await delaying.pass_time(3)
    await delaying.hub.queue("orders").get(1)
    await end_delays(delaying)
    assert await stored(delaying) == "b"


async def test_amqp_confirms_and_transactions(core):
    await core.apply(windowed())
    confirming, transacted = await AmqpPeer(core).open(), await AmqpPeer(core).open()
    await confirming.call(Confirm.Select())
    for body in (b"first", b"second"):
        confirming.publish(body, message_id="a")
        assert isinstance(await confirming.receive(), Basic.Ack)

    await transacted.call(Tx.Select())
    transacted.publish(b"rolled back", message_id="b")
    await transacted.call(Tx.Rollback())
    for body, id in ((b"third", "a"), (b"committed", "b"), (b"fourth", "b")):
        transacted.publish(body, message_id=id)
    transacted.publish(b"returned", message_id="a", headers={"x-death": [{"queue": "orders"}]})
    assert isinstance(await transacted.call(Tx.Commit()), Tx.CommitOk)
    transacted.publish(b"alone", message_id="b")
    assert isinstance(await transacted.call(Tx.Commit()), Tx.CommitOk)
    assert await confirming.bodies() == [b"first", b"committed", b"returned"]


@pytest.mark.slow
async def test_queue_says_when_memory_shortens_its_window(store):
    for id in "ab":
        await send(store, with_ids(f"{id}{number}" for number in range(100)), "till", first=ord(id) * 100)
        await store.pass_time(10)
    live = store.hub.queue("orders").live
    store.hub.memory.queues.used()
    assert store.hub.memory.queues.unpageable() >= live.deduplication.memory_bytes > 200 * 200
    live.forget_publishers(live.deduplication.memory_bytes * 3 // 4)
    assert live.deduplication.highest(b"till")
    await live.committed()

    await store.restart(clean=False)
    assert "only 20 of 60 seconds" in store.status("orders").deduplication_problem
    assert store.problems() == {("DeduplicationShortened", "orders")}
    await send(store, with_ids(["a0", "b0"]))
    assert store.status("orders").counters.duplicates == 1
    await store.pass_time(41)
    assert not store.problems()


def remember(ids, names, now_ms=1):
    incoming = IncomingBatch(Messages.of(with_ids(names)), now_ms)
    ids.add(incoming, incoming.positions, persistent=True)
    return ids.take_marks()


def test_marks_of_a_commit_do_not_grow_with_the_remembered_ids(monkeypatch):
    monkeypatch.setattr(message_ids, "MAX_IDS", 500)
    ids = MessageIds()
    ids.window_ms = WINDOW_MS
    sizes = [sum(map(len, remember(ids, [str(number)]))) for number in range(1000)]
    assert max(sizes[500:]) <= 2 * max(sizes[:20])
    assert 500 - message_ids.SMALL_BLOCK_IDS <= len(ids) <= 500
    assert ids.problem(1)


@pytest.mark.slow
@pytest.mark.parametrize("batch", [1, 100])
def test_estimate_covers_the_memory(batch):
    ids = MessageIds()
    ids.window_ms = 3000
    tracemalloc.start()
    try:
        for now_ms in range(1 << 40, (1 << 40) + 8000, batch):
            remember(ids, [str(now_ms + number) for number in range(batch)], now_ms)
            ids.expire(now_ms)
        used, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert ids.memory_bytes / 2 < used < ids.memory_bytes
