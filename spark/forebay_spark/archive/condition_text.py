"""Prepares the text of a condition for deltalake's SQL engine, so that it selects the rows that its author means.

- A name matches a column in any letter case, as in Spark.
- A value gets the type of the expression with which it is compared, but keeps its fraction. See `condition_values`.
  This holds wherever the comparison stands, so `CASE x WHEN 1` becomes `CASE WHEN x = 1`, and `(- 1)` becomes `-1`.
- An integer that is tested for equality is quoted. The engine converts quoted text to the type of the other side. It
  would otherwise convert a text to numbers, so that `id = 42` would match "042", and fail at "ann".
- `element_at` becomes a subscript. It counts from 1 in Spark too, whereas Spark's subscripts count from 0. Released
  programs rely on subscripts that count from 1 here, so only the index 0, which matches nothing, is refused.
- `IS DISTINCT FROM` is refused before AND and OR, which the engine would take for a part of its right side. Before
  `IS TRUE` and `IS FALSE`, it gets parentheses.
- Random values are refused, because a condition is evaluated more than once.
- deltalake skips files only by comparisons with quoted text. It converts any other value to the column's type first,
  and so takes `n < 1.5` for `n < 1`.
"""

import re
from collections.abc import Callable, Iterable

import pyarrow as pa  # type: ignore[import-untyped]

from forebay_spark.archive.condition_values import NAME, NUMBER, TEXT, VALUE, typed_comparison

