"""Random rows, and random conditions in the checked language of `delete_rows`, with their meaning in plain Python.

The meaning follows the manual and shares no code with the product. None is SQL's null.
"""

import operator
import re
from calendar import monthrange
from collections.abc import Callable
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from functools import partial
from random import Random
from typing import NamedTuple

FIRST_COLUMNS = (
    "n INT, wide BIGINT, price DECIMAL(12,2), share FLOAT, weight DOUBLE, name STRING, code STRING, paid BOOLEAN, "
    "day DATE, placed TIMESTAMP, customer STRUCT<id: INT>, tags ARRAY<STRING>, lines ARRAY<STRUCT<sku: INT>>"
)
ADDED_COLUMNS = "added INT, note STRING"

INTEGERS = [-3, 0, 1, 2, 10, 42]
WIDE = [-1, 42, 2**53, 2**53 + 1, 2**63 - 1]
FRACTIONS = [Decimal(each) for each in ("-1.5", "-0.0", "0", "0.1", "0.3", "2", "10.25")]
NAMES = [
    "",
    "ann",
    "Ann",
    " Ann ",
    "\tann",
    "É",
    "joann",
    "a_n",
    "a%",
    "it's",
    "a\\n",
    "é",
    "x" * 70 + "a",
    "x" * 70 + "b",
]
CODES = ["42", "042", "5", "10", "-3", "1.5", "x", "10-b", "2019-05-01"]
PATTERNS = ["%", "", "ann", "%ann", "AN_", "é", "a%", "%n%", "a_n", r"a\_n", r"a\%", r"a\\n", "_", "%'%", "x%b", "4_"]
QUEUES = ["orders", "returns"]
INTERVALS = [
    (90, "second"),
    (1440, "minute"),
    (48, "hour"),
    (1, "day"),
    (30, "day"),
    (2, "week"),
    (2, "month"),
    (1, "year"),
]
OPERATORS = {
    "=": operator.eq,
    "<>": operator.ne,
    "!=": operator.ne,
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
}
OR, AND, NOT, TEST = range(4)
"""How tightly a condition binds."""


class Sql(NamedTuple):
    text: str
    meaning: Callable[[dict], object]
    binding: int = TEST


class Field(NamedTuple):
    sql: Sql
    type: str
    values: list


def quoted(text):
    return "'" + text.replace("'", "''") + "'"


def constant(text, value):
    return Sql(text, lambda _: value)


def column(name):
    return Sql(name, lambda row: row.get(name))


def any_of(truths):
    truths = list(truths)
    return True if True in truths else None if None in truths else False


def negation(truth):
    return None if truth is None else not truth


def all_of(truths):
    return negation(any_of(map(negation, truths)))


def as_number(text):
    return Decimal(text) if text and re.fullmatch(r"-?[\d.]+", text) else None


def compare(left, sign, right):
    if left is None or right is None:
        return None
    pair = [datetime.combine(each, time(), UTC) if type(each) is date else each for each in (left, right)]
    if isinstance(left, str) != isinstance(right, str):
        text, number = pair if isinstance(left, str) else reversed(pair)
        if sign in ("=", "<>", "!="):
            pair = map(str, pair)
        elif as_number(text) is not None:
            pair = map(Decimal, pair)
        elif number > 0 and len(re.match(r"\d*", text)[0]) == len(str(number)):
            pair = map(str, pair)
        else:
            return None
    return OPERATORS[sign](*pair)


def is_among(subject, items, row):
    return any_of(compare(subject.meaning(row), "=", each.meaning(row)) for each in items)


def like(pattern, text):
    parts = ({"%": ".*", "_": "."}.get(each, re.escape(each[-1])) for each in re.findall(r"\\.|.", pattern))
    return bool(re.fullmatch("".join(parts), text))


def shifted(moment, count, unit):
    if unit not in ("month", "year"):
        return moment + timedelta(**{f"{unit}s": count})
    year, month = divmod(moment.year * 12 + moment.month - 1 + count * (12 if unit == "year" else 1), 12)
    return moment.replace(year, month + 1, min(moment.day, monthrange(year, month + 1)[1]))


def element(array, number):
    return array[number - 1] if array and len(array) >= number else None


def body_text(row):
    try:
        return None if row["body"] is None else row["body"].decode()
    except UnicodeDecodeError:
        return None


def with_null(subject, test):
    return lambda row: None if (value := subject.meaning(row)) is None else test(value)


