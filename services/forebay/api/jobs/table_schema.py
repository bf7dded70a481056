"""Parses the typed columns of an archive table, such as `order_id BIGINT, placed_at TIMESTAMP`.

The operator validates a schema with this module too, so it needs neither Spark nor Arrow.
"""

import re
import unicodedata
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import NoReturn

MESSAGE_COLUMNS = (
    "queue",
    "position",
    "address",
    "timestamp",
    "priority",
    "headers",
    "body",
    "date",
    "store",
    "incarnation",
    "body_error",
)
"""Names that are reserved for built-in columns of archive tables. A user's schema cannot reuse them."""
MAX_SCHEMA_LENGTH = 16_384
MAX_DEPTH = 16
MIN_MESSAGE_DEPTH, MAX_MESSAGE_DEPTH = 4, MAX_DEPTH // 2
"""The allowed range of `messageDepth`. Protobuf messages nested deeper than that setting are stored as JSON text."""
MAX_PRECISION = 38
MAX_PATH_STEPS = 16
EPOCH_UNITS = {"DAYS": 86_400 * 10**9, "SECONDS": 10**9, "MILLISECONDS": 10**6, "MICROSECONDS": 1000, "NANOSECONDS": 1}
"""Maps each unit in which a numeric timestamp can be given to its length in nanoseconds."""
HIGH_MISFIT_PERCENT = 10
MIN_ROWS_FOR_PERCENT = 20
TIME_TYPES = ("TIMESTAMP", "DATE")

JsonPath = tuple[str | int, ...]
"""The location of a value in a JSON document, as a sequence of field names and array indexes.

An empty path means the whole document.
"""

TOPIC, REST = "\0topic", "\0rest"
"""The first step of a path into a message's topic, and the last step of one that reads from a level to the end.

No field of a schema can have these names.
"""

_SIMPLE_TYPES = ("BOOLEAN", "TINYINT", "SMALLINT", "INT", "BIGINT", "FLOAT", "DOUBLE", "STRING", "DATE", "TIMESTAMP")
_SYNONYMS = {"INTEGER": "INT", "LONG": "BIGINT", "NUMERIC": "DECIMAL", "TEXT": "STRING", "VARCHAR": "STRING"}
_TYPES = f"{', '.join(_SIMPLE_TYPES)}, DECIMAL(12,2), ARRAY<TYPE>, MAP<STRING, TYPE> or STRUCT<name: TYPE, ...>"
_NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")
_TOKEN = re.compile(r"`[^`\x00-\x1f\ud800-\udfff]+`|\w+|\S")
_SQL_TOKEN = re.compile(r"""[rR]'[^']*'|[rR]"[^"]*"|'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|`[^`]*`|--|/\*|\w+|\S""")


@dataclass(frozen=True)
class ColumnType:
    """The SQL type of a column in an archive table. `str()` returns the type in canonical schema syntax."""

    name: str
    """The name of the type in upper case, e.g. `BIGINT` or `ARRAY`."""
    precision: int = 0
    scale: int = 0
    members: tuple[Column, ...] = ()
    """The nested types: the fields of a `STRUCT`, or one entry for the element type of an `ARRAY` or a `MAP`."""
    epoch_unit: str = ""

    @classmethod
    def collection(cls, name: str, element: ColumnType) -> ColumnType:
        """Create a collection type whose values have the type `element`. `name` is `ARRAY` or `MAP`."""
        return cls(name, members=(Column("element", element),))

    @property
    def has_floats(self) -> bool:
        """Whether the type is or contains `FLOAT` or `DOUBLE`."""
        return self.name in ("FLOAT", "DOUBLE") or any(member.type.has_floats for member in self.members)

    def __str__(self) -> str:
        if self.name == "ARRAY":
            return f"ARRAY<{self.members[0].type}>"
        if self.name == "MAP":
            return f"MAP<STRING, {self.members[0].type}>"
        if self.name == "STRUCT":
            return f"STRUCT<{', '.join(str(member).replace(' ', ': ', 1) for member in self.members)}>"
        if self.epoch_unit:
            return f"{self.name} EPOCH {self.epoch_unit}"
        return f"DECIMAL({self.precision},{self.scale})" if self.name == "DECIMAL" else self.name


