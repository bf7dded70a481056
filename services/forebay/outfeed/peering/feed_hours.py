"""Weekly schedules that restrict when a peer is fed (`spec.hours`)."""

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import UTC, datetime, tzinfo
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

WEEK = 7


@dataclass(frozen=True)
class Window:
    """A time range on certain days of the week."""

    days: frozenset[int]
    """The days of the week on which the window starts, from 0 for Monday to 6 for Sunday."""
    start: int
    """Start time, in minutes after midnight."""
    end: int
    """End time, in minutes after midnight. If it is not after `start`, the window ends on the next day."""

    def contains(self, day: int, minute: int) -> bool:
        """Return whether the window includes a minute of a weekday."""
        if self.start < self.end:
            return day in self.days and self.start <= minute < self.end
        began_yesterday = (day - 1) % WEEK in self.days and minute < self.end
        return began_yesterday or (day in self.days and minute >= self.start)


@dataclass(frozen=True)
class FeedHours:
    """The windows during which a peer may be fed, in one time zone."""

    windows: tuple[Window, ...]
    zone: tzinfo

    def is_open(self, wall: float) -> bool:
        """Return whether a Unix timestamp falls in any window."""
        local = datetime.fromtimestamp(wall, self.zone)
        minute = local.hour * 60 + local.minute
        return any(window.contains(local.weekday(), minute) for window in self.windows)


def feed_hours(windows: Iterable[tuple[Iterable[int], str, str]], zone: str) -> FeedHours:
    """Build a schedule from (days, start, end) tuples. No days means every day; times look like `22:30`.

    Raises `ValueError` for an unknown time zone.
    """
    parsed = tuple(Window(frozenset(days) or frozenset(range(WEEK)), _minute(a), _minute(b)) for days, a, b in windows)
    if zone == "UTC":
        return FeedHours(parsed, UTC)
    try:
        return FeedHours(parsed, ZoneInfo(zone))
    except (ZoneInfoNotFoundError, ValueError, OSError) as error:
        raise ValueError(f"unknown time zone {zone}; use a name such as UTC or Europe/Berlin") from error


def _minute(text: str) -> int:
    hours, _, minutes = text.partition(":")
    return int(hours) * 60 + int(minutes)
