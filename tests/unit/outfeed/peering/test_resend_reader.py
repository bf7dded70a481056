"""Entries read from the resend stream are queued, in bulk or singly, unless they are redundant."""

from dataclasses import dataclass, field

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.outfeed.peering.backlog import ResendReader, UnsyncedAppends
from forebay.outfeed.peering.peer_counters import PeerCounters
from forebay.outfeed.peering.peer_queue import PeerQueue
from forebay.outfeed.peering.resend_index import ResendIndex
from forebay.spill import Durable, Entry
from support.outfeed.recording_feed import tokens

TOKENS = tokens(6)
SEQS = [token.seq for token in TOKENS]
MALFORMED_ENTRY = Entry(b"bad", b"short")


@dataclass
class FakePeerfeed:
    """A peerfeed that still needs some articles and has others in its feed log."""

    needed: set[int] = field(default_factory=lambda: set(SEQS))
    in_log: set[int] = field(default_factory=set)
    counters: PeerCounters = field(default_factory=PeerCounters)
    queue: PeerQueue = field(default_factory=lambda: PeerQueue(10, 0.5))

    def needs(self, seq):
        return seq in self.needed

    def needs_all(self, seqs):
        return self.needed.issuperset(seqs)

    def logged(self, seq):
        return seq in self.in_log

    def filter_logged(self, seqs):
        return self.in_log & set(seqs)


def entry(position, number):
    return Entry(b"%d-0" % position, TOKENS[number].encode())


def entries(*numbers):
    return [entry(position, number) for position, number in enumerate(numbers, 1)]


def resend_reader(owner, index=None, unsynced=None):
    return ResendReader(
        owner, ResendIndex() if index is None else index, UnsyncedAppends() if unsynced is None else unsynced
    )


def queued(owner):
    return [token.seq for token in owner.queue.resent]


def test_needed_resend_entries_are_queued_in_order_and_indexed():
    owner, index = FakePeerfeed(), ResendIndex()
    assert resend_reader(owner, index).enqueue(entries(2, 0, 1)) == []
    assert list(owner.queue.resent) == [TOKENS[2], TOKENS[0], TOKENS[1]]
    assert [index[token.seq] for token in TOKENS[:3]] == [b"2-0", b"3-0", b"1-0"]
    assert owner.counters.unspooled == 3


def test_empty_resend_batch_has_no_redundant_entries():
    assert resend_reader(FakePeerfeed()).enqueue([]) == []


def test_resend_entry_of_a_settled_article_is_discarded():
    owner = FakePeerfeed(needed={SEQS[0], SEQS[2]})
    assert resend_reader(owner).enqueue(entries(0, 1, 2)) == [b"2-0"]
    assert queued(owner) == [SEQS[0], SEQS[2]]


def test_resend_entry_still_owned_by_the_feed_log_is_discarded():
    owner = FakePeerfeed(in_log={SEQS[1]})
    assert resend_reader(owner).enqueue(entries(0, 1)) == [b"2-0"]
    assert queued(owner) == [SEQS[0]]


def test_resend_entry_of_an_unsynced_append_is_queued():
    owner, unsynced = FakePeerfeed(in_log=set(SEQS[:3])), UnsyncedAppends()
    unsynced.add(Durable(), SEQS[:2])
    assert resend_reader(owner, unsynced=unsynced).enqueue(entries(0, 1, 2)) == [b"3-0"]
    assert queued(owner) == SEQS[:2]


def test_later_duplicate_resend_entry_replaces_the_earlier_one():
    owner, index = FakePeerfeed(), ResendIndex()
    assert resend_reader(owner, index).enqueue(entries(0, 1, 0)) == [b"1-0"]
    assert queued(owner) == SEQS[:2]
    assert index[SEQS[0]] == b"3-0"


def test_malformed_resend_entry_is_discarded_and_the_others_are_queued():
    owner = FakePeerfeed()
    assert resend_reader(owner).enqueue([entry(1, 0), MALFORMED_ENTRY, entry(3, 1)]) == [b"bad"]
    assert queued(owner) == SEQS[:2]


seqs = st.sets(st.sampled_from(SEQS))


@pytest.mark.slow
@given(st.lists(st.sampled_from(range(6))), seqs, seqs, seqs, seqs, seqs)
def test_bulk_enqueue_matches_enqueuing_entries_one_by_one(numbers, needed, in_log, unsynced_seqs, held, mark_moved):
    results = []
    for size in (len(numbers) or 1, 1):
        owner, index, unsynced = FakePeerfeed(needed, in_log), ResendIndex(), UnsyncedAppends()
        unsynced.add(Durable(), list(unsynced_seqs))
        index.add_all(sorted(mark_moved), [b"lost"] * len(mark_moved))
        index.lose(set(), restarted=False)
        index.mark_moved(mark_moved)
        index.add_all(sorted(held), [b"9-%d" % seq for seq in sorted(held)])
        reader, batch, redundant = resend_reader(owner, index, unsynced), entries(*numbers), []
        for first in range(0, len(batch), size):
            redundant += reader.enqueue(batch[first : first + size])
        results.append((redundant, queued(owner), [index[seq] for seq in SEQS], owner.counters.unspooled))
    assert results[0] == results[1]
