"""Priority queues deliver by priority, then by age; includes a model-based test."""

import asyncio
from dataclasses import replace
from unittest.mock import Mock

import pytest
from hypothesis import HealthCheck, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule, run_state_machine_as_test

from forebay.msgstore import DiskFullError
from forebay.msgstore.queue_index.records import ranges
from forebay.store.backing.priority_queue import RANK, PriorityQueue
from forebay.store.backing.registry import QueueEnvironment, open_queue
from forebay.store.backing.run import Span, spans_of
from forebay.store.errors import UnknownSpanError
from support.common.environment import examples
from support.common.power_loss import PowerLossDisk
from support.store.backing_queues import ALL, Stores, contents, deliveries, drain, fetch, publish, settle
from unit.store.backing.queue_model import QueueModel
from unit.store.backing.small_sizes import shrink

TOP = 2


def span_of(position, count=1):
    return Span(TOP - (position >> RANK), position & ((1 << RANK) - 1), count)


def positions(queue, spans):
    return [queue.position(span) + at for span in spans for at in range(span.count)]


@pytest.fixture
async def queue(stores):
    queue = await stores.open_levels(TOP)
    yield queue
    queue.close()


def with_priorities(stores, *priorities, **options):
    return [stores.arrival(priority=priority, **options) for priority in priorities]


async def test_messages_are_fetched_by_priority_then_by_age(stores, queue):
    arrivals = with_priorities(stores, 0, 2, 1, 2, 0)
    publish(queue, arrivals)
    assert contents(await fetch(queue, 5)) == [arrivals[at].content for at in (1, 3, 2, 0, 4)]


def test_all_levels_are_closed_even_if_one_fails():
    levels = [Mock() for _ in range(3)]
    levels[1].close.side_effect = DiskFullError("disk full")
    with pytest.raises(DiskFullError):
        PriorityQueue(levels).close()
    assert all(level.close.called for level in levels)


async def test_priority_above_the_maximum_is_capped(stores, queue):
    arrivals = with_priorities(stores, 2, 200, 2)
    assert publish(queue, arrivals) == [Span(2, 0, 3)]


async def test_later_message_of_a_higher_priority_overtakes(stores, queue):
    arrivals = with_priorities(stores, 0, 0, 1)
    publish(queue, arrivals[:2])
    assert contents(await fetch(queue, 1)) == [arrivals[0].content]
    publish(queue, arrivals[2:])
    assert contents(await fetch(queue, 2)) == [arrivals[2].content, arrivals[1].content]


async def test_drop_removes_the_lowest_priority_messages_first(stores, queue):
    arrivals = with_priorities(stores, 5, 1, 1, 0, 5)
    publish(queue, arrivals)
    dropped = queue.drop(2)
    assert contents(dropped) == [arrivals[3].content, arrivals[1].content]
    queue.ack(spans_of(dropped))
    assert await drain(queue) == [arrivals[at].content for at in (0, 4, 2)]


async def test_requeued_message_comes_before_the_rest_of_its_level(stores, queue):
    arrivals = with_priorities(stores, 1, 1, 2)
    publish(queue, arrivals)
    runs = await fetch(queue, 2)
    queue.requeue(spans_of(runs))
    runs = await fetch(queue, 3)
    assert contents(runs) == [arrivals[at].content for at in (2, 0, 1)]
    assert deliveries(runs) == [1, 1, 0]


async def test_ack_with_an_undelivered_span_fails_and_changes_no_level(stores, queue):
    publish(queue, with_priorities(stores, 0, 1))
    runs = await fetch(queue, 2)
    with pytest.raises(UnknownSpanError):
        queue.ack([*spans_of(runs), Span(2, 0, 1)])
    assert queue.unacked == 2


async def test_checkpoint_and_restart_keep_levels_and_deliveries(stores):
    queue = await stores.open_levels(TOP)
    arrivals = with_priorities(stores, 0, 2, 1)
    publish(queue, arrivals)
    await fetch(queue, 1)
    settle(queue)
    queue.close()
    queue = await stores.open_levels(TOP)
    runs = await fetch(queue, 3)
    assert contents(runs) == [arrivals[at].content for at in (1, 2, 0)]
    assert deliveries(runs) == [1, 0, 0]
    queue.close()


