"""Settings of a message store."""

from dataclasses import dataclass

from forebay.common.sizes import MEBIBYTE


@dataclass(frozen=True)
class StoreSettings:
    """Size limits of a message store, in bytes unless noted."""

    file_size: int = 16 * MEBIBYTE
    """Size at which a message file is closed. The last message is never split and may exceed it."""
    pending: int = 64 * MEBIBYTE
    """Maximum bytes of messages that may wait to be written. Above this, `MessageStore.put` waits."""
    reserve: int = 32 * MEBIBYTE
    """Bytes of disk space that normal writes must leave free, so that garbage collection has room to run.

    A call of `MessageStore.put` with `urgent` set may use this space.
    """
    open_files: int = 256
    """Number of files kept open, in addition to those being read."""
