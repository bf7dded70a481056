"""Parsing of Redis replies, and translation of error replies to `SpillError`s."""

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import Any, NamedTuple

from redis.exceptions import ClusterDownError, NoPermissionError, OutOfMemoryError, ReadOnlyError, ResponseError

from forebay.api.spill_usage import REMEDY, VOLUME_REMEDY
from forebay.spill.errors import (
    SpillAnswerError,
    SpillCheckError,
    SpillDiskError,
    SpillError,
    SpillFullError,
    SpillUnavailableError,
)

Reply = Any
"""The reply to one command. If that command failed, the reply is a `ResponseError`."""


def hash_fields(flat: Sequence[bytes]) -> dict[bytes, bytes]:
    """Convert the result of HGETALL, a list of alternating field names and values, into a dict."""
    return dict(zip(flat[::2], flat[1::2], strict=True))


def parse_info(reply: bytes) -> dict[str, str]:
    """Parse the text that Redis' INFO command returns into a dict of field names and values."""
    lines = reply.decode(errors="replace").splitlines()
    return dict(line.split(":", 1) for line in lines if ":" in line and not line.startswith("#"))


def translate_error(error: ResponseError, server: object) -> SpillError:
    """Return the `SpillError` that corresponds to an error reply."""
    text = f"{server}: {error}"
    if isinstance(error, OutOfMemoryError):
        return SpillFullError(f"{text.removesuffix('.')}; {REMEDY}")
    if _starts(error, "MISCONF"):
        return SpillDiskError(f"{text.removesuffix('.')}; {VOLUME_REMEDY}")
    if isinstance(error, (ReadOnlyError, ClusterDownError)) or _starts(error, "BUSY", "NOREPLICAS", "LOADING"):
        return SpillUnavailableError(text)
    if isinstance(error, NoPermissionError):
        return SpillCheckError("acl", str(error), "grant the user ~forebay:* and either +@all or the denied command")
    return SpillAnswerError(text)


def _starts(error: ResponseError, *codes: str) -> bool:
    """Return whether an error, for which redis-py has no class, starts with one of the codes."""
    return str(error).startswith(codes)


class Entry(NamedTuple):
    """One entry of a stream."""

    id: bytes
    """The entry's Redis stream ID. Pass it to a queue's `ack`, `defer` or `dead_letter` method."""
    data: bytes


_entry: Callable[[Iterable[bytes]], Entry] = partial(tuple.__new__, Entry)
"""Builds an `Entry` without the named tuple's constructor, which is Python code and three times slower."""


def parse_entries(reply: Iterable[tuple[bytes, Sequence[bytes]]]) -> list[Entry]:
    """Convert the result of XRANGE into `Entry` objects. Each stream entry must have a single field."""
    return [_entry((entry_id, fields[1])) for entry_id, fields in reply]


def make_entries(ids: Iterable[bytes], data: Iterable[bytes]) -> list[Entry]:
    """Build `Entry` objects from matching sequences of Redis stream IDs and payloads."""
    return list(map(_entry, zip(ids, data, strict=True)))
