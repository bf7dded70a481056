from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.common.backoff import Backoff, BackoffSettings
from support.common.fake_clock import FakeClock


def backoff(clock, jitter=0.0, first=1.0, longest=60.0):
    return Backoff(BackoffSettings(first, longest, jitter), clock, Random(7))


def test_backoff_delay_doubles_up_to_the_maximum():
    waits = backoff(FakeClock())
    assert [waits.fail() for _ in range(8)] == [1, 2, 4, 8, 16, 32, 60, 60]


def test_backoff_reset_clears_the_wait_and_restores_the_first_delay():
    waits = backoff(FakeClock())
    waits.fail()
    waits.fail()
    waits.reset()
    assert waits.remaining() == 0
    assert waits.fail() == 1


def test_remaining_backoff_decreases_to_zero_as_time_passes():
    clock = FakeClock()
    waits = backoff(clock, first=10.0)
    waits.fail()
    clock.advance(4)
    assert waits.remaining() == pytest.approx(6)
    clock.advance(100)
    assert waits.remaining() == 0


def test_backoff_is_unaffected_by_a_wall_clock_jump():
    clock = FakeClock()
    waits = backoff(clock, first=10.0)
    waits.fail()
    clock.set_wall(0.0)
    assert waits.remaining() == pytest.approx(10)


def test_backoff_does_not_overflow_after_many_failures():
    waits = backoff(FakeClock())
    waits.failures = 100_000
    assert waits.fail() == 60


@given(st.floats(0, 1), st.integers(0, 20))
def test_jitter_shortens_the_delay_by_at_most_its_fraction(jitter, failures):
    waits = backoff(FakeClock(), jitter=jitter)
    waits.failures = failures
    full = min(60.0, 2.0**failures)
    assert full * (1 - jitter) - 1e-9 <= waits.fail() <= full
