"""Counts the broadcasts that a process has missed because it lost its router. Nobody else knows of them."""

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.sequencing import MAX_SOURCES


class BroadcastGaps:
    """Compares each sender's sequence numbers before and after a reconnect. Routers count all other gaps."""

    def __init__(self) -> None:
        self._ends: dict[str, dict[int, int]] = {}
        """The next sequence number, by group and incarnation."""
        self._interrupted: set[int] = set()
        """The incarnations from which only backlogs have arrived since the last reconnect."""

    def reconnected(self) -> None:
        """Begin a new attachment."""
        self._interrupted = {incarnation for ends in self._ends.values() for incarnation in ends}

    def forget(self, group: str) -> None:
        """Discard the numbers of a group that a thread has left, because the process may no longer receive it."""
        self._ends.pop(group, None)

    def missed_before(self, parcel: pb.Parcel, group: str) -> int:
        """Record a parcel, and return the number of messages that are missing before it."""
        incarnation = parcel.incarnation
        first = parcel.first
        ends = self._ends.get(group)
        if ends is None or len(ends) > MAX_SOURCES:
            ends = self._ends[group] = {}
        expected = ends.get(incarnation, first)
        if first < expected:
            return 0
        ends[incarnation] = first + parcel.count
        if incarnation not in self._interrupted:
            return 0
        if not parcel.held_for:
            self._interrupted.remove(incarnation)
        return first - expected
