"""Parses a condition in the checked language, and refuses all other SQL.

deltalake's engine accepts much more, but some of that has another meaning than in Spark SQL. When you add syntax here,
also add a generator for it to `tests/support/spark/random_conditions.py`, and a row to the manual.
"""

import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import NamedTuple

import pyarrow as pa  # type: ignore[import-untyped]

from forebay_spark.archive.conditions.syntax import (
    DATE,
    FIXED_DATE,
    FIXED_TIME,
    TEXT,
    UNSIGNED,
    quote,
    spark_text,
    tokenize,
    unquote,
)
from forebay_spark.archive.conditions.values import (
    ORDERINGS,
    Field,
    Kind,
    Value,
    depends_on_zone,
    spark_list,
    spark_number,
)
from forebay_spark.errors import ConditionError

MAX_DEPTH = 35
TOO_DEEP = f"the condition is nested too deeply: use at most {MAX_DEPTH} levels of parentheses, or fewer of AND and OR"
BY_KEYS = """\
keys = read_archive(spark, table).where(condition).select(key).dropna().distinct().collect()
delete_rows(table, f"{key} IN ({', '.join(repr(value) for (value,) in keys)})", spark=spark)"""
"""The code that an error shows for deleting by any condition of Spark SQL."""

_BODY_TEXT = 'try_cast("body" AS STRING)'
_OPERATORS = {each: each for each in ("=", "<>", *ORDERINGS)} | {"==": "=", "!=": "<>", "<=>": "IS NOT DISTINCT FROM"}
_MIRRORED = {"<": ">", "<=": ">=", ">": "<", ">=": "<="}
_NAME = re.compile(r"""[^\W\d]\w*|".+"|`.+`""", re.DOTALL)
_NUMBER = re.compile(UNSIGNED)
_TEXT = re.compile(TEXT)
_DAYS = "day|week|month|year"
_UNITS = f"second|minute|hour|{_DAYS}"
_COMPARABLE = {
    Kind.TEXT: {Kind.NULL, Kind.TEXT, Kind.NUMBER},
    Kind.NUMBER: {Kind.NULL, Kind.NUMBER},
    Kind.BOOLEAN: {Kind.NULL, Kind.BOOLEAN},
    Kind.DATE: {Kind.NULL, Kind.DATE, Kind.TIME},
    Kind.TIME: {Kind.NULL, Kind.TEXT, Kind.DATE, Kind.TIME},
}
"""The kinds of constant that each kind of field can be compared with."""
_EXAMPLES = {Kind.NUMBER: "42", Kind.BOOLEAN: "true", Kind.DATE: "'2026-03-01'", Kind.TIME: "'2026-03-01T12:00:00Z'"}


@dataclass(frozen=True)
class Comparison:
    """A comparison of a field. BETWEEN becomes two of them."""

    field: Field
    operator: str
    other: Field | Value


@dataclass(frozen=True)
class Membership:
    """A test of the form `field IN (items)`."""

    field: Field
    items: list[Field | Value]


@dataclass(frozen=True)
class ElementSearch:
    """A call of `array_contains`. `element` has the type of the array's elements."""

    array: Field
    element: Field
    value: Value


@dataclass(frozen=True)
class Negation:
    """A condition with NOT."""

    condition: Node


@dataclass(frozen=True)
class Junction:
    """Conditions that are joined by AND or by OR."""

    operator: str
    parts: list[Node]


type Node = Comparison | Membership | ElementSearch | Negation | Junction | str
"""A parsed condition. A string is a test that is already in the engine's SQL."""


class _Age(NamedTuple):
    """The operand `now() - field`."""

    now: str
    field: Field


class _Interval(NamedTuple):
    sql: str


type _Operand = Field | Value | _Age | _Interval


