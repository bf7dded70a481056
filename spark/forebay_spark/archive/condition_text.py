"""Prepares the text of a condition for deltalake's SQL engine, so that it selects the rows that its author means.

- A name matches a column in any letter case, as in Spark.
- A value gets the type of the expression with which it is compared, but keeps its fraction. See `condition_values`.
- An integer that is tested for equality is quoted. The engine converts quoted text to the type of the other side. It
  would otherwise convert a text to numbers, so that `id = 42` would match "042", and fail at "ann".
- `element_at` becomes a subscript. It counts from 1 in Spark too, whereas Spark's subscripts count from 0. Released
  programs rely on subscripts that count from 1 here, so only the index 0, which matches nothing, is refused.
- `IS DISTINCT FROM` is refused before AND and OR, which the engine would take for a part of its right side.
- Random values are refused, because a condition is evaluated more than once.
- deltalake skips files only by comparisons with quoted text. It converts any other value to the column's type first,
  and so takes `n < 1.5` for `n < 1`.
"""

import re
from collections.abc import Callable, Iterable

import pyarrow as pa  # type: ignore[import-untyped]

from forebay_spark.archive.condition_values import NUMBER, TEXT, VALUE, typed_comparison

_QUOTATION = rf"""{TEXT}|"[^"]*"|`[^`]*`"""
_COMMENT = r"--[^\n]*|/\*.*?\*/"
_START = r"(?:^|\(|\b(?:AND|OR|NOT|WHEN)\b)\s*"
_END = r"(?=\s*(?:$|\)|(?:AND|OR|THEN)\b))"
_EQUALS = r"(?:<=>|<>|[!=]?=)"
_OPERATOR = rf"\s*(?:{_EQUALS}|[<>]=?|\bIS\s+(?:NOT\s+)?DISTINCT\s+FROM\b)\s*"
_LIST = rf"\s*\(\s*{VALUE}(?:\s*,\s*{VALUE})*\s*\)"
_TEST = rf"{_OPERATOR}(?:{VALUE}|{_LIST})|\s*\b(?:NOT\s+)?(?:IN{_LIST}|BETWEEN\s*{VALUE}\s*AND\s*{VALUE})"
_KEYWORD = r"(?:AND|OR|NOT|IN|IS|BETWEEN|I?LIKE|CASE|WHEN|THEN|ELSE|TRUE|FALSE)\b"
_ENCLOSED = rf"""{_QUOTATION}|[^()\[\]'"`]"""
_GROUP = rf"[(\[](?>(?:{_ENCLOSED}|[(\[](?>(?:{_ENCLOSED}|[(\[](?>(?:{_ENCLOSED})*)[)\]])*)[)\]])*)[)\]]"
"""Up to three levels of parentheses or brackets. Possessive repetition of a group is faulty before Python 3.11.5."""
_OPERAND = rf"(?>(?:\s*(?:(?!{_KEYWORD})\w+|{_QUOTATION}|{_GROUP}|[-+*/%|:.]))+)"
_VALUE_COMPARISON = (
    rf"(?P<start>{_START})(?P<before>{VALUE}{_OPERATOR})?(?P<subject>{_OPERAND})"
    rf"(?P<after>(?(before)|(?:{_TEST}))){_END}"
)
_INTEGER = r"-?\d+"
_INTEGER_EQUALITIES = (
    rf"(?<![<>]){_EQUALS}\s*{_INTEGER}{_END}",
    rf"{_START}{_INTEGER}(?=\s*{_EQUALS})",
    rf"\bIN\s*\(\s*{_INTEGER}(?:\s*,\s*{_INTEGER})*\s*\)",
)
_ELEMENT_AT = rf"\b(?:try_)?element_at\s*\(\s*(?P<subject>{_OPERAND})\s*,\s*(?P<key>{NUMBER}|{TEXT})\s*\)"
_SUBSCRIPT = r"""(?<=[\w\])"`])(?<!\bARRAY)\s*\[\s*"""
_RIGHT_SIDE = (
    rf"""(?>(?:CASE\b.*?\bEND\b|(?!(?:AND|OR|WHEN|THEN|ELSE|END)\b)\w+|{_QUOTATION}|{_GROUP}|[^\w,()\[\]'"`])*)"""
)
_REFUSED = {
    rf"{_SUBSCRIPT}0+\s*\]": "an array has no element 0: use try_element_at(ARRAY, 1) for the first one",
    rf"\bDISTINCT\s+FROM\b{_RIGHT_SIDE}(?:AND|OR)\b": "put that comparison in parentheses: (A IS DISTINCT FROM B)",
    r"\b(?:random|rand|uuid)\s*\(": "it has a random value: use only the values of a row",
}
_FLAGS = re.IGNORECASE | re.DOTALL
_COMPARISON = re.compile(
    rf'(?:\b\w+|"\w+")\s*(?:[<>=!]+\s*{TEXT}|IN\s*\({TEXT}(?:\s*,\s*{TEXT})*\)|BETWEEN\s*{TEXT}\s*AND\s*{TEXT})',
    _FLAGS,
)
_CONNECTIVES = re.compile(r"(?:AND|OR|NOT|[\s()])*", _FLAGS)


def prepare(condition: str, columns: Iterable[str], type_of: Callable[[str], pa.DataType] = lambda _: pa.null()) -> str:
    """Return the text to evaluate, given the type of each expression. Raises `ValueError`."""
    text = _replace(_COMMENT, lambda _: " ", condition).rstrip().removesuffix(";")
    while _contains(_ELEMENT_AT, text):
        text = _replace(_ELEMENT_AT, lambda found: f"{found['subject']}[{found['key']}]", text)
    for pattern, problem in _REFUSED.items():
        if _contains(pattern, text):
            raise ValueError(problem)
    spellings = {name.lower(): name for name in columns}
    text = _replace(r"(?<![\w.])\w+", lambda found: spellings.get(found[0].lower(), found[0]), text)

    def with_types(found: re.Match[str]) -> str:
        subject = _replace(_VALUE_COMPARISON, with_types, found["subject"])
        comparison = typed_comparison(found["before"] or "", subject, found["after"], type_of(subject))
        return f"{found['start']} {comparison}"

    text = _replace(_VALUE_COMPARISON, with_types, text)
    return _replace("|".join(_INTEGER_EQUALITIES), lambda found: _quote(found[0]), text)


def can_skip_files(prepared: str) -> bool:
    """Return whether deltalake may compare a condition with the statistics of files."""
    return bool(_CONNECTIVES.fullmatch(_COMPARISON.sub("", prepared)))


def has_array_subscript(condition: str) -> bool:
    """Return whether a condition selects another element in Spark SQL."""
    return _contains(rf"{_SUBSCRIPT}(?![\s'])", condition)


def _in_code(pattern: str) -> re.Pattern[str]:
    """Match a pattern, or else a whole quotation or comment, so that the pattern is not found within those."""
    return re.compile(f"{pattern}|(?P<verbatim>{_QUOTATION}|{_COMMENT})", _FLAGS)


def _contains(pattern: str, text: str) -> bool:
    return any(not found["verbatim"] for found in _in_code(pattern).finditer(text))


def _replace(pattern: str, replacement: Callable[[re.Match[str]], str], text: str) -> str:
    return _in_code(pattern).sub(lambda found: found["verbatim"] or replacement(found), text)


def _quote(text: str) -> str:
    return re.sub(_INTEGER, lambda number: f"'{int(number[0])}'", text)
