"""Errors that name the remedy for common mistakes with the clients, where Python's own would not."""

from collections.abc import Iterable
from typing import Any, TypeVar

T = TypeVar("T")

FROM_HEX = "bytes.fromhex"
_STRINGS = (str, bytes, bytearray, memoryview)
_LISTS = (list, tuple, set, frozenset)


class MisuseError(TypeError, AttributeError):
    """A client was used in the wrong way. It has both types that Python raises for such mistakes."""


class Absent:
    """An attribute that a class lacks on purpose. Reading it raises `MisuseError` with the remedy.

    Frameworks choose between `with` and `async with` by means of `hasattr` or `isinstance`. A method that only raises
    would mislead them, and this does not.
    """

    def __init__(self, problem: str) -> None:
        """`{name}` in `problem` stands for the name of the class."""
        self._problem = problem

    def __set_name__(self, owner: type, name: str) -> None:
        self._name = name

    def __get__(self, instance: object, owner: type) -> Any:
        # An application's subclass may get the attribute from a mixin that comes after the client in its bases.
        for base in owner.__mro__:
            value = vars(base).get(self._name, self)
            if not isinstance(value, Absent):
                return value.__get__(instance, owner)
        raise MisuseError(self._problem.format(name=owner.__name__))


NEEDS_ASYNC_WITH = Absent(
    "{name} needs `async with`, inside an `async def`. For programs without asyncio, "
    "forebay.client.sync has SyncStore and SyncOutfeedClient"
)
"""The `__enter__` of an asyncio client."""
NEEDS_WITH = Absent("{name} blocks: use `with`. For `async with`, use the asyncio clients of forebay.client")
"""The `__aenter__` of a blocking client."""


def not_bytes(name: str, value: object, conversion: str = "str.encode") -> TypeError:
    """Return the error for an argument that must be bytes."""
    return TypeError(f"{name} is of type {type(value).__name__}: use bytes, e.g. from {conversion}")


def refuse_text(name: str, value: T, conversion: str = "str.encode") -> T:
    """Return an argument that must be bytes. Raises `TypeError` if it is text."""
    if isinstance(value, str):
        raise not_bytes(name, value, conversion)
    return value


def refuse_single(name: str, payloads: object) -> None:
    """Raise `TypeError` for a single payload in place of a list."""
    if isinstance(payloads, _STRINGS) and payloads:
        raise TypeError(f"{name} is a single {type(payloads).__name__}: use a list of bytes, such as [b'21.5']")


def check_payloads(name: str, payloads: object) -> None:
    """Raise `TypeError` for a single payload in place of a list, or for a list of text.

    Only the first item is examined, so that the cost does not grow with the batch.
    """
    if not isinstance(payloads, _LISTS):
        refuse_single(name, payloads)
    elif payloads and isinstance(next(iter(payloads)), str):
        raise not_bytes(f"an item of {name}", "")


def check_separate(name: str, arguments: Iterable[T]) -> Iterable[T]:
    """Return the values of a `*` parameter. Raises `TypeError` if they were passed as one list."""
    if any(isinstance(each, _LISTS) for each in arguments):
        raise TypeError(f"{name} are separate arguments: write * before the list")
    return arguments
