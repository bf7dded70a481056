"""Splits a SQL condition into tokens, and reads and writes its string literals."""

import re

TEXT = r"'(?:[^']|'')*'"
DATE = r"\d{4}-\d\d-\d\d"
UNSIGNED = r"(?:[0-9]+(?:\.[0-9]*)?|\.[0-9]+)(?:[eE][-+]?[0-9]{1,3})?"
FIXED_TIME = r"to_timestamp_micros\(\d+\)"
FIXED_DATE = rf"CAST\({FIXED_TIME} AS DATE\)"

_QUOTED = rf"""{TEXT}|"(?:[^"]|"")*"|`(?:[^`]|``)*`"""
_TOKEN = re.compile(
    r"(?P<space>(?:\s+|--[^\r\n]*|/\*(?:(?!/\*).)*?\*/)*)"
    rf"(?P<text>{_QUOTED}|{FIXED_DATE}|{FIXED_TIME}|{DATE}|{UNSIGNED}|\w+|<=>|[<>!=]=|<>|.|\Z)",
    re.DOTALL,
)
_CLOCK = re.compile(
    rf"{_QUOTED}|(?<![.\w])(?P<name>(?:now|today)(?= ?\()|current_timestamp|current_date)\b(?: ?\( ?\))?", re.IGNORECASE
)
_SPARK_ESCAPE = re.compile(
    r"\\(?:u([0-9a-fA-F]{4})|U(00(?:0[0-9a-fA-F]|10)[0-9a-fA-F]{4})|([01][0-7]{2})|(.))", re.DOTALL
)
_SPARK_CHARACTERS = {"0": "\0", "b": "\b", "n": "\n", "r": "\r", "t": "\t", "Z": "\x1a", "%": r"\%", "_": r"\_"}


def tokenize(condition: str) -> list[str]:
    """Split a condition into tokens, dropping comments and a final semicolon.

    A token that follows whitespace or a comment gets one leading space.
    """
    found = _TOKEN.finditer(condition)
    tokens = [(" " if match["space"] else "") + match["text"] for match in found if match["text"]]
    return tokens[:-1] if tokens and tokens[-1].strip() == ";" else tokens


def quote(text: str, mark: str = "'") -> str:
    """Return a text as a SQL string literal, or with another mark as a quoted name."""
    return mark + text.replace(mark, 2 * mark) + mark


def unquote(token: str) -> str:
    """Return the text of a string literal or a quoted name."""
    return token[1:-1].replace(2 * token[0], token[0])


def spark_text(text: str) -> str:
    """Return the text that Spark SQL reads in a string literal, where a backslash begins an escape sequence."""

    def character(found: re.Match[str]) -> str:
        if found[4]:
            return _SPARK_CHARACTERS.get(found[4], found[4])
        return chr(int(found[3], 8) if found[3] else int(found[1] or found[2], 16))

    return _SPARK_ESCAPE.sub(character, text).encode("utf-16", "surrogatepass").decode("utf-16", "replace")


def at_time(condition: str, milliseconds: int) -> str:
    """Replace `now()` and similar calls in a condition with a fixed time, so that it selects the same rows later."""
    moment = f"to_timestamp_micros({milliseconds * 1000})"

    def replacement(found: re.Match[str]) -> str:
        if not found["name"]:
            return found[0]
        return f"CAST({moment} AS DATE)" if found["name"].upper() in ("CURRENT_DATE", "TODAY") else moment

    return _CLOCK.sub(replacement, "".join(tokenize(condition)))
