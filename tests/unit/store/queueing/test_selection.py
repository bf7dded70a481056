"""A selector finds, deletes and traces messages wherever they wait, and the others are not affected."""

from contextlib import contextmanager
from dataclasses import replace
from random import Random
from unittest.mock import Mock

import pytest

from forebay.common.errors import FailedPreconditionError, InvalidArgumentError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.queue_process import not_found
from forebay.store.queueing.selection import search
from forebay.store.queueing.selection import trace as tracing
from forebay.store.queueing.selection.matching import Matcher
from forebay.store.queueing.spec import QueueSpec
from support.common.fake_clock import FakeClock, settle
from support.common.power_loss import PowerLossDisk
from support.store.hub import RecordingPublisher, message, queue
from support.store.ordered_queues import Queues, jobs

REQUEUE = pb.DISPOSITION_REQUEUE
PLAIN = {"ordering_key": ""}


@pytest.fixture
async def queues():
    harness = Queues(PowerLossDisk(), FakeClock())
    yield harness
    await harness.close()


async def send(queues, names, priority=lambda name: 0, size=0, **fields):
    """Publish messages whose body and ID are their name."""
    publisher = RecordingPublisher(queues.hub)
    publisher.send(
        [
            message(f"key.{name[0]}", name.encode().ljust(size), message_id=name, priority=priority(name), **fields)
            for name in names.split()
        ]
    )
    await publisher.outcomes(len(names.split()))


async def delete(queues, ids="", **fields):
    """Return the numbers of deleted and held messages."""
    request = pb.DeleteMessagesRequest(queue="jobs", **{"selector": {"message_ids": ids.split()}} | fields)
    deleted = held = 0
    while True:
        response = await queues.jobs.delete_messages(request, list)
        deleted, held = deleted + response.deleted, held + response.held
        if not response.next:
            return deleted, held
        request.position, request.ends[:] = response.next, response.ends


async def find(queues, count=100, **selector):
    request, found = pb.FindRequest(queue="jobs", selector=selector), []
    while True:
        response = await queues.jobs.find(request, count)
        found += [each.message.message_id for each in response.deliveries]
        if not response.next:
            return " ".join(found)
        request.position, request.ends[:] = response.next, response.ends


async def page_out(queues):
    queues.jobs.live.shrink()
    await queues.jobs.live.committed()


@pytest.fixture
def small_pages(monkeypatch):
    monkeypatch.setattr(search, "PAGE_MESSAGES", 7)
    monkeypatch.setattr(search, "PAGES_PER_CALL", 2)


LETTER = pb.Message(
    address="failed",
    message_id="m1",
    headers={"tenant": "ada", "empty": ""},
    deaths=[{"address": "orders", "reason": "DEATH_REASON_REJECTED", "error": "KeyError at x"}, {"error": "older"}],
)


@pytest.mark.parametrize(
    ("matching", "other"),
    [
        ({"message_ids": ["m0", "m1"]}, {"message_ids": ["m"]}),
        ({"positions": [0, 3]}, {"positions": [1]}),
        ({"routing_key": "failed"}, {"routing_key": ""}),
        ({"routing_key": "orders"}, {"routing_key": "order"}),
        ({"headers": {"empty": ""}}, {"headers": {"absent": ""}}),
        ({"headers": {"tenant": "ada"}}, {"headers": {"tenant": "ada", "empty": "x"}}),
        ({"reason": "DEATH_REASON_REJECTED"}, {"reason": "DEATH_REASON_EXPIRED"}),
        ({"error": "KeyError"}, {"error": "older"}),
        ({"error": "at", "message_ids": ["m1"]}, {"error": "at", "message_ids": ["m2"]}),
    ],
    ids=str,
)
def test_each_field_of_a_selector_must_match(matching, other):
    assert [Matcher(pb.Selector(**fields)).matches(0, LETTER) for fields in (matching, other)] == [True, False]


