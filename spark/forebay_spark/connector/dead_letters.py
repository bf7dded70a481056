"""Converts the dead-lettering history of messages (their `deaths` field) to an Arrow column."""

from collections.abc import Sequence
from operator import attrgetter
from typing import Any

import pyarrow as pa  # type: ignore[import-untyped]

from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.connector.schema import DEAD_LETTER, ERROR_FIELDS

ARROW_HISTORY = pa.struct(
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
"""The Arrow type of the `dead_letter` column without the error. It matches the Spark type `HISTORY_TYPE`."""
ARROW_DEAD_LETTER = pa.struct([*ARROW_HISTORY, *((name, pa.string()) for name in ERROR_FIELDS)])
"""The Arrow type of the `dead_letter` column. It matches the Spark type `DEAD_LETTER_TYPE`."""
_REASONS = {number: name.removeprefix("DEATH_REASON_").lower() for name, number in pb.DeathReason.items()}


def decode_deaths(records: Sequence[bytes], has_deaths: Sequence[bool]) -> pa.Array:
    """Return the `dead_letter` column for a list of serialized messages.

    Only the messages that `has_deaths` marks as dead letters are parsed. The others get null.
    """
    pairs = zip(records, has_deaths, strict=True)
    rows = [_row(pb.Message.FromString(record).deaths) if is_letter else None for record, is_letter in pairs]
    return pa.array(rows, ARROW_DEAD_LETTER)


def without_errors(rows: pa.RecordBatch) -> pa.RecordBatch:
    """Return a batch of messages with its `dead_letter` column, if it has one, reduced to `ARROW_HISTORY`."""
    if (index := rows.schema.get_field_index(DEAD_LETTER)) < 0:
        return rows
    return rows.set_column(index, DEAD_LETTER, rows[DEAD_LETTER].cast(ARROW_HISTORY))


def _row(deaths: Sequence[pb.Death]) -> tuple[Any, ...]:
    last = deaths[0]
    first = min(reversed(deaths), key=attrgetter("first_ms"))
    exchange = last.exchange if last.HasField("exchange") else None
    failure = next(((death.error, death.consumer) for death in deaths if death.error), (None, None))
    return *_summary(last), exchange, last.count, *_summary(first), *failure


def _summary(death: pb.Death) -> tuple[str, str, str]:
    return _REASONS.get(death.reason, str(death.reason)), death.queue, death.address
