"""Memory and disk alarms: when they are raised and cleared, and their messages."""

import pytest

from forebay.store.budgets.alarms import PressureAlarms
from support.common.fake_clock import FakeClock


@pytest.fixture
def clock():
    return FakeClock()


@pytest.fixture
def alarms(clock):
    """Alarms with limits of 1000 bytes of memory and 500 of disk."""
    alarms = PressureAlarms(clock)
    alarms.set_limits(1000, 500)
    return alarms


def kinds(alarms):
    return [alarm.kind for alarm in alarms.raised()]


def test_no_alarm_is_raised_before_the_first_measurement(alarms):
    alarms.set_limits(10, 1 << 60)
    assert (alarms.blocked, kinds(alarms)) == ("", [])


def test_no_alarm_is_raised_exactly_at_the_limits(alarms):
    alarms.check(1000, 500)
    assert alarms.blocked == ""


def test_memory_above_its_limit_raises_an_alarm_until_it_is_well_below(alarms):
    alarms.check(1001, 5000)
    assert kinds(alarms) == ["MEMORY"]
    alarms.check(901, 5000)
    assert kinds(alarms) == ["MEMORY"]
    alarms.check(900, 5000)
    assert kinds(alarms) == []
    alarms.check(1000, 5000)
    assert kinds(alarms) == []


def test_a_disk_below_its_limit_raises_an_alarm_until_it_is_well_above(alarms):
    alarms.check(0, 499)
    assert kinds(alarms) == ["DISK"]
    alarms.check(0, 549)
    assert kinds(alarms) == ["DISK"]
    alarms.check(0, 550)
    assert kinds(alarms) == []
    alarms.check(0, 500)
    assert kinds(alarms) == []


def test_reason_names_usage_and_setting_and_changes_only_with_the_alarms(alarms):
    reasons = []
    for usage in (1200, 5000), (1300, 5000), (1300, 100), (1300, 5000), (0, 5000):
        alarms.check(*usage)
        reasons.append(alarms.blocked)
    memory, unchanged, both, again, cleared = reasons
    assert unchanged == memory
    assert memory.startswith("MEMORY: messages use 1200 bytes")
    assert "spec.memory.limit" in memory
    assert both.startswith(memory)
    assert "DISK: free disk space fell to 100 bytes" in both
    assert "spec.storage.freeLimit" in both
    assert (again, cleared) == (memory, "")


def test_changed_limits_raise_and_clear_alarms_immediately(alarms):
    alarms.check(800, 5000)
    alarms.set_limits(700, 500)
    assert kinds(alarms) == ["MEMORY"]
    alarms.set_limits(2000, 500)
    assert kinds(alarms) == []


def test_alarm_reports_its_start_time_and_age(alarms, clock):
    alarms.check(2000, 5000)
    clock.advance(7)
    alarms.check(3000, 5000)
    (alarm,) = alarms.raised()
    assert alarm.since.ToMilliseconds() == int((clock.wall() - 7) * 1000)
    assert alarm.age.ToMilliseconds() == 7000
