"""The value types of queue settings, such as durations and limits.

Each type converts between a client's queue argument, a StoreQueue's field, and the value that the Store uses
internally.
"""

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
    """An argument of a queue declaration or a policy, such as `x-max-length`, has an invalid value."""

    def __init__(self, name: str, value: object, expected: str) -> None:
        self.name = name
        self.problem = f"is {value!r:.60}: use {expected}"
        super().__init__(f"{name} {self.problem}")


class SettingValue(ABC):
    """Converts a queue setting between a client's argument, a manifest's field and the Store's value.

    By default, a value is the same in all three forms.
    """

    @abstractmethod
    def describe(self) -> str:
        """Describe the values that a client may pass in this queue argument, for the manual."""

    @abstractmethod
    def from_argument(self, name: str, value: Any) -> Any:
        """Validate a client's queue argument, and convert it to the Store's internal value. Raises `ArgumentError`."""

    def to_argument(self, value: Any) -> Any:
        """Convert the Store's internal value to the queue argument that a client would pass."""
        return value

    def from_field(self, value: Any) -> Any:
        """Convert the validated value of a manifest's field to the Store's internal value."""
        return value

    def to_field(self, value: Any) -> Any:
        """Convert the Store's internal value to that of a manifest's field. Return None to omit the field."""
        return value


class Boolean(SettingValue):
    """True or false."""

    def describe(self) -> str:
        """Describe the values that a client may pass in this queue argument, for the manual."""
        return "`true`, `false`"

    def from_argument(self, name: str, value: Any) -> bool:
        """Validate a client's queue argument, and convert it to the Store's internal value."""
        if not isinstance(value, bool):
            raise ArgumentError(name, value, "true or false")
        return value


class Name(SettingValue):
    """A name or a routing key."""

    def describe(self) -> str:
        """Describe the values that a client may pass in this queue argument, for the manual."""
        return f"text of at most {MAX_NAME_BYTES} bytes"

    def from_argument(self, name: str, value: Any) -> str:
        """Validate a client's queue argument, and convert it to the Store's internal value."""
        if isinstance(value, str) and value.encode(errors="replace")[:MAX_NAME_BYTES].decode(errors="ignore") == value:
            return value
        raise ArgumentError(name, value, self.describe())


class OrderingKey(SettingValue):
    """The part of a message that is its ordering key: the address, or a header."""

    ADDRESS = "address"
    HEADER = "header:"
    """Prefix of a setting that takes each message's ordering key from a header, as in `header:account`."""
    PATTERN = f"^({ADDRESS}|{HEADER}[!-~]+)$"
    EXPECTED = f"{ADDRESS}, or {HEADER} and a name in ASCII without spaces, e.g. {HEADER}account"

    def describe(self) -> str:
        """Describe the values that a client may pass in this queue argument, for the manual."""
        return f"`{self.ADDRESS}`, `{self.HEADER}NAME`"

    def from_argument(self, name: str, value: Any) -> str:
        """Validate a client's queue argument, and convert it to the Store's internal value."""
        if isinstance(value, str) and len(value) <= MAX_NAME_BYTES and re.fullmatch(self.PATTERN, value):
            return value
        raise ArgumentError(name, value, self.EXPECTED)


class Choice(SettingValue):
    """A queue setting that has a fixed set of options.

    Each option is a tuple of its three spellings: inside the Store, in a client's queue argument, and in a StoreQueue's
    field.
    """

    def __init__(self, *options: tuple[object, str, object]) -> None:
        self.by_argument = {argument: own for own, argument, _ in options}
        self.by_field = {field: own for own, _, field in options}

    def describe(self) -> str:
        """Describe the values that a client may pass in this queue argument, for the manual."""
        return ", ".join(f"`{argument}`" for argument in self.by_argument)

    def from_argument(self, name: str, value: Any) -> object:
        """Validate a client's queue argument, and convert it to the Store's internal value."""
        if not isinstance(value, str) or value not in self.by_argument:
            raise ArgumentError(name, value, f"one of {', '.join(self.by_argument)}")
        return self.by_argument[value]

    def to_argument(self, value: object) -> str:
        """Convert the Store's internal value to the queue argument that a client would pass."""
        return next(argument for argument, own in self.by_argument.items() if own == value)

    def from_field(self, value: object) -> object:
        """Convert the validated value of a manifest's field to the Store's internal value."""
        return self.by_field[value]

    def to_field(self, value: object) -> object:
        """Convert the Store's internal value to that of a manifest's field."""
        return next(field for field, own in self.by_field.items() if own == value)


