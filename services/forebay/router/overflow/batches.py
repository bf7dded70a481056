"""Helpers that write spilled messages to Redis, and read them back, in batches of limited size."""

from collections.abc import Iterable
from itertools import islice

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.spill import Entry, Spool

BATCH_PARCELS = 256
"""Maximum number of message batches per read from or write to Redis."""
BATCH_BYTES = 4 * 1024 * 1024
"""Maximum size in bytes of the messages in one write to Redis, unless a single message batch is larger."""


def next_batch(parcels: Iterable[pb.Parcel]) -> list[bytes]:
    """Serialize as many of the leading message batches as fit into one write to Redis, and at least the first."""
    batch: list[bytes] = []
    nbytes = 0
    for parcel in islice(parcels, BATCH_PARCELS):
        nbytes += len(parcel.messages)
        if batch and nbytes > BATCH_BYTES:
            break
        batch.append(parcel.SerializeToString())
    return batch


async def read_batch(spool: Spool, nbytes: int) -> list[Entry]:
    """Read the next spilled message batches from Redis, about `nbytes` in total. Raises `SpillError`."""
    state = spool.state
    waiting = state.backlog.entries + state.resend.entries
    mean = max(1, (state.backlog.bytes + state.resend.bytes) // max(1, waiting))
    count = max(1, min(BATCH_PARCELS, nbytes // mean))
    return await spool.read_backlog(count)