@dataclass(frozen=True)
class Column:
    """A column in the schema of an archive table. `str()` returns its definition in canonical schema syntax."""

    name: str
    type: ColumnType
    path: JsonPath = ()
    """The location of the column's value in a JSON message body, or in the topic if it begins with `TOPIC`.

    By default, it is the field with the column's name. A `FROM` clause sets another location.
    """
    expression: str = ""
    """The Spark SQL expression that computes this column, or empty if the column is read from the message body."""
    hidden: bool = False
    """Whether the column serves only as an input of computed columns, and is not stored in the table."""
    other_paths: tuple[JsonPath, ...] = ()
    """The paths to try in order if a body has no value at `path`."""
    allows_nan: bool = False
    """Whether NaN and infinity in a JSON body are values of the column, instead of misfits."""

    @property
    def source(self) -> str:
        """The standard column from which this one is read: `body` or `address`. Empty if it is computed."""
        return "" if self.expression else "address" if self.path[:1] == (TOPIC,) else "body"

    @property
    def field(self) -> str:
        """The column's JSON path as text, as it is written after `FROM` in a schema, e.g. `energy.power`."""
        return " OR ".join(map(format_path, (self.path, *self.other_paths)))

    def __str__(self) -> str:
        if self.expression:
            return f"{_quote(self.name)} {self.type} AS {self.expression}"
        source = "" if (self.path, *self.other_paths) == ((self.name,),) else f" FROM {self.field}"
        return f"{_quote(self.name)} {self.type}{source}{' ALLOW NAN' * self.allows_nan}{' HIDDEN' * self.hidden}"


def format_path(path: JsonPath) -> str:
    """Return a path as it is written after `FROM`, e.g. `energy.power` or `$topic[1]`."""
    if path[:1] == (TOPIC,):
        return f"$topic[{path[1]}{':' * (REST in path)}]" if path[1:] else "$topic"
    steps = (f"[{step}]" if isinstance(step, int) else f".{_quote(step)}" for step in path)
    return f"${''.join(steps)}".removeprefix("$.")


def _quote(field: str) -> str:
    return field if _NAME.fullmatch(field) else f"`{field}`"


def column_name(field: str) -> str:
    """Return a name for a JSON field that every reader of a table accepts, such as `PM2_5` for `PM2.5`."""
    name = "".join(char if unicodedata.category(char).startswith(("L", "M", "Nd")) else "_" for char in field)
    return name if name[:1].isalpha() or name.startswith("_") else f"_{name}"


def names_in(expression: str) -> set[str]:
    """Return the words of a SQL expression that can refer to a column, in lower case."""
    return {token.strip('`"').lower() for token in _SQL_TOKEN.findall(expression)}


def parse_schema(text: str, *, max_length: int = MAX_SCHEMA_LENGTH) -> tuple[Column, ...]:
    """Parse the text of a table schema, a comma-separated list of column definitions.

    Each definition is `NAME TYPE [FROM PATH [OR PATH]...] [ALLOW NAN] [HIDDEN]` or `NAME TYPE AS SQL`. Raises
    `ValueError`, with a remedy in its message, if the schema is invalid.
    """
    if len(text) > max_length:
        raise ValueError(f"the schema has {len(text)} characters; use at most {max_length}")
    parser = _Parser(text.removeprefix("\ufeff"))
    columns = parser.columns(depth=0)
    parser.expect("", "a comma or the end; every column is nullable and has no other attributes")
    for column in columns:
        if column.name.lower() in MESSAGE_COLUMNS:
            raise ValueError(
                f"every table already has a column {column.name.lower()}; "
                f"choose another name, e.g. {replace(column, name=f'json_{column.name}')}"
            )
    used = {name for column in columns for name in names_in(column.expression)}
    if unused := [column.name for column in columns if column.hidden and column.name.lower() not in used]:
        raise ValueError(f"no computed column uses the hidden column {unused[0]}; remove it, or remove HIDDEN")
    return columns


