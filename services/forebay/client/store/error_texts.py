"""Builds the error text with which a consumer requeues or rejects a message."""

import sysconfig
from functools import cache
from pathlib import Path
from traceback import walk_tb
from types import CodeType

from forebay.protocols.store.failures import clip

_PACKAGE_DIRECTORIES = frozenset({"site-packages", "dist-packages"})


def as_error(error: str) -> str:
    """Check an application's error text, and shorten it to what the Store keeps."""
    if not isinstance(error, str):
        raise TypeError(f"error is of type {type(error).__name__}: use a str, without secrets")
    return clip(error)


def describe_exception(error: BaseException, *, with_message: bool) -> str:
    """Return an exception's type and place, as in `KeyError at shop/orders.py:42 in charge`.

    The place is the innermost call in the program's own code, because many causes end in the same line of a library.
    The exception's message can hold secrets, so it is appended only if `with_message` is set.
    """
    while isinstance(error, BaseExceptionGroup):
        error = error.exceptions[0]
    kind = type(error)
    text = (
        kind.__qualname__ if kind.__module__ in ("builtins", "__main__") else f"{kind.__module__}.{kind.__qualname__}"
    )
    calls = [(frame.f_code, line) for frame, line in walk_tb(error.__traceback__)]
    if calls:
        code, line = min(reversed(calls), key=lambda call: _distance(call[0].co_filename))
        text += f" at {_short_path(code)}:{line} in {code.co_name}"
    if with_message and (message := _message(error)):
        text += f": {message}"
    return clip(text)


@cache
def _distance(filename: str) -> int:
    """Return 0 for a file of the program, 1 for an installed package, and 2 for Python itself or this client."""
    path = Path(filename)
    if path.is_relative_to(Path(__file__).parents[2]) or filename.startswith("<frozen "):
        return 2
    if not _PACKAGE_DIRECTORIES.isdisjoint(path.parts):
        return 1
    return 2 if path.is_relative_to(sysconfig.get_path("stdlib")) else 0


def _short_path(code: CodeType) -> str:
    path = Path(code.co_filename)
    return Path(path.parent.name, path.name).as_posix()


def _message(error: BaseException) -> str:
    try:
        return str(error)
    except Exception:  # noqa: BLE001 - the job must be requeued all the same
        return ""
