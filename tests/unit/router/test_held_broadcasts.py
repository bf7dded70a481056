"""The cases in which the backlog of a slow thread must not end, and its broadcasts must not be dropped."""

import pytest

from forebay.protocols.router.flags import MULTICAST
from forebay.router.backlog import Fate, ThreadId
from forebay.router.held_broadcasts import RETURN_SECONDS
from forebay.router.registry import ThreadRecord
from unit.router.switches import attach, make_switch, parcel

SLOW = ThreadId("slow", 1)


@pytest.fixture
def switch():
    return make_switch()


@pytest.fixture
def process(switch):
    process = attach(switch, SLOW.name)
    switch.join("news", SLOW.name, process)
    return process


@pytest.fixture
def backlog(switch, process):
    """The empty backlog of a thread that has asked for a pause."""
    switch.held_broadcasts.set_held(process, SLOW, held=True)
    (backlog,) = switch.held_broadcasts.queues()
    return backlog


def broadcast(switch):
    switch.parcels([parcel("news@x", flags=MULTICAST)], None)


def disconnect(switch, process):
    switch.held_broadcasts.detach(process, SLOW.name)
    switch.remove_thread(SLOW.name, process)


def test_broadcast_is_kept_for_the_only_member_while_it_is_disconnected(switch, process, backlog):
    disconnect(switch, process)
    broadcast(switch)
    assert (backlog.messages, switch.dropped) == (1, {})


def test_backlog_is_discarded_only_when_the_time_to_return_is_over(switch, process, backlog):
    broadcast(switch)
    disconnect(switch, process)
    for seconds, fate in ((RETURN_SECONDS - 1, None), (1, Fate.DISCARDED)):
        switch.clock.advance(seconds)
        switch.tick()
        assert backlog.fate is fate
        assert switch.held_broadcasts.absent_members("news") == ([] if fate else [backlog])


def test_backlog_of_a_thread_that_has_moved_to_another_router_is_not_discarded(switch, process, backlog):
    broadcast(switch)
    disconnect(switch, process)
    switch.learn_thread(ThreadRecord(SLOW.name, SLOW.incarnation, switch.output_queue("link"), "p", "other", 0))
    switch.tick()
    assert (backlog.fate, switch.dropped) == (Fate.HANDED_OVER, {})


def test_stored_backlog_of_a_thread_at_another_router_is_not_adopted(switch):
    switch.learn_thread(ThreadRecord(SLOW.name, SLOW.incarnation, switch.output_queue("link"), "p", "other", 0))
    switch.held_broadcasts.adopt(SLOW)
    assert not switch.held_broadcasts.queues()


@pytest.mark.parametrize("rest", ["stored", "not counted yet", "being written", "unconfirmed", "nothing"])
def test_backlog_counts_as_delivered_only_when_nothing_is_left(switch, process, backlog, rest):
    backlog.stored = {"stored": 1, "not counted yet": None}.get(rest, 0)
    backlog.is_writing = rest == "being written"
    if rest == "unconfirmed":
        backlog.add_read(parcel(), b"1-0")
    switch.held_broadcasts.set_held(process, SLOW, held=False)
    switch.held_broadcasts.forward(process)
    assert backlog.fate is (Fate.DELIVERED if rest == "nothing" else None)


def test_congestion_is_found_among_the_members_of_a_group_without_listing_all_backlogs(switch, backlog, monkeypatch):
    held = switch.held_broadcasts
    monkeypatch.delattr(type(held), "queues")
    assert not held.is_congested("news")
    backlog.put(parcel("news@x", flags=MULTICAST, messages=bytes(backlog.limits.high)))
    assert held.is_congested("news")
    assert not held.is_congested("sports")
