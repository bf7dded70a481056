import pytest

from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from forebay_operator.conditions import ConditionState
from forebay_operator.conditions.peerfeed import connected, peerfeed_status
from support.common.manifests import peerfeed
from unit.operator.conditions.builders import NOT_CONFIGURED, NOW, condition_of, peer, view

FEED = peerfeed("one")
REACHED = ConditionState("True", "Reached", "the peer is reachable; connections are opened on demand")
LOST = ConditionState("False", "NotReached", "connection refused; retrying")
QUIET = [pb.PEER_STATE_IDLE, pb.PEER_STATE_CONNECTING]


def evaluate(state, before=None, **fields):
    return connected(before, [peer(FEED, state, **fields)], True)


@pytest.mark.parametrize("before", [None, LOST])
def test_connected_is_true_while_a_connection_is_up(before):
    assert evaluate(pb.PEER_STATE_CONNECTED, before) == REACHED


def test_connected_is_false_with_the_last_error_while_the_peer_is_unreachable():
    assert evaluate(pb.PEER_STATE_BACKING_OFF, REACHED, reason="connection refused") == LOST


def test_connected_is_true_for_an_idle_peer_whose_last_error_is_over():
    assert evaluate(pb.PEER_STATE_IDLE, LOST, last_error="400 idle timeout") == REACHED


def test_connected_is_false_while_the_peer_is_paused():
    verdict = evaluate(pb.PEER_STATE_PAUSED, REACHED, reason="spec.pause is set")
    assert verdict == ("False", "PeerPaused", "sending is paused: spec.pause is set")


@pytest.mark.parametrize("state", QUIET)
@pytest.mark.parametrize("before", [REACHED, LOST])
def test_connected_is_unchanged_while_the_peer_is_idle_or_connecting(state, before):
    assert evaluate(state, before) is before


@pytest.mark.parametrize("state", QUIET)
@pytest.mark.parametrize(
    "before", [None, ConditionState("False", "PeerPaused", ""), ConditionState("Unknown", "NotApplied", "")]
)
def test_connected_is_unknown_before_the_first_connection_result(state, before):
    assert evaluate(state, before)[:2] == ("Unknown", "NotTried")


def test_connected_is_unknown_while_the_service_is_unreachable():
    assert connected(REACHED, [], False)[:2] == ("Unknown", "ServiceUnreachable")


def test_connected_is_unknown_until_the_peer_is_applied():
    assert connected(None, [], True)[:2] == ("Unknown", "NotApplied")


def test_connected_is_false_if_any_pod_cannot_reach_the_peer():
    peers = [peer(FEED), peer(FEED, pb.PEER_STATE_BACKING_OFF, last_error="connection refused"), peer(FEED)]
    assert connected(REACHED, peers, True) == LOST


def test_connected_names_an_outfeed_that_failed_to_start():
    status = peerfeed_status(FEED, [view(degradations=[NOT_CONFIGURED])], NOW)
    assert condition_of(status, "Connected")[:2] == ("Unknown", "ServiceNotReady")


@pytest.mark.parametrize(
    ("state", "before"),
    [(pb.PEER_STATE_CONNECTING, REACHED), (pb.PEER_STATE_CONNECTING, None), (pb.PEER_STATE_IDLE, None)],
)
def test_connected_is_false_after_a_failed_attempt_whose_backoff_was_not_observed(state, before):
    verdict = evaluate(state, before, last_error="timed out", error_reason="TIMEOUT")
    assert verdict[:2] == ("False", "NotReached")
    assert "timed out" in verdict.message