def test_error_and_reason_are_those_that_browse_shows_after_a_retry_queue():
    rejected = pb.Death(reason=pb.DEATH_REASON_REJECTED, error="KeyError")
    letter = pb.Message(deaths=[pb.Death(reason=pb.DEATH_REASON_EXPIRED), rejected])
    assert Matcher(pb.Selector(error="KeyError", reason=rejected.reason)).matches(0, letter)
    assert not Matcher(pb.Selector(reason=pb.DEATH_REASON_EXPIRED)).matches(0, letter)


def test_error_in_the_present_queue_replaces_that_of_the_history():
    assert not Matcher(pb.Selector(error="KeyError")).matches(0, LETTER, "timeout")


@pytest.mark.quick("0", "2", "3", "4")
@pytest.mark.parametrize(
    ("selector", "problem"),
    [
        (pb.Selector(), "is empty"),
        (pb.Selector(message_ids=[""]), "has an empty ID"),
        (pb.Selector(positions=range(1001)), "at most 1000"),
        (pb.Selector(reason=99), "99 is unknown"),
        (pb.Selector.FromString(pb.Selector(error="e").SerializeToString() + b"\xf8\x01\x01"), "does not know"),
    ],
    ids=range(5),
)
async def test_selector_that_could_select_too_much_deletes_nothing(queues, selector, problem):
    await queues.open(jobs(**PLAIN))
    await send(queues, "a1")
    with pytest.raises(InvalidArgumentError, match=problem):
        await delete(queues, selector=selector)
    assert await find(queues) == "a1"


@pytest.mark.quick("memory", "keys")
@pytest.mark.usefixtures("small_pages")
@pytest.mark.parametrize(
    ("spec", "is_paged", "size"),
    [(PLAIN, False, 0), (PLAIN, True, 0), (PLAIN, True, 5000), (PLAIN | {"max_priority": 2}, True, 0), ({}, True, 0)],
    ids=["memory", "disk", "large", "priorities", "keys"],
)
async def test_deletion_is_durable_and_keeps_the_order_of_the_others(queues, spec, is_paged, size):
    await queues.open(jobs(**spec))
    names = [f"{'abc'[number % 3]}{number}" for number in range(60)]
    await send(queues, " ".join(names), priority=lambda name: int(name[1:]) % 2 * 2, size=size)
    before = (await find(queues, count=9)).split()
    assert sorted(before) == sorted(names)
    if is_paged:
        await page_out(queues)
    chosen = {*before[:3], *Random(1).sample(before, 25), before[-1]}
    assert await delete(queues, " ".join(chosen), dry_run=True) == (len(chosen), 0)
    assert await delete(queues, " ".join(chosen)) == (len(chosen), 0)
    left = [name for name in before if name not in chosen]
    assert (await find(queues)).split() == left
    assert (queues.status("jobs").ready, queues.status("jobs").counters.purged) == (len(left), len(chosen))

    await queues.restart(clean=False)
    assert [(each.message.message_id, each.deliveries) for each in await queues.browse("jobs")] == [
        (name, 0) for name in left
    ]
    assert not queues.problems()


@pytest.mark.usefixtures("small_pages")
async def test_positions_select_across_priority_levels(queues):
    await queues.open(jobs(**PLAIN, max_priority=1))
    await send(queues, " ".join(f"a{number}" for number in range(40)), priority=lambda name: int(name[1:]) % 2)
    stored = await queues.browse("jobs")
    chosen = [stored[at] for at in (0, 1, 19, 20, 39)]
    positions = [*(each.position for each in chosen), 12345, 2**64 - 1]
    assert (await find(queues, positions=positions)).split() == [each.message.message_id for each in chosen]


async def test_deletion_spares_later_messages_and_reused_positions(queues):
    await queues.open(jobs(**PLAIN))
    await send(queues, "a1")
    counted = await queues.jobs.delete_messages(
        pb.DeleteMessagesRequest(selector={"routing_key": "key.a"}, dry_run=True), list
    )
    await send(queues, "a2")
    assert await delete(queues, "a1 a2", taken_ms=[1]) == (0, 0)
    assert await delete(queues, "a1 a2", ends=counted.ends) == (1, 0)
    assert await find(queues) == "a2"


