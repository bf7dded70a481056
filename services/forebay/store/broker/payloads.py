"""Keeps one copy of each large payload that connections are still sending."""


class Payloads:
    """They are matched by content, because each queue decodes or loads its own copy of a message."""

    def __init__(self) -> None:
        self._readers: dict[bytes, tuple[bytes, int]] = {}

    def acquire(self, payload: bytes) -> bytes:
        """Return the copy to keep until `release`."""
        shared, readers = self._readers.get(payload, (payload, 0))
        self._readers[shared] = shared, readers + 1
        return shared

    def release(self, shared: bytes) -> None:
        """Undo one `acquire`."""
        if readers := self._readers.pop(shared)[1] - 1:
            self._readers[shared] = shared, readers

    def share(self, shared: bytes) -> int:
        """Return the bytes of a payload that count for each of its readers."""
        return len(shared) // self._readers[shared][1]
