"""Behavior common to all message index implementations."""

import random

import pytest
from hypothesis import HealthCheck, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, rule, run_state_machine_as_test

from forebay.msgstore import DiskIndex
from forebay.msgstore.bodies import buffered_index
from forebay.msgstore.bodies.buffered_index import BufferedIndex
from forebay.msgstore.bodies.index import IndexEntry, MessageIndex, make_address
from forebay.msgstore.bodies.slab_index import SHARDS, SlabIndex
from support.common.environment import examples

IDS = [bytes([n]) * 16 for n in range(40)]


@pytest.fixture(params=["memory", "buffered", "disk"])
def make(request, tmp_path_factory, monkeypatch):
    """Yield a factory of empty indexes."""
    indexes = []
    monkeypatch.setattr(buffered_index, "MAX_BUFFERED", 8)

    def make():
        directory = tmp_path_factory.mktemp("index")
        kinds = {"memory": SlabIndex, "buffered": BufferedIndex, "disk": lambda: DiskIndex(directory / "places")}
        indexes.append(kinds[request.param]())
        assert indexes[-1].begin(None) is None
        return indexes[-1]

    yield make
    for index in indexes:
        index.close()


@pytest.fixture
def index(make):
    return make()


def all_entries(index):
    return sorted(entry for page in index.pages() for entry in page)


def test_new_message_index_is_empty(index):
    typed: MessageIndex = index
    assert len(typed) == 0


def test_missing_id_is_not_found(index):
    assert index.find([IDS[0]]) == [None]


def test_inserted_entry_is_found(index):
    index.insert([IndexEntry(IDS[1], make_address(3, 99), 7, 1)])
    assert index.find([IDS[0], IDS[1], IDS[1]]) == [None, (make_address(3, 99), 7), (make_address(3, 99), 7)]


def test_insert_accepts_any_iterable(index):
    index.insert(IndexEntry(id, 5, 1, 1) for id in IDS)
    assert len(index) == len(IDS)


def test_count_adds_references_and_release_removes_them(index):
    index.insert([IndexEntry(IDS[0], 5, 1, 1)])
    assert index.count([(IDS[0], 1), (IDS[1], 1), (IDS[0], 1)]) == [True, False, True]
    assert index.release([IDS[0], IDS[0]]) == []
    assert index.release([IDS[0]]) == [(5, 1)]
    assert index.find([IDS[0]]) == [None]
    assert len(index) == 0


def test_one_release_call_can_remove_all_references_to_an_entry(index):
    index.insert([IndexEntry(IDS[0], 5, 1, 2)])
    assert index.release([IDS[0], IDS[0], IDS[0]]) == [(5, 1)]


def test_count_and_release_of_a_missing_id_do_nothing(index):
    assert index.count([(IDS[0], 1)]) == [False]
    assert index.release([IDS[0]]) == []


def test_index_operations_accept_empty_input(index):
    index.insert([])
    assert (index.find([]), index.count([]), index.release([]), index.move([]), all_entries(index)) == (
        [],
        [],
        [],
        [],
        [],
    )


@pytest.mark.parametrize("removed", range(4))
def test_releasing_an_entry_does_not_affect_adjacent_entries(index, removed):
    entries = [IndexEntry(id, n, 7, 1) for n, id in enumerate(IDS[:4])]
    index.insert(entries)
    assert index.release([IDS[removed]]) == [(removed, 7)]
    left = [None if n == removed else (n, 7) for n in range(4)]
    assert index.find(IDS[:4]) == left
    assert index.release(IDS[:4]) == [address for address in left if address]
    assert index.find(IDS[:4]) == [None] * 4


@pytest.mark.quick("disk")
def test_adjacent_entries_have_independent_reference_counts(index):
    index.insert([IndexEntry(IDS[0], 0, 7, 2), IndexEntry(IDS[1], 1, 7, 3)])
    assert index.release(IDS[:2]) == []
    assert index.release(IDS[:2]) == [(0, 7)]
    assert index.release([IDS[1], IDS[0]]) == [(1, 7)]


def test_move_succeeds_only_from_the_current_address(index):
    index.insert([IndexEntry(IDS[0], 5, 1, 1)])
    assert index.move([(IDS[0], 6, 7), (IDS[0], 5, 7), (IDS[1], 5, 7)]) == [False, True, False]
    assert index.find([IDS[0]]) == [(7, 1)]
    assert index.move([(IDS[0], 7, 8), (IDS[0], 8, 9), (IDS[0], 7, 1)]) == [True, True, False]
    assert index.find([IDS[0]]) == [(9, 1)]


def test_delete_object_succeeds_only_if_the_address_matches(index):
    index.insert([IndexEntry(IDS[0], 5, 11, 3)])
    assert index.delete_object(IDS[0], 6) is None
    assert index.delete_object(IDS[0], 5) == 11
    assert index.delete_object(IDS[0], 5) is None
    assert len(index) == 0


