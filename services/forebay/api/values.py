"""Types of single values: each knows its bounds and unit, reads strictly, and describes itself as a schema.

They annotate fields: `window: Annotated[int, Whole(1, 10_000, "commands")] = 100`. The error about a value that does
not fit says what to give instead.
"""

import json
import math
import re
from collections.abc import Callable
from dataclasses import dataclass
from datetime import timedelta
from typing import Annotated, Any, ClassVar, TypeVar

from pydantic import GetCoreSchemaHandler, Strict
from pydantic_core import CoreSchema, PydanticCustomError, core_schema

from forebay.api.quantities import (
    format_duration,
    format_size,
    parse_duration,
    parse_size,
)

Flag = Annotated[bool, Strict()]
"""true or false, and nothing that only looks like it."""

Comparable = TypeVar("Comparable", int, float, timedelta)
SHOWN = 60
LONGEST_NUMBER = 40
"""Characters of a duration or a size, which never need so many."""
MAX_MAP_ENTRIES = 64
_LABEL_NAME = "[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?"
LABEL_KEY = f"^([a-z0-9]([-a-z0-9.]{{0,251}}[a-z0-9])?/)?{_LABEL_NAME}$"
LABEL_VALUE = f"^({_LABEL_NAME})?$"
LABEL_FORM = "up to 63 letters, digits, '-', '_' and '.', starting and ending with a letter or digit"


def fault(problem: str) -> PydanticCustomError:
    """The error that a validator raises; `problem` tells what is wrong and what to give instead."""
    return PydanticCustomError("value", "{problem}", {"problem": problem})


def show(value: object) -> str:
    """A value as it is quoted in a message, cut where it is long."""
    if value is None or isinstance(value, bool):
        return json.dumps(value)
    text = repr(value) if isinstance(value, str) else str(value)
    return text if len(text) <= SHOWN else f"{text[:SHOWN]}…"


class Value:
    """Base of the types: a validator, a serialiser, a schema, and what a reference page says."""

    kind: ClassVar[str]
    """What it is, in a word or two."""

    @property
    def bounds(self) -> str:
        """What is allowed, in words."""
        raise NotImplementedError

    def read(self, value: object) -> Any:
        """The checked value. Raises the error that `fault` makes."""
        raise NotImplementedError

    def write(self, value: Any) -> Any:
        """The value as JSON has it."""
        return value

    def schema(self) -> dict[str, Any]:
        """What a structural schema of Kubernetes can say of it; bounds of text are beyond that."""
        raise NotImplementedError

    def __get_pydantic_core_schema__(self, source: Any, handler: GetCoreSchemaHandler) -> CoreSchema:
        return core_schema.no_info_plain_validator_function(
            self.read, serialization=core_schema.plain_serializer_function_ser_schema(self.write)
        )


def within(value: Comparable, low: Comparable, high: Comparable, text: Callable[[Comparable], str]) -> Comparable:
    """The value, if it lies within the bounds, both included."""
    if low <= value <= high:
        return value
    problem = "too small" if value < low else "too large"
    raise fault(f"{text(value)} is {problem}; expected {text(low)} to {text(high)}")


@dataclass(frozen=True)
class Whole(Value):
    """A whole number."""

    kind = "integer"
    minimum: int
    maximum: int
    unit: str

    @property
    def bounds(self) -> str:
        """What is allowed, in words."""
        return f"{self.minimum:,} to {self.maximum:,}"

    def read(self, value: object) -> int:
        """The checked number."""
        if isinstance(value, bool) or not isinstance(value, int):
            raise fault(f"{show(value)} is not an integer; expected {self.minimum} to {self.maximum}")
        return within(value, self.minimum, self.maximum, str)

    def schema(self) -> dict[str, Any]:
        """An integer with bounds."""
        return {"type": "integer", "minimum": self.minimum, "maximum": self.maximum}


@dataclass(frozen=True)
class Number(Value):
    """A number that need not be whole."""

    kind = "number"
    minimum: float
    maximum: float
    unit: str

    @property
    def bounds(self) -> str:
        """What is allowed, in words."""
        return f"{self.minimum:g} to {self.maximum:g}"

    def read(self, value: object) -> float:
        """The checked number."""
        if isinstance(value, bool) or not isinstance(value, int | float) or not math.isfinite(value):
            raise fault(f"{show(value)} is not a number; expected {self.bounds}")
        return within(float(value), self.minimum, self.maximum, "{:g}".format)

    def schema(self) -> dict[str, Any]:
        """A number."""
        return {"type": "number"}


