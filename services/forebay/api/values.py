"""Value types for fields. Each validates strictly, serializes, and provides its CRD schema and documentation.

Use them as annotations: `window: Annotated[int, Integer(1, 10_000, "commands")] = 100`. They replace pydantic's
constraints so that the same bounds and remedies appear in errors, CEL rules and the reference page.
"""

import json
import math
import re
from collections.abc import Callable
from dataclasses import dataclass
from datetime import timedelta
from typing import Annotated, Any, ClassVar

import re2
from pydantic import GetCoreSchemaHandler, Strict
from pydantic_core import CoreSchema, PydanticCustomError, core_schema

from forebay.api.quantities import (
    SIZE_PATTERN,
    format_duration,
    format_size,
    parse_duration,
    parse_size,
)

Flag = Annotated[bool, Strict()]
"""A boolean. Strings and numbers are not converted."""

MAX_QUOTED_LENGTH = 60
MAX_QUANTITY_LENGTH = 40
"""Maximum length of a duration or size string."""
MAX_MAP_ENTRIES = 64
_LABEL_NAME = "[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?"
LABEL_KEY = f"^([a-z0-9]([-a-z0-9.]{{0,251}}[a-z0-9])?/)?{_LABEL_NAME}$"
LABEL_VALUE = f"^({_LABEL_NAME})?$"
LABEL_FORMAT = "up to 63 letters, digits, '-', '_' and '.', starting and ending with a letter or digit"


def validation_error(problem: str) -> PydanticCustomError:
    """Return the error for a validator to raise. `problem` should include the remedy."""
    return PydanticCustomError("value", "{problem}", {"problem": problem})


def quote_value(value: object) -> str:
    """Format a value for an error message, truncating it if it is long."""
    if value is None or isinstance(value, bool):
        return json.dumps(value)
    text = repr(value) if isinstance(value, str) else str(value)
    return text if len(text) <= MAX_QUOTED_LENGTH else f"{text[:MAX_QUOTED_LENGTH]}…"


class ValueType:
    """Base class of the value types."""

    kind: ClassVar[str]
    """Short name of the type, for the reference page."""

    @property
    def bounds(self) -> str:
        """Description of the allowed values."""
        raise NotImplementedError

    def read(self, value: object) -> Any:
        """Validate a value from a manifest, and return its Python form.

        For an invalid value, raise the error that `validation_error` returns.
        """
        raise NotImplementedError

    def write(self, value: Any) -> Any:
        """Convert a field's Python value to the JSON form that a manifest uses."""
        return value

    def schema(self) -> dict[str, Any]:
        """Return the Kubernetes structural schema. Constraints that it cannot express become CEL rules."""
        raise NotImplementedError

    def __get_pydantic_core_schema__(self, source: Any, handler: GetCoreSchemaHandler) -> CoreSchema:
        return core_schema.no_info_plain_validator_function(
            self.read, serialization=core_schema.plain_serializer_function_ser_schema(self.write)
        )


def check_range[Comparable: (int, float, timedelta)](
    value: Comparable, low: Comparable, high: Comparable, text: Callable[[Comparable], str]
) -> Comparable:
    """Return the value if it is between `low` and `high` inclusive, and otherwise raise a validation error."""
    if low <= value <= high:
        return value
    problem = "too small" if value < low else "too large"
    raise validation_error(f"{text(value)} is {problem}; expected {text(low)} to {text(high)}")


@dataclass(frozen=True)
class Integer(ValueType):
    """An integer with inclusive bounds."""

    kind = "integer"
    minimum: int
    maximum: int
    unit: str

    @property
    def bounds(self) -> str:
        """Description of the allowed values."""
        return f"{self.minimum:,} to {self.maximum:,}"

    def read(self, value: object) -> int:
        """Validate and return an integer."""
        if isinstance(value, bool) or not isinstance(value, int):
            raise validation_error(f"{quote_value(value)} is not an integer; expected {self.minimum} to {self.maximum}")
        return check_range(value, self.minimum, self.maximum, str)

    def schema(self) -> dict[str, Any]:
        """Return an integer schema with bounds."""
        return {"type": "integer", "minimum": self.minimum, "maximum": self.maximum}