def format_schema(columns: Sequence[Column]) -> str:
    """Return the text that `parse_schema` parses to these columns."""
    return ", ".join(map(str, columns))


def merge_schemas(stored: Sequence[Column], changes: Sequence[Column]) -> tuple[Column, ...]:
    """Return a table's columns with `changes` added, each replacing any column of the same name.

    A hidden column is dropped once no computed column refers to it.
    """
    merged = list({column.name.lower(): column for column in (*stored, *changes)}.values())
    if len(merged) == len(changes):  # a complete schema also gives the order of evaluation
        merged = list(changes)
    used = {name for column in merged for name in names_in(column.expression)}
    return tuple(column for column in merged if not column.hidden or column.name.lower() in used)


def check_event_time(columns: Sequence[Column], name: str) -> None:
    """Raise `ValueError`, with a remedy in its message, unless a table can be partitioned by the named column."""
    usable = [column.name for column in columns if column.type.name in TIME_TYPES and not column.hidden]
    if name not in usable:
        remedy = f"use {' or '.join(usable)}" if usable else "add one to the schema"
        raise ValueError(f"{name!r} is not a TIMESTAMP or DATE column of the schema; {remedy}")


def misfit_percent(rows: int, misfits: float) -> int | None:
    """Return `misfits`, the number of rows that do not fit a table's schema, as a percentage of `rows`.

    The result is None if there are too few rows.
    """
    return round(100 * misfits / rows) if rows >= MIN_ROWS_FOR_PERCENT else None


