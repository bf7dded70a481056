"""Counts the broadcasts that a client process missed while it was disconnected from its router.

Only the process itself can detect these losses, so no router counts them.
"""

from collections import deque
from collections.abc import Iterable

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.sequencing import MAX_SOURCES

MAX_OVERTAKING = 1024
"""The maximum number of urgent batches per sender that are remembered as having arrived out of order.

They are remembered so that their sequence numbers do not count as missed broadcasts.
"""


class _Stream:
    """The expected sequence numbers of one sender's broadcasts to one group."""

    __slots__ = ("behind", "expected", "is_interrupted", "overtaking")

    def __init__(self, expected: int) -> None:
        self.expected = expected
        """The sequence number that this sender's next broadcast to the group should have.

        This does not apply to slow group members, whose broadcasts the router buffers. `behind` has their numbers.
        """
        self.is_interrupted = False
        """Whether a gap before this sender's next broadcast would be caused by a reconnect to the router.

        It is set at a reconnect and cleared by the next broadcast. A broadcast that the router had buffered for a slow
        endpoint, or an urgent one that overtakes that buffer, does not clear it.
        """
        self.behind: dict[str, int] = {}
        """The next expected sequence number for each slow Router thread, by thread name.

        These threads get their broadcasts later, from a buffer in the router.
        """
        self.overtaking: deque[range] | None = None
        """The sequence number ranges of the urgent broadcasts that arrived early, or None if there were none.

        Urgent broadcasts overtake the regular broadcasts that the router buffers for a slow endpoint. The gaps that
        they leave in the regular sequence must not count as losses.
        """

    def missing(self, start: int, stop: int) -> int:
        if stop <= start:
            return 0
        return max(
            0, stop - start - sum(len(urgent) for urgent in self.overtaking or () if start <= urgent.start < stop)
        )


class BroadcastGaps:
    """Counts the broadcasts that a client process missed while it was reconnecting to a router.

    It finds them from gaps in each sender's sequence numbers. Gaps that a reconnect did not cause are ignored, because
    the routers count those losses.
    """

    def __init__(self) -> None:
        self._streams: dict[str, dict[int, _Stream]] = {}
        """The broadcast sequence numbers that are expected next, by group name and then by the sender's stream ID."""
        self._interrupted: set[str] = set()
        """The slow endpoints whose broadcasts the router was buffering when the connection broke.

        A gap in their buffered broadcasts counts as a loss caused by the reconnect.
        """

    def reconnected(self, with_backlog: Iterable[str]) -> None:
        """Record that the process has reconnected to a router, so that gaps in broadcasts count as losses.

        `with_backlog` names the slow endpoints whose broadcasts the previous router was buffering.
        """
        self._interrupted = set(with_backlog)
        for stream in self._all():
            stream.is_interrupted = True

    def forget(self, group: str) -> None:
        """Forget the broadcast sequence numbers of a group that a Router thread has left.

        The process may no longer receive that group's broadcasts.
        """
        self._streams.pop(group, None)

    def missed_before(self, parcel: pb.Parcel, group: str) -> int:
        """Record the sequence numbers of a received batch of broadcasts.

        Return the number of earlier broadcasts that were lost while this process was reconnecting.
        """
        stream = self._stream(parcel, group)
        first = parcel.first
        if thread := parcel.held_for:
            expected = stream.behind.get(thread, stream.expected)
            stream.behind[thread] = first + parcel.count
            return stream.missing(expected, first) if thread in self._interrupted else 0
        for thread in parcel.except_threads:
            stream.behind.setdefault(thread, stream.expected if stream.is_interrupted else first)
        missed = stream.missing(stream.expected, first) if stream.is_interrupted else 0
        stream.expected = first + parcel.count
        stream.is_interrupted = False
        return missed

    def overtook(self, parcel: pb.Parcel, group: str) -> None:
        """Record a batch of urgent broadcasts that arrived ahead of older broadcasts buffered at the router.

        When the older broadcasts arrive, the gap that this batch left among them does not count as a loss.
        """
        stream = self._stream(parcel, group)
        if stream.overtaking is None:
            stream.overtaking = deque(maxlen=MAX_OVERTAKING)
        stream.overtaking.append(range(parcel.first, parcel.first + parcel.count))

    def backlog_ended(self, thread: str) -> int:
        """Record that the router has stopped buffering broadcasts for a slow Router thread.

        Return the number of broadcasts that the thread has missed because of a reconnect.
        """
        missed = 0
        for stream in self._all():
            position = stream.behind.pop(thread, stream.expected)
            if thread in self._interrupted:
                missed += stream.missing(position, stream.expected)
            stream.expected = max(stream.expected, position)
        self._interrupted.discard(thread)
        return missed

    def _all(self) -> Iterable[_Stream]:
        return (stream for streams in self._streams.values() for stream in streams.values())

    def _stream(self, parcel: pb.Parcel, group: str) -> _Stream:
        streams = self._streams.get(group)
        if streams is None or len(streams) > MAX_SOURCES:
            streams = self._streams[group] = {}
        return streams.get(parcel.incarnation) or streams.setdefault(parcel.incarnation, _Stream(parcel.first))
