"""Keeps one copy of each large payload that connections are still sending."""


class Payloads:
    """Reference-counted payloads that connections are sending.

    They are matched by content, because each queue decodes or loads its own copy of a message.
    """

    def __init__(self) -> None:
        self._readers: dict[bytes, tuple[bytes, int]] = {}

    def acquire(self, payload: bytes) -> bytes:
        """Add a reference to a payload, and return the shared copy to use until `release`."""
        shared, readers = self._readers.get(payload, (payload, 0))
        self._readers[shared] = shared, readers + 1
        return shared

    def release(self, shared: bytes) -> None:
        """Report that a connection has finished with a message payload that it got from `acquire`.

        The shared copy is freed when no connection uses it any more.
        """
        if readers := self._readers.pop(shared)[1] - 1:
            self._readers[shared] = shared, readers

    def share(self, shared: bytes) -> int:
        """Return how many bytes of a shared message payload to charge to one connection that is sending it.

        That is the payload's size divided by the number of references to it.
        """
        return len(shared) // self._readers[shared][1]