@dataclass(frozen=True)
class Number(ValueType):
    """A finite floating-point number with inclusive bounds."""

    kind = "number"
    minimum: float
    maximum: float
    unit: str

    @property
    def bounds(self) -> str:
        """Description of the allowed values."""
        return f"{self.minimum:g} to {self.maximum:g}"

    def read(self, value: object) -> float:
        """Validate and return a number."""
        if isinstance(value, bool) or not isinstance(value, int | float) or not math.isfinite(value):
            raise validation_error(f"{quote_value(value)} is not a number; expected {self.bounds}")
        return check_range(float(value), self.minimum, self.maximum, "{:g}".format)

    def schema(self) -> dict[str, Any]:
        """Return a number schema. A CEL rule checks the bounds."""
        return {"type": "number"}


@dataclass(frozen=True)
class Duration(ValueType):
    """A duration, parsed to a `timedelta`. Bounds use manifest syntax: `Duration("1s", "1h")`."""

    kind = "duration"
    minimum: str
    maximum: str

    @property
    def bounds(self) -> str:
        """Description of the allowed values."""
        return f"{self.minimum} to {self.maximum}"

    def read(self, value: object) -> timedelta:
        """Validate and return a duration given as a string or a `timedelta`."""
        if isinstance(value, str):
            value = _parse(parse_duration, value)
        if not isinstance(value, timedelta):
            raise validation_error(
                f"{quote_value(value)} is not a duration; expected {self.bounds}, as a string with a unit"
            )
        return check_range(value, parse_duration(self.minimum), parse_duration(self.maximum), format_duration)

    def write(self, value: timedelta) -> str:
        """Format the duration."""
        return format_duration(value)

    def schema(self) -> dict[str, Any]:
        """Return a string schema. A CEL rule checks the format and bounds."""
        return {"type": "string", "minLength": 2, "maxLength": MAX_QUANTITY_LENGTH}


@dataclass(frozen=True)
class Size(ValueType):
    """A size, parsed to a number of bytes. Bounds use manifest syntax: `Size("1KB", "1GB")`."""

    kind = "size"
    minimum: str
    maximum: str

    @property
    def bounds(self) -> str:
        """Description of the allowed values."""
        return f"{self.minimum} to {self.maximum}"

    def read(self, value: object) -> int:
        """Validate and return a size given as a string or a number of bytes."""
        if isinstance(value, str):
            value = _parse(parse_size, value)
        if isinstance(value, bool) or not isinstance(value, int):
            raise validation_error(f"{quote_value(value)} is not a size; expected {self.bounds}")
        return check_range(value, parse_size(self.minimum), parse_size(self.maximum), format_size)

    def write(self, value: int) -> str:
        """Format the size."""
        return format_size(value)

    def schema(self) -> dict[str, Any]:
        """Return an integer-or-string schema. A CEL rule checks the bounds."""
        return _quantity_schema() | {"pattern": SIZE_PATTERN}