@dataclass(frozen=True)
class Count(SettingValue):
    """A queue setting whose value is an integer from `low` to `high`, inclusive."""

    low: int
    high: int

    def describe(self) -> str:
        """Describe the values that a client may pass in this queue argument, for the manual."""
        return f"{self.low} to {self.high:,}"

    def from_argument(self, name: str, value: Any) -> Any:
        """Validate a client's queue argument, and convert it to the Store's internal value."""
        return _integer(name, value, self.low, self.high)


class Milliseconds(Count):
    """A queue setting whose value is a duration, which the Store keeps in milliseconds."""

    def describe(self) -> str:
        """Describe the values that a client may pass in this queue argument, for the manual."""
        days = (self.high * _MILLISECOND).days
        return f"{self.low} ms to {days:,} {'day' if days == 1 else 'days'}, in milliseconds"

    def from_field(self, value: timedelta) -> int:
        """Convert the validated value of a manifest's field to the Store's internal value."""
        return value // _MILLISECOND

    def to_field(self, value: int) -> str | None:
        """Format a number of milliseconds as a duration for a manifest's field, such as `1m30s`."""
        return format_duration(value * _MILLISECOND)


class Timeout(Milliseconds):
    """A queue setting whose value is a timeout, with 0 for no timeout.

    A client's argument outside the valid range also means no timeout, because RabbitMQ accepts any integer there.
    """

    def describe(self) -> str:
        """Describe the values that a client may pass in this queue argument, for the manual."""
        return f"{super().describe()}; any other integer means no limit"

    def from_argument(self, name: str, value: Any) -> int:
        """Validate a client's queue argument, and convert it to the Store's internal value."""
        timeout = _integer(name, value, -MAX_INTEGER - 1, MAX_INTEGER)
        return timeout if self.low <= timeout <= self.high else 0

    def to_field(self, value: int) -> str | None:
        """Convert the Store's internal value to that of a manifest's field. Return None to omit the field."""
        return super().to_field(value) if value else None


class Limit(Count):
    """A queue setting whose value is an upper limit.

    A client's argument above `high` means no limit, because programs often pass their largest integer to say that.
    """

    def describe(self) -> str:
        """Describe the values that a client may pass in this queue argument, for the manual."""
        return f"{super().describe()}; more means no limit"

    def from_argument(self, name: str, value: Any) -> int | None:
        """Validate a client's queue argument, and convert it to the Store's internal value."""
        limit = _integer(name, value, self.low, MAX_INTEGER)
        return limit if limit <= self.high else None


class ByteLimit(Limit):
    """The value type of a queue setting that is a maximum number of bytes."""

    def describe(self) -> str:
        """Describe the values that a client may pass in this queue argument, for the manual."""
        return f"bytes, from {self.low} to {format_size(self.high)}; more means no limit"

    def to_field(self, value: int) -> str:
        """Format a number of bytes as a size for a manifest's field, such as `16MiB`."""
        return format_size(value)


class Redeliveries(Count):
    """A queue setting that limits how often a message is delivered, with 0 for no limit.

    A client's argument counts only redeliveries, so it is one less than the Store's value.
    """

    def describe(self) -> str:
        """Describe the values that a client may pass in this queue argument, for the manual."""
        return f"0 to {self.high - 1:,}; -1 or a higher number means no limit"

    def from_argument(self, name: str, value: Any) -> int:
        """Validate a client's queue argument, and convert it to the Store's internal value."""
        limit = _integer(name, value, -1, MAX_INTEGER) + 1
        return limit if limit <= self.high else 0

    def to_argument(self, value: int) -> int:
        """Convert the Store's internal value to the queue argument that a client would pass."""
        return value - 1

    def to_field(self, value: int) -> int | None:
        """Convert the Store's delivery limit to the value of a manifest's field. Return None for no limit."""
        return value or None


def _integer(name: str, value: Any, low: int, high: int) -> int:
    if type(value) is not int or not low <= value <= high:
        raise ArgumentError(name, value, f"an integer from {low} to {high}")
    return value
