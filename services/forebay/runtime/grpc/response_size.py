"""Keeps responses within the size that a gRPC client accepts by default."""

from collections.abc import Iterable, Iterator
from typing import Any

from google.protobuf.message import Message

from forebay.common.errors import FailedPreconditionError

DEFAULT_RECEIVE_LIMIT = 4 << 20
"""Bytes of the largest response that gRPC clients accept unless configured otherwise."""
BATCH_BYTES = 3 << 20
"""Maximum total bytes of the list items in one gRPC response, unless a single item is larger.

It is below gRPC's default message limit, to leave room for the other fields of the response.
"""
_FRAMING = 6
"""Bytes allowed for the protobuf tag and length prefix of each element in a repeated field."""


def receive_limit(declared: int) -> int:
    """Return the largest response, in bytes, that a client accepts, given the `max_response_bytes` that it sent.

    It is never less than gRPC's default limit.
    """
    return max(declared, DEFAULT_RECEIVE_LIMIT)


def batches[M: Message](items: Iterable[M]) -> Iterator[list[M]]:
    """Split protobuf messages, in order, into lists whose total size is at most `BATCH_BYTES`.

    A message that is larger than that gets a list of its own. If there are no messages, one empty list is yielded.
    """
    batch: list[M] = []
    used = 0
    for item in items:
        size = item.ByteSize() + _FRAMING
        if batch and used + size > BATCH_BYTES:
            yield batch
            batch, used = [], 0
        batch.append(item)
        used += size
    yield batch


def split[M: Message](response: M) -> list[M]:
    """Split a response that exceeds gRPC's default size limit into smaller responses for a stream.

    Merging the smaller responses gives the original one. The fields that do not contain messages are sent first. The
    message fields follow in field order, and a repeated field is split between its items.
    """
    if response.ByteSize() <= DEFAULT_RECEIVE_LIMIT - _FRAMING:
        return [response]
    others: dict[str, Any] = {}
    parts: list[dict[str, Any]] = []
    for field, value in response.ListFields():
        if field.message_type is None:
            others[field.name] = value
        else:
            parts += [{field.name: part} for part in (batches(value) if field.is_repeated else split(value))]
    return [type(response)(**fields) for fields in (others, *parts) if fields]


def exceeds_receive_limit(size: int, limit: int) -> FailedPreconditionError:
    """Return the error for a queued message that is not sent because it exceeds the client's receive limit."""
    return FailedPreconditionError(
        f"the next message needs a response of {size} bytes, above the client's limit of {limit}, and stays queued: "
        "raise the channel's receive limit and set max_response_bytes to it",
        reason="RESPONSE_TOO_LARGE",
    )
