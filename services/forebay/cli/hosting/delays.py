"""Parses the option `--start-later`."""

from collections.abc import Sequence

from forebay.cli.durations import parse_seconds
from forebay.cli.errors import InputError


def parse_delays(texts: Sequence[str]) -> dict[str, float]:
    """Parse `--start-later` values such as `west=5` into seconds by service name. Raises `InputError`."""
    return dict(_delay(text) for text in texts)


def _delay(text: str) -> tuple[str, float]:
    name, _, seconds = text.partition("=")
    try:
        delay = parse_seconds(seconds)
    except ValueError:
        delay = -1
    if not name or not 0 <= delay < float("inf"):
        raise InputError(f"--start-later {text}: expected NAME=DURATION, e.g. west=5s")
    return name, delay