@pytest.mark.parametrize(
    ("spec", "start", "delay_ms"),
    [
        ({"redelivery_delay_ms": 5000, "max_redelivery_delay_ms": 5000}, {}, 0),
        ({}, {"backoff": True}, 0),
        ({}, {}, 5000),
    ],
    ids=["redelivery", "backoff", "requeue delay"],
)
async def test_delayed_messages_are_deleted_and_held_ones_stay(queues, spec, start, delay_ms):
    await queues.open(jobs(**PLAIN, **spec))
    await send(queues, "a1 a2 a3 a4 a5")
    worker = queues.worker(**start)
    await worker.expect("a1 a2 a3 a4 a5")
    worker.session.settle([pb.Settlement(first=1, count=4, disposition=REQUEUE, delay_ms=delay_ms, error="no card")])
    assert await find(queues, error="card") == "a1 a2 a3 a4"
    assert await delete(queues, "a2 a4 a5", dry_run=True) == await delete(queues, "a2 a4 a5") == (2, 1)
    status = queues.status("jobs")
    assert (status.delayed, status.unacked, status.unacked_bytes * 3) == (2, 1, status.message_bytes)

    await worker.expect("")
    await queues.pass_time(6)
    await worker.expect("a1 a3")
    assert [each.deliveries for each in worker.received[-2:]] == [1, 1]
    assert queues.status("jobs").delayed == 0


def in_place(place):
    """Return the settings of a queue and its consumer, and the step with which its two messages come to wait there."""

    def requeue(delay_ms=0):
        return lambda _, worker: worker.session.settle(
            [pb.Settlement(first=1, count=2, disposition=REQUEUE, delay_ms=delay_ms)]
        )

    def hold_back(live, worker):
        for _, span in worker.session._consumer.outstanding.each():
            live.dispatcher.redelivery.too_large(*live.core.backing.held([span]), hold_back=True)
        worker.session._consumer.outstanding.take_all()

    def isolate(live, worker):
        live.dispatcher.redelivery.suspected(worker.session._consumer.outstanding.take_all(), 0)

    return {
        "redelivery": ({"redelivery_delay_ms": 5000, "max_redelivery_delay_ms": 5000}, {}, requeue()),
        "backoff": ({}, {"backoff": True}, requeue()),
        "requeue delay": ({}, {}, requeue(5000)),
        "too large": ({}, {}, hold_back),
        "suspected": ({"delivery_limit": 3}, {}, isolate),
        "back": (
            {"declared": True, "always_persistent": True, "lifts_delivery_limit": True},
            {"backoff": False},
            requeue(),
        ),
    }[place]


@pytest.mark.parametrize("place", ["redelivery", "backoff", "requeue delay", "too large", "suspected", "back"])
async def test_count_deletion_and_purge_reach_every_place_where_a_message_waits(queues, place):
    spec, start, send_there = in_place(place)
    await queues.open(jobs(**PLAIN, **spec))
    await send(queues, "a1 a2 a3")
    worker = queues.worker(credit=2, **start)
    await worker.expect("a1 a2")
    send_there(queues.jobs.live, worker)
    assert await delete(queues, "a1 a2", dry_run=True) == (2, 0)
    assert await delete(queues, "a1") == (1, 0)
    assert await queues.jobs.purge() == 2
    assert queues.status("jobs").messages == 0


async def test_many_delayed_messages_are_searched_once_for_several_pages(queues, monkeypatch):
    for module in ("search", "deletion"):
        monkeypatch.setattr(f"forebay.store.queueing.selection.{module}.PAGE_MESSAGES", 1)
    await queues.open(jobs(**PLAIN))
    await send(queues, "a1 a2 a3 a4")
    worker = queues.worker()
    await worker.expect("a1 a2 a3 a4")
    worker.session.settle([pb.Settlement(first=1, count=4, disposition=REQUEUE, delay_ms=5000)])
    redelivery = queues.jobs.live.dispatcher.redelivery
    monkeypatch.setattr(redelivery, "withdraw", withdraw := Mock(wraps=redelivery.withdraw))
    assert await delete(queues, "a1 a2 a4") == (3, 0)
    assert (withdraw.call_count, queues.status("jobs").delayed) == (1, 1)


