"""The routers of a domain agree again after their links were cut."""

from itertools import combinations, permutations

import pytest

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.skal import ALARM_RECIPIENT_STALLED
from forebay.router import alarm_board
from forebay.router.registry import ThreadRecord
from support.common.fake_clock import FakeClock
from support.router.memory_links import Link, Router, settle
from unit.router.switches import attach

SUSPECT, DOWN, FORGOTTEN = 1.0, 10.0, 86_400.0
cuts = pytest.mark.parametrize("seconds", [SUSPECT, DOWN, FORGOTTEN])


class Domain:
    """Fully linked routers, each with its own clock. They are named by their index."""

    def __init__(self, size):
        self.routers = [Router(f"r{index}", "x", FakeClock()) for index in range(size)]
        self.switches = [router.switch for router in self.routers]
        self.boards = [switch.alarms for switch in self.switches]
        self.links = {}
        self.connect(*combinations(range(size), 2))

    def connect(self, *pairs):
        for pair in pairs:
            self.links[pair] = Link(*(self.routers[index] for index in pair))
            self.settle()

    def settle(self):
        settle(*self.links.values())

    def cut(self, seconds, *pairs):
        self.settle()
        for pair in pairs:
            self.links.pop(pair).cut()
        for router in self.routers:
            router.clock.advance(seconds)
            router.neighbors.tick()
        self.settle()

    def raise_alarm(self, index, comment="low", name="water", origin="b@x"):
        self.boards[index].raise_(name, origin, pb.SEVERITY_WARNING, comment)

    def add_thread(self, index, since):
        switch = self.switches[index]
        output_queue = attach(switch)
        switch.add_thread(ThreadRecord("b", since, output_queue, "p", switch.settings.router, since))
        self.settle()
        return output_queue

    @property
    def comments(self):
        return [[alarm.comment for alarm in board.raised()] for board in self.boards]

    @property
    def stalled(self):
        """The routers that report a stalled recipient."""
        return {index for index, comments in enumerate(self.comments) if "stalled" in comments}


@pytest.mark.quick("0.0-1-1.0")
@cuts
@pytest.mark.parametrize("clearing", [0, 1])
@pytest.mark.parametrize("skew", [-3600.0, 0.0, 3600.0])
def test_alarm_that_is_cleared_during_a_cut_ends_everywhere(seconds, clearing, skew):
    domain = Domain(2)
    domain.routers[0].clock.offset += skew
    domain.raise_alarm(0)
    domain.cut(seconds, (0, 1))
    domain.boards[clearing].clear("water", "b@x")
    domain.connect((0, 1))
    assert domain.comments == [[], []]


@cuts
@pytest.mark.parametrize("is_cleared_first", [False, True])
def test_alarm_that_changes_during_a_cut_has_its_last_comment_everywhere(seconds, is_cleared_first):
    domain = Domain(2)
    domain.raise_alarm(0)
    domain.cut(seconds, (0, 1))
    if is_cleared_first:
        domain.boards[0].clear("water", "b@x")
    domain.raise_alarm(0, "empty")
    domain.connect((0, 1))
    assert domain.comments == [["empty"], ["empty"]]


def test_alarm_can_be_raised_again_at_once_by_a_router_whose_clock_is_behind():
    domain = Domain(2)
    domain.routers[1].clock.offset -= 3600.0
    domain.raise_alarm(0)
    domain.boards[0].clear("water", "b@x")
    domain.settle()
    domain.raise_alarm(1)
    domain.settle()
    assert domain.comments == [["low"], ["low"]]


@pytest.mark.quick("((0, 2), (1, 2), (0, 1))")
@pytest.mark.parametrize("order", list(permutations([(0, 1), (0, 2), (1, 2)])), ids=str)
def test_cleared_alarm_ends_at_a_router_that_learns_of_it_only_afterwards(order):
    domain = Domain(3)
    domain.cut(DOWN, (0, 2), (1, 2))
    domain.raise_alarm(0)
    domain.cut(DOWN, (0, 1))
    domain.boards[0].clear("water", "b@x")
    domain.connect(*order)
    assert domain.comments == [[], [], []]


