"""Checks for common mistakes in calls to the clients, such as passing text instead of bytes.

Their errors say how to fix the mistake, which Python's own errors would not.
"""

from collections.abc import Iterable

FROM_HEX = "bytes.fromhex"
_STRINGS = (str, bytes, bytearray, memoryview)
_LISTS = (list, tuple, set, frozenset)


class MisuseError(TypeError, AttributeError):
    """An application has called a client's API incorrectly, for example with the wrong type of argument.

    Python itself raises `TypeError` or `AttributeError` for such mistakes, so this class inherits from both.
    """


def not_bytes(name: str, value: object, conversion: str = "str.encode") -> TypeError:
    """Return a `TypeError` that says that the argument `name` must be bytes, and suggests `conversion`."""
    return TypeError(f"{name} is of type {type(value).__name__}: use bytes, e.g. from {conversion}")


def refuse_text[T](name: str, value: T, conversion: str = "str.encode") -> T:
    """Return an argument that must be bytes. Raises `TypeError` if it is text."""
    if isinstance(value, str):
        raise not_bytes(name, value, conversion)
    return value


def refuse_single(name: str, payloads: object) -> None:
    """Raise `TypeError` if `payloads` is a single nonempty string or bytes value instead of a list of payloads."""
    if isinstance(payloads, _STRINGS) and payloads:
        raise TypeError(f"{name} is a single {type(payloads).__name__}: use a list of bytes, such as [b'21.5']")


def check_payloads(name: str, payloads: object) -> None:
    """Raise `TypeError` if `payloads` is a single payload instead of a list, or is a list of `str`.

    Only the first item is examined, so that the cost does not grow with the batch.
    """
    if not isinstance(payloads, _LISTS):
        refuse_single(name, payloads)
    elif payloads and isinstance(next(iter(payloads)), str):
        raise not_bytes(f"an item of {name}", "")


def check_separate[T](name: str, arguments: Iterable[T]) -> Iterable[T]:
    """Check the values of a variadic (`*args`) parameter, and return them.

    Raises `TypeError` if one of them is a list, which means that the caller forgot to unpack it.
    """
    if any(isinstance(argument, _LISTS) for argument in arguments):
        raise TypeError(f"{name} are separate arguments: write * before the list")
    return arguments
