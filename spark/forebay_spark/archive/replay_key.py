"""Stores an archive's secret key for signing the messages that are republished (replayed) from it.

The signature lets the archive job recognize these messages, so it does not store them twice.
"""

import secrets
from contextlib import suppress
from hashlib import sha256

from forebay_spark.archive.protected_files import read_either, write_copy
from forebay_spark.connector.replay_marks import ReplayMarks
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import Storage, UnfencedError
from forebay_spark.storage.base import ConflictError

REPLAYS = "_forebay_replays"
"""Name of the archive's directory for the replay signing key and the records of completed replays."""
_KEY = f"{REPLAYS}/key"


def read_marks(storage: Storage, root: Location) -> ReplayMarks:
    """Load the archive's secret key, and return the object that signs and recognizes replayed messages.

    If the archive has no key, the object signs and recognizes nothing. Raises `OSError`.
    """
    try:
        return ReplayMarks(sha256(read_either(storage, root, root / _KEY)).digest())
    except FileNotFoundError:
        return ReplayMarks()


def ensure_marks(storage: Storage, root: Location) -> ReplayMarks:
    """Return the object that signs and recognizes the messages replayed from an archive.

    The archive's secret signing key is created if it does not exist yet.
    """
    if (marks := read_marks(storage, root)).key:
        return marks
    key = f"{secrets.token_hex()}\n".encode()
    try:
        with suppress(ConflictError):  # another job was first
            storage.replace(root / _KEY, key, None)
    except UnfencedError:
        storage.write(root / _KEY, key)
    write_copy(storage, root, root / _KEY, storage.read(root / _KEY))
    return read_marks(storage, root)
