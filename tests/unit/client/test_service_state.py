"""The state that the commands and the console show for a service."""

import pytest

from forebay.client.service_state import state_of
from forebay.pb.config.v1 import config_pb2 as pb


@pytest.mark.parametrize(
    ("status", "state"),
    [
        ({"ready": True, "resources": [{}]}, "ready"),
        ({"ready": True, "resources": [{}, {"violations": [{}]}]}, "degraded"),
        ({"ready": True, "degradations": [{}]}, "degraded"),
        ({"ready": False, "degradations": [{}]}, "not ready"),
    ],
)
def test_problem_of_any_part_shows_in_the_state(status, state):
    assert state_of(pb.GetStatusResponse(**status)) == state