async def test_message_at_the_back_of_the_queue_is_deleted(queues, monkeypatch):
    monkeypatch.setattr(QueueSpec, "front_redeliveries", 0)
    await queues.open(jobs(**PLAIN))
    await send(queues, "a1 a2 a3 a4")
    worker = queues.worker(credit=3, backoff=False)
    await worker.expect("a1 a2 a3")
    worker.settle(1, 3, REQUEUE)
    assert queues.jobs.live.core.back.count == 3
    assert await delete(queues, "a2") == (1, 0)
    assert queues.status("jobs").ready == 3
    await queues.worker().expect("a4 a1 a3")


@pytest.mark.parametrize("is_paged", [False, True])
async def test_deleting_the_message_that_blocks_a_key_frees_the_key(queues, is_paged):
    await queues.open(jobs())
    await send(queues, "a1 a2 a3 a4 b1")
    worker = queues.worker(backoff=True)
    await worker.expect("a1 b1")
    worker.finish("a1", REQUEUE)
    if is_paged:
        await page_out(queues)
    assert await delete(queues, "a1 a3", dry_run=True) == await delete(queues, "a1 a3") == (2, 0)
    await worker.expect("a2")
    worker.finish("a2")
    await worker.expect("a4")


async def test_claimed_queue_refuses_a_deletion(queues):
    await queues.open(jobs(**PLAIN))
    await queues.jobs.claim("reader")
    with pytest.raises(FailedPreconditionError):
        await delete(queues, "a1")


@contextmanager
def traced(queues, *, bodies=False, **selector):
    trace = tracing.Trace(Matcher(pb.Selector(**selector)), lambda: None, bodies=bodies)
    with queues.jobs.tracing(trace):
        yield trace
    assert not (queues.jobs.live and queues.jobs.live.core.traces)


def kinds(events):
    return [f"{pb.TraceKind.Name(each.kind).removeprefix('TRACE_KIND_').lower()} {each.message_id}" for each in events]


async def test_trace_follows_a_message_to_its_dead_letter_even_when_it_is_paged_out(queues):
    await queues.open(jobs(**PLAIN, delivery_limit=2, dead_letter_address="failed"), queue("failed"))
    with traced(queues, message_ids=["a2"]) as trace:
        await send(queues, "a1 a2")
        worker = queues.worker(consumer="billing", backoff=False)
        await worker.expect("a1 a2")
        await page_out(queues)
        worker.session.settle([pb.Settlement(first=2, count=1, disposition=REQUEUE, error="no card")])
        await worker.expect("a2")
        worker.finish("a2", REQUEUE)
        await queues.until(lambda: queues.status("failed").ready)
        worker.finish("a1")
        response = trace.take()
    events = response.events
    assert kinds(events) == [f"{kind} a2" for kind in ("arrived", *("delivered", "requeued") * 2, "dead_lettered")]
    assert {(each.position, each.routing_key, each.HasField("body")) for each in events} == {(1, "key.a", False)}
    assert (events[2].consumer, events[2].error, events[3].deliveries) == ("billing", "no card", 1)
    assert (events[-1].reason, events[-1].error) == (pb.DEATH_REASON_DELIVERY_LIMIT, "no card")
    assert response.missed == 1  # a1 was only on disk when it was acknowledged.


async def test_trace_shows_messages_that_are_refused_dropped_deleted_or_abandoned(queues):
    await queues.open(
        jobs(**PLAIN, auto_delete=True, max_length=3, overflow="reject-publish", deduplication_window_ms=1000)
    )
    with traced(queues, bodies=True) as trace:
        await send(queues, "a1 a2 a3 a4")
        await send(queues, "a1")
        await delete(queues, "a3")
        worker = queues.worker()
        await worker.expect("a1 a2")
        worker.finish("a1", pb.DISPOSITION_REJECT)
        worker.close()
        await queues.jobs.get(1)
        events = trace.take().events
    assert ", ".join(kinds(events)) == (
        "arrived a1, arrived a2, arrived a3, refused a4, duplicate a1, deleted a3, delivered a1, delivered a2, "
        "rejected a1, dropped a1, abandoned a2, delivered a2, acked a2"
    )
    assert all(each.body.decode() == each.message_id for each in events)