class _Parser:
    def __init__(self, text: str) -> None:
        self._text = text
        self._previous = ""
        self._seek(0)

    def columns(self, depth: int) -> tuple[Column, ...]:
        columns = [self._column(depth)]
        while self._accept(","):
            columns.append(self._column(depth))
        names = set[str]()
        for column in columns:
            if column.name.lower() in names:
                raise ValueError(f"{column.name!r} occurs twice; use each name once, in any case")
            names.add(column.name.lower())
        return tuple(columns)

    def expect(self, token: str, description: str = "") -> None:
        if not self._accept(token):
            self._fail(description or repr(token))

    def _column(self, depth: int) -> Column:
        field = self._field("a name, in backquotes if it has special characters")
        name = column_name(field)
        self._accept(":")
        kind = self._type(depth)
        if depth == 0 and self._accept("AS"):
            if re.search(r"(TIMESTAMP|DATE) EPOCH | FROM ", str(kind)):
                raise ValueError(f"{name} is computed, so EPOCH and FROM do not apply; convert it in the expression")
            return Column(name, kind, expression=self._expression(name))
        paths = [self._path() if self._accept("FROM") else (field,)]
        while depth == 0 and self._accept("OR"):
            paths.append(self._path())
        if any(TOPIC in path for path in paths) and (depth or kind.members or paths[1:]):
            raise ValueError(f"{name} reads $topic; make it a column of its own, with a simple type and without OR")
        if allows_nan := depth == 0 and kind.has_floats and self._accept("ALLOW"):
            self.expect("NAN")
        return Column(name, kind, paths[0], "", depth == 0 and self._accept("HIDDEN"), tuple(paths[1:]), allows_nan)

    def _field(self, expected: str = "the name of a JSON field, in backquotes if it has special characters") -> str:
        if not re.fullmatch(r"`.+`|\w+", self._next):
            self._fail(expected)
        return self._take().strip("`")

    def _path(self) -> JsonPath:
        steps: list[str | int] = [] if self._accept("$") or self._next == "[" else [self._field()]
        if not steps and self._accept("TOPIC"):
            return self._topic_path()
        while len(steps) <= MAX_PATH_STEPS:
            if self._accept("."):
                if self._next.isdecimal():
                    self._fail("a name that has a dot in backquotes, as in `PM2.5`, or an index as in items[0]")
                steps.append(self._field())
            elif self._accept("["):
                steps.append(self._number("position", 0, 999_999))
                self.expect("]")
            else:
                return tuple(steps)
        raise ValueError(f"a path is too long; use at most {MAX_PATH_STEPS} steps")

    def _topic_path(self) -> JsonPath:
        if not self._accept("["):
            return (TOPIC,)
        level = self._number("level", 0, 999)
        path = (TOPIC, level, REST) if self._accept(":") else (TOPIC, level)
        self.expect("]", "$topic[1] for one level, or $topic[1:] for the rest from that level on")
        return path

    def _expression(self, name: str) -> str:
        """Parse a computed column's SQL expression, which ends at the next comma outside brackets and quotes.

        Only Spark can validate SQL. This method rejects just empty expressions, unbalanced brackets or quotes, comments
        and semicolons.
        """
        start = end = self._start
        depth = 0
        for token in _SQL_TOKEN.finditer(self._text, start):
            if token[0] in ("--", "/*", ";", "'", '"', "`"):
                raise ValueError(f"the expression of {name} has a stray {token[0]}; close quotes, and omit comments")
            depth += (token[0] in "([") - (token[0] in ")]")
            if depth < 0 or (depth == 0 and token[0] == ","):
                break
            end = token.end()
        if depth:
            raise ValueError(f"the expression of {name} has unbalanced brackets; close each one")
        if start == end:
            self._fail("a Spark SQL expression")
        self._seek(end)
        return self._text[start:end]

    def _type(self, depth: int) -> ColumnType:
        name = self._next.upper()
        name = _SYNONYMS.get(name, name)
        if name not in (*_SIMPLE_TYPES, "DECIMAL", "ARRAY", "MAP", "STRUCT"):
            self._fail("a name with special characters in backquotes" if name in (".", "-") else f"a type: {_TYPES}")
        self._take()
        if name in TIME_TYPES and self._accept("EPOCH"):
            if self._next.upper() not in EPOCH_UNITS:
                self._fail(f"a unit: {', '.join(EPOCH_UNITS)}")
            return ColumnType(name, epoch_unit=self._take().upper())
        if name in _SIMPLE_TYPES:
            return ColumnType(name)
        if name == "DECIMAL":
            self.expect("(", "a precision and a scale, as in DECIMAL(12,2)")
            precision = self._number("precision", 1, MAX_PRECISION)
            scale = self._number("scale", 0, precision) if self._accept(",") else 0
            self.expect(")")
            return ColumnType(name, precision, scale)
        return self._nested_type(name, depth + 1)

    def _nested_type(self, name: str, depth: int) -> ColumnType:
        if depth > MAX_DEPTH:
            raise ValueError(f"the types are nested too deeply; use at most {MAX_DEPTH} levels")
        self.expect("<")
        if name == "MAP":
            self.expect("STRING", "STRING, the type of every key in JSON")
            self.expect(",")
        if name == "STRUCT":
            kind = ColumnType(name, members=self.columns(depth))
        else:
            kind = ColumnType.collection(name, self._type(depth))
        self.expect(">")
        return kind

    def _number(self, meaning: str, minimum: int, maximum: int) -> int:
        if not (re.fullmatch(r"[0-9]{1,6}", self._next) and minimum <= int(self._next) <= maximum):
            self._fail(f"a {meaning} from {minimum} to {maximum}")
        return int(self._take())

    def _accept(self, token: str) -> bool:
        if found := self._next.upper() == token:
            self._take()
        return found

    def _take(self) -> str:
        self._previous = self._next
        self._seek(self._start + len(self._next))
        return self._previous

    def _seek(self, offset: int) -> None:
        found = _TOKEN.search(self._text, offset)
        self._next: str = found[0] if found else ""
        self._start: int = found.start() if found else len(self._text)

    def _fail(self, expected: str) -> NoReturn:
        found = repr(self._next[:60]) if self._next else "nothing"
        place = f"after {self._previous[:60]!r}" if self._previous else "at the start"
        raise ValueError(f"found {found} {place}; write {expected}")
