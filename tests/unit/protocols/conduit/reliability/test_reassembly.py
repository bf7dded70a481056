"""The cases in which the fragments of a sample must not be abandoned."""

import pytest

from forebay.protocols.conduit.reliability.reassembly import Reassembly
from support.conduit.fragments import BITS, PAYLOAD, fragments

TIMEOUT = 3.0


@pytest.fixture
def losses():
    return []


@pytest.fixture
def reassembly(losses):
    return Reassembly(b"peer", len(PAYLOAD), len(PAYLOAD), TIMEOUT, losses.append)


@pytest.mark.parametrize(
    ("reliable", "pause", "is_lost"), [(True, 3600, False), (False, TIMEOUT - 0.1, False), (False, TIMEOUT, True)]
)
def test_only_an_unreliable_sample_is_abandoned_after_the_timeout(reassembly, losses, reliable, pause, is_lost):
    for index, fragment in enumerate(fragments(5)):
        reassembly.expire(index * pause)
        chunk = fragment.chunk._replace(reliable=reliable)
        _, sample = reassembly.add(fragment._replace(chunk=chunk), BITS, index * pause)
    assert (sample is None, bool(losses)) == (is_lost, is_lost)


def test_complete_sample_is_kept_until_its_subscriber_has_taken_it(reassembly, losses):
    parts = fragments(5)
    for fragment in (*parts, parts[-1]):
        _, sample = reassembly.add(fragment, BITS, 0)
    assert (sample.payload, losses) == (PAYLOAD, [])
