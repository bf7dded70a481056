"""The model test of a backing queue, with ordering keys that are set, changed and removed at random."""

import pytest
from hypothesis import HealthCheck, settings
from hypothesis import strategies as st
from hypothesis.stateful import initialize, invariant, rule, run_state_machine_as_test

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.delivery import key_order, parked_messages, waiting_messages
from forebay.store.queueing.delivery.key_order import KeyOrderedQueue
from support.common.environment import examples
from support.store.backing_queues import ALL, contents, deliveries, seqs
from support.store.variable_queue_machine import VariableQueueMachine
from unit.store.backing.small_sizes import shrink

SETTINGS = st.sampled_from(["address", "address", "header:user", ""])
ADDRESSES = "aaababcaadaaabba"
USERS = ["x", "y", "x", "", "x"]


class KeyOrderMachine(VariableQueueMachine):
    """Only the choice of deliveries differs from a plain queue. Counts, limits, expiry and purges must not."""

    def __init__(self):
        super().__init__()
        self.setting = ""
        self.addresses = ADDRESSES
        self.plain_arrival = self.stores.arrival
        self.stores.arrival = self.arrival
        self.wrap()

    def wrap(self):
        self.queue = KeyOrderedQueue(self.queue, self.stores.clock, on_turn=lambda: None, on_growth=lambda _: None)
        self.queue.change(self.setting)

    def start(self):
        super().start()
        self.wrap()

    def arrival(self, **options):
        arrival = self.plain_arrival(**options)
        at = self.stores.created
        headers = {"user": user} if (user := USERS[at % len(USERS)]) else {}
        message = pb.Message(address=self.addresses[at % len(self.addresses)], headers=headers, body=arrival.content)
        content = message.SerializeToString()
        if not arrival.embedded:
            (self.stores.bodies if arrival.persistent else self.stores.transient_bodies).put(arrival.id, content)
        return arrival._replace(content=content)

    def key_of(self, seq):
        message = pb.Message.FromString(self.model.messages[seq].content)
        return {"address": message.address, "header:user": message.headers.get("user"), "": None}[self.setting]

    def deliverable(self):
        """Return the ready messages without a key, and the first one of each key that has none in progress."""
        blocked = {self.key_of(seq) for seq in self.model.held}
        found = set()
        for seq in self.model.ready:
            if not (key := self.key_of(seq)) or key not in blocked:
                found.add(seq)
            blocked.add(key)
        return found

    @initialize(setting=SETTINGS)
    def begin(self, setting):
        self.change(setting)
        self.flood(20)
        self.fetch(6, counted=True)

    @rule(setting=SETTINGS)
    def change(self, setting):
        self.setting = setting
        self.queue.change(setting)

    @rule(count=st.integers(1, 20), counted=st.booleans())
    def fetch(self, count, counted):
        allowed = self.deliverable()
        runs = []
        while len(seqs(runs)) < count and (self.queue.deliverable or self.queue.is_paused):
            if self.queue.is_paused:
                self.queue.read_on()
            if self.queue.cold:
                self.run(self.queue.warm())
            runs += self.queue.fetch(count - len(seqs(runs)), ALL, counted=counted)
        fetched = seqs(runs)
        assert set(fetched) <= allowed
        assert len(fetched) == min(count, len(allowed))
        assert self.setting or fetched == self.model.ready[:count]
        assert deliveries(runs) == [self.model.messages[seq].delivery_count for seq in fetched]
        assert contents(runs) == [self.model.messages[seq].content for seq in fetched]
        self.model.deliver(fetched, counted=counted)

    @rule(count=st.integers(1, 5))
    def work(self, count):
        for _ in range(count):
            self.discard(list(self.model.held))
            self.fetch(20, counted=True)

    @rule()
    def requeue_one_by_one(self):
        """Fetch after each requeue, so that a message which shares its turn is parked before the next returns."""
        for seq in sorted(self.model.held)[:4]:
            self.give_back([seq])
            self.fetch(1, counted=True)

    def give_back(self, numbers):
        self.queue.requeue(self.spans(numbers))
        self.model.requeue(numbers)

    def discard(self, numbers):
        self.queue.ack(self.spans(numbers))
        self.model.remove(numbers)

    @rule(count=st.integers(1, 12))
    def drop(self, count):
        held = set(self.model.held)
        super().drop(count)
        self.discard(set(self.model.held) - held)

    @rule(ms=st.sampled_from([1, 10, 200]))
    def expire(self, ms):
        held = set(self.model.held)
        super().expire(ms)
        self.discard(set(self.model.held) - held)

    @rule()
    def shrink(self):
        self.queue.inner.shrink()
        self.queue.shrink()

    hold = None

    @invariant()
    def same_head(self):
        oldest = self.queue.oldest()
        assert oldest is None or oldest.first == self.model.ready[0]

    @invariant()
    def turns_belong_to_messages(self):
        assert set(self.queue.turns) <= set(self.model.messages)

    @invariant()
    def keys_without_messages_take_no_memory(self):
        if not self.queue.is_changing:
            assert set(self.queue.lines) <= {self.key_of(seq) for seq in self.model.messages}


