"""A peer that is only behind does not degrade the Outfeed."""

from unittest.mock import Mock

import pytest

from forebay.outfeed.peering import peer_degradations
from forebay.outfeed.sending.close_reason import CloseCause, CloseReason


@pytest.mark.parametrize(
    ("held", "failure", "degradations", "warnings"),
    [
        pytest.param("", None, [], ["Behind"], id="working"),
        pytest.param("paused", None, [], [], id="paused"),
        pytest.param("", CloseReason(CloseCause.CONNECT_FAILED, "refused"), ["NotReached"], [], id="failing"),
    ],
)
def test_old_backlog_is_a_warning_unless_its_cause_is_known(monkeypatch, held, failure, degradations, warnings):
    monkeypatch.setattr(peer_degradations, "_is_behind", lambda *_: True)
    pool = Mock(held=held, lasting_failure=lambda _: failure)
    peer = Mock(pool=pool, options=Mock(problem=""), losses=Mock(reasons=()))
    assert [each.reason for each in peer_degradations.peer_degradations(peer)] == degradations
    assert [each.reason for each in peer_degradations.peer_warnings(peer, 0.0)] == warnings