class Parser:
    """A recursive descent parser, with a method for each rule of the language. It raises `ConditionError`."""

    def __init__(self, text: str, schema: pa.Schema, *, as_spark: bool = False, is_logged: bool = False) -> None:
        """Prepare to parse a condition on the columns of `schema`.

        With `as_spark`, texts and functions get the meaning that they have in Spark SQL. `is_logged` allows what
        `logged_deletion` writes: fixed times, and quoted integers for numbers.
        """
        self._tokens = [token.strip() for token in tokenize(text)]
        self._position = self._depth = 0
        self._columns = {field.name.lower(): field for field in schema}  # in upper case, ß would equal ss
        self._as_spark = as_spark
        self._is_logged = is_logged
        self.names: set[str] = set()
        """The columns and nested fields that the condition reads, in lowercase."""
        self.values: set[str] = set()
        """The texts and integers that the condition searches for, without `%` at either end."""
        self.reads_body = False
        self.has_double_quotes = False
        """Whether a column's name is in double quotes, which make it a text in Spark SQL."""
        self.uses_time_zone = False
        """Whether Spark SQL would read a date or a time of the condition in its session's time zone."""

    def parse(self) -> Node:
        """Return the whole condition."""
        condition = self._disjunction()
        self._expect("")
        return condition

    def _disjunction(self) -> Node:
        return self._junction("OR", lambda: self._junction("AND", self._negation))

    def _junction(self, operator: str, parse_part: Callable[[], Node]) -> Node:
        parts: list[Node] = []
        while not parts or self._accept(operator):
            part = parse_part()
            parts += part.parts if isinstance(part, Junction) and part.operator == operator else [part]
        return Junction(operator, parts) if len(parts) > 1 else parts[0]

    def _negation(self) -> Node:
        is_negated = False
        while self._accept("NOT"):
            is_negated = not is_negated
        condition = self._test()
        return Negation(condition) if is_negated else condition

    def _test(self) -> Node:
        if self._peek() == "(" and not self._is_enclosed_age():
            with self._parentheses():
                return self._disjunction()
        if self._peek(1) == "(" and self._peek() in ("CONTAINS", "ARRAY_CONTAINS"):
            function = self._take().upper()
            with self._parentheses():
                field = self._field()
                self._expect(",")
                if function == "CONTAINS":
                    return f"contains({self._as_text(field)}, {self._text()})"
                return self._element_search(field)
        subject = self._operand()
        if self._peek() in _OPERATORS:
            return self._comparison(subject, _OPERATORS[self._take()], self._operand())
        if self._accept("IS"):
            is_negated = self._accept("NOT")
            condition = self._identity(subject)
        elif self._peek() in ("NOT", "IN", "BETWEEN", "LIKE", "ILIKE"):
            is_negated = self._accept("NOT")
            condition = self._search(subject)
        elif isinstance(subject, Field | Value) and subject.kind is Kind.BOOLEAN:
            return subject.sql
        else:
            raise self._unchecked()
        return Negation(condition) if is_negated else condition

    def _identity(self, subject: _Operand) -> Node:
        if isinstance(subject, Field) and self._accept("NULL"):
            return self._null_test(subject)
        self._expect("DISTINCT")
        self._expect("FROM")
        return Negation(self._comparison(subject, "IS NOT DISTINCT FROM", self._operand()))

    def _null_test(self, field: Field) -> str:
        # In Spark, a body that is not UTF-8 is a text too.
        return '("body" IS NULL)' if self._as_spark and _BODY_TEXT in field.sql else f"({field.sql} IS NULL)"

    def _search(self, subject: _Operand) -> Node:
        if self._accept("BETWEEN"):
            lower = self._comparison(subject, ">=", self._operand())
            self._expect("AND")
            return Junction("AND", [lower, self._comparison(subject, "<=", self._operand())])
        if not isinstance(subject, Field):
            raise self._unchecked()
        if self._accept("LIKE"):
            return f"({self._as_text(subject)} LIKE {self._text()})"
        if self._accept("ILIKE"):
            text, pattern = self._as_text(subject), self._text()
            return f"(lower({text}) LIKE lower({pattern}))" if self._as_spark else f"({text} ILIKE {pattern})"
        self._expect("IN")
        items: list[Field | Value] = []
        with self._parentheses():
            while not items or self._accept(","):
                items.append(self._comparable(subject, self._operand()))
        return Membership(*spark_list(subject, items)) if self._as_spark else Membership(subject, items)

    def _element_search(self, array: Field) -> Node:
        element = self._element(array, "1")
        value = self._comparable(element, self._operand())
        if not isinstance(value, Value) or (element.kind, value.kind) == (Kind.DATE, Kind.TIME):
            raise self._unchecked()
        return ElementSearch(array, element, value)

    def _comparison(self, left: _Operand, operator: str, right: _Operand) -> Node:
        if isinstance(left, Value | _Interval):
            left, right = right, left
            operator = _MIRRORED.get(operator, operator)
        if isinstance(left, _Age) and isinstance(right, _Interval):  # as two times, so that it follows the calendar
            right = Value(f"{left.now} - {right.sql}", Kind.TIME)
            left = left.field
            operator = _MIRRORED.get(operator, operator)
        if not isinstance(left, Field):
            raise self._unchecked()
        other = self._comparable(left, right)
        if other.kind is Kind.NULL and "DISTINCT" in operator:
            return self._null_test(left)
        return Comparison(left, operator, other)

    def _comparable(self, field: Field, other: _Operand) -> Field | Value:
        if isinstance(other, Field):
            if field.kind is other.kind is Kind.TEXT or (field.type == other.type and field.kind in _COMPARABLE):
                return other
        elif isinstance(other, Value):
            self.uses_time_zone |= depends_on_zone(field, other)
            if other.kind in _COMPARABLE.get(field.kind, ()):
                return other
            if field.kind is Kind.DATE and re.fullmatch(f"'{DATE}'", other.sql):
                return other
            if self._is_logged and field.kind is Kind.NUMBER and re.fullmatch(r"'-?\d+'", other.sql):
                return Value(unquote(other.sql), Kind.NUMBER)
        example = f" with a value such as {_EXAMPLES[field.kind]}, or" if field.kind in _EXAMPLES else ""
        raise self._unchecked(f"compare {self._masked(field.sql)} only{example} with one of its own type", offset=-1)

    def _operand(self) -> _Operand:
        token, ahead = self._token(), self._peek()
        if _NUMBER.fullmatch(token) or (token in ("-", "+") and _NUMBER.fullmatch(self._token(1))):
            number = self._take() + (self._take() if token in ("-", "+") else "")
            self.values.update(filter(str.isdecimal, [number.lstrip("-+")]))
            return Value(number, Kind.NUMBER)
        if _TEXT.fullmatch(token):
            return Value(self._text(), Kind.TEXT)
        if ahead in ("NULL", "TRUE", "FALSE"):
            return Value(self._take(), Kind.NULL if ahead == "NULL" else Kind.BOOLEAN)
        if ahead == "DATE" and re.fullmatch(f"'{DATE}'", self._token(1)):
            self._take()
            return Value(self._text(), Kind.DATE)
        if ahead == "TIMESTAMP" and _TEXT.fullmatch(self._token(1)):
            self._take()
            return Value(self._text(), Kind.TIME)
        if self._is_interval():
            return _Interval(self._interval(_UNITS))
        if self._is_enclosed_age():
            with self._parentheses():
                return self._operand()
        if clock := self._clock():
            return self._relative_to(clock)
        if re.fullmatch(DATE, token):
            raise ConditionError(f"{token} would be a subtraction: write a date as '{token}'")
        return self._field()

    def _clock(self) -> Value | None:
        token, ahead = self._token(), self._peek()
        if self._is_logged and re.fullmatch(f"{FIXED_TIME}|{FIXED_DATE}", token):
            return Value(self._take(), Kind.DATE if token.startswith("CAST") else Kind.TIME)
        if ahead not in ("CURRENT_DATE", "CURRENT_TIMESTAMP") and (ahead, self._peek(1)) != ("NOW", "("):
            return None
        self._take()
        if self._accept("("):
            self._expect(")")
        return Value("current_date()", Kind.DATE) if ahead == "CURRENT_DATE" else Value("now()", Kind.TIME)

    def _relative_to(self, clock: Value) -> Value | _Age:
        if self._peek() not in ("-", "+"):
            return clock
        sign = self._take()
        if self._is_interval():
            return Value(
                f"{clock.sql} {sign} {self._interval(_DAYS if clock.kind is Kind.DATE else _UNITS)}", clock.kind
            )
        if (clock.kind, sign) == (Kind.TIME, "-") and (field := self._field()).kind in (Kind.DATE, Kind.TIME):
            return _Age(clock.sql, field)
        raise self._unchecked()

    def _is_enclosed_age(self) -> bool:
        """Return whether the next tokens are `(now() - FIELD)`, rather than a condition in parentheses."""
        start = self._position
        try:
            clock = self._accept("(") and self._clock()
            return bool(clock and isinstance(self._relative_to(clock), _Age) and self._peek() == ")")
        finally:
            self._position = start

    def _is_interval(self) -> bool:
        return self._peek() == "INTERVAL" and bool(re.match(r"['\d]", self._token(1)))

    def _interval(self, units: str) -> str:
        self._take()
        length = self._take().strip("'")
        if length.isdecimal():
            length += f" {self._take()}"
        if not (found := re.fullmatch(rf"([0-9]+ (?:{units}))s?", length, re.IGNORECASE)):
            raise self._unchecked(f"write a whole number and one of the units {units.replace('|', ', ')}", offset=-1)
        return f"INTERVAL '{found[1].lower()}s'"

    def _field(self) -> Field:
        if self._peek(1) != "(":
            return self._members(self._column())
        function = self._peek()
        if function not in ("LOWER", "UPPER", "TRIM", "TRY_CAST", "TRY_ELEMENT_AT"):
            raise self._unchecked()
        self._take()
        with self._parentheses():
            if function == "TRY_CAST":
                return self._cast(self._field())
            if function != "TRY_ELEMENT_AT":
                text = self._text() if _TEXT.fullmatch(self._token()) else self._as_text(self._field())
                return Field.of(f"{function.lower()}({text})", pa.string())
            array = self._field()
            self._expect(",")
            if not re.fullmatch("[1-9][0-9]{0,8}", self._token()):
                raise self._unchecked("use try_element_at(ARRAY, 1) for the first element")
            element = self._element(array, self._take())
        return self._members(element)

    def _cast(self, field: Field) -> Field:
        self._expect("AS")
        if field.sql == '"body"' and self._accept("STRING"):
            self.reads_body = True
            return Field.of(_BODY_TEXT, pa.string())
        if field.kind not in (Kind.TEXT, Kind.NUMBER) or not self._accept("DOUBLE"):
            raise self._unchecked()
        if self._as_spark and field.kind is Kind.TEXT:
            return Field.of(spark_number(field.sql, "DOUBLE"), pa.float64())
        return Field.of(f"try_cast({field.sql} AS DOUBLE)", pa.float64())

    def _column(self) -> Field:
        token = self._token()
        column = self._columns.get((name := self._name()).lower())
        if column is None:
            raise self._unchecked(f"the table has no column {name}, and a text needs single quotes", offset=-1)
        self.has_double_quotes |= token.startswith('"')
        return Field.of(quote(column.name, '"'), column.type, is_column=True)

    def _members(self, field: Field) -> Field:
        while self._peek() in (".", "["):
            if self._take() == ".":
                name = self._name()
            elif _TEXT.fullmatch(self._token()):
                self.names.add((name := self._literal()).lower())
                self._expect("]")
            else:
                raise self._unchecked("use try_element_at(ARRAY, 1) for the first element")
            if pa.types.is_map(field.type):
                kind = field.type.item_type
            elif pa.types.is_struct(field.type) and name in field.type.names:
                kind = field.type.field(name).type
            else:
                raise self._unchecked(f"{self._masked(field.sql)} has no field {name} in this letter case", offset=-1)
            field = Field.of(f"{field.sql}[{quote(name)}]", kind)
        return field

    def _element(self, array: Field, number: str) -> Field:
        if not (pa.types.is_list(array.type) or pa.types.is_large_list(array.type)):
            raise self._unchecked(f"{self._masked(array.sql)} is not an array")
        return Field.of(f"({array.sql})[{number}]", array.type.value_type)

    def _as_text(self, field: Field) -> str:
        if field.kind is not Kind.TEXT:
            hint = ", so write try_cast(body AS STRING)" if field.sql == '"body"' else ""
            raise self._unchecked(f"{self._masked(field.sql)} is not a text{hint}")
        return field.sql

    def _name(self) -> str:
        if not _NAME.fullmatch(self._token()):
            raise self._unchecked()
        token = self._take()
        name = unquote(token) if token[0] in '"`' else token
        self.names.add(name.lower())
        return name

    def _text(self) -> str:
        text = self._literal()
        self.values.update(filter(None, [text.strip("%")]))
        return quote(text)

    def _literal(self) -> str:
        if not _TEXT.fullmatch(self._token()):
            raise self._unchecked()
        if "'" in re.findall(r"\\(.)", self._token(), re.DOTALL):  # Spark would end the literal elsewhere
            raise self._unchecked("a backslash cannot stand before a quote, so write a quote as two quotes")
        text = unquote(self._take())
        return spark_text(text) if self._as_spark else text

    @contextmanager
    def _parentheses(self) -> Iterator[None]:
        self._expect("(")
        self._depth += 1
        if self._depth > MAX_DEPTH:
            raise ConditionError(TOO_DEEP)
        yield
        self._depth -= 1
        self._expect(")")

    def _token(self, offset: int = 0) -> str:
        position = self._position + offset
        return self._tokens[position] if position < len(self._tokens) else ""

    def _peek(self, offset: int = 0) -> str:
        return self._token(offset).upper()

    def _take(self) -> str:
        token = self._token()
        self._position += 1
        return token

    def _accept(self, expected: str) -> bool:
        is_next = self._peek() == expected
        self._position += is_next
        return is_next

    def _expect(self, expected: str) -> None:
        if not self._accept(expected):
            raise self._unchecked()

    def _unchecked(self, hint: str = "", offset: int = 0) -> ConditionError:
        position = self._position + offset
        place = self._masked(" ".join(self._tokens[max(position - 2, 0) : position + 2]))
        return ConditionError(
            f"the condition is not in the checked language of delete_rows near `{place}`{hint and ': '}{hint}. "
            "Correct it, or select the keys of the rows in Spark, and delete by them. Here, key is the name of a "
            f"column that identifies the rows, such as 'order_id':\n{BY_KEYS}"
        )

    @staticmethod
    def _masked(sql: str) -> str:
        """Hide the string literals, which may be personal data."""
        return _TEXT.sub("'...'", sql)