@pytest.mark.slow
@pytest.mark.hypothesis
@pytest.mark.parametrize("cache_bytes", [0, 3000, 1 << 20])
def test_random_operations_with_ordering_keys_match_the_model(monkeypatch, cache_bytes):
    shrink(monkeypatch)
    monkeypatch.setattr(parked_messages, "CACHE_BYTES", cache_bytes)
    monkeypatch.setattr(waiting_messages, "MIN_COMPACTED", 2)
    for module in (parked_messages, key_order):
        monkeypatch.setattr(module, "LOAD_MESSAGES", 7)
    monkeypatch.setattr(key_order, "READ_AHEAD", 5)
    monkeypatch.setattr(key_order, "SEARCHED_PER_MS", ALL)
    options = settings(max_examples=examples(20), stateful_step_count=40, suppress_health_check=list(HealthCheck))
    run_state_machine_as_test(KeyOrderMachine, settings=options)


SUBJECT = 1
"""The second of four messages with one key. Each state has it first in the queue, or behind a held one."""


def unexamined(machine):
    machine.change("address")
    machine.fetch(1, counted=True)


def waiting(machine):
    machine.change("address")
    machine.fetch(20, counted=True)


def due(machine):
    waiting(machine)
    machine.discard([0])


def delivered(machine):
    due(machine)
    machine.fetch(20, counted=True)


def requeued(machine):
    delivered(machine)
    machine.give_back([SUBJECT])


def sharing(machine):
    machine.fetch(2, counted=True)
    machine.change("address")
    machine.fetch(20, counted=True)


def sharing_and_requeued(machine):
    sharing(machine)
    machine.give_back([SUBJECT])


def sharing_and_parked(machine):
    sharing_and_requeued(machine)
    machine.fetch(20, counted=True)


def unread(machine):
    machine.fetch(2, counted=True)
    machine.shrink()
    machine.change("address")


def unread_and_requeued(machine):
    unread(machine)
    machine.give_back([SUBJECT])


def acknowledged(machine):
    while SUBJECT not in machine.model.held:
        machine.work(1)
    machine.discard([SUBJECT])


def waits_as_a_dead_letter(machine):
    while SUBJECT not in machine.model.held:
        machine.work(1)
    machine.queue.end_turns(machine.spans([SUBJECT]))
    machine.model.remove([SUBJECT])


def damaged(machine):
    machine.shrink()
    machine.stores.bodies.bodies[machine.model.messages[SUBJECT].id] = None
    machine.model.remove([SUBJECT])


EXITS = {
    "acknowledged": acknowledged,
    "waits as a dead letter": waits_as_a_dead_letter,
    "dropped": lambda machine: machine.drop(1),
    "expired": lambda machine: machine.expire(200),
    "purged": lambda machine: machine.purge(),
    "damaged": damaged,
}
HELD = [delivered, sharing, unread]
READY = [unexamined, waiting, due, requeued, sharing_and_requeued, sharing_and_parked, unread_and_requeued]
PAIRS = [(state, way) for state in HELD for way in list(EXITS)[:2]] + [(state, way) for state in READY for way in EXITS]


@pytest.fixture
def machine():
    machine = KeyOrderMachine()
    machine.addresses = "a"
    machine.publish([(False, True, 20 if seq == SUBJECT else 0) for seq in range(4)])
    machine.settle()
    yield machine
    machine.teardown()


@pytest.mark.parametrize("is_paged_out", [False, True])
@pytest.mark.parametrize(("state", "way"), PAIRS)
def test_key_goes_on_however_its_message_leaves_from_any_state(machine, state, way, is_paged_out):
    state(machine)
    if is_paged_out:
        machine.shrink()
    EXITS[way](machine)
    assert SUBJECT not in machine.model.messages
    machine.run(machine.queue.warm())  # Until the next commit, the body of a removed message can still be read.
    machine.publish([(False, True, 0)])
    machine.settle()
    machine.work(5)
    assert not machine.model.messages
    assert not machine.queue.lines
    assert not machine.queue.turns


def test_requeued_message_does_not_overtake_an_earlier_one_that_shared_its_turn(machine):
    sharing(machine)
    machine.requeue_one_by_one()
    assert list(machine.model.held) == [0]


@pytest.mark.parametrize("read", [lambda queue: queue.warm_victims(), lambda queue: queue.expire_deep(1)])
def test_key_goes_on_if_any_read_finds_its_message_damaged(machine, read):
    requeued(machine)
    inner = machine.queue.inner
    inner._drop_unreadable(inner._stages.q4.pop_first())
    machine.run(read(machine.queue))
    assert seqs(machine.queue.fetch(5, ALL)) == [SUBJECT + 1]