@dataclass(frozen=True)
class Span(Value):
    """A duration, in Python a `timedelta`. Bounds are written as values are: `Span("1s", "1h")`."""

    kind = "duration"
    minimum: str
    maximum: str

    @property
    def bounds(self) -> str:
        """What is allowed, in words."""
        return f"{self.minimum} to {self.maximum}"

    def read(self, value: object) -> timedelta:
        """The checked duration, from text or a `timedelta`."""
        if isinstance(value, str):
            value = parsed(parse_duration, value)
        if not isinstance(value, timedelta):
            raise fault(f"{show(value)} is not a duration; expected {self.bounds}, as a string with a unit")
        return within(value, parse_duration(self.minimum), parse_duration(self.maximum), format_duration)

    def write(self, value: timedelta) -> str:
        """The shortest text."""
        return format_duration(value)

    def schema(self) -> dict[str, Any]:
        """Text with a limit."""
        return {"type": "string", "minLength": 2, "maxLength": LONGEST_NUMBER}


@dataclass(frozen=True)
class Size(Value):
    """A size, in Python octets as an `int`. Bounds are written as values are: `Size("1KB", "1GB")`."""

    kind = "size"
    minimum: str
    maximum: str

    @property
    def bounds(self) -> str:
        """What is allowed, in words."""
        return f"{self.minimum} to {self.maximum}"

    def read(self, value: object) -> int:
        """The checked size, from text or a whole number of octets."""
        if isinstance(value, str):
            value = parsed(parse_size, value)
        if isinstance(value, bool) or not isinstance(value, int):
            raise fault(f"{show(value)} is not a size; expected {self.bounds}")
        return within(value, parse_size(self.minimum), parse_size(self.maximum), format_size)

    def write(self, value: int) -> str:
        """The shortest text."""
        return format_size(value)

    def schema(self) -> dict[str, Any]:
        """Octets or text."""
        return {
            "anyOf": [{"type": "integer"}, {"type": "string"}],
            "x-kubernetes-int-or-string": True,
            "maxLength": LONGEST_NUMBER,
        }


@dataclass(frozen=True)
class Text(Value):
    """Text of a given form; `form` says it in words, as a remedy."""

    kind = "string"
    pattern: str
    form: str
    longest: int = 253
    secret: bool = False
    """True when a wrong value must not be quoted."""

    @property
    def bounds(self) -> str:
        """What is allowed, in words."""
        return self.form

    def read(self, value: object) -> str:
        """The checked text."""
        shown = "the value" if self.secret else show(value)
        if not isinstance(value, str):
            raise fault(f"{shown} is not a string (quote it if necessary); expected {self.form}")
        if len(value) > self.longest:
            raise fault(f"is too long ({len(value)} characters); use at most {self.longest}")
        if not re.fullmatch(self.pattern, value):
            raise fault(f"{shown} is invalid; expected {self.form}")
        return value

    def schema(self) -> dict[str, Any]:
        """Text with a limit."""
        return {"type": "string", "maxLength": self.longest}


@dataclass(frozen=True)
class ParsedText(Text):
    """Text that something else has to be able to read, too, as an address that has the form of one."""

    parse: Callable[[str], object] = str
    """Raises `ValueError` for what is none."""

    def read(self, value: object) -> str:
        """The checked text."""
        text = super().read(value)
        try:
            self.parse(text)
        except ValueError:
            raise fault(f"{show(text)} is invalid; expected {self.form}") from None
        return text


