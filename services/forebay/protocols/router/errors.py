"""Validation errors for names and messages."""

from typing import Any

from forebay.common.errors import ForebayError


class CoreError(ForebayError):
    """Base of the errors of this module."""


class BadNameError(CoreError):
    """The name of a thread, group, process or domain, or a group filter, is invalid."""


class FieldTypeError(CoreError):
    """A message field has a value of an unsupported type."""

    def __init__(self, field: str, value: object) -> None:
        super().__init__(
            f"field {field} is of type {type(value).__name__}: use a 64-bit int, float, str, bytes or bool"
        )
        self.field = field
        self.value = value

    def __reduce__(self) -> tuple[Any, ...]:
        # A value of an unsupported type may not be picklable either.
        return *super().__reduce__()[:2], vars(self) | {"value": repr(self.value)}


class MessageTooLargeError(CoreError):
    """A message exceeds the size, or the number of fields, that routers carry."""

    def __init__(self, size: int, limit: int, unit: str = "bytes with its name and fields") -> None:
        super().__init__(f"the message has {size} {unit}, above the limit of {limit}: split it")
        self.size = size
        self.limit = limit
