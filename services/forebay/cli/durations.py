"""Command-line options that take a duration, written as in a manifest (`1h30m`) or as a number of seconds."""

import math
from typing import Any

import typer

lazy from forebay.api.quantities import parse_duration


def parse_seconds(text: str) -> float:
    """Convert a duration such as `30s`, `1h30m`, `0.5s` or `30` to seconds.

    Raises `ValueError`, with a remedy in its message.
    """
    try:
        seconds = float(text.removesuffix("s"))
    except ValueError:
        return parse_duration(text).total_seconds()
    if not seconds >= 0:
        raise ValueError(f"{text!r} is not a duration; use 0 or more, e.g. 30s")
    return seconds


def _format(seconds: float) -> str:
    days, rest = divmod(seconds, 86_400)
    return f"{days:.0f}d" if days and not rest else f"{seconds:g}s"


def duration_option(
    name: str,
    help: str,
    *,
    low: float = 0,
    high: float = math.inf,
    hidden: bool = False,
    may_be_empty: bool = False,
    panel: str | None = None,
) -> Any:
    """Return an option whose value is a number of seconds from `low` to `high`.

    With `may_be_empty`, an empty value gives None.
    """

    def duration(value: str | float) -> float | None:
        if may_be_empty and value == "":
            return None
        try:
            seconds = parse_seconds(str(value))
        except ValueError as error:
            raise typer.BadParameter(str(error)) from None
        if not low <= seconds <= high:
            remedy = f"at least {_format(low)}" if high == math.inf else f"{_format(low)} to {_format(high)}"
            raise typer.BadParameter(f"{value} is out of range; use {remedy}")
        return seconds

    return typer.Option(name, metavar="DURATION", parser=duration, help=help, hidden=hidden, rich_help_panel=panel)
