"""The comparison of permission patterns, checked against RE2."""

from itertools import product

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.api.narrowing.pattern_inclusion import includes
from forebay.store.access.patterns import compile_pattern

NAMES = [f"app-{number}[.]jobs" for number in range(100)]


@pytest.mark.parametrize(
    ("wide", "narrow"),
    [
        ("^prices$|^replies$", "^replies$"),
        ("^(a|b|c)$", "^(?:c|a)$"),
        ("^orders", r"^orders\.\d{1,3}$"),
        (r"^[\w.-]+$", r"^amq\.gen-[a-z]*$"),
        ("^[^.]*$", "^é$"),
        ("a", ""),
        (".*", r"\pL"),
        ("^{device}$|^all$", "^{device}$"),
        (f"^({'|'.join(reversed(NAMES))})$", f"^({'|'.join(NAMES[1:])})$"),
    ],
    ids=range(9),
)
def test_wider_pattern_includes_the_narrower_one_and_not_the_reverse(wide, narrow):
    assert (includes(wide, narrow), includes(narrow, wide)) == (True, False)


@pytest.mark.quick("\\\\Qa|b-\\\\Qa")
@pytest.mark.parametrize(
    ("wide", "narrow"),
    [
        ("^.{8}$", "^{device}$"),
        ("^a*$", "^a{,2}$"),
        ("^[]:a-z[]+$", "^[[:digit:]]$"),
        ("^a$", "(?i)^a$"),
        (r"\Qa|b", r"\Qa"),
        ("a[ab]{30}$", "ba[ab]{30}$"),
    ],
)
def test_other_syntax_and_long_comparisons_count_as_a_loss(wide, narrow):
    assert not includes(wide, narrow)


PATTERNS = st.recursive(
    st.sampled_from(["a", "b", ".", "[^a]", r"\w", "^", "$"]),
    lambda parts: st.builds(
        str.format, st.sampled_from(["{}{}", "{}|{}", "({})*{}", "{}({})+", "({}){{1,2}}{}"]), parts, parts
    ),
    max_leaves=4,
)
TEXTS = ["".join(each).encode() for size in range(5) for each in product("ab\n", repeat=size)]


@given(PATTERNS, PATTERNS)
def test_included_pattern_matches_nothing_more_in_re2(wide, narrow):
    if includes(wide, narrow):
        assert all(compile_pattern(wide).search(each) for each in TEXTS if compile_pattern(narrow).search(each))
