"""The headers that mark a replayed message, and their recognition by the archive that it came from."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from hashlib import blake2b

import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]

RUN_HEADER = "x-forebay-replay"
"""The ID of the run."""
SIGNATURE_HEADER = "x-forebay-replay-signature"
"""It covers the address and the body, and so tells a copy from a consumer's result that has inherited the headers."""
ORIGINAL_ADDRESS_HEADER = "x-forebay-original-address"
"""The archived address, if the run has replaced it."""


@dataclass(frozen=True)
class ReplayMarks:
    """The marks of one archive. No publisher and no other archive can produce them."""

    key: bytes = field(default=b"", repr=False)
    """Without a key, nothing is signed or recognized."""

    def headers(self, run_id: str, rows: pa.RecordBatch, address: str | None) -> dict[str, pa.Array]:
        """Return the headers for archived rows, which are published to `address` if that is given."""
        headers = {RUN_HEADER: pa.repeat(run_id, len(rows))}
        addresses = rows["address"]
        if address is not None:
            headers[ORIGINAL_ADDRESS_HEADER] = addresses
            addresses = pa.repeat(address, len(rows))
        if self.key:
            headers[SIGNATURE_HEADER] = pa.array(self._signatures(addresses, rows["body"]), pa.string())
        return headers

    def find_copies(self, rows: pa.RecordBatch, dead_letter_column: str) -> pa.Array:
        """Return whether each row is a copy of an archived message. A dead letter of such a copy is a new event."""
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
