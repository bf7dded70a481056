"""The outcome of a dead letter follows from its strategy and from the answers of its targets."""

import pytest

from forebay.store.queueing.dead_letters.decision import Outcome, Strategy, collect_answers, decide
from forebay.store.queueing.publishing.admission import Admission
from support.store.hub import queue

TAKES = Admission([0])
REFUSES = Admission([], refused=[0], reason="full")
IS_DOWN = Admission([], refused=[0], reason="crashed", broken=True)

HEALTHY = (queue("healthy"), TAKES)
FULL = (queue("full"), REFUSES)
CRASHED = (queue("crashed"), IS_DOWN)
FULL_TEMPORARY = (queue("temporary", temporary=True), REFUSES)
RELAY = queue("relay", overflow="reject-publish-dead-letter")
WATCHER = (queue("log", internal=True), TAKES)


def answers(*targets, cycles=0, **facts):
    (found,) = collect_answers([len(targets) + cycles], [len(targets)], targets, **facts)
    return found


@pytest.mark.parametrize(
    ("found", "at_least_once", "at_most_once"),
    [
        (answers(HEALTHY), Outcome.DELIVER, Outcome.DELIVER),
        (answers(), Outcome.WAIT_FOR_ROUTE, Outcome.SET_ASIDE),
        (answers(HEALTHY, FULL), Outcome.WAIT_FOR_ROOM, Outcome.SET_ASIDE),
        (answers(HEALTHY, CRASHED), Outcome.WAIT_FOR_ROOM, Outcome.SET_ASIDE),
        (answers(HEALTHY, FULL_TEMPORARY), Outcome.WAIT_FOR_ROOM, Outcome.DELIVER),
        (answers(FULL_TEMPORARY), Outcome.WAIT_FOR_ROOM, Outcome.SET_ASIDE),
        (answers(cycles=1), Outcome.SET_ASIDE, Outcome.SET_ASIDE),
        (answers(HEALTHY, cycles=1), Outcome.DELIVER, Outcome.DELIVER),
        (answers((RELAY, REFUSES)), Outcome.DELIVER, Outcome.SET_ASIDE),
        (answers((RELAY, REFUSES), passed_on={0}), Outcome.DELIVER, Outcome.DELIVER),
        (answers((RELAY, REFUSES), HEALTHY), Outcome.WAIT_FOR_ROOM, Outcome.SET_ASIDE),
        (answers((RELAY, IS_DOWN)), Outcome.WAIT_FOR_ROOM, Outcome.SET_ASIDE),
    ],
)
def test_strategy_decides_what_happens_if_a_target_does_not_take_a_letter(found, at_least_once, at_most_once):
    assert decide("held", Strategy.ALL_TARGETS, found) is at_least_once
    assert decide("held", Strategy.ANY_TARGET, found) is at_most_once


def test_ordered_letter_waits_in_line_for_a_full_target_and_behind_another_letter():
    assert decide("held", Strategy.ALL_IN_ORDER, answers(FULL)) is Outcome.WAIT_IN_LINE
    assert decide("held", Strategy.ALL_IN_ORDER, answers(HEALTHY), is_behind=True) is Outcome.WAIT_IN_LINE


@pytest.mark.parametrize("strategy", Strategy)
def test_queue_that_drops_cycles_drops_only_a_letter_without_another_target(strategy):
    assert decide("held", strategy, answers(cycles=1), drops_cycles=True) is Outcome.DROP_CYCLING
    assert decide("held", strategy, answers(HEALTHY, cycles=1), drops_cycles=True) is Outcome.DELIVER


def test_subscriber_that_only_watches_is_no_destination():
    assert decide("held", Strategy.ANY_TARGET, answers(WATCHER)) is Outcome.SET_ASIDE


@pytest.mark.parametrize(
    ("kind", "found", "expected"),
    [
        ("refused", answers(HEALTHY, FULL), Outcome.DELIVER),
        ("refused", answers(FULL), Outcome.RETURN),
        ("resent", answers(cycles=1), Outcome.SET_ASIDE),
        ("evicted", answers(), Outcome.SET_ASIDE),
        ("refused", answers(cycles=1), Outcome.RETURN),
    ],
)
def test_outcome_depends_on_why_a_letter_is_sent(kind, found, expected):
    assert decide(kind, Strategy.ANY_TARGET, found) is expected


def test_only_a_disposable_delayed_message_is_dropped_for_lack_of_a_target():
    assert decide("held", Strategy.ALL_TARGETS, answers(disposable={0})) is Outcome.DROP_UNWANTED
    assert decide("held", Strategy.ALL_TARGETS, answers(FULL, disposable={0})) is Outcome.WAIT_FOR_ROOM
