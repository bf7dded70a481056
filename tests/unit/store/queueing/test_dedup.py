"""Publisher sequence numbers: a message that a queue never stored is never a duplicate."""

import random

import pytest

from forebay.msgstore.queue_index import marks as marks_module
from forebay.msgstore.queue_index.marks import QueueMarks
from forebay.store.queueing.publishing import gaps, publisher_sequences
from forebay.store.queueing.publishing.publisher_sequences import PublisherSequences


def commit(numbers, marks):
    for name, value in numbers.take_marks().items():
        marks.set(name, value)


def restarted(marks, unmarked=()):
    numbers = PublisherSequences(marks.set)
    numbers.restore(marks.values(), unmarked)
    return numbers


@pytest.mark.slow
@pytest.mark.parametrize("max_gaps", [3, 1000])
@pytest.mark.parametrize("seed", range(10))
def test_only_stored_numbers_are_duplicates_after_random_refusals_and_crashes(monkeypatch, seed, max_gaps):
    monkeypatch.setattr(gaps, "MAX_GAPS", max_gaps)
    rng, marks, stored = random.Random(seed), QueueMarks(), set()
    numbers, first, stream = restarted(marks), 0, 0
    for _ in range(60):
        if rng.random() < 0.3:
            first = stream = max(0, first + rng.randint(-20, 10))
        new = sorted(set(range(5)) - numbers.known(b"p", first, range(5)))
        taken = [at for at in new if rng.random() < 0.6]
        refused = [first + at for at in new if at not in taken]
        numbers.take(b"p", first, taken, stream, refused)
        if refused:
            numbers.refuse(b"p", refused[-1])
        if rng.random() < 0.2:
            taken = taken[: rng.randint(0, len(taken))]
            numbers = restarted(marks, [(b"p", first + at) for at in taken])
        commit(numbers, marks)
        stored.update(first + at for at in taken)
        first += 5
        known = numbers.known(b"p", 0, range(1000))
        assert known <= stored if max_gaps == 3 else known == stored
        assert len(marks.values()) <= max_gaps + 2


def test_messages_routed_to_other_queues_create_no_dedup_gaps():
    marks = QueueMarks()
    numbers = restarted(marks)
    for first in range(0, 100, 4):
        numbers.take(b"p", first, [0, 2], 0)
    assert (marks.values(), numbers.take_marks(), numbers.take_marks()) == ({}, {b"p": 98}, {})


def test_the_least_recent_publisher_is_forgotten_with_its_gaps(monkeypatch):
    for module in (publisher_sequences, marks_module):
        monkeypatch.setattr(module, "MAX_MARKS", 2)
    marks = QueueMarks()
    numbers = restarted(marks)
    for number, name in enumerate((b"a", b"b", b"a", b"c"), 1):
        numbers.take(name, number, [0], number)
    commit(numbers, marks)
    for each in (numbers, restarted(marks)):
        assert [each.known(name, 0, range(5)) for name in (b"a", b"b", b"c")] == [{1, 3}, set(), {4}]
    assert not any(name.endswith(b"b") for name in marks.values())


@pytest.mark.quick("2-4", "8-4")
@pytest.mark.parametrize("remembered", [4, 2048])
@pytest.mark.parametrize("seed", range(10))
def test_unordered_numbers_are_duplicates_only_if_they_were_stored(monkeypatch, seed, remembered):
    monkeypatch.setattr(publisher_sequences, "REMEMBERED_RUNS", remembered)
    rng, marks, stored = random.Random(seed), QueueMarks(), set()
    sequences = restarted(marks)
    for _ in range(60):
        numbers = sorted(rng.sample(range(400), 5))
        known = {numbers[at] for at in sequences.known_numbers(b"p", numbers, range(5))}
        assert known == stored.intersection(numbers) if remembered > 4 else known <= stored
        taken = [number for number in numbers if number not in known]
        sequences.take_numbers(b"p", taken, ordered=False)
        if rng.random() < 0.2:
            taken = taken[: rng.randint(0, len(taken))]
            sequences = restarted(marks, [(b"p", number) for number in taken])
        commit(sequences, marks)
        stored.update(taken)


@pytest.mark.quick("True-2")
@pytest.mark.parametrize(("ordered", "max_marks"), [(True, 2), (False, 2600)])
def test_sparse_numbers_leave_a_bounded_number_of_marks(ordered, max_marks):
    marks = QueueMarks()
    sequences = restarted(marks)
    for first in range(10, 60_000, 1000):
        sequences.take_numbers(b"p", range(first, first + 1000, 10), ordered=ordered)
        commit(sequences, marks)
    assert len(marks.values()) <= max_marks
    latest = range(60_000 - 10 * 2047, 60_001, 10)
    assert len(restarted(marks).known_numbers(b"p", latest, range(2048))) == 2048


@pytest.mark.quick("0-600-limit0", "0-600-limit1")
@pytest.mark.parametrize("limit", [(publisher_sequences, "REMEMBERED_RUNS", 20), (gaps, "MAX_GAPS", 44)])
@pytest.mark.parametrize("span", [600, 1 << 60])
@pytest.mark.parametrize("seed", range(3))
def test_the_latest_numbers_are_remembered_whatever_their_values(monkeypatch, seed, span, limit):
    monkeypatch.setattr(*limit)
    rng, marks, sent = random.Random(seed), QueueMarks(), []
    sequences = restarted(marks)
    for number in rng.sample(range(1, span), 300):
        sequences.take_numbers(b"p", [number], ordered=False)
        commit(sequences, marks)
        sent.append(number)
        if rng.random() < 0.1:
            before = marks.values()
            sequences = restarted(marks)
            commit(sequences, marks)
            assert marks.values() == before
        assert len(sequences.known(b"p", 0, sorted(sent[-20:]))) == len(sent[-20:])
    assert len(marks.values()) <= 46


def test_a_publisher_with_many_gaps_does_not_merge_the_few_of_another(monkeypatch):
    monkeypatch.setattr(gaps, "MAX_GAPS", 100)
    marks = QueueMarks()
    sequences = restarted(marks)
    for name, count in ((b"quiet", 4), (b"busy", 1000)):
        for number in range(1, 2 * count, 2):
            sequences.take(name, number, [0], number)
            commit(sequences, marks)
    assert len(marks.values()) <= 104
    for each in (sequences, restarted(marks)):
        assert each.known(b"quiet", 0, range(8)) == {1, 3, 5, 7}
        assert each.known(b"busy", 1920, range(80)) == set(range(1, 80, 2))
