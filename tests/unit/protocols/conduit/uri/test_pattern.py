import sys

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.protocols.conduit.uri import matches
from forebay.protocols.conduit.uri.pattern import Pattern
from unit.protocols.conduit.uri.reference_matching import DEEP_PATTERNS, PATTERNS, URIS, matched_by, share_a_string

ANY = st.one_of(PATTERNS, DEEP_PATTERNS)


@pytest.mark.parametrize(
    ("first", "second", "match"),
    [
        ("/a", "/a", True),
        ("/a", "/b", False),
        ("/a", "/a/b", False),
        ("/?", "/a", True),
        ("/?", "/ab", False),
        ("/a?b", "/a/b", False),
        ("/*", "/abc", True),
        ("/*", "/a/b", False),
        ("/a*", "/a", True),
        ("/*/b", "/a/b", True),
        ("/a/*/c", "/a/b/c", True),
        ("/a/*/c", "/a/b/b/c", False),
        ("**", "/a/b/c", True),
        ("/a**", "/a", True),
        ("/a/**", "/a", False),
        ("/a/**", "/a/b/c", True),
        ("**/c", "/a/b/c", True),
        ("/a/**/c", "/a/c", False),
        ("/a**/c", "/a/c", True),
        ("/a/*", "/*/b", True),
        ("/a/*", "/b/*", False),
        ("/a/*", "/a/?/c", False),
        ("/a?", "/?b", True),
        ("/a?", "/?", False),
        ("**a", "/b**", True),
        ("/*a/x", "/b*/y", False),
        ("/a*/**", "**/b", True),
        ("/?/*", "**", True),
        ("/*", "/a**b", True),
        ("/*", "/a/**b", False),
    ],
)
def test_example_uris_and_patterns_match_as_expected_in_both_directions(first: str, second: str, match: bool):
    assert matches(first, second) is match
    assert matches(second, first) is match


@pytest.mark.slow
@given(ANY, URIS)
def test_pattern_matches_the_same_uris_as_its_regular_expression(pattern: str, uri: str):
    assert Pattern(pattern).matches(uri) is matched_by(pattern, uri)


@given(PATTERNS.filter(lambda uri: len(uri) < 5), PATTERNS.filter(lambda uri: len(uri) < 5))
@pytest.mark.slow
def test_patterns_match_when_some_string_matches_both(first: str, second: str):
    assert matches(first, second) is share_a_string(first, second, 7)


@pytest.mark.slow
@given(ANY, ANY, URIS)
def test_patterns_that_share_a_uri_match(first: str, second: str, uri: str):
    if matched_by(first, uri) and matched_by(second, uri):
        assert matches(first, second)


@pytest.mark.slow
@given(ANY, ANY)
def test_pattern_matching_is_symmetric(first: str, second: str):
    assert matches(first, second) is matches(second, first)


@pytest.mark.slow
@given(ANY)
def test_a_pattern_matches_itself(pattern: str):
    assert matches(pattern, pattern)


def test_matching_many_wildcards_takes_at_most_quadratic_time():
    """Backtracking would take exponential time on a hostile pattern and a URI that nearly matches."""
    pattern, uri = "/" + "*a**b" * 50 + "z", "/" + "ab" * 127
    steps = 0

    def counted(_frame: object, event: str, _arg: object) -> None:
        nonlocal steps
        steps += event == "call"

    compiled, other = Pattern(pattern), Pattern("/" + "?*a**" * 51)
    sys.setprofile(counted)
    try:
        assert not compiled.matches(uri)
        compiled.intersects(other)
    finally:
        sys.setprofile(None)
    assert steps < 256 * 256


@pytest.mark.parametrize("unit", ["*a", "**a", "a/*/", "?*a/**/"])
def test_the_cost_of_matching_is_one_step_per_token(unit: str, monkeypatch):
    steps, closure = [], Pattern._closure
    monkeypatch.setattr(Pattern, "_closure", lambda self, states: steps.append(1) or closure(self, states))
    pattern = "/" + unit * (250 // len(unit)) + "b*"
    Pattern(pattern).intersects(Pattern("/" + "a*" * 126 + "c*"))
    Pattern(pattern).matches("/" + "a" * 255)
    assert 0 < len(steps) <= 2 * 256
