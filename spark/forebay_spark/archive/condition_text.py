"""Prepares the text of a condition for deltalake's SQL engine, so that it selects the rows that its author means.

- A name matches a column in any letter case, as in Spark.
- An integer that is tested for equality is quoted. The engine converts quoted text to the type of the other side. It
  would otherwise convert a text column to numbers, so that `id = 42` would match "042", and fail at "ann".
- The index 0 is refused. It is an array's first element in Spark, but matches nothing here.
- Random values are refused, because a condition is evaluated more than once.
- deltalake skips files only by comparisons with quoted text. It converts any other value to the column's type first,
  and so takes `n < 1.5` for `n < 1`.
"""

import re
from collections.abc import Iterable

_TEXT = r"'(?:[^']|'')*'"
_VERBATIM = rf'(?P<verbatim>{_TEXT}|"[^"]*"|`[^`]*`|--[^\n]*|/\*.*?\*/)'
_INTEGER = r"-?\d+"
_EQUALS = r"(?:<=>|<>|[!=]?=)"
_INTEGER_EQUALITIES = (
    rf"(?<![<>]){_EQUALS}\s*{_INTEGER}(?=\s*(?:$|\)|--|(?:AND|OR)\b))",
    rf"(?:^|\(|\b(?:AND|OR|NOT)\b)\s*{_INTEGER}(?=\s*{_EQUALS})",
    rf"\bIN\s*\(\s*{_INTEGER}(?:\s*,\s*{_INTEGER})*\s*\)",
)
_REFUSED = {
    r"\[\s*0+\s*\]": "an array has no element [0]: use [1] for the first one",
    r"\b(?:random|rand|uuid)\s*\(": "it has a random value: use only the values of a row",
}
_FLAGS = re.IGNORECASE | re.DOTALL
_COMPARISON = re.compile(
    rf'(?:\b\w+|"\w+")\s*(?:[<>=!]+\s*{_TEXT}|IN\s*\({_TEXT}(?:\s*,\s*{_TEXT})*\)|BETWEEN\s*{_TEXT}\s*AND\s*{_TEXT})',
    _FLAGS,
)
_CONNECTIVES = re.compile(r"(?:AND|OR|NOT|[\s()])*", _FLAGS)


def prepare(condition: str, columns: Iterable[str]) -> str:
    """Return the text to evaluate. Raises `ValueError`."""
    for pattern, problem in _REFUSED.items():
        if any(not found["verbatim"] for found in _in_code(pattern).finditer(condition)):
            raise ValueError(problem)
    spellings = {name.lower(): name for name in columns}
    text = _in_code(r"(?<![\w.])\w+").sub(lambda found: spellings.get(found[0].lower(), found[0]), condition)
    return _in_code("|".join(_INTEGER_EQUALITIES)).sub(lambda found: found["verbatim"] or _quote(found[0]), text)


def can_skip_files(prepared: str) -> bool:
    """Return whether deltalake may compare a condition with the statistics of files."""
    return bool(_CONNECTIVES.fullmatch(_COMPARISON.sub("", prepared)))


def _in_code(pattern: str) -> re.Pattern[str]:
    """Match a pattern, or else a whole quotation or comment, so that the pattern is not found within those."""
    return re.compile(f"{_VERBATIM}|{pattern}", _FLAGS)


def _quote(text: str) -> str:
    return re.sub(_INTEGER, lambda number: f"'{int(number[0])}'", text)
