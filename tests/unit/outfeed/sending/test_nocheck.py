"""The filter that decides whether CHECK is skipped, compared with innfeed's thresholds."""

from fractions import Fraction
from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.outfeed.sending.no_check import NoCheckFilter, NoCheckSettings


def saturated():
    nocheck = NoCheckFilter(NoCheckSettings())
    nocheck.accepted(10_000)
    return nocheck


def test_no_check_mode_is_off_initially():
    assert not NoCheckFilter(NoCheckSettings()).skips


def test_no_check_mode_starts_at_the_149th_consecutive_acceptance():
    nocheck = NoCheckFilter(NoCheckSettings())
    nocheck.accepted(148)
    assert not nocheck.skips
    nocheck.accepted(1)
    assert nocheck.skips


def test_single_acceptances_also_start_no_check_mode_at_the_149th():
    nocheck = NoCheckFilter(NoCheckSettings())
    for number in range(1, 150):
        nocheck.accepted(1)
        assert nocheck.skips == (number == 149)


@pytest.mark.parametrize(("declined", "skips"), [(5, True), (6, False)])
def test_no_check_mode_ends_at_the_6th_consecutive_refusal(declined, skips):
    nocheck = saturated()
    nocheck.declined(declined)
    assert nocheck.skips == skips


def test_no_check_mode_does_not_switch_between_its_thresholds():
    nocheck = saturated()
    nocheck.declined(4)
    assert nocheck.skips
    nocheck.declined(2)
    nocheck.accepted(10)
    assert not nocheck.skips


def test_disabled_no_check_filter_never_skips_check():
    nocheck = NoCheckFilter(NoCheckSettings(enabled=False))
    nocheck.accepted(10_000)
    assert not nocheck.skips


def test_no_check_thresholds_are_configurable():
    nocheck = NoCheckFilter(NoCheckSettings(on=50, off=40, filter=10))
    nocheck.accepted(7)
    assert nocheck.skips


@pytest.mark.slow
@given(st.lists(st.tuples(st.booleans(), st.integers(1, 200))))
def test_bulk_updates_of_the_no_check_filter_match_single_updates(runs):
    bulk, single = NoCheckFilter(NoCheckSettings()), NoCheckFilter(NoCheckSettings())
    for good, count in runs:
        (bulk.accepted if good else bulk.declined)(count)
        for _ in range(count):
            (single.accepted if good else single.declined)(1)
        assert bulk.skips == single.skips


@pytest.mark.slow
def test_no_check_filter_switches_at_the_same_replies_as_exact_arithmetic():
    rng = Random(10)
    nocheck = NoCheckFilter(NoCheckSettings())
    value, skips, switches = Fraction(0), False, 0
    for _ in range(300):
        # Vary the acceptance rate, or the filter would never switch.
        share = rng.choice([0.5, 0.9, 0.95, 1.0])
        for _ in range(50):
            taken = rng.random() < share
            (nocheck.accepted if taken else nocheck.declined)(1)
            # Exact to far below any float, and of bounded length.
            value = Fraction(round((value * Fraction(49, 50) + taken) * 10**30), 10**30)
            before, skips = skips, (skips or value > Fraction(95, 2)) and value >= 45
            switches += skips != before
            assert nocheck.skips == skips
    assert switches > 20