_QUOTATION = rf"""{TEXT}|"[^"]*"|`[^`]*`"""
_COMMENT = r"--[^\n]*|/\*.*?\*/"
_EQUALS = r"(?:<=>|<>|[!=]?=)"
_START = r"(?:^|[(\[,]|(?<![\w.])(?:AND|OR|(?<!\bIS\s)NOT|WHEN|THEN|ELSE|DISTINCT\s+FROM)\b)\s*"
_END = rf"(?=\s*(?:$|[)\],]|{_EQUALS}|(?:AND|OR|IS|AS|WHEN|THEN|ELSE|END)\b))"
_KEYWORD = r"(?:AND|OR|NOT|IN|IS|AS|BETWEEN|I?LIKE|DISTINCT\s+FROM|CASE|WHEN|THEN|ELSE|END|TRUE|FALSE)\b"
_ENCLOSED = rf"""{_QUOTATION}|[^()\[\]'"`]"""
_MAX_DEPTH = 12
_GROUP = rf"[(\[](?>(?:{_ENCLOSED}|" * _MAX_DEPTH + "(?!)" + r")*)[)\]]" * _MAX_DEPTH
"""Nested parentheses or brackets. Possessive repetition of a group is faulty before Python 3.11.5."""
_OPERAND = rf"(?>(?:\s*(?:\.\w+|(?!{_KEYWORD})\w+|{_QUOTATION}|{_GROUP}|[-+*/%|:.]))+)"
_DISTINCT = rf"\bIS\s+(?:NOT\s+)?DISTINCT\s+FROM\b(?!\s*(?:{VALUE}|{_OPERAND})\s*{_EQUALS})"
"""An equality that follows is its right side."""
_OPERATOR = rf"\s*(?:{_EQUALS}|[<>]=?|{_DISTINCT})\s*"
_ITEM = rf"(?>{VALUE}|{NAME})"
_LIST = rf"\s*\(\s*{_ITEM}(?:\s*,\s*{_ITEM})*\s*\)"
_TEST = rf"{_OPERATOR}{VALUE}|\s*\b(?:NOT\s+)?(?:IN{_LIST}|BETWEEN\s*{_ITEM}\s*AND\s*{_ITEM})"
_ENCLOSED_VALUE = rf"(?P<start>{_START}|(?:[<>=]|\bBETWEEN)\s*)\(\s*(?P<value>{VALUE})\s*\)(?={_END}|\s*[<>])"
_SPACED_SIGN = r"(?<=[-+])\s+(?=[\d.])"
_CASE_AS_NAME = rf"CASE(?!\s+(?:END\s+)?WHEN\b)(?={_END}|\s*[<>*/%|]|\s+(?:NOT\s+)?(?:IN|BETWEEN|I?LIKE)\b)"
_KEYWORD_AS_NAME = (
    rf"(?P<start>{_START}|(?:[-+*/%|<>=]|(?<![\w.])(?:BETWEEN|I?LIKE|CASE(?!\s+WHEN\b))\b)\s*)"
    rf"(?P<name>AS|WHEN|THEN|ELSE|END|{_CASE_AS_NAME})\b"
)
"""The engine takes these words for columns where an operand must stand."""
_CASE_WORD = r"(?<![\w.])(?:CASE|WHEN|THEN|ELSE|END)\b"
_VALUE_COMPARISON = (
    rf"(?P<start>{_START})(?P<before>{VALUE}{_OPERATOR})?(?P<subject>{_OPERAND})"
    rf"(?P<after>(?(before)|(?:{_TEST}))){_END}"
)
_FRACTION = r"(?<![\w.])\d*\.\d+"
_INTEGER = r"-?\d+"
_INTEGER_EQUALITIES = (
    rf"(?<![<>]){_EQUALS}\s*{_INTEGER}{_END}",
    rf"{_START}{_INTEGER}(?=\s*{_EQUALS})",
    rf"\bIN\s*\(\s*{_INTEGER}(?:\s*,\s*{_INTEGER})*\s*\)",
)
_ELEMENT_AT = rf"\b(?:try_)?element_at\s*\(\s*(?P<subject>{_OPERAND})\s*,\s*(?P<key>{NUMBER}|{TEXT})\s*\)"
_SUBSCRIPT = r"""(?<=[\w\])"`])(?<!\bARRAY)\s*\[\s*"""
_AFTER_SIDE = r"(?:AND|OR|WHEN|THEN|ELSE|END|IS\s+(?:NOT\s+)?(?:TRUE|FALSE|DISTINCT))\b"
_SIDE = rf"""(?>(?:\.\w+|(?!{_AFTER_SIDE})\w+|{_QUOTATION}|{_GROUP}|[^\w,()\[\]'"`])*)"""
_TESTED_DISTINCT = rf"(?P<start>{_START})(?!\s|NOT\b)(?P<comparison>{_SIDE}IS\s+(?:NOT\s+)?DISTINCT\b{_SIDE})(?=IS\b)"
_REFUSED = {
    rf"{_SUBSCRIPT}0+\s*\]": "an array has no element 0: use try_element_at(ARRAY, 1) for the first one",
    rf"\bDISTINCT\s+FROM\b{_SIDE}(?:AND|OR|IS)\b": "put that comparison in parentheses: (A IS DISTINCT FROM B)",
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
    text = _with_plain_cases(_with_column_names(text, columns))
    text = _replace(_SPACED_SIGN, lambda _: "", text)
    while _contains(_ENCLOSED_VALUE, text):
        text = _replace(_ENCLOSED_VALUE, lambda found: f"{found['start']} {found['value']} ", text)
    while _contains(_ELEMENT_AT, text):
        text = _replace(_ELEMENT_AT, lambda found: f"{found['subject']}[{found['key']}]", text)
    text = _replace(_TESTED_DISTINCT, lambda found: f"{found['start']} ({found['comparison']}) ", text)
    for pattern, problem in _REFUSED.items():
        if _contains(pattern, text):
            raise ValueError(problem)

    def with_types(found: re.Match[str]) -> str:
        subject = _replace(_VALUE_COMPARISON, with_types, found["subject"])
        kind = type_of(subject)
        if kind == pa.float64() and type_of(_replace(_FRACTION, lambda _: "NULL", subject)) == pa.float32():
            subject = f"CAST({subject} AS FLOAT)"  # only a fraction has widened it, as in coalesce(share, 0.5)
            kind = pa.float32()
        comparison = typed_comparison(found["before"] or "", subject, found["after"], kind)
        return f"{found['start']} {comparison} "

    text = _replace(_VALUE_COMPARISON, with_types, text)
    return _replace("|".join(_INTEGER_EQUALITIES), lambda found: _quote(found[0]), text)


def can_skip_files(prepared: str) -> bool:
    """Return whether deltalake may compare a condition with the statistics of files."""
    return bool(_CONNECTIVES.fullmatch(_COMPARISON.sub("", prepared)))


def has_array_subscript(condition: str) -> bool:
    """Return whether a condition selects another element in Spark SQL."""
    return _contains(rf"{_SUBSCRIPT}(?![\s'])", condition)


def _with_column_names(text: str, columns: Iterable[str]) -> str:
    """Spell the columns as the table does, and quote those that would pass for keywords."""
    spellings = {name.lower(): name for name in columns}

    def quoted(found: re.Match[str]) -> str:
        name = spellings.get(found["name"].lower())
        return f'{found["start"]}"{name}"' if name else found[0]

    text = _replace(_KEYWORD_AS_NAME, quoted, text)
    return _replace(r"(?<![\w.])\w+", lambda found: spellings.get(found[0].lower(), found[0]), text)


def _with_plain_cases(text: str) -> str:
    """Put each CASE in parentheses, which makes it an operand, and give each WHEN a whole comparison."""
    levels = [[""]]  # the parts between the keywords, for the condition and for each open CASE
    position = 0
    for found in _in_code(_CASE_WORD).finditer(text):
        if found["verbatim"]:
            continue
        levels[-1][-1] += text[position : found.start()]
        position = found.end()
        word = found[0].upper()
        if word == "CASE":
            levels.append([""])
        elif word == "END" and len(levels) > 1:
            case = _plain_case(*levels.pop())
            levels[-1][-1] += case
        else:
            levels[-1] += [word, ""]
    is_balanced = len(levels) == 1 and len(levels[0]) == 1
    return levels[0][0] + text[position:] if is_balanced else text


def _plain_case(subject: str, *parts: str) -> str:
    clauses = [
        f"WHEN ({subject}) = ({text})" if word == "WHEN" and subject.strip() else f"{word} {text}"
        for word, text in zip(parts[::2], parts[1::2], strict=True)
    ]
    return f"(CASE {' '.join(clauses)} END)"


def _in_code(pattern: str) -> re.Pattern[str]:
    """Match a pattern, or else a whole quotation or comment, so that the pattern is not found within those."""
    return re.compile(f"{pattern}|(?P<verbatim>{_QUOTATION}|{_COMMENT})", _FLAGS)


def _contains(pattern: str, text: str) -> bool:
    return any(not found["verbatim"] for found in _in_code(pattern).finditer(text))


def _replace(pattern: str, replacement: Callable[[re.Match[str]], str], text: str) -> str:
    return _in_code(pattern).sub(lambda found: found["verbatim"] or replacement(found), text)


def _quote(text: str) -> str:
    return re.sub(_INTEGER, lambda number: f"'{int(number[0])}'", text)
