"""A tight loop of `drain` calls yields seldom, but regularly."""

import pytest

from forebay.protocols.router.endpoint import burst


@pytest.fixture
def call(monkeypatch):
    now, calls = 100.0, burst.Burst()

    def call_after(seconds):
        nonlocal now
        now += seconds
        if has_yielded := calls.should_yield():
            now += 1  # the turn of other tasks
            calls.resume()
        return has_yielded

    monkeypatch.setattr(burst, "monotonic", lambda: now)
    return call_after


def test_tight_loop_yields_for_its_first_calls_and_then_once_for_each_batch(call):
    assert [number for number in range(1, 1025) if call(0)] == [*range(1, 17), 512, 1024]


def test_slower_loop_yields_every_two_milliseconds(call):
    assert [call(0.0007) for _ in range(22)][16:] == [False, False, True] * 2


def test_calls_after_a_pause_yield_again(call):
    assert not [call(0) for _ in range(100)][-1]
    assert all([call(0.0015), call(0), call(0)])
