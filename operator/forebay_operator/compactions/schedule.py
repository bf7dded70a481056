"""Five-field cron schedules in a time zone, with explicit handling of daylight saving time.

When clocks go back, one hour occurs twice. A schedule that names specific hours fires once in that hour, and an hourly
schedule fires twice.

When clocks go forward, one hour is skipped. A schedule that names that hour fires an hour later, and an hourly schedule
leaves the hour out.

The croniter library only gets local times without a time zone, so that its own rules for these cases do not apply.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Protocol
from zoneinfo import ZoneInfo

from croniter import croniter

EVERY_HOUR = ("@hourly", "*")
"""The prefixes by which a cron schedule is recognized as hourly.

They are matched against the hour field, or against the whole expression if it is a macro such as `@hourly`.
"""
MAX_CLOCK_SHIFT = timedelta(hours=3)
"""The largest clock change at a time zone transition that schedules allow for."""
SECOND = timedelta(seconds=1)


class ScheduleError(ValueError):
    """A schedule or time zone is invalid. The message names the field and the remedy."""


class WallClock(Protocol):
    """An iterator over the times at which a cron expression fires. The times are local and have no time zone."""

    def get_next(self, kind: type[datetime]) -> datetime:
        """Advance to the next local time that matches the cron expression, and return it."""

    def get_prev(self, kind: type[datetime]) -> datetime:
        """Go back to the previous local time that matches the cron expression, and return it."""


@dataclass(frozen=True)
class Schedule:
    """A cron schedule. All arguments and results are timezone-aware."""

    cron: str
    zone: ZoneInfo

    @property
    def text(self) -> str:
        """The cron expression and time zone as one string, which the status stores to detect schedule changes."""
        return f"{self.cron} {self.zone.key}"

    def next(self, after: datetime) -> datetime:
        """Return the first scheduled time later than `after`."""
        here = self._wall(after)
        wall = self._clock(here).get_next(datetime)
        if self._has_same_offset(after, here - MAX_CLOCK_SHIFT, wall):
            return self._moment(wall)
        clock = self._clock(here - MAX_CLOCK_SHIFT)
        found: list[datetime] = []
        while not found or wall < here + MAX_CLOCK_SHIFT:
            wall = clock.get_next(datetime)
            found += [moment for moment in self._moments(wall) if moment > after]
        return min(found)

    def last(self, now: datetime) -> datetime:
        """Return the latest scheduled time at or before `now`."""
        here = self._wall(now)
        wall = self._clock(here + SECOND).get_prev(datetime)
        if self._has_same_offset(now, here + MAX_CLOCK_SHIFT, wall):
            return self._moment(wall)
        clock = self._clock(here + MAX_CLOCK_SHIFT)
        found: list[datetime] = []
        while not found or wall > here - MAX_CLOCK_SHIFT:
            wall = clock.get_prev(datetime)
            found += [moment for moment in self._moments(wall) if moment <= now]
        return max(found)

    def _clock(self, wall: datetime) -> WallClock:
        clock: WallClock = croniter(self.cron, wall)
        return clock

    def _wall(self, moment: datetime) -> datetime:
        return moment.astimezone(self.zone).replace(tzinfo=None, microsecond=0, fold=0)

    def _has_same_offset(self, moment: datetime, *walls: datetime) -> bool:
        """Return whether all the local times in `walls` have the same UTC offset as `moment`."""
        offset = moment.astimezone(self.zone).utcoffset()
        return all(wall.replace(tzinfo=self.zone, fold=fold).utcoffset() == offset for wall in walls for fold in (0, 1))

    def _moment(self, wall: datetime, fold: int = 0) -> datetime:
        return wall.replace(tzinfo=self.zone, fold=fold).astimezone(UTC)

    def _moments(self, wall: datetime) -> Iterator[datetime]:
        """Yield the absolute times at which the schedule fires for the local time `wall`.

        There is normally one. Around a daylight saving change, an hourly schedule can have none or two.
        """
        first, second = self._moment(wall), self._moment(wall, fold=1)
        is_missing = first > second
        if not (is_missing and self._is_hourly):
            yield first
        if first < second and self._is_hourly:
            yield second

    @property
    def _is_hourly(self) -> bool:
        hours = self.cron.split()[1] if " " in self.cron else self.cron
        return hours.startswith(EVERY_HOUR)


def parse_schedule(cron: str, zone: str) -> Schedule:
    """Parse `spec.schedule` and `spec.timeZone`. Raises `ScheduleError`."""
    try:
        schedule = Schedule(cron, ZoneInfo(zone))
    except (KeyError, ValueError, OSError) as error:
        raise ScheduleError(f"spec.timeZone: unknown time zone {zone}; use an IANA name, e.g. Europe/Berlin") from error
    try:
        schedule.next(datetime(2026, 1, 1, tzinfo=UTC))
    except (ValueError, KeyError) as error:
        raise ScheduleError(f"spec.schedule: {cron!r} never matches ({error}); correct the cron expression") from error
    return schedule
