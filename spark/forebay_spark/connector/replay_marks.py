"""The headers that mark a replayed message, and their recognition by the archive."""

import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]

RUN_HEADER = "x-forebay-replay"
"""The ID of the run."""
ADDRESS_HEADER = "x-forebay-replay-address"
"""The address that the run published to. It tells a copy from a consumer's result that has inherited the headers."""
ORIGINAL_ADDRESS_HEADER = "x-forebay-original-address"
"""The archived address, if the run has replaced it."""


def mark_headers(run_id: str, archived: pa.Array, address: str | None) -> dict[str, pa.Array]:
    """Return the headers for rows with the addresses `archived`, which are published to `address` if that is given."""
    count = len(archived)
    headers = {RUN_HEADER: pa.repeat(run_id, count), ADDRESS_HEADER: archived}
    if address is not None:
        headers |= {ADDRESS_HEADER: pa.repeat(address, count), ORIGINAL_ADDRESS_HEADER: archived}
    return headers


def find_replayed(rows: pa.RecordBatch, dead_letter_column: str) -> pa.Array:
    """Return whether each row is a replay's copy. A dead letter of such a copy is a new event."""
    published_to = pc.map_lookup(rows["headers"], ADDRESS_HEADER, "last")
    is_copy = pc.equal(published_to, rows["address"]).fill_null(False)
    if dead_letter_column in rows.schema.names:
        return pc.and_(is_copy, rows[dead_letter_column].is_null())
    return is_copy
