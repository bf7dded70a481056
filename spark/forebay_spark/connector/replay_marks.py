"""Marks messages with headers when they are replayed from an archive, and recognizes those headers.

This lets the archive job avoid storing a replayed message a second time.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from hashlib import blake2b

import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]

RUN_HEADER = "x-forebay-replay"
"""Name of the header that holds the ID of the replay run."""
SIGNATURE_HEADER = "x-forebay-replay-signature"
"""Name of the header that holds a signature of a replayed message's address and body.

A consumer may copy a replayed message's headers to a new message. The signature then does not match, so the new message
is not mistaken for a replay.
"""
ORIGINAL_ADDRESS_HEADER = "x-forebay-original-address"
"""Name of the header that holds a message's original address, if it is replayed to a different one."""


@dataclass(frozen=True)
class ReplayMarks:
    """Signs the messages that are replayed from one archive, and recognizes them when they come back.

    The signatures use the archive's secret key, so publishers and other archives cannot forge them.
    """

    key: bytes = field(default=b"", repr=False)
    """The archive's secret signing key. If it is empty, nothing is signed or recognized."""

    def headers(self, run_id: str, rows: pa.RecordBatch, address: str | None) -> dict[str, pa.Array]:
        """Return the headers to add to archived messages when they are replayed, as one column per header.

        `address` is the address to publish them to, or None if they keep their own.
        """
        headers = {RUN_HEADER: pa.repeat(run_id, len(rows))}
        addresses = rows["address"]
        if address is not None:
            headers[ORIGINAL_ADDRESS_HEADER] = addresses
            addresses = pa.repeat(address, len(rows))
        if self.key:
            headers[SIGNATURE_HEADER] = pa.array(self._signatures(addresses, rows["body"]), pa.string())
        return headers

    def find_copies(self, rows: pa.RecordBatch, dead_letter_column: str) -> pa.Array:
        """Return a mask of the rows that are messages replayed from this archive.

        A replayed message that was then dead-lettered counts as a new message, and is not included.
        """
        given = pc.map_lookup(rows["headers"], SIGNATURE_HEADER, "last")
        if not self.key or given.null_count == len(rows):
            return pa.repeat(False, len(rows))
        expected = pa.array(self._signatures(rows["address"], rows["body"]), pa.string())
        is_copy = pc.equal(given, expected).fill_null(False)
        if dead_letter_column in rows.schema.names:
            return pc.and_(is_copy, rows[dead_letter_column].is_null())
        return is_copy

    def _signatures(self, addresses: pa.Array, bodies: pa.Array) -> Iterator[str]:
        keyed = blake2b(key=self.key, digest_size=16)
        names = addresses.cast(pa.binary()).fill_null(b"").to_numpy(zero_copy_only=False)
        for address, body in zip(names, bodies.to_numpy(zero_copy_only=False), strict=True):
            signature = keyed.copy()
            signature.update(b"%d:%b" % (len(address), address))
            signature.update(body)
            yield signature.hexdigest()
