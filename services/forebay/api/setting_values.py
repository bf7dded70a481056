"""The types of queue settings. Each converts between an argument, a resource's field and the Store's own value."""

import re
from abc import ABC, abstractmethod
from dataclasses import dataclass
from datetime import timedelta
from typing import Any

from forebay.api.quantities import format_duration, format_size

MAX_NAME_BYTES = 255
MAX_INTEGER = 2**63 - 1
_MILLISECOND = timedelta(milliseconds=1)


class ArgumentError(ValueError):
    """An argument has an invalid value."""

    def __init__(self, name: str, value: object, expected: str) -> None:
        self.name = name
        self.problem = f"is {value!r:.60}: use {expected}"
        super().__init__(f"{name} {self.problem}")


class SettingValue(ABC):
    """By default, a value is the same in all three forms."""

    @abstractmethod
    def describe(self) -> str:
        """Return the values of the argument, for the manual."""

    @abstractmethod
    def from_argument(self, name: str, value: Any) -> Any:
        """Validate and convert an argument. Raises `ArgumentError`."""

    def to_argument(self, value: Any) -> Any:
        """Undo `from_argument`."""
        return value

    def from_field(self, value: Any) -> Any:
        """Convert a field that its model has validated."""
        return value

    def to_field(self, value: Any) -> Any:
        """Return the field as a manifest has it, or None to omit it."""
        return value


class Boolean(SettingValue):
    """True or false."""

    def describe(self) -> str:
        """See `SettingValue`."""
        return "`true`, `false`"

    def from_argument(self, name: str, value: Any) -> bool:
        """See `SettingValue`."""
        if not isinstance(value, bool):
            raise ArgumentError(name, value, "true or false")
        return value


class Name(SettingValue):
    """A name or a routing key."""

    def describe(self) -> str:
        """See `SettingValue`."""
        return f"text of at most {MAX_NAME_BYTES} bytes"

    def from_argument(self, name: str, value: Any) -> str:
        """See `SettingValue`."""
        if isinstance(value, str) and value.encode(errors="replace")[:MAX_NAME_BYTES].decode(errors="ignore") == value:
            return value
        raise ArgumentError(name, value, self.describe())


class OrderingKey(SettingValue):
    """The part of a message that is its ordering key: the address, or a header."""

    ADDRESS = "address"
    HEADER = "header:"
    """Followed by the header's name."""
    PATTERN = f"^({ADDRESS}|{HEADER}[!-~]+)$"
    EXPECTED = f"{ADDRESS}, or {HEADER} and a name in ASCII without spaces, e.g. {HEADER}account"

    def describe(self) -> str:
        """See `SettingValue`."""
        return f"`{self.ADDRESS}`, `{self.HEADER}NAME`"

    def from_argument(self, name: str, value: Any) -> str:
        """See `SettingValue`."""
        if isinstance(value, str) and len(value) <= MAX_NAME_BYTES and re.fullmatch(self.PATTERN, value):
            return value
        raise ArgumentError(name, value, self.EXPECTED)


class Choice(SettingValue):
    """One of several options, each given as the Store's value, the argument and the field."""

    def __init__(self, *options: tuple[object, str, object]) -> None:
        self.by_argument = {argument: own for own, argument, _ in options}
        self.by_field = {field: own for own, _, field in options}

    def describe(self) -> str:
        """See `SettingValue`."""
        return ", ".join(f"`{argument}`" for argument in self.by_argument)

    def from_argument(self, name: str, value: Any) -> object:
        """See `SettingValue`."""
        if not isinstance(value, str) or value not in self.by_argument:
            raise ArgumentError(name, value, f"one of {', '.join(self.by_argument)}")
        return self.by_argument[value]

    def to_argument(self, value: object) -> str:
        """See `SettingValue`."""
        return next(argument for argument, own in self.by_argument.items() if own == value)

    def from_field(self, value: object) -> object:
        """See `SettingValue`."""
        return self.by_field[value]

    def to_field(self, value: object) -> object:
        """See `SettingValue`."""
        return next(field for field, own in self.by_field.items() if own == value)


@dataclass(frozen=True)
class Count(SettingValue):
    """An integer within inclusive bounds."""

    low: int
    high: int

    def describe(self) -> str:
        """See `SettingValue`."""
        return f"{self.low} to {self.high:,}"

    def from_argument(self, name: str, value: Any) -> Any:
        """See `SettingValue`."""
        return _integer(name, value, self.low, self.high)


class Milliseconds(Count):
    """A duration."""

    def describe(self) -> str:
        """See `SettingValue`."""
        days = (self.high * _MILLISECOND).days
        return f"{self.low} ms to {days:,} {'day' if days == 1 else 'days'}, in milliseconds"

    def from_field(self, value: timedelta) -> int:
        """See `SettingValue`."""
        return value // _MILLISECOND

    def to_field(self, value: int) -> str | None:
        """See `SettingValue`."""
        return format_duration(value * _MILLISECOND)


class Timeout(Milliseconds):
    """A duration, or 0 for none. RabbitMQ takes any integer, so an argument outside the range means none."""

    def describe(self) -> str:
        """See `SettingValue`."""
        return f"{super().describe()}; any other integer means no limit"

    def from_argument(self, name: str, value: Any) -> int:
        """See `SettingValue`."""
        timeout = _integer(name, value, -MAX_INTEGER - 1, MAX_INTEGER)
        return timeout if self.low <= timeout <= self.high else 0

    def to_field(self, value: int) -> str | None:
        """See `SettingValue`."""
        return super().to_field(value) if value else None


class Limit(Count):
    """Applications write the largest integer of their language for no limit, so an argument may exceed `high`."""

    def describe(self) -> str:
        """See `SettingValue`."""
        return f"{super().describe()}; more means no limit"

    def from_argument(self, name: str, value: Any) -> int | None:
        """See `SettingValue`."""
        limit = _integer(name, value, self.low, MAX_INTEGER)
        return limit if limit <= self.high else None


class ByteLimit(Limit):
    """A limit on a size."""

    def describe(self) -> str:
        """See `SettingValue`."""
        return f"bytes, from {self.low} to {format_size(self.high)}; more means no limit"

    def to_field(self, value: int) -> str:
        """See `SettingValue`."""
        return format_size(value)


class Redeliveries(Count):
    """A number of deliveries, or 0 for no limit. The argument does not count the first delivery."""

    def describe(self) -> str:
        """See `SettingValue`."""
        return f"0 to {self.high - 1:,}; -1 or a higher number means no limit"

    def from_argument(self, name: str, value: Any) -> int:
        """See `SettingValue`."""
        limit = _integer(name, value, -1, MAX_INTEGER) + 1
        return limit if limit <= self.high else 0

    def to_argument(self, value: int) -> int:
        """See `SettingValue`."""
        return value - 1

    def to_field(self, value: int) -> int | None:
        """See `SettingValue`."""
        return value or None


def _integer(name: str, value: Any, low: int, high: int) -> int:
    if type(value) is not int or not low <= value <= high:
        raise ArgumentError(name, value, f"an integer from {low} to {high}")
    return value
