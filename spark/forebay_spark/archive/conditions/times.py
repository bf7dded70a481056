"""Detects date and time notations that deltalake's SQL engine accepts, but interprets differently than intended."""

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
    """Raise `ValueError` if the tokens of a SQL condition contain what looks like a date without quotes."""
    unquoted = "".join(" " if token[-1] in "'\"`$" else token for token in tokens)
    for found in re.findall(rf"(?<![\w.])(?:{DATE}|{_WHOLE_DATE})(?![\w.])", unquoted):
        if re.fullmatch(DATE, found) or "00" not in re.findall(r"\d\d(\d\d)", found):  # 2000/10/2 may be a division
            raise _unquoted_date(found)


def check_number_beside_date(text: str) -> None:
    """Raise `ValueError` if `text` looks like a date without quotes, such as `2026-3-1`.

    `text` is a numeric SQL expression that is compared with a date. SQL would evaluate it as arithmetic.
    """
    if re.fullmatch(_SMALL_ARITHMETIC, compact := re.sub(r"[ ()]", "", text)):
        raise _unquoted_date(compact)


def check_number_beside_text(text: str) -> None:
    """Raise `ValueError` if a numeric expression looks like a date whose quotes were forgotten.

    This check is for expressions that are compared with text. `2026 - 10` with spaces is accepted as a subtraction,
    because the text may hold a year.
    """
    text = text.strip("()")
    if re.fullmatch(_WHOLE_DATE, text.replace(" ", "")) or re.fullmatch(f"{_YEAR_AND_MONTH}|{_SHORT_DATE}", text):
        raise _unquoted_date(text)


def check_time_format(pattern: str) -> None:
    """Raise `ValueError` if a time format is a string literal that is not in the style `'%Y-%m'`.

    deltalake does not understand Spark's style, such as `'yyyy-MM'`, and would copy those letters to the result.
    """
    if not re.fullmatch(TEXT, pattern):
        return
    if "%" not in pattern or _LETTER_PATTERN.search(re.sub(r"%.", " ", pattern)):
        raise ValueError(f"the letters of the format {pattern} would stay as they are: write it as '%Y-%m-%d %H:%M:%S'")


def check_fixed_length(span: str) -> None:
    """Raise `ValueError` if a SQL expression has an INTERVAL of months or years, whose length varies."""
    if _CALENDAR_INTERVAL.search(span):
        raise ValueError("months and years have no fixed length: compare two times, as in A > B + INTERVAL '1 month'")


def at_time(condition: str, milliseconds: int) -> str:
    """Replace `now()` and similar calls in a condition with a fixed time, so that it selects the same rows later."""
    moment = f"to_timestamp_micros({milliseconds * 1000})"

    def replacement(found: re.Match[str]) -> str:
        if not found["name"]:
            return found[0]
        return f"CAST({moment} AS DATE)" if word(found["name"]) in ("CURRENT_DATE", "TODAY") else moment

    return _CLOCK.sub(replacement, "".join(tokenize(condition)))


def _unquoted_date(text: str) -> ValueError:
    example = text if re.fullmatch(DATE, text) else "YYYY-MM-DD"
    return ValueError(f"{text} would be a {'division' if '/' in text else 'subtraction'}: write a date as '{example}'")
