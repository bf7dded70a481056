"""Finds the ways of writing dates and times that the engine accepts with another meaning."""

import re

from forebay_spark.archive.conditions.syntax import DATE, TEXT, tokenize, word

_YEAR = r"(?:19|20)\d\d"
_DAY = r"(?:0?[1-9]|[12]\d|3[01])"
_MONTH = r"(?:0[1-9]|1[0-2])"
_WHOLE_DATE = "|".join(f"{_YEAR}{mark}{_DAY}{mark}{_DAY}|{_DAY}{mark}{_DAY}{mark}{_YEAR}" for mark in "-/")
_YEAR_AND_MONTH = f"{_YEAR}[-/]{_MONTH}|{_MONTH}[-/]{_YEAR}"
_SHORT_DATE = r"\d\d?([-/])\d\d?\1\d\d"
_SMALL_ARITHMETIC = rf"(?:{_YEAR}|\d\d?)(?:[-/](?:{_YEAR}|\d\d?)){{1,2}}"
_LETTER_PATTERN = re.compile(r"\b(?:yy|mm|dd|hh|ss)+\b", re.IGNORECASE)
_CALENDAR_INTERVAL = re.compile(r"\bINTERVAL\s*(?:'[^']*?|'[^']*'\s*|[-\d\s]+)(?<![a-z])(?:mon|y|dec|c)", re.IGNORECASE)
_CLOCK = re.compile(
    rf"""{TEXT}|"[^"]*"|(?<![.\w])(?P<name>(?:now|today)(?= ?\()|current_timestamp|current_date)\b(?: ?\( ?\))?""",
    re.IGNORECASE,
)


def check_quoted_dates(tokens: list[str]) -> None:
    """Raise `ValueError` for a date without quotes, wherever it stands."""
    unquoted = "".join(" " if token[-1] in "'\"`$" else token for token in tokens)
    for found in re.findall(rf"(?<![\w.])(?:{DATE}|{_WHOLE_DATE})(?![\w.])", unquoted):
        if re.fullmatch(DATE, found) or "00" not in re.findall(r"\d\d(\d\d)", found):  # 2000/10/2 may be a division
            raise _unquoted_date(found)


def check_number_beside_date(text: str) -> None:
    """Raise `ValueError` if a computed number that is compared with a date is a date without quotes."""
    if re.fullmatch(_SMALL_ARITHMETIC, compact := re.sub(r"[ ()]", "", text)):
        raise _unquoted_date(compact)


def check_number_beside_text(text: str) -> None:
    """Do the same for a comparison with text, which may hold years: `2026 - 10` is a subtraction there."""
    text = text.strip("()")
    if re.fullmatch(_WHOLE_DATE, text.replace(" ", "")) or re.fullmatch(f"{_YEAR_AND_MONTH}|{_SHORT_DATE}", text):
        raise _unquoted_date(text)


def check_time_format(pattern: str) -> None:
    """Raise `ValueError` for a format such as Spark's `'yyyy-MM'`, whose letters the engine copies to the result."""
    if not re.fullmatch(TEXT, pattern):
        return
    if "%" not in pattern or _LETTER_PATTERN.search(re.sub(r"%.", " ", pattern)):
        raise ValueError(f"the letters of the format {pattern} would stay as they are: write it as '%Y-%m-%d %H:%M:%S'")


def check_fixed_length(span: str) -> None:
    """Raise `ValueError` if an expression has an interval of months or years."""
    if _CALENDAR_INTERVAL.search(span):
        raise ValueError("months and years have no fixed length: compare two times, as in A > B + INTERVAL '1 month'")


def at_time(condition: str, milliseconds: int) -> str:
    """Replace the current time in a condition, so that it selects the same rows when it is repeated later."""
    moment = f"to_timestamp_micros({milliseconds * 1000})"

    def replacement(found: re.Match[str]) -> str:
        if not found["name"]:
            return found[0]
        return f"CAST({moment} AS DATE)" if word(found["name"]) in ("CURRENT_DATE", "TODAY") else moment

    return _CLOCK.sub(replacement, "".join(tokenize(condition)))


def _unquoted_date(text: str) -> ValueError:
    example = text if re.fullmatch(DATE, text) else "YYYY-MM-DD"
    return ValueError(f"{text} would be a {'division' if '/' in text else 'subtraction'}: write a date as '{example}'")
