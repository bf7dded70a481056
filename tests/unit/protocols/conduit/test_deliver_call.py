"""`DeliverCall` decides from the facts of each attempt which samples to repeat, and how many copies to report."""

import pytest

from forebay.protocols.conduit.audience import NO_SUBSCRIBER
from forebay.protocols.conduit.deliver_call import NOT_STORED, AttemptReport, DeliverCall

SAMPLES = [b"%d" % number for number in range(8)]


def new_call(*, durable=False, skip_suspended=False):
    return DeliverCall(SAMPLES, durable=durable, skip_suspended=skip_suspended)


@pytest.mark.parametrize(
    ("report", "skip_suspended", "delivered", "attempts"),
    [
        pytest.param(AttemptReport(8, taken=20), False, 8, 1, id="taken reaches into later batches"),
        pytest.param(AttemptReport(8, taken=3), False, 3, 2, id="a sample was discarded"),
        pytest.param(AttemptReport(3, taken=3), False, 3, 1, id="the window was full"),
        pytest.param(AttemptReport(3, taken=3, expired=5), False, 3, 2, id="samples have expired"),
        pytest.param(AttemptReport(8, taken=8, resends=4), False, 8, 5, id="the batch was resent"),
        pytest.param(AttemptReport(8, taken=8, has_reattached=True), True, 0, 2, id="a new attachment"),
        pytest.param(AttemptReport(8, taken=8, lost=1), False, 0, 2, id="a loss"),
        pytest.param(AttemptReport(8, taken=8, lost=1), True, 8, 1, id="the loss of a skipped peer"),
    ],
)
def test_attempt_delivers_the_samples_that_are_not_in_doubt(report, skip_suspended, delivered, attempts):
    call = new_call(skip_suspended=skip_suspended)
    verdict = call.record(report)
    assert (verdict.delivered, verdict.must_repeat) == (delivered, delivered < report.accepted)
    assert (call.remaining, call.attempts) == (SAMPLES[delivered:], attempts)


def test_batches_shrink_to_what_was_taken_and_then_grow():
    call = new_call()
    sizes = []
    for taken in (0, 1, 1, 2, 4):
        sizes.append(len(call.next_batch()))
        call.record(AttemptReport(sizes[-1], taken))
    assert (sizes, call.remaining) == ([8, 8, 1, 2, 4], [])


@pytest.mark.parametrize(
    ("options", "facts", "problem"),
    [
        ({}, {"lost": 2}, "2 samples"),
        ({}, {"unmatched": 8}, NO_SUBSCRIBER),
        ({"durable": True}, {"has_reattached": True}, NO_SUBSCRIBER),
        ({"durable": True}, {}, NOT_STORED),
        ({"durable": True, "skip_suspended": True}, {"has_suspended_peer": True}, NOT_STORED),
        ({"skip_suspended": True}, {"taken": 1, "lost": 2, "unmatched": 7}, NO_SUBSCRIBER),
    ],
)
def test_failed_attempt_names_its_problem(options, facts, problem):
    assert problem in new_call(**options).record(AttemptReport(8, **{"taken": 0} | facts)).problem


@pytest.mark.parametrize("durable", [False, True])
def test_repetition_for_a_new_subscriber_is_no_problem(durable):
    assert new_call(durable=durable).record(AttemptReport(8, taken=0, has_suspended_peer=True)) == (0, True, "")


def test_only_a_new_reason_for_waiting_is_worth_logging():
    call = new_call()
    assert [call.note_wait(reason) for reason in ("absent", "absent", "suspended")] == [True, False, True]