def test_forget_counts_keeps_entries(index):
    index.insert([IndexEntry(IDS[0], 5, 1, 9), IndexEntry(IDS[1], 6, 1, 9)])
    index.forget_counts()
    assert all_entries(index) == [IndexEntry(IDS[0], 5, 1, 0), IndexEntry(IDS[1], 6, 1, 0)]
    assert index.count([(IDS[0], 2)]) == [True]
    assert [id for page in index.unowned() for id in page] == [IDS[1]]
    assert all_entries(index) == [IndexEntry(IDS[0], 5, 1, 2), IndexEntry(IDS[1], 6, 1, 0)]
    assert index.release([IDS[0], IDS[1]]) == [(6, 1)]


@pytest.mark.slow
def test_entries_can_be_released_during_paged_iteration(index):
    ids = [n.to_bytes(16, "big") for n in range(20_000)]
    index.insert(IndexEntry(id, 1, 1, 1) for id in ids)
    seen = []
    for page in index.pages():
        seen += [entry.id for entry in page]
        index.release([entry.id for entry in page])
    assert sorted(seen) == ids
    assert len(index) == 0


@pytest.mark.slow
def test_many_entries_survive_growth_and_deletion(index):
    ids = [random.randbytes(16) for _ in range(30_000)]
    index.insert(IndexEntry(id, n, n % 1000, 1) for n, id in enumerate(ids))
    order = random.Random(1).sample(range(len(ids)), len(ids))
    removed, retained = order[:20_000], order[20_000:]
    assert len(index.release([ids[n] for n in removed])) == len(removed)
    assert index.find([ids[n] for n in retained]) == [(n, n % 1000) for n in retained]
    assert index.find([ids[n] for n in removed]) == [None] * len(removed)
    index.insert(IndexEntry(ids[n], n, 1, 1) for n in removed)
    assert len(index) == len(ids)


ONE_SHARD = [id for n in range(200_000) if not hash(id := n.to_bytes(16, "big")) % SHARDS][:100]
"""IDs that collide in the small table of one shard of the memory index."""

RUNS = st.builds(lambda first, count: ONE_SHARD[first : first + count], st.integers(0, 90), st.integers(2, 10))
"""Adjacent IDs, which an index may store contiguously."""

COUNTS = st.lists(st.tuples(st.sampled_from(ONE_SHARD), st.integers(0, 9), st.integers(1, 3)), max_size=10)


class MessageIndexMachine(RuleBasedStateMachine):
    """Compares an index with a dictionary."""

    ids = st.sampled_from(ONE_SHARD)

    def __init__(self, index):
        super().__init__()
        self.index = index
        self.model = {}

    @rule(entries=COUNTS)
    def put(self, entries):
        known = [(id, refs) for id, _, refs in entries if id in self.model]
        assert self.index.count(known) == [True] * len(known)
        for id, refs in known:
            self.model[id][1] += refs
        fresh = {id: [address, refs] for id, address, refs in entries if id not in self.model}
        self.index.insert([IndexEntry(id, address, 5, refs) for id, (address, refs) in fresh.items()])
        self.model |= fresh

    @rule(ids=RUNS, refs=st.integers(1, 2))
    def put_run(self, ids, refs):
        self.put([(id, 0, refs) for id in ids])

    @rule(ids=st.lists(ids, max_size=30) | RUNS)
    def release(self, ids):
        expected = []
        for id in ids:
            if id in self.model:
                self.model[id][1] -= 1
                if self.model[id][1] <= 0:
                    expected.append((self.model.pop(id)[0], 5))
        assert sorted(self.index.release(ids)) == sorted(expected)

    @rule(ids=st.lists(ids, max_size=30) | RUNS)
    def find(self, ids):
        expected = [(self.model[id][0], 5) if id in self.model else None for id in ids]
        assert self.index.find(ids) == expected

    @rule(moves=st.lists(st.tuples(ids, st.integers(0, 9), st.integers(0, 9)), max_size=8))
    def move(self, moves):
        expected = []
        for id, old, new in moves:
            expected.append(id in self.model and self.model[id][0] == old)
            if expected[-1]:
                self.model[id][0] = new
        assert self.index.move(moves) == expected

    @rule(id=ids, old=st.integers(0, 9))
    def delete(self, id, old):
        present = id in self.model and self.model[id][0] == old
        assert (self.index.delete_object(id, old) == 5) == present
        if present:
            del self.model[id]

    @rule()
    def forget_counts(self):
        self.index.forget_counts()
        for entry in self.model.values():
            entry[1] = 0

    @rule()
    def matches_model(self):
        entries = {entry.id: [entry.address, entry.refs] for page in self.index.pages() for entry in page}
        assert entries == self.model

    def teardown(self):
        self.matches_model()

    @invariant()
    def same_size(self):
        assert len(self.index) == len(self.model)


@pytest.mark.slow
@pytest.mark.hypothesis
def test_random_index_operations_match_a_dictionary_model(make):
    options = settings(max_examples=examples(30), stateful_step_count=40, suppress_health_check=list(HealthCheck))
    run_state_machine_as_test(lambda: MessageIndexMachine(make()), settings=options)