async def test_internal_state_is_reported_per_level_and_totals_are_summed(stores, queue):
    publish(queue, with_priorities(stores, 0, 2, 2))
    assert [(level.level, level.q4) for level in queue.insides()] == [(2, 2), (1, 0), (0, 1)]
    assert (len(queue), queue.octets) == (3, 30)


@pytest.mark.slow
async def test_a_message_and_its_commit_visit_only_the_levels_in_use(stores):
    environment = QueueEnvironment(
        stores.disk, "queues/q", stores.bodies, stores.transient_bodies, stores.clock, open_index=stores.open_index
    )
    queue = await open_queue("variable", environment, 255)
    settle(queue)
    for level in set(range(1, 256)) - {7}:
        queue._levels[level] = None  # any use fails
    queue.publish([stores.arrival(priority=7)])
    queue.mark(b"p", 1)
    assert (settle(queue), len(queue), queue.next_expiry(), queue.checkpoint_due) == (1, 1, 0, False)
    assert sorted(queue._in_use) == [0, 7]
    assert len(await drain(queue)) == 1
    reopened = await open_queue("variable", replace(environment, disk=stores.disk.after_power_loss()), 255)
    assert (reopened.marks(), len(reopened)) == ({b"p": 1}, 0)


async def test_priority_queue_marks_survive_a_restart(stores):
    queue = await stores.open_levels(TOP)
    queue.mark(b"p", 7)
    settle(queue)
    queue.close()
    queue = await stores.open_levels(TOP)
    assert queue.marks() == {b"p": 7}
    queue.close()


KINDS = st.lists(
    st.tuples(
        st.integers(0, 3), st.booleans(), st.sampled_from([True, True, False]), st.sampled_from([0, 0, 0, 1, 20])
    ),
    min_size=1,
    max_size=20,
)


