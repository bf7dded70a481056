from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay_operator.compactions import ScheduleError, parse_schedule

BERLIN = ZoneInfo("Europe/Berlin")
SPRING, AUTUMN = datetime(2026, 3, 29, tzinfo=BERLIN), datetime(2026, 10, 25, tzinfo=BERLIN)
"""The midnights before the two daylight saving time changes."""
BEGIN = datetime(2026, 1, 1, tzinfo=UTC)
NEAR = [(each - BEGIN) // timedelta(seconds=1) for each in (SPRING, AUTUMN)]
MOMENTS = st.one_of(
    st.integers(0, 4 * 365 * 86_400), *(st.integers(near - 10_800, near + 21_600) for near in NEAR)
).map(lambda seconds: BEGIN + timedelta(seconds=seconds))
"""Many of them near the days on which clocks are changed."""


def times(schedule, start, count):
    """The next times, as wall clocks show them."""
    found = [start]
    for _ in range(count):
        found.append(schedule.next(found[-1]))
    return [each.astimezone(schedule.zone).strftime("%d %H:%M%z") for each in found[1:]]


def test_schedule_is_evaluated_in_its_time_zone():
    schedule = parse_schedule("30 2 * * *", "America/New_York")
    assert schedule.next(datetime(2026, 1, 1, tzinfo=UTC)) == datetime(2026, 1, 1, 7, 30, tzinfo=UTC)


def test_run_in_the_skipped_dst_hour_moves_to_the_next_hour():
    schedule = parse_schedule("30 2 * * *", "Europe/Berlin")
    assert times(schedule, SPRING, 2) == ["29 03:30+0200", "30 02:30+0200"]


def test_daily_run_in_the_repeated_dst_hour_happens_once():
    schedule = parse_schedule("30 2 * * *", "Europe/Berlin")
    assert times(schedule, AUTUMN, 2) == ["25 02:30+0200", "26 02:30+0100"]


def test_hourly_schedule_runs_every_hour_across_dst_changes():
    schedule = parse_schedule("0 * * * *", "Europe/Berlin")
    assert times(schedule, AUTUMN, 4) == ["25 01:00+0200", "25 02:00+0200", "25 02:00+0100", "25 03:00+0100"]
    assert times(schedule, SPRING, 3) == ["29 01:00+0100", "29 03:00+0200", "29 04:00+0200"]


def test_schedule_accepts_weekday_names_and_aliases():
    midnight = datetime(2026, 11, 28, tzinfo=UTC)
    assert times(parse_schedule("0 6 * * MON", "UTC"), midnight, 1) == ["30 06:00+0000"]
    assert times(parse_schedule("@daily", "UTC"), midnight, 1) == ["29 00:00+0000"]


@pytest.mark.slow
@given(
    st.sampled_from(["* * * * *", "30 2 * * *", "*/7 1-3 * * *", "0 0 1 * *", "15 2 29 2 *", "@hourly"]),
    MOMENTS,
)
def test_any_moment_is_between_the_last_and_next_scheduled_times(cron, now):
    schedule = parse_schedule(cron, "Europe/Berlin")
    last, following = schedule.last(now), schedule.next(now)
    assert last <= now < following
    assert schedule.next(last) == following
    assert schedule.last(following - timedelta(seconds=1)) == last


@given(MOMENTS)
def test_last_scheduled_time_includes_the_current_second(now):
    schedule = parse_schedule("30 2 * * *", "Europe/Berlin")
    due = schedule.next(now)
    assert schedule.last(due) == due
    assert schedule.last(due + timedelta(seconds=59)) == due
    assert schedule.last(due - timedelta(seconds=1)) < due


@pytest.mark.parametrize(
    ("cron", "zone", "message"),
    [
        ("0 0 30 2 *", "UTC", "spec.schedule: '0 0 30 2 *' never matches"),
        ("0 0 * * *", "Europe/Atlantis", "spec.timeZone: unknown time zone Europe/Atlantis"),
        ("0 0 * * *", "Europe", "spec.timeZone: unknown time zone Europe"),
        ("nonsense", "UTC", "spec.schedule: 'nonsense' never matches"),
    ],
)
def test_impossible_schedule_or_unknown_time_zone_is_rejected(cron, zone, message):
    with pytest.raises(ScheduleError, match=message.replace("*", r"\*")):
        parse_schedule(cron, zone)
