"""Tracks the ordering keys that are blocked for a publisher because one of its messages was refused.

Later messages with such a key are refused too, so that they cannot overtake the refused one. No I/O.
"""

from array import array
from bisect import bisect_left, insort
from collections.abc import Iterable
from hashlib import blake2b
from heapq import heappop, heappush

MAX_KEYS = 10_000
"""Maximum number of ordering keys that are blocked individually for one publisher.

Beyond it, a refused message blocks all keys of its queue for that publisher. This needs just one entry per queue.
"""
MAX_RETURNED = 5 * MAX_KEYS
"""Maximum number of entries in `held_keys` of a Publish request.

A client that reconnects lists there the ordering keys that were blocked because one of their messages was refused.
"""
ALL_KEYS = ""
"""Pseudo key that stands for every ordering key of a queue. No message has it."""
ALL_QUEUES = 0
"""Special entry that blocks every ordering key in every queue for a publisher.

A client adds it if it has itself given up on sending a message, so that no later message overtakes that one.
"""


class HeldKeys:
    """The ordering keys that one publisher may not use, because a message with that key was refused.

    Each entry is a hash of a queue's UID and a key. The client keeps a copy and sends it back when it reconnects, so
    the keys stay blocked on a new stream and after a failover.
    """

    def __init__(self, digests: Iterable[int] = ()) -> None:
        self._digests = array("Q", sorted(set(digests)))
        self._unreported: list[tuple[int, int]] = []
        """A heap of the refusals not yet reported to the client: sequence number, and digest of the blocked key."""

    @property
    def is_empty(self) -> bool:
        """Whether no ordering key is blocked."""
        return not self._digests

    def holds(self, queue_uid: str, key: str) -> bool:
        """Return whether a queue must refuse this publisher's messages with the ordering key `key`.

        A key is blocked after a message with it was refused, so that later messages cannot overtake that one.
        """
        return any(map(self._contains, (_digest(queue_uid, key), _digest(queue_uid, ALL_KEYS), ALL_QUEUES)))

    def hold(self, queue_uid: str, key: str, number: int) -> None:
        """Block an ordering key for this publisher, because a queue has refused its message with that key.

        `number` is the sequence number of that message. The queue then refuses later messages with the key, to keep
        their order.
        """
        digest = _digest(queue_uid, key)
        if len(self._digests) >= MAX_KEYS and not self._contains(digest):
            digest = _digest(queue_uid, ALL_KEYS)
        if not self._contains(digest):
            insort(self._digests, digest)
        heappush(self._unreported, (number, digest))

    def take_unreported(self, end: int) -> set[int]:
        """Return the digests of the ordering keys blocked by unreported refusals below sequence number `end`.

        Each refusal is reported only once. The keys stay blocked.
        """
        digests = set()
        while self._unreported and self._unreported[0][0] < end:
            digests.add(heappop(self._unreported)[1])
        return digests

    def _contains(self, digest: int) -> bool:
        at = bisect_left(self._digests, digest)
        return at < len(self._digests) and self._digests[at] == digest


def _digest(queue_uid: str, key: str) -> int:
    return int.from_bytes(blake2b(f"{queue_uid}/{key}".encode(), digest_size=8).digest())
