"""Stores the key with which an archive's replays are signed."""

import secrets
from contextlib import suppress
from hashlib import sha256

from forebay_spark.connector.replay_marks import ReplayMarks
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import Storage, UnfencedError
from forebay_spark.storage.base import ConflictError

REPLAYS = "_forebay_replays"
"""Directory of the key, and of the receipts of replays."""
_KEY = f"{REPLAYS}/key"


def read_marks(storage: Storage, root: Location) -> ReplayMarks:
    """Return an archive's marks, which have no key if it has none yet. Raises `OSError`."""
    try:
        return ReplayMarks(sha256(storage.read(root / _KEY)).digest())
    except FileNotFoundError:
        return ReplayMarks()


def ensure_marks(storage: Storage, root: Location) -> ReplayMarks:
    """Like `read_marks`, but create a missing key."""
    if (marks := read_marks(storage, root)).key:
        return marks
    key = f"{secrets.token_hex()}\n".encode()
    try:
        with suppress(ConflictError):  # another job was first
            storage.replace(root / _KEY, key, None)
    except UnfencedError:
        storage.write(root / _KEY, key)
    return read_marks(storage, root)
