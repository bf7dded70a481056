"""The evidence on which a message is given up."""

import grpc
import pytest

from forebay.client.resending import MAX_REFUSALS, Resending
from forebay.common.grpc.cancellation import failed

LARGE = 4 << 20
TOO_LARGE = failed("Received http2 header with status: 413", grpc.StatusCode.UNKNOWN)
INTERRUPTED = failed("Internal error from Core", grpc.StatusCode.INTERNAL)


def given_up(outcomes, size=LARGE):
    resending = Resending()
    return [bool(resending.refusal(each, "message", size)) for each in outcomes]


def test_repeated_refusals_give_up_a_large_message():
    assert given_up([TOO_LARGE] * MAX_REFUSALS) == [False, False, True]


def test_small_message_is_never_given_up():
    assert not any(given_up([TOO_LARGE] * 10, size=1000))


@pytest.mark.parametrize("other", [None, INTERRUPTED, failed("Connection reset by peer")])
def test_any_other_outcome_is_no_evidence_and_restarts_the_count(other):
    assert not any(given_up([*[other] * 5, TOO_LARGE, TOO_LARGE, other, TOO_LARGE, TOO_LARGE]))


def test_refusals_of_different_messages_do_not_add_up():
    resending = Resending()
    assert not any(resending.refusal(TOO_LARGE, number, LARGE) for number in range(10))
