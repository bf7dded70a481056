"""The headers that mark a replayed message, and their recognition by the archive."""

from zlib import crc32

import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]

RUN_HEADER = "x-forebay-replay"
"""The ID of the run."""
ADDRESS_HEADER = "x-forebay-replay-address"
"""The address that the run published to."""
CHECKSUM_HEADER = "x-forebay-replay-checksum"
"""The body's CRC-32. With the address, it tells a copy from a consumer's result that has inherited the headers."""
ORIGINAL_ADDRESS_HEADER = "x-forebay-original-address"
"""The archived address, if the run has replaced it."""


def mark_headers(run_id: str, rows: pa.RecordBatch, address: str | None) -> dict[str, pa.Array]:
    """Return the headers for archived rows, which are published to `address` if that is given."""
    count, archived = len(rows), rows["address"]
    headers = {RUN_HEADER: pa.repeat(run_id, count), ADDRESS_HEADER: archived, CHECKSUM_HEADER: _checksums(rows)}
    if address is not None:
        headers |= {ADDRESS_HEADER: pa.repeat(address, count), ORIGINAL_ADDRESS_HEADER: archived}
    return headers


def find_replayed(rows: pa.RecordBatch, dead_letter_column: str) -> pa.Array:
    """Return whether each row is a replay's copy. A dead letter of such a copy is a new event."""
    is_copy = _has_header(rows, ADDRESS_HEADER, rows["address"])
    if is_copy.true_count:
        is_copy = pc.and_(is_copy, _has_header(rows, CHECKSUM_HEADER, _checksums(rows)))
    if dead_letter_column in rows.schema.names:
        return pc.and_(is_copy, rows[dead_letter_column].is_null())
    return is_copy


def _has_header(rows: pa.RecordBatch, name: str, values: pa.Array) -> pa.Array:
    return pc.equal(pc.map_lookup(rows["headers"], name, "last"), values).fill_null(False)


def _checksums(rows: pa.RecordBatch) -> pa.Array:
    bodies = rows["body"].to_numpy(zero_copy_only=False)
    return pa.array(map(crc32, bodies), pa.uint32()).cast(pa.string())
