"""Feed schedule of a Peerfeed."""

from enum import StrEnum
from typing import Annotated

from pydantic import Field

from forebay.api.model import Items, Model
from forebay.api.values import Text

TimeOfDay = Annotated[str, Text(r"^([01][0-9]|2[0-3]):[0-5][0-9]$", "a quoted time of day, e.g. '22:30'", longest=5)]


class Weekday(StrEnum):
    """Day of the week, in order from Monday."""

    MONDAY = "Mon"
    TUESDAY = "Tue"
    WEDNESDAY = "Wed"
    THURSDAY = "Thu"
    FRIDAY = "Fri"
    SATURDAY = "Sat"
    SUNDAY = "Sun"


class FeedWindow(Model):
    """A daily time window on selected weekdays."""

    days: Annotated[Items[Weekday], Field(max_length=7)] = ()
    """Days on which the window starts. If empty, every day."""
    start: TimeOfDay
    """Start time of the window."""
    end: TimeOfDay
    """End time of the window. If it is not later than `start`, the window ends on the next day."""


class FeedHours(Model):
    """Schedule during which a peer is fed."""

    windows: Annotated[Items[FeedWindow], Field(min_length=1, max_length=50)]
    """Time windows during which the peer is fed."""
    zone: Annotated[
        str, Text(r"^[A-Za-z][A-Za-z0-9_+-]*(/[A-Za-z0-9_+-]+)*$", "a time zone, e.g. UTC or Europe/Berlin", longest=64)
    ] = "UTC"
    """Time zone of the windows."""
