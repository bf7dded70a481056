"""The output queue to a linked router, which shares the link fairly between senders."""

import heapq
from collections.abc import Iterable
from itertools import count

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.flags import MULTICAST
from forebay.router.output_queue import OutputQueue
from forebay.router.settings import OutputQueueLimits

PARCEL_OVERHEAD = 64
"""Approximate bytes that addresses and sequence numbers add to a batch of messages."""

_Identity = tuple[str, str, int, int, int, int]


def _identity(parcel: pb.Parcel) -> _Identity:
    # A parcel that has come round a routing loop has a lower TTL, and must go on until that expires.
    return parcel.sender, parcel.recipient, parcel.incarnation, parcel.first, parcel.count, parcel.ttl


class LinkOutputQueue(OutputQueue):
    """The output queue to a linked router, which shares the link's bandwidth equally among the senders.

    It uses self-clocked fair queueing, and keeps each sender's messages in order.

    On a slow link, a sender may time out and retransmit a batch while the original is still waiting here or in transit.
    The queue discards such retransmissions.
    """

    def __init__(self, name: str, limits: OutputQueueLimits) -> None:
        super().__init__(name, limits)
        self.batch_bytes = limits.response
        """Target size in bytes of the messages in the next frame to the other router.

        `limits.response` applies if it is smaller.
        """
        self.taken_bytes = 0
        """Approximate size in bytes of the messages that were most recently taken from this queue for one frame."""
        self._heap: list[tuple[int, int, int, str, pb.Parcel]] = []
        """A heap of the queued batches: (virtual finish time in bytes, arrival order, size, sender, batch)."""
        self._order = count()
        self._virtual_time = 0
        self._last_due: dict[str, int] = {}
        self._held: set[_Identity] = set()

    def parcel(self, parcel: pb.Parcel) -> None:
        """Queue a batch of messages for the other router.

        A retransmission is ignored while the original is still queued or unacknowledged on this link.
        """
        sender, size = parcel.sender, len(parcel.messages)
        if parcel.count:
            if (identity := _identity(parcel)) in self._held:
                return
            self._held.add(identity)
        elif parcel.flags & MULTICAST:
            sender = ""  # a probe for members must not wait for its sender's backlog
        due = self._last_due[sender] = self._last_due.get(sender, self._virtual_time) + size + PARCEL_OVERHEAD
        heapq.heappush(self._heap, (due, next(self._order), size, sender, parcel))
        self._added(size)

    def delivered(self, parcels: Iterable[pb.Parcel]) -> None:
        """Record that the other router has acknowledged these message batches.

        Until now, retransmissions of them were ignored as duplicates; from now on they are queued.
        """
        self._held.difference_update(map(_identity, parcels))

    def _has_parcels(self) -> bool:
        return bool(self._heap)

    def _next_parcels(self) -> list[pb.Parcel]:
        heap, taken, limit = self._heap, 0, min(self.batch_bytes, self.limits.response)
        found: list[pb.Parcel] = []
        while heap and (not found or taken + heap[0][2] <= limit):
            self._virtual_time, _, size, sender, parcel = heapq.heappop(heap)
            if self._last_due[sender] == self._virtual_time:
                del self._last_due[sender]
            taken += size + PARCEL_OVERHEAD
            self.nbytes -= size
            found.append(parcel)
        self.taken_bytes = taken
        return found
