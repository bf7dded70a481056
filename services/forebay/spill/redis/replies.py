"""What an error that Redis answers with means."""

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import Any, NamedTuple

from redis.exceptions import ClusterDownError, NoPermissionError, OutOfMemoryError, ReadOnlyError, ResponseError

from forebay.spill.errors import SpillAnswerError, SpillCheckError, SpillError, SpillFullError, SpillUnavailableError

Reply = Any
"""The reply to one command. If that command failed, the reply is a `ResponseError`."""


def hash_fields(flat: Sequence[bytes]) -> dict[bytes, bytes]:
    """Convert a reply to HGETALL."""
    return dict(zip(flat[::2], flat[1::2], strict=True))


def translate_error(error: ResponseError, server: object) -> SpillError:
    """The error of this package that an answer of a server stands for."""
    text = f"{server}: {error}"
    if isinstance(error, OutOfMemoryError) or _starts(error, "MISCONF"):
        return SpillFullError(text)
    if isinstance(error, (ReadOnlyError, ClusterDownError)) or _starts(error, "BUSY", "NOREPLICAS", "LOADING"):
        return SpillUnavailableError(text)
    if isinstance(error, NoPermissionError):
        return SpillCheckError("acl", str(error), "give the user ~forebay:* with +@all, or the commands named")
    return SpillAnswerError(text)


def _starts(error: ResponseError, *codes: str) -> bool:
    """Whether an error without a class of its own has one of these codes."""
    return str(error).startswith(codes)


class Entry(NamedTuple):
    """One entry of a stream."""

    id: bytes
    """Its place in the stream; names the entry in `ack`, `defer` and `dead_letter`."""
    data: bytes


_entry: Callable[[Iterable[bytes]], Entry] = partial(tuple.__new__, Entry)
"""An entry of its fields; the constructor of a named tuple is Python code, which takes three times as long."""


def parse_entries(reply: Iterable[tuple[bytes, Sequence[bytes]]]) -> list[Entry]:
    """What Redis answered to XRANGE, each entry with its one field."""
    return [_entry((entry_id, fields[1])) for entry_id, fields in reply]
