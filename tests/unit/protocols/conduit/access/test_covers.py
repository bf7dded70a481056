"""A right covers a pattern only if it matches all that the pattern does."""

from itertools import product

import pytest

from forebay.protocols.conduit.device import Right
from forebay.protocols.conduit.uri.pattern import matches
from forebay.protocols.conduit.uri.syntax import uri_error


def valid(alphabet, longest):
    texts = ("/" + "".join(each) for length in range(1, longest + 1) for each in product(alphabet, repeat=length))
    return [each for each in texts if uri_error(each) is None]


def test_covered_pattern_matches_no_other_uri():
    uris = valid("ab/", 4)
    matched = {each: {uri for uri in uris if matches(each, uri)} for each in valid("a/?*", 3)}
    for wide, narrow in product(matched, repeat=2):
        assert not Right((wide,)).covers(narrow) or matched[narrow] <= matched[wide], (wide, narrow)


@pytest.mark.parametrize(
    ("wide", "narrow"), [("/a/**", "/a/*/b"), ("/a/**", "/a/**"), ("/a/*", "/a/b?*"), ("/a/?", "/a/?"), ("**", "/**")]
)
def test_narrower_pattern_is_covered(wide, narrow):
    assert Right((wide,)).covers(narrow)


@pytest.mark.parametrize("uri", ["", "a", "/a//b", "/a/../b", "/a/***"])
def test_invalid_uri_is_outside_every_right(uri):
    assert not Right(("**",)).covers(uri)
    assert not Right(("**",)).overlaps(uri)