class Generator:
    """No time of a row is within a day of a bound that depends on the clock, so a slow run has the same results."""

    def __init__(self, seed):
        self._random = Random(seed)
        self._pick = self._random.choice
        self._now = datetime.now(UTC)
        noon = self._now.replace(hour=12, minute=0, second=0, microsecond=0)
        times = [noon - timedelta(days) for days in (-20, 5, 20, 45, 400)]
        self._times = [*times, times[1] + timedelta(microseconds=1), datetime(9999, 12, 31, tzinfo=UTC)]
        self._days = [each.date() for each in self._times]
        self._columns = [
            *(Field(column(name), "int", INTEGERS) for name in ("n", "added")),
            Field(column("wide"), "bigint", WIDE),
            Field(column("price"), "decimal", FRACTIONS),
            Field(column("share"), "float", FRACTIONS),
            Field(column("weight"), "double", FRACTIONS),
            *(Field(column(name), "text", NAMES) for name in ("name", "note")),
            Field(column("code"), "text", CODES),
            Field(column("paid"), "boolean", [True, False]),
            Field(column("day"), "date", self._days),
            Field(column("placed"), "time", self._times),
        ]
        self._plain = [
            *self._columns,
            Field(column("queue"), "text", QUEUES),
            Field(column("date"), "date", self._days),
        ]
        first_sku = Sql("try_element_at(lines, 1)['sku']", lambda row: (element(row["lines"], 1) or {}).get("sku"))
        self._fields = [
            *self._plain,
            Field(Sql("NAME", column("name").meaning), "text", NAMES),
            Field(Sql('"n"', column("n").meaning), "int", INTEGERS),
            Field(Sql("headers['id']", lambda row: dict(row["headers"]).get("id")), "text", CODES),
            Field(Sql("customer.id", lambda row: (row["customer"] or {}).get("id")), "int", INTEGERS),
            Field(Sql("try_element_at(tags, 2)", lambda row: element(row["tags"], 2)), "text", NAMES),
            Field(Sql("lower(name)", with_null(column("name"), str.lower)), "text", NAMES),
            Field(Sql("UPPER(note)", with_null(column("note"), str.upper)), "text", [each.upper() for each in NAMES]),
            Field(Sql("trim(name)", with_null(column("name"), lambda text: text.strip(" "))), "text", NAMES),
            Field(constant("lower(trim(' Ann'))", "ann"), "text", NAMES),
            Field(first_sku, "int", INTEGERS),
            Field(Sql("try_cast(body AS STRING)", body_text), "text", NAMES),
            Field(Sql("try_cast(code AS DOUBLE)", lambda row: as_number(row["code"])), "double", FRACTIONS),
        ]

    def file(self, positions):
        """Return the rows of one partition. Each column has few values, so that statistics rule the file out."""
        shared = {"queue": self._pick(QUEUES), "date": self._pick(self._days[:5]), "timestamp": self._now}
        choices = {each.sql.text: self._random.choices([None, *each.values], k=2) for each in self._columns}
        return [
            {"position": each, **shared, **self._nested(), **{name: self._pick(few) for name, few in choices.items()}}
            for each in positions
        ]

    def condition(self):
        """Return a condition on a few fields, because engines combine the tests of one field."""
        is_plain = self._random.random() < 0.4  # only such conditions skip files
        fields = self._random.sample(self._plain if is_plain else self._fields, self._pick([1, 2, 3]))
        forms = [self._comparison, self._membership, self._range, self._equalities]
        if not is_plain:
            forms += [
                self._reversed,
                self._two_fields,
                self._null_test,
                self._distinction,
                self._special,
                self._special,
            ]
        return self._tree(lambda: self._pick(forms)(self._pick(fields)), self._pick([0, 1, 2, 2, 3]))

    def _nested(self):
        return {
            "headers": self._pick([[], [("id", self._pick(CODES))], [("a", "42"), ("id", self._pick(CODES))]]),
            "body": self._pick([None, b"\xffann", *(each.encode() for each in NAMES)]),
            "customer": self._pick([None, *({"id": each} for each in (None, *INTEGERS))]),
            "tags": self._pick([None, *(self._random.choices([None, *NAMES], k=count) for count in range(4))]),
            "lines": self._pick([None, [], [None], *([{"sku": each}, {"sku": 1}] for each in INTEGERS)]),
        }

    def _tree(self, leaf, depth):
        binding = self._pick([OR, OR, AND, AND, NOT, TEST]) if depth else TEST
        if binding == TEST:
            return leaf()
        parts = [self._tree(leaf, depth - 1) for _ in range(1 if binding == NOT else 2)]
        texts = [f"({each.text})" if each.binding < binding else each.text for each in parts]
        if binding == NOT:
            return Sql(f"NOT {texts[0]}", lambda row: negation(parts[0].meaning(row)), NOT)
        word, combine = (" OR ", any_of) if binding == OR else (" and ", all_of)
        return Sql(word.join(texts), lambda row: combine(each.meaning(row) for each in parts), binding)

    def _value(self, field):
        value = self._pick(field.values)
        chance = self._random.random()
        if chance < 0.04:
            return constant("NULL", None)
        if field.type in ("date", "time"):
            return self._time(value) if chance < 0.5 else constant(quoted(value.isoformat()), value)
        if field.values is CODES and chance < 0.6:
            value = self._pick([*INTEGERS, 2020])
        elif field.type not in ("text", "boolean") and chance < 0.25:
            value = self._pick([*FRACTIONS, Decimal("0.105"), 3_000_000_000])
        return constant(quoted(value) if isinstance(value, str) else str(value), value)

    def _time(self, value):
        day = self._pick(self._days)
        text, count, unit = self._interval()
        sign, count = self._pick([("-", -count), ("+", count)])
        choices = [
            constant(f"DATE '{day}'", day),
            constant(f"'{day}'", day),
            constant(f"TIMESTAMP '{value}'", value),
            constant(f"TIMESTAMP '{day}T13:00:00+01:00'", datetime.combine(day, time(12), UTC)),
            constant("current_timestamp", self._now),
            constant(f"now() {sign} {text}", shifted(self._now, count, unit)),
        ]
        if unit not in ("second", "minute", "hour"):
            choices.append(constant(f"current_date {sign} {text}", shifted(self._now.date(), count, unit)))
        return self._pick(choices)

    def _interval(self):
        count, unit = self._pick(INTERVALS)
        return "INTERVAL " + self._pick([f"'{count} {unit}s'", f"'{count}' {unit}", f"{count} {unit}s"]), count, unit

    def _compared(self, left, right):
        sign = self._pick([*OPERATORS, "=", "="])
        return Sql(f"{left.text} {sign} {right.text}", lambda row: compare(left.meaning(row), sign, right.meaning(row)))

    def _maybe_negated(self, before, after, meaning):
        negated = Sql(f"{before} NOT {after}", lambda row: negation(meaning(row)))
        return self._pick([Sql(f"{before} {after}", meaning), negated])

    def _comparison(self, field):
        return self._compared(field.sql, self._value(field))

    def _reversed(self, field):
        return self._compared(self._value(field), field.sql)

    def _two_fields(self, field):
        return self._compared(field.sql, self._pick([each.sql for each in self._fields if each.type == field.type]))

    def _membership(self, field):
        items = [self._value(field) for _ in range(self._pick([1, 2, 4, 5]))]
        return self._maybe_negated(
            field.sql.text,
            f"IN ({', '.join(each.text for each in items)})",
            partial(is_among, field.sql, items),
        )

    def _equalities(self, field):
        """Return an IN list that is written with OR."""
        items = [self._value(field) for _ in range(self._pick([2, 5]))]
        text = " OR ".join(f"{field.sql.text} = {each.text}" for each in items)
        return Sql(text, partial(is_among, field.sql, items), OR)

    def _range(self, field):
        bounds = {">=": self._value(field), "<=": self._value(field)}
        return self._maybe_negated(
            field.sql.text,
            "BETWEEN " + " AND ".join(each.text for each in bounds.values()),
            lambda row: all_of(
                compare(field.sql.meaning(row), sign, each.meaning(row)) for sign, each in bounds.items()
            ),
        )

    def _null_test(self, field):
        return self._maybe_negated(f"{field.sql.text} IS", "NULL", lambda row: field.sql.meaning(row) is None)

    def _distinction(self, field):
        def differs(row):
            left, right = field.sql.meaning(row), value.meaning(row)
            return left is not right if None in (left, right) else compare(left, "<>", right)

        value = self._value(field)
        return self._maybe_negated(f"{field.sql.text} IS", f"DISTINCT FROM {value.text}", differs)

    def _special(self, field):
        """Return a test that only some types have."""
        if field.type == "boolean":
            return field.sql
        if field.type in ("date", "time"):
            return self._age(field.sql)
        name = self._pick(NAMES)
        if field.type != "text":
            return Sql(f"array_contains(tags, {quoted(name)})", with_null(column("tags"), lambda tags: name in tags))
        if self._random.random() < 0.3:
            return Sql(f"contains({field.sql.text}, {quoted(name)})", with_null(field.sql, lambda text: name in text))
        pattern = self._pick(PATTERNS)
        if self._random.random() < 0.5:
            matches = with_null(field.sql, lambda text: like(pattern.lower(), text.lower()))
            return self._maybe_negated(field.sql.text, f"ILIKE {quoted(pattern)}", matches)
        return self._maybe_negated(
            field.sql.text, f"LIKE {quoted(pattern)}", with_null(field.sql, partial(like, pattern))
        )

    def _age(self, subject):
        def age(value):
            return self._now - (datetime.combine(value, time(), UTC) if type(value) is date else value)

        text, count, unit = self._interval()
        bound = constant(text, self._now - shifted(self._now, -count, unit))
        return self._compared(*self._random.sample([Sql(f"now() - {subject.text}", with_null(subject, age)), bound], 2))
