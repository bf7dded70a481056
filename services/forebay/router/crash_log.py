"""The crash notices that a router has seen, so that it forwards each once and can repeat them after a cut."""

from collections import OrderedDict, deque
from collections.abc import Iterator

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.util.sizes import MEBIBYTE

MAX_NOTICES = 10_000
MAX_BYTES = MEBIBYTE
"""Size of the notices that can be repeated. They fit in one frame of a link."""


class CrashLog:
    """The latest crash notices, each with the monotonic time of its arrival."""

    def __init__(self) -> None:
        self.arrivals: OrderedDict[str, float] = OrderedDict()
        """By ID. An ID outlasts a large notice, which could otherwise circulate forever."""
        self._notices: deque[tuple[float, bytes]] = deque()
        """Serialized, because a parsed notice keeps its whole frame in memory."""
        self._nbytes = 0

    def add(self, obituary: pb.Obituary, now: float) -> None:
        """Record a new notice, and forget the oldest ones above the limits."""
        self.arrivals[obituary.id] = now
        if len(self.arrivals) > MAX_NOTICES:
            self.arrivals.popitem(last=False)
        serialized = obituary.SerializeToString()
        self._notices.append((now, serialized))
        self._nbytes += len(serialized)
        while self._nbytes > MAX_BYTES or len(self._notices) > MAX_NOTICES:
            _, oldest = self._notices.popleft()
            self._nbytes -= len(oldest)

    def since(self, start: float) -> Iterator[pb.Obituary]:
        """Yield copies of the notices that have arrived since `start`."""
        for arrival, serialized in self._notices:
            if arrival >= start:
                yield pb.Obituary.FromString(serialized)
