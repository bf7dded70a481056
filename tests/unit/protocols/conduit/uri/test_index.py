import random
import sys

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.protocols.conduit.uri import UriIndex, matches
from forebay.protocols.conduit.uri.pattern import Pattern
from unit.protocols.conduit.uri.reference_matching import DEEP_PATTERNS, PATTERNS, URIS

ANY = st.one_of(URIS, PATTERNS, DEEP_PATTERNS)


@pytest.mark.slow
@given(st.lists(ANY, max_size=30), ANY, st.data())
def test_index_lookup_returns_the_same_values_as_a_linear_scan(uris: list[str], query: str, data: st.DataObject):
    index: UriIndex[int] = UriIndex()
    for value, uri in enumerate(uris):
        index.add(uri, value)
    removed = data.draw(st.sets(st.sampled_from(range(len(uris))))) if uris else set()
    for value in removed:
        index.remove(uris[value], value)
    expected = [value for value, uri in enumerate(uris) if value not in removed and matches(uri, query)]
    assert sorted(index.matching(query)) == expected


def test_a_uri_may_have_several_values():
    index: UriIndex[str] = UriIndex()
    index.add("/a", "x")
    index.add("/a", "y")
    assert index.exactly("/a") == ["x", "y"]
    index.remove("/a", "x")
    assert index.exactly("/a") == ["y"]
    assert len(index) == 1


def test_exact_lookup_does_not_expand_wildcards():
    index: UriIndex[str] = UriIndex()
    index.add("/*", "x")
    assert (index.exactly("/a"), index.exactly("/*")) == ([], ["x"])


@pytest.mark.parametrize(("uri", "value"), [("/b", "x"), ("/a", "y"), ("/*", "x")])
def test_removing_a_missing_index_entry_raises_key_error(uri: str, value: str):
    index: UriIndex[str] = UriIndex()
    index.add("/a", "x")
    with pytest.raises(KeyError):
        index.remove(uri, value)
    assert index.matching("/a") == ["x"]


def test_index_is_empty_after_all_entries_are_removed():
    index: UriIndex[int] = UriIndex()
    uris = ["/a/b", "/a/*", "**", "/a*", "**/b"]
    for uri in uris * 2:
        index.add(uri, 1)
    for uri in uris * 2:
        index.remove(uri, 1)
    assert len(index) == 0
    assert list(index.uris_matching("**")) == []


def cost_of(index: UriIndex[int], query: str) -> tuple[int, int]:
    """Return how many URIs and patterns a lookup tests, and how many it finds."""
    count = 0
    codes = {Pattern.matches.__code__, Pattern.intersects.__code__}

    def counted(frame: object, event: str, _arg: object) -> None:
        nonlocal count
        count += event == "call" and frame.f_code in codes

    sys.setprofile(counted)
    try:
        found = len(index.matching(query))
    finally:
        sys.setprofile(None)
    return count, found


@pytest.fixture(scope="module")
def plant() -> UriIndex[int]:
    """2000 resources of 200 machines and 600 patterns."""
    index: UriIndex[int] = UriIndex()
    machines, sensors = [f"m{number}" for number in range(200)], [f"s{number}" for number in range(10)]
    uris = [f"/plant/{machine}/{sensor}" for machine in machines for sensor in sensors]
    patterns = [form.format(machine) for machine in machines for form in ("/plant/{}/*", "**/{}/s?", "/*/{}x*")]
    everything = uris + patterns
    random.Random(9).shuffle(everything)
    for value, uri in enumerate(everything):
        index.add(uri, value)
    return index


@pytest.mark.quick("what ends so", "nearly")
@pytest.mark.parametrize(
    ("query", "found", "max_tested"),
    [
        pytest.param("/plant/m77/s3", 3, 40, id="resource"),
        pytest.param("/plant/m77/*", 12, 420, id="what begins so"),
        pytest.param("/*/m77/*", 12, 620, id="a part in the middle"),
        pytest.param("**/m77/s3", 3, 620, id="what ends so"),
        pytest.param("/elsewhere/x", 0, 10, id="nothing"),
        pytest.param("/plant/m77x/s3", 0, 40, id="nearly"),
    ],
)
def test_index_lookup_tests_only_a_fraction_of_the_entries(
    plant: UriIndex[int], query: str, found: int, max_tested: int
):
    tested, matched = cost_of(plant, query)
    assert matched == found
    assert tested <= max_tested


@pytest.mark.parametrize("patterns", [[], ["/**"], ["/a*", "*b"]])
def test_lookup_of_a_uri_takes_no_step_for_each_of_its_characters_beside_short_patterns(patterns: list[str]):
    index: UriIndex[str] = UriIndex()
    for pattern in patterns:
        index.add(pattern, pattern)

    def steps(uri: str) -> int:
        count = 0

        def counted(*_: object) -> object:
            nonlocal count
            count += 1
            return counted

        previous = sys.gettrace()
        sys.settrace(counted)
        try:
            list(index._patterns.candidates(uri))
        finally:
            sys.settrace(previous)
        return count

    assert steps("/x" + "y" * 200) == steps("/xyyyy")
