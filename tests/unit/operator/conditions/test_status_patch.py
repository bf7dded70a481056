from datetime import timedelta

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay_operator.conditions import peerfeed_status, status_patch
from support.common.manifests import peerfeed
from support.kube.fake_kube import merged
from unit.operator.conditions.builders import LATER, NOW, UNREACHABLE, peer, result, view, with_status

FEED = peerfeed("one")
SECOND = timedelta(seconds=1)
KEYS = st.sampled_from("abc")
VALUES = st.recursive(st.integers(0, 2) | st.lists(KEYS, max_size=2), lambda inner: st.dictionaries(KEYS, inner))


def status(**fields):
    return peerfeed_status(FEED, [view(result(FEED), peers=[peer(FEED, **fields)])], NOW)


def test_unchanged_status_produces_no_patch():
    assert status_patch(status(), status(), None, LATER) is None


def test_first_status_is_written_in_full():
    assert status_patch({}, status(), NOW, NOW) == status()


def test_condition_change_is_written_immediately():
    unreachable = peerfeed_status(with_status(FEED, status()), [UNREACHABLE], NOW)
    patch = status_patch(status(), unreachable, NOW, NOW + SECOND)
    assert patch == {"conditions": unreachable["conditions"]}


@pytest.mark.parametrize(
    ("written", "is_due"), [(None, True), (NOW - 59 * SECOND, False), (NOW - 60 * SECOND, True), (NOW + SECOND, True)]
)
def test_stats_only_change_is_written_at_most_once_a_minute(written, is_due):
    patch = status_patch(status(), status(backlog=50), written, NOW)
    assert patch == ({"backlog": 50} if is_due else None)


def test_message_only_status_change_is_rate_limited():
    first = {"conditions": [{"type": "Ready", "status": "True", "reason": "Applied", "message": "applied"}]}
    second = {"conditions": [{"type": "Ready", "status": "True", "reason": "Applied", "message": "in force; more"}]}
    assert status_patch(first, second, NOW, NOW + SECOND) is None
    assert status_patch(first, second, NOW, LATER) == second


def test_stats_are_included_in_an_immediate_status_patch():
    new = {**status(backlog=50), "observedGeneration": 2}
    assert status_patch(status(), new, NOW, NOW) == {"observedGeneration": 2, "backlog": 50}


def test_status_patch_deletes_a_removed_field():
    old = status()
    new = {name: value for name, value in old.items() if name != "backlog"}
    assert status_patch(old, new, None, NOW) == {"backlog": None}


def test_status_patch_deletes_removed_nested_keys():
    old = {"lastRun": {"name": "first", "ended": "03:00", "figures": {"entriesIn": 9, "dropped": {"duplicate": 3}}}}
    new = {"lastRun": {"name": "second", "figures": {"entriesIn": 9, "dropped": {}}}}
    assert status_patch(old, new, None, NOW) == {
        "lastRun": {"name": "second", "ended": None, "figures": {"dropped": {"duplicate": None}}}
    }


@pytest.mark.slow
@given(st.dictionaries(KEYS, VALUES), st.dictionaries(KEYS, VALUES))
def test_the_patch_turns_any_status_into_any_other(old, new):
    assert merged(old, status_patch(old, new, None, NOW) or {}) == new