@dataclass(frozen=True)
class Cpu(ValueType):
    """An amount of CPU as Kubernetes writes it, parsed to millicores."""

    kind = "quantity"
    pattern: ClassVar[str] = r"^([0-9]{1,7}m|[0-9]{1,4}(\.[0-9]{1,3})?)$"
    max_cores: ClassVar[int] = 1024

    @property
    def bounds(self) -> str:
        """Description of the allowed values."""
        return f'1m to {self.max_cores} cores, e.g. 250m, "1.5" or 2'

    def read(self, value: object) -> int:
        """Validate an amount given as a string or a number of whole cores."""
        if isinstance(value, str | int) and re.fullmatch(self.pattern, text := str(value)):
            millicores = int(text[:-1]) if text.endswith("m") else round(float(text) * 1000)
            if 0 < millicores <= self.max_cores * 1000:
                return millicores
        raise validation_error(f"{quote_value(value)} is invalid; expected {self.bounds}")

    def write(self, value: int) -> str:
        """Format the amount in Kubernetes' canonical form."""
        return f"{value}m" if value % 1000 else str(value // 1000)

    def schema(self) -> dict[str, Any]:
        """Return an integer-or-string schema. A CEL rule checks the bounds."""
        return _quantity_schema() | {"pattern": self.pattern}


@dataclass(frozen=True)
class Text(ValueType):
    """A string that matches a pattern. `expected` describes the pattern in error messages."""

    kind = "string"
    pattern: str
    expected: str
    max_length: int = 253
    secret: bool = False
    """Whether errors must not quote the value."""

    @property
    def bounds(self) -> str:
        """Description of the allowed values."""
        return self.expected

    def read(self, value: object) -> str:
        """Validate and return a string."""
        quoted = "the value" if self.secret else quote_value(value)
        if not isinstance(value, str):
            raise validation_error(f"{quoted} is not a string (quote it if necessary); expected {self.expected}")
        if len(value) > self.max_length:
            raise validation_error(f"is too long ({len(value)} characters); use at most {self.max_length}")
        if not re.fullmatch(self.pattern, value):
            raise validation_error(f"{quoted} is invalid; expected {self.expected}")
        return value

    def schema(self) -> dict[str, Any]:
        """Return a string schema. A CEL rule checks the pattern."""
        return {"type": "string", "maxLength": self.max_length}


@dataclass(frozen=True)
class ParsedText(Text):
    """A string that matches a pattern and is also accepted by a parser, such as an IP address."""

    parse: Callable[[str], object] = str
    """Function that checks a string, and raises `ValueError` if it is invalid."""

    def read(self, value: object) -> str:
        """Validate and return a string."""
        text = super().read(value)
        try:
            self.parse(text)
        except ValueError:
            raise validation_error(f"{quote_value(text)} is invalid; expected {self.expected}") from None
        return text


@dataclass(frozen=True)
class SchemaText(Text):
    """A string type whose pattern is checked by the CRD schema's `pattern`, instead of a CEL rule.

    It is for fields in long lists, where CEL rules would exceed Kubernetes' cost limit.
    """

    def schema(self) -> dict[str, Any]:
        """Return a string schema with the pattern."""
        return super().schema() | {"pattern": self.pattern}


@dataclass(frozen=True)
class IpText(ParsedText):
    """A string type for an IP address or network.

    The pattern checks IPv6 only roughly, and a CEL rule checks it fully.
    """


@dataclass(frozen=True)
class ZoneName(Text):
    """A string type for the name of a time zone. The CRD also makes Kubernetes check that the zone exists."""


@dataclass(frozen=True)
class UnreservedText(Text):
    """A string that matches a pattern and does not start with a reserved prefix."""

    prefix: str = ""

    def read(self, value: object) -> str:
        """Validate and return a string."""
        text = super().read(value)
        if text.startswith(self.prefix):
            raise validation_error(f"{quote_value(text)} is reserved; expected {self.expected}")
        return text


@dataclass(frozen=True)
class ExternalName(Text):
    """A DNS name that matches a pattern and is not in a reserved domain."""

    reserved: tuple[str, ...] = ()
    """DNS suffixes that the name must not end with, each with its leading dot."""

    def read(self, value: object) -> str:
        """Validate and return a string."""
        text = super().read(value)
        if text.endswith(self.reserved):
            raise validation_error(f"{quote_value(text)} is reserved; expected {self.expected}")
        return text


@dataclass(frozen=True)
class RegularExpression(ValueType):
    """A regular expression in RE2 syntax, which matches in linear time."""

    kind = "string"
    max_length: int = 1024

    @property
    def bounds(self) -> str:
        """Description of the allowed values."""
        return "a regular expression in RE2 syntax (no lookaround or backreferences), e.g. .* or ^orders"

    def read(self, value: object) -> str:
        """Validate and return a string."""
        text = Text(r"(?s).*", self.bounds, self.max_length).read(value)
        options = re2.Options()
        options.log_errors = False
        try:
            re2.compile(text, options)
        except re2.error, UnicodeError:
            raise validation_error(f"{quote_value(text)} is invalid; expected {self.bounds}") from None
        return text

    def schema(self) -> dict[str, Any]:
        """Return a string schema."""
        return {"type": "string", "maxLength": self.max_length}


@dataclass(frozen=True)
class TextMap(ValueType):
    """A map of arbitrary short strings."""

    kind = "map of strings"
    max_entries: int = 32
    max_length: int = 255

    @property
    def bounds(self) -> str:
        """Description of the allowed values."""
        return f"at most {self.max_entries} entries, with keys and values of at most {self.max_length} characters"

    def read(self, value: object) -> dict[str, str]:
        """Validate and return a map."""
        if not isinstance(value, dict) or not all(isinstance(text, str) for text in (*value, *value.values())):
            raise validation_error("is not a map of strings; quote each value")
        if len(value) > self.max_entries or any(len(text) > self.max_length for text in (*value, *value.values())):
            raise validation_error(f"is too large; use {self.bounds}")
        return dict(value)

    def schema(self) -> dict[str, Any]:
        """Return an object schema."""
        values = {"type": "string", "maxLength": self.max_length}
        return {"type": "object", "maxProperties": self.max_entries, "additionalProperties": values}


@dataclass(frozen=True)
class PatternMap(ValueType):
    """A map whose values match a pattern."""

    kind = "map of strings"
    values: SchemaText
    max_entries: int
    reserved: str
    """A key that the map must not contain."""

    @property
    def bounds(self) -> str:
        """Description of the allowed values."""
        return f"keys other than {self.reserved}, each with {self.values.expected}"

    def read(self, value: object) -> dict[str, str]:
        """Validate and return a map."""
        texts = TextMap(self.max_entries).read(value)
        if self.reserved in texts:
            raise validation_error(f"{quote_value(self.reserved)} is reserved; use another key")
        for key, text in texts.items():
            try:
                self.values.read(text)
            except PydanticCustomError as error:
                raise validation_error(f"key {quote_value(key)}: {error.message()}") from None
        return texts

    def schema(self) -> dict[str, Any]:
        """Return an object schema."""
        return {"type": "object", "maxProperties": self.max_entries, "additionalProperties": self.values.schema()}


@dataclass(frozen=True)
class PrefixedStringMap(ValueType):
    """A map of strings whose keys share a prefix."""

    kind = "map of strings"
    prefix: str
    denied: tuple[str, ...]
    """Keys that are not allowed, although they have the prefix."""
    max_entries: int
    max_length: int
    """Maximum length of a value."""

    @property
    def bounds(self) -> str:
        """Description of the allowed values."""
        return f"keys that start with {self.prefix}, except {', '.join(self.denied)}"

    @property
    def expected(self) -> str:
        """Description of the allowed keys, for error messages."""
        return f"keys that start with {self.prefix} and are not reserved for the operator"

    def read(self, value: object) -> dict[str, str]:
        """Validate and return a map."""
        if not isinstance(value, dict) or not all(isinstance(text, str) for pair in value.items() for text in pair):
            raise validation_error("is not a map of strings; quote each value")
        if invalid := next((key for key in value if not key.startswith(self.prefix) or key in self.denied), None):
            raise validation_error(f"{quote_value(invalid)} is invalid; expected {self.expected}")
        if len(value) > self.max_entries or any(len(text) > self.max_length for text in value.values()):
            raise validation_error(
                f"is too large; use at most {self.max_entries} entries of up to {self.max_length} characters"
            )
        return dict(value)

    def schema(self) -> dict[str, Any]:
        """Return a map schema with size limits."""
        texts = {"type": "string", "maxLength": self.max_length}
        return {"type": "object", "additionalProperties": texts, "maxProperties": self.max_entries}


@dataclass(frozen=True)
class PlainText(ValueType):
    """A string type that limits only the length.

    Unlike `Text`, it needs no CEL rule, so it can be used in nested lists, where such rules would exceed Kubernetes'
    cost limit.
    """

    kind = "string"
    max_length: int

    @property
    def bounds(self) -> str:
        """Description of the allowed values."""
        return f"at most {self.max_length} characters"

    def read(self, value: object) -> str:
        """Return the checked string."""
        if not isinstance(value, str) or len(value) > self.max_length:
            raise validation_error(f"{quote_value(value)} is invalid; use a quoted string of {self.bounds}")
        return value

    def schema(self) -> dict[str, Any]:
        """Return a string schema with a length limit."""
        return {"type": "string", "maxLength": self.max_length}


@dataclass(frozen=True)
class StringMap(ValueType):
    """Kubernetes labels, or annotations if `labels` is false."""

    kind = "map of strings"
    reserved: tuple[str, ...] = ()
    """Label or annotation keys that users may not set.

    An entry that ends in a slash forbids all keys with that prefix.
    """
    labels: bool = True

    @property
    def bounds(self) -> str:
        """Description of the allowed values."""
        names = ", ".join(f"{key}*" if key.endswith("/") else key for key in self.reserved)
        return f"Kubernetes {'labels' if self.labels else 'annotations'}{f' other than {names}' if names else ''}"

    def read(self, value: object) -> dict[str, str]:
        """Return the checked map."""
        if not isinstance(value, dict) or not all(isinstance(text, str) for pair in value.items() for text in pair):
            raise validation_error(f"{quote_value(value)} is not a map of strings; quote each value")
        if len(value) > MAX_MAP_ENTRIES:
            raise validation_error(f"has {len(value)} entries; use at most {MAX_MAP_ENTRIES}")
        for key, text in value.items():
            if any(
                key.startswith(reserved) if reserved.endswith("/") else key == reserved for reserved in self.reserved
            ):
                raise validation_error(f"{quote_value(key)} is reserved for the operator; use another key")
            if not re.fullmatch(LABEL_KEY, key):
                raise validation_error(
                    f"{quote_value(key)} is not a valid key; use an optional DNS name and '/', then {LABEL_FORMAT}"
                )
            if self.labels and not re.fullmatch(LABEL_VALUE, text):
                raise validation_error(f"{quote_value(text)} is not a valid value for {key}; use {LABEL_FORMAT}")
            if len(text) > self._max_length:
                raise validation_error(f"the value of {key} has {len(text)} characters; use at most {self._max_length}")
        return dict(value)

    @property
    def _max_length(self) -> int:
        return 63 if self.labels else 16_384

    def schema(self) -> dict[str, Any]:
        """Return a map schema with size limits."""
        values = {"type": "string", "maxLength": self._max_length} | ({"pattern": LABEL_VALUE} if self.labels else {})
        return {"type": "object", "additionalProperties": values, "maxProperties": MAX_MAP_ENTRIES}


@dataclass(frozen=True)
class JsonObject(ValueType):
    """An arbitrary JSON object."""

    kind = "object"

    @property
    def bounds(self) -> str:
        """Description of the allowed values."""
        return "any"

    def read(self, value: object) -> dict[str, Any]:
        """Validate and return an object."""
        if not isinstance(value, dict):
            raise validation_error(f"{quote_value(value)} is not an object")
        return value

    def schema(self) -> dict[str, Any]:
        """Return the CRD schema of an object with arbitrary fields, which Kubernetes must not prune."""
        return {"type": "object", "x-kubernetes-preserve-unknown-fields": True}


def _quantity_schema() -> dict[str, Any]:
    return {
        "anyOf": [{"type": "integer"}, {"type": "string"}],
        "x-kubernetes-int-or-string": True,
        "maxLength": MAX_QUANTITY_LENGTH,
    }


def _parse(parse: Callable[[str], Any], text: str) -> Any:
    """Call `parse`, converting its `ValueError` to a validation error."""
    try:
        return parse(text)
    except ValueError as error:
        raise validation_error(str(error)) from error