@dataclass(frozen=True)
class Texts(Value):
    """Texts by keys that begin alike."""

    kind = "map of strings"
    prefix: str
    """What each key begins with."""
    denied: tuple[str, ...]
    """Keys that may not be given."""
    most: int
    """How many there may be."""
    longest: int
    """Characters of a text."""

    @property
    def bounds(self) -> str:
        """What is allowed, in words."""
        return f"keys that start with {self.prefix}, except {', '.join(self.denied)}"

    @property
    def form(self) -> str:
        """What to give, as a remedy."""
        return f"keys that start with {self.prefix} and are not reserved for the operator"

    def read(self, value: object) -> dict[str, str]:
        """The checked texts."""
        if not isinstance(value, dict) or not all(isinstance(text, str) for pair in value.items() for text in pair):
            raise fault("is not a map of strings; quote each value")
        if wrong := next((key for key in value if not key.startswith(self.prefix) or key in self.denied), None):
            raise fault(f"{show(wrong)} is invalid; expected {self.form}")
        if len(value) > self.most or any(len(text) > self.longest for text in value.values()):
            raise fault(f"is too large; use at most {self.most} entries of up to {self.longest} characters")
        return dict(value)

    def schema(self) -> dict[str, Any]:
        """A map with limits."""
        texts = {"type": "string", "maxLength": self.longest}
        return {"type": "object", "additionalProperties": texts, "maxProperties": self.most}


@dataclass(frozen=True)
class PlainText(Value):
    """Any string up to a length. Unlike `Text` it needs no CEL rule, whose cost is too high in nested lists."""

    kind = "string"
    longest: int

    @property
    def bounds(self) -> str:
        """What is allowed, in words."""
        return f"at most {self.longest} characters"

    def read(self, value: object) -> str:
        """Return the checked string."""
        if not isinstance(value, str) or len(value) > self.longest:
            raise fault(f"{show(value)} is invalid; use a quoted string of {self.bounds}")
        return value

    def schema(self) -> dict[str, Any]:
        """A string with a length limit."""
        return {"type": "string", "maxLength": self.longest}


@dataclass(frozen=True)
class StringMap(Value):
    """Kubernetes labels, or annotations if `labels` is false."""

    kind = "map of strings"
    reserved: tuple[str, ...] = ()
    """Keys that are not allowed. One that ends in a slash is a prefix."""
    labels: bool = True

    @property
    def bounds(self) -> str:
        """What is allowed, in words."""
        names = ", ".join(f"{key}*" if key.endswith("/") else key for key in self.reserved)
        return f"Kubernetes {'labels' if self.labels else 'annotations'}{f' other than {names}' if names else ''}"

    def read(self, value: object) -> dict[str, str]:
        """Return the checked map."""
        if not isinstance(value, dict) or not all(isinstance(text, str) for pair in value.items() for text in pair):
            raise fault(f"{show(value)} is not a map of strings; quote each value")
        if len(value) > MAX_MAP_ENTRIES:
            raise fault(f"has {len(value)} entries; use at most {MAX_MAP_ENTRIES}")
        for key, text in value.items():
            if any(key.startswith(each) if each.endswith("/") else key == each for each in self.reserved):
                raise fault(f"{show(key)} is reserved for the operator; use another key")
            if not re.fullmatch(LABEL_KEY, key):
                raise fault(f"{show(key)} is not a valid key; use an optional DNS name and '/', then {LABEL_FORM}")
            if self.labels and not re.fullmatch(LABEL_VALUE, text):
                raise fault(f"{show(text)} is not a valid value for {key}; use {LABEL_FORM}")
            if len(text) > self._longest:
                raise fault(f"the value of {key} has {len(text)} characters; use at most {self._longest}")
        return dict(value)

    @property
    def _longest(self) -> int:
        return 63 if self.labels else 16_384

    def schema(self) -> dict[str, Any]:
        """A map with limits."""
        values = {"type": "string", "maxLength": self._longest} | ({"pattern": LABEL_VALUE} if self.labels else {})
        return {"type": "object", "additionalProperties": values, "maxProperties": MAX_MAP_ENTRIES}


@dataclass(frozen=True)
class Facts(Value):
    """What a program tells, in whatever form: an object of JSON."""

    kind = "object"

    @property
    def bounds(self) -> str:
        """What is allowed, in words."""
        return "any"

    def read(self, value: object) -> dict[str, Any]:
        """The object."""
        if not isinstance(value, dict):
            raise fault(f"{show(value)} is not an object")
        return value

    def schema(self) -> dict[str, Any]:
        """An object that is kept as it is."""
        return {"type": "object", "x-kubernetes-preserve-unknown-fields": True}


def parsed(parse: Callable[[str], Any], text: str) -> Any:
    """What `parse` makes of the text, its `ValueError` turned into a fault."""
    try:
        return parse(text)
    except ValueError as error:
        raise fault(str(error)) from error