@cuts
def test_alarm_of_a_thread_that_is_still_stalled_outlasts_a_cut(seconds):
    domain = Domain(3)
    attach(domain.switches[0], "b")
    domain.raise_alarm(0, "stalled", ALARM_RECIPIENT_STALLED)
    domain.cut(seconds, (0, 1))
    domain.connect((0, 1))
    assert domain.comments == [["stalled"]] * 3


@cuts
def test_cut_does_not_clear_a_stall_at_a_router_that_still_reaches_the_thread(seconds):
    domain = Domain(3)
    attach(domain.switches[0], "b")
    domain.raise_alarm(0, "stalled", ALARM_RECIPIENT_STALLED)
    domain.cut(seconds, (0, 1))
    assert domain.stalled >= {0, 2}
    domain.cut(FORGOTTEN, (0, 2))
    assert domain.stalled == {0}


def test_stall_of_an_unreachable_thread_is_also_cleared_at_a_router_without_a_link_to_it():
    domain = Domain(3)
    domain.cut(FORGOTTEN, (0, 2))
    attach(domain.switches[0], "b")
    domain.raise_alarm(0, "stalled", ALARM_RECIPIENT_STALLED)
    domain.settle()
    assert domain.stalled == {0, 1, 2}
    domain.cut(FORGOTTEN, (0, 1))
    assert domain.stalled == {0}


@cuts
def test_thread_that_ends_during_a_cut_leaves_no_name_group_or_alarm(seconds):
    domain = Domain(2)
    output_queue = attach(domain.switches[0], "b")
    domain.switches[0].join("g", "b", output_queue)
    domain.raise_alarm(0, "stalled", ALARM_RECIPIENT_STALLED)
    domain.cut(seconds, (0, 1))
    domain.switches[0].remove_thread("b", output_queue)
    domain.connect((0, 1))
    other = domain.switches[1]
    assert (other.registry.entries, list(other.groups.output_queues("g")), domain.comments) == ({}, [], [[], []])


def test_only_the_latest_cleared_alarms_are_remembered(monkeypatch):
    monkeypatch.setattr(alarm_board, "MAX_ALARMS", 2)
    [board] = Domain(1).boards
    for origin in "abc":
        board.raise_("water", origin, pb.SEVERITY_WARNING, "low")
        board.clear("water", origin)
    for origin in "cba":
        board.merge(pb.Alarm(name="water", origin=origin, on=True, revision=1))
    assert [alarm.origin for alarm in board.raised()] == ["a"]


@cuts
@pytest.mark.parametrize("order", list(permutations([(0, 1), (1, 2)])), ids=str)
def test_every_router_knows_the_thread_that_keeps_a_name_after_a_cut(seconds, order):
    domain = Domain(3)
    domain.cut(seconds, *order)
    domain.add_thread(0, since=5)
    domain.add_thread(1, since=9)
    domain.connect(*order)
    assert [switch.registry.entries["b"].router for switch in domain.switches] == ["r0"] * 3


@pytest.mark.parametrize("ending", ["thread", "thread during a cut", "router"])
def test_displaced_thread_that_has_ended_is_not_restored(ending):
    domain = Domain(3)
    domain.cut(DOWN, (0, 1))
    first, second = domain.add_thread(0, since=5), domain.add_thread(1, since=9)
    if ending != "thread":
        domain.cut(DOWN if ending == "router" else SUSPECT, (0, 2))
    domain.switches[0].remove_thread("b", first)
    if ending == "thread during a cut":
        domain.connect((0, 2))
    domain.settle()
    domain.switches[1].remove_thread("b", second)
    domain.settle()
    assert domain.switches[2].registry.entries == {}
