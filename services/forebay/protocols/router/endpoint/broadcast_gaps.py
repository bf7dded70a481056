"""Counts the broadcasts that a process has missed because it lost its router. Nobody else knows of them."""

from collections import deque
from collections.abc import Iterable

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.sequencing import MAX_SOURCES

MAX_OVERTAKING = 1024
"""Urgent parcels that are remembered for each sender."""


class _Stream:
    """The positions in one sender's broadcasts to one group."""

    __slots__ = ("behind", "expected", "is_interrupted", "overtaking")

    def __init__(self, expected: int) -> None:
        self.expected = expected
        """The next sequence number for the threads without a backlog."""
        self.is_interrupted = False
        """Whether those threads have received nothing since the last reconnect."""
        self.behind: dict[str, int] = {}
        """The next sequence number for each thread with a backlog."""
        self.overtaking: deque[range] | None = None
        """The urgent messages that have bypassed a backlog."""

    def missing(self, start: int, stop: int) -> int:
        if stop <= start:
            return 0
        return max(0, stop - start - sum(len(each) for each in self.overtaking or () if start <= each.start < stop))


class BroadcastGaps:
    """Compares each sender's sequence numbers before and after a reconnect. Routers count all other gaps."""

    def __init__(self) -> None:
        self._streams: dict[str, dict[int, _Stream]] = {}
        """By group and incarnation."""
        self._interrupted: set[str] = set()
        """The threads whose backlog is older than the last reconnect."""

    def reconnected(self, with_backlog: Iterable[str]) -> None:
        """Begin a new attachment, given the threads that have a backlog."""
        self._interrupted = set(with_backlog)
        for stream in self._all():
            stream.is_interrupted = True

    def forget(self, group: str) -> None:
        """Discard the numbers of a group that a thread has left, because the process may no longer receive it."""
        self._streams.pop(group, None)

    def missed_before(self, parcel: pb.Parcel, group: str) -> int:
        """Record a parcel, and return the number of messages that are missing before it."""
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
        """Record an urgent parcel that has bypassed a backlog, and so says nothing about earlier ones."""
        stream = self._stream(parcel, group)
        if stream.overtaking is None:
            stream.overtaking = deque(maxlen=MAX_OVERTAKING)
        stream.overtaking.append(range(parcel.first, parcel.first + parcel.count))

    def backlog_ended(self, thread: str) -> int:
        """Let a thread rejoin the others, and return the number of messages that only they have received."""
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
