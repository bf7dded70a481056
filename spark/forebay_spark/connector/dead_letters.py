"""Converts the dead-lettering history of messages (their `deaths` field) to an Arrow column."""

from collections.abc import Sequence
from operator import attrgetter
from typing import Any

import pyarrow as pa  # type: ignore[import-untyped]

from forebay.pb.store.v1 import store_pb2 as pb

ARROW_DEAD_LETTER = pa.struct(
    [
        ("reason", pa.string()),
        ("queue", pa.string()),
        ("address", pa.string()),
        ("exchange", pa.string()),
        ("count", pa.int64()),
        ("first_reason", pa.string()),
        ("first_queue", pa.string()),
        ("first_address", pa.string()),
    ]
)
"""The Arrow type of the `dead_letter` column. It matches the Spark type `DEAD_LETTER_TYPE`."""
_REASONS = {number: name.removeprefix("DEATH_REASON_").lower() for name, number in pb.DeathReason.items()}


def decode_deaths(records: Sequence[bytes], has_deaths: Sequence[bool]) -> pa.Array:
    """Return the `dead_letter` column for a list of serialized messages.

    Only the messages that `has_deaths` marks as dead letters are parsed. The others get null.
    """
    pairs = zip(records, has_deaths, strict=True)
    rows = [_row(pb.Message.FromString(record).deaths) if is_letter else None for record, is_letter in pairs]
    return pa.array(rows, ARROW_DEAD_LETTER)


def _row(deaths: Sequence[pb.Death]) -> tuple[Any, ...]:
    last = deaths[0]
    first = min(reversed(deaths), key=attrgetter("first_ms"))
    exchange = last.exchange if last.HasField("exchange") else None
    return *_summary(last), exchange, last.count, *_summary(first)


def _summary(death: pb.Death) -> tuple[str, str, str]:
    return _REASONS.get(death.reason, str(death.reason)), death.queue, death.address
