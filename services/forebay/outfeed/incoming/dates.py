"""Parses article dates: RFC 5322 sections 3.3 and 4.3, and the malformed dates that news servers relay.

Any text may precede the day of the month or follow the zone. Every quantifier is possessive, so time is linear.
"""

import re
from datetime import date
from functools import lru_cache

DAY_MS = 86_400_000
_EPOCH = date(1970, 1, 1).toordinal()
_MONTHS = {name: number for number, name in enumerate(b"jan feb mar apr may jun jul aug sep oct nov dec".split(), 1)}
# Minutes east of Greenwich. RFC 5322 section 4.3: other alphabetic zones are treated as UTC.
_ZONES = {
    b"EST": -300,
    b"EDT": -240,
    b"CST": -360,
    b"CDT": -300,
    b"MST": -420,
    b"MDT": -360,
    b"PST": -480,
    b"PDT": -420,
}
_DATE = re.compile(
    rb"[^\d,(]*+,?+\s*+(\d\d?+)\s*+([A-Za-z]{3})[A-Za-z]*+\.?+\s*+(\d{2,4}+)"
    rb"\s*+(\d\d?+)\s*+:\s*+(\d\d?+)\s*+(?>(?::\s*+(\d\d?+)\s*+)?)([A-Za-z]{0,5}+(?>(?:\s?+[+-][\d:]{1,5}+)?))"
)
_ZONE = re.compile(rb"([A-Za-z]*)\s?(?:([+-])(\d*):?(\d*))?")
_COMMENT_TOKEN = re.compile(rb"\\.|[()]|[^\\()]+", re.DOTALL)


def parse_date(value: bytes) -> int | None:
    """Parse a Date or Injection-Date value into milliseconds since the epoch. Return None if it is invalid."""
    match = _DATE.match(value)
    if (match is None or not match[7]) and b"(" in value:
        match = _DATE.match(_without_comments(value))
    if match is None:
        return None
    day, month, year, hour, minute, second, zone = match.groups(b"0")
    midnight = _midnight(day, month, year)
    if midnight is None or (hours := int(hour)) > 23 or (minutes := int(minute)) > 59 or (seconds := int(second)) > 60:
        return None
    return (midnight + (hours * 60 + minutes - _minutes_east(zone)) * 60 + seconds) * 1000


def _without_comments(value: bytes) -> bytes:
    """Replace each comment, which may contain others, with blanks."""
    kept, depth = [], 0
    for token in _COMMENT_TOKEN.findall(value):
        depth += token == b"("
        kept.append(b" " if depth else token)
        depth -= token == b")" and depth > 0
    return b"".join(kept)


@lru_cache(4096)
def _midnight(day: bytes, month: bytes, year: bytes) -> int | None:
    """Return the Unix time of midnight UTC on a date, or None if the date does not exist."""
    number = int(year)
    if number < 1000:
        number += 2000 if number < 50 else 1900
    try:
        return (date(number, _MONTHS[month.lower()], int(day)).toordinal() - _EPOCH) * 86_400
    except KeyError, ValueError:
        return None


@lru_cache(1024)
def _minutes_east(zone: bytes) -> int:
    """Return the offset of a zone such as `+0100`, `+1`, `+01:00`, `GMT+0100` or `EST`. Digits override a name."""
    name, sign, digits, minutes = _ZONE.findall(zone)[0]
    if not digits:
        return _ZONES.get(name.upper(), 0)
    hours, rest = divmod(int(digits), 100) if len(digits) > 2 else (int(digits), int(minutes or 0))
    return (hours * 60 + rest) * (-1 if sign == b"-" else 1)
