"""The interface of the pluggable index that maps message IDs to locations and reference counts."""

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple, Protocol

OFFSET_BITS = 32
OFFSET_MASK = (1 << OFFSET_BITS) - 1

Address = int
"""A stored message's position on disk: its file number shifted left by 32 bits, plus its file offset."""

Location = tuple[Address, int]
"""A record's address and body size."""


def make_address(file: int, offset: int) -> Address:
    """Combine a file number and offset into one integer, which sorts in disk order and updates in one assignment."""
    return file << OFFSET_BITS | offset


class IndexEntry(NamedTuple):
    """The index's entry for one message."""

    id: bytes
    """The message's ID, 16 bytes long."""
    address: Address
    size: int
    """Body size in bytes."""
    refs: int
    """The message's reference count. The message is deleted when its last reference is released."""


class FileUsage(NamedTuple):
    """How much of one message file is still in use: the size and number of its referenced messages."""

    live: int
    """Total size in bytes of the file's messages that are still in use, including their headers."""
    messages: int


class MessageIndex(Protocol):
    """An index that maps each stored message's ID to its disk location and reference count.

    The message store calls it under its own lock, so implementations need not be thread-safe. Looking up a missing ID
    must be cheap.
    """

    def __len__(self) -> int: ...

    def begin(self, mark: bytes | None) -> dict[int, FileUsage] | None:
        """Load the index that `keep` saved at the shutdown whose ID is `mark`. Call this before any other method.

        Return the size and number of the messages in use in each message file, by file number. If no index was saved
        with that ID, discard any content and return None.
        """
        ...

    def keep(self, mark: bytes, files: dict[int, FileUsage]) -> bool:
        """Persist the final state under `mark`, the ID of this shutdown.

        Return False if the index cannot be persisted.
        """
        ...

    def close(self) -> None:
        """Release all resources. Called last."""
        ...

    def find(self, ids: Sequence[bytes]) -> list[Location | None]:
        """Return the location of each ID, or None for an unknown ID."""
        ...

    def insert(self, entries: Iterable[tuple[bytes, Address, int, int]]) -> None:
        """Add new messages to the index, each as (ID, disk address, body size, reference count).

        Their IDs must not be in the index yet.
        """
        ...

    def count(self, counts: Sequence[tuple[bytes, int]]) -> list[bool]:
        """Increase the reference counts of messages, given as (ID, increase).

        Return for each whether it is in the index.
        """
        ...

    def release(self, ids: Sequence[bytes]) -> list[Location]:
        """Decrease the reference count of each message by one.

        Delete the messages that reach 0 from the index, and return their disk locations.

        Unknown IDs are ignored.
        """
        ...

    def move(self, moves: Sequence[tuple[bytes, Address, Address]]) -> list[bool]:
        """Update the disk addresses of moved messages, given as (ID, old address, new address).

        A message is skipped unless it still has the old address. Return for each whether it was updated.
        """
        ...

    def delete_object(self, id: bytes, old: Address) -> int | None:
        """Remove a message from the index if its disk address is still `old`.

        Return its body size, or None if nothing was removed.
        """
        ...

    def forget_counts(self) -> None:
        """Set every reference count to zero without deleting entries."""
        ...

    def unowned(self) -> Iterator[list[bytes]]:
        """Yield the IDs of the messages whose reference count is zero, one list at a time."""
        ...

    def pages(self) -> Iterator[list[IndexEntry]]:
        """Yield all entries in any order, in pages of a few thousand. Changes between pages may or may not be seen."""
        ...