async def test_trace_shows_transient_messages_that_would_bypass_the_queue(queues):
    await queues.open(jobs(**PLAIN, durable=False))
    worker = queues.worker(no_ack=True)
    with traced(queues) as trace:
        await send(queues, "a1", transient=True)
        await worker.expect("a1")
        assert kinds(trace.take().events) == ["arrived a1", "delivered a1", "acked a1"]


async def test_trace_that_is_not_read_drops_and_counts_events(queues, monkeypatch):
    monkeypatch.setattr(tracing, "BUFFER_BYTES", 2000)
    await queues.open(jobs(**PLAIN))
    with traced(queues) as trace:
        for number in range(10):
            await send(queues, f"a{number}")
        response = trace.take()
    assert 0 < len(response.events) == 10 - response.missed < 10
    assert queues.status("jobs").ready == 10


async def test_trace_ends_and_sees_nothing_more_when_its_queue_is_renamed(queues):
    await queues.open(jobs(**PLAIN))
    process = queues.jobs
    wake = Mock()
    trace = tracing.Trace(Matcher(pb.Selector()), wake, bodies=True)
    with process.tracing(trace):
        await queues.apply(replace(process.spec, name="secret"))
        await send(queues, "a1")
    wake.assert_called()
    assert (trace.failure.reason, trace.has_news) == (not_found("jobs").reason, False)


def age(queues):
    status = queues.status("jobs")
    return (
        (queues.jobs.live.core.now_ms - status.oldest_time.ToMilliseconds()) // 1000
        if status.HasField("oldest_time")
        else None
    )


@pytest.mark.quick("dead_letters_pending-False")
@pytest.mark.parametrize("is_paged", [False, True])
@pytest.mark.parametrize("state", ["ready", "unacked", "delayed", "dead_letters_pending"])
async def test_status_has_the_time_of_the_oldest_message_in_any_state(queues, state, is_paged):
    await queues.open(jobs(**PLAIN, max_priority=1, dead_letter_address="absent"))
    assert age(queues) is None
    await send(queues, "a1")
    if state != "ready":
        worker = queues.worker(credit=1)
        await worker.expect("a1")
        if state != "unacked":
            fields = {"delay_ms": 900_000, "disposition": REQUEUE}
            fields = fields if state == "delayed" else {"disposition": pb.DISPOSITION_REJECT}
            worker.session.settle([pb.Settlement(first=1, count=1, **fields)])
    await queues.clock.run(0.1)
    queues.clock.advance(20)
    await send(queues, "a2")
    await send(queues, "b1", priority=lambda _: 1)
    if is_paged:
        await page_out(queues)
    assert getattr(queues.status("jobs"), state)
    await settle()
    assert age(queues) == 20

    if state != "unacked":
        await queues.jobs.purge()
        assert age(queues) is None


async def test_oldest_time_moves_on_while_a_backlog_is_on_disk(queues):
    await queues.open(jobs(**PLAIN))
    for name in ("a1", "a2"):
        await send(queues, name)
        queues.clock.advance(10)
    await page_out(queues)
    await queues.jobs.read_oldest()
    assert age(queues) == 20
    await delete(queues, "a1")
    assert age(queues) == 20
    await settle()
    assert age(queues) == 10


async def test_deletion_without_a_selector_spares_what_arrived_after_its_ends(queues):
    await queues.open(jobs(**PLAIN))
    await send(queues, "a1 a2")
    ends = (await queues.jobs.find(pb.FindRequest(queue="jobs"), 1)).ends
    await send(queues, "b1")
    assert await delete(queues, ends=ends) == (2, 0)
    assert await find(queues) == "b1"