class PriorityQueueMachine(RuleBasedStateMachine):
    """One queue of three levels and its model, in which messages are named by their position."""

    def __init__(self):
        super().__init__()
        self.loop = asyncio.new_event_loop()
        self.stores = Stores(PowerLossDisk())
        self.queue = self.run(self.stores.open_levels(TOP))
        self.model = QueueModel()

    def teardown(self):
        self.queue.close()
        self.loop.run_until_complete(self.loop.shutdown_default_executor())
        self.loop.close()

    def run(self, coroutine):
        return self.loop.run_until_complete(coroutine)

    @property
    def now_ms(self):
        return int(self.stores.clock.wall() * 1000)

    def named(self, runs):
        return positions(self.queue, [run.span for run in runs])

    def spans(self, selected):
        return [span_of(part.start, len(part)) for part in ranges(sorted(selected))]

    @rule(kinds=KINDS)
    def publish(self, kinds):
        arrivals = [
            self.stores.arrival(
                priority=priority, embedded=embedded, persistent=persistent, expiry=expiry and self.now_ms + expiry
            )
            for priority, embedded, persistent, expiry in kinds
        ]
        names = positions(self.queue, self.queue.publish(arrivals))
        assert [TOP - (name >> RANK) for name in names] == [min(kind[0], TOP) for kind in kinds]
        for name, arrival in zip(names, arrivals, strict=True):
            self.model.publish(name, [arrival])

    @rule()
    def settle(self):
        assert settle(self.queue) == len(self.model.uncommitted)
        self.model.settle()

    @rule(count=st.integers(1, 20), counted=st.booleans())
    def fetch(self, count, counted):
        expected = self.model.ready[:count]
        times = [self.model.messages[name].delivery_count for name in expected]
        runs = []
        while sum(map(len, runs)) < len(expected):
            if self.queue.cold:
                self.run(self.queue.warm())
            runs += self.queue.fetch(count - sum(map(len, runs)), ALL, counted=counted)
        assert (self.named(runs), deliveries(runs)) == (expected, times)
        assert contents(runs) == [self.model.messages[name].content for name in expected]
        self.model.deliver(expected, counted=counted)

    @precondition(lambda self: self.model.held)
    @rule(data=st.data())
    def ack(self, data):
        selected = data.draw(st.sets(st.sampled_from(sorted(self.model.held)), min_size=1))
        self.queue.ack(self.spans(selected))
        self.model.remove(selected)

    @precondition(lambda self: self.model.held)
    @rule(data=st.data())
    def requeue(self, data):
        selected = data.draw(st.sets(st.sampled_from(sorted(self.model.held)), min_size=1))
        self.queue.requeue(self.spans(selected))
        self.model.requeue(selected)

    @rule(count=st.integers(1, 12))
    def drop(self, count):
        expected = sorted(self.model.ready, key=lambda name: (-(name >> RANK), name))[:count]
        runs = []
        while sum(map(len, runs)) < len(expected):
            found = self.queue.drop(count - sum(map(len, runs)))
            if not found:
                self.run(self.queue.warm_victims())
            runs += found
        assert self.named(runs) == expected
        self.model.deliver(expected, counted=False)

    @rule(ms=st.sampled_from([1, 10, 200]))
    def expire(self, ms):
        self.stores.clock.advance(ms / 1000)
        expected, now = self.model.expired(self.now_ms), self.now_ms
        runs = self.queue.expire(now)
        for _ in range(len(self.model.messages) + 1):
            if not 0 < self.queue.next_expiry() <= now:
                break
            runs += self.run(self.queue.expire_deep(now))
        assert sorted(self.named(runs)) == expected
        loaded = self.run(self.queue.contents_of(runs))
        assert {*contents(loaded)} == {self.model.messages[name].content for name in expected}
        self.model.deliver(expected, counted=False)

    @rule()
    def purge(self):
        expected = self.model.ready
        assert self.run(self.queue.purge()) == len(expected)
        self.model.remove(expected)

    @rule(duration=st.sampled_from([0.0, 0.01, float("inf")]))
    def set_target(self, duration):
        self.queue.set_target(duration)

    @rule(position=st.tuples(st.integers(0, TOP), st.integers(0, 12)), count=st.integers(1, 10))
    def browse(self, position, count):
        start = position[0] << RANK | position[1]
        expected = [name for name in sorted(self.model.messages.keys() - self.model.uncommitted) if name >= start]
        found, at = [], start
        while True:
            browsed = self.run(self.queue.browse(at, count, ALL))
            found += self.named(browsed.runs)
            if not browsed.next:
                break
            assert browsed.next > at
            at = browsed.next
        assert found == expected

    @rule()
    def checkpoint(self):
        if batch := self.queue.take():
            self.queue.write(batch, sync=False)
        for level in self.queue._levels:
            level.checkpoint()
        self.model.written()

    @rule()
    def restart(self):
        self.queue.close()
        self.model.written()
        self.start()

    @rule()
    def crash(self):
        self.stores.disk = self.stores.disk.after_power_loss()
        self.start()

    def start(self):
        self.queue = self.run(self.stores.open_levels(TOP))
        self.model.restart()
        needed = {id for id, _ in self.queue.references()}
        assert needed == {message.id for message in self.model.messages.values() if message.stored}
        self.stores.bodies.bodies = {id: self.stores.bodies.bodies[id] for id in needed}
        self.stores.transient_bodies.bodies.clear()

    @invariant()
    def matches_model(self):
        model, queue = self.model, self.queue
        assert (len(queue), queue.octets) == (len(model.ready), model.octets(model.ready))
        assert (queue.unacked, queue.unacked_octets) == (len(model.held), model.octets(model.held))
        head = queue.head()
        assert (self.named([head]) if head else []) == model.ready[:1]


@pytest.mark.hypothesis
@pytest.mark.slow
def test_random_priority_queue_operations_match_the_model(monkeypatch):
    shrink(monkeypatch)
    options = settings(max_examples=examples(40), stateful_step_count=40, suppress_health_check=list(HealthCheck))
    run_state_machine_as_test(PriorityQueueMachine, settings=options)
