"""The crash notices that a router has seen, so that it forwards each once and can repeat them after a cut."""

from collections import OrderedDict, deque
from typing import NamedTuple

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.util.sizes import MEBIBYTE

MAX_NOTICES = 10_000
MAX_AGE_MS = 1 << 50
"""Keeps an age from another router within its field while it grows."""
MAX_BYTES = MEBIBYTE
"""Size of the notices that can be repeated."""


class CrashRecord(NamedTuple):
    """A crash notice with its monotonic times."""

    arrived_at: float
    crashed_at: float
    serialized: bytes
    """A parsed notice would keep its whole frame in memory."""

    def late_notice(self, now: float) -> pb.Obituary:
        """Return the notice in the form in which it is repeated."""
        obituary = pb.Obituary.FromString(self.serialized)
        obituary.late = True
        obituary.age_ms = int((now - self.crashed_at) * 1000)
        return obituary


class CrashLog:
    """The latest crash notices, each with the monotonic time of its arrival."""

    def __init__(self) -> None:
        self.arrivals: OrderedDict[str, float] = OrderedDict()
        """By ID. An ID outlasts a large notice, which could otherwise circulate forever."""
        self._notices: deque[CrashRecord] = deque()
        self._nbytes = 0

    def add(self, obituary: pb.Obituary, now: float) -> CrashRecord:
        """Record a new notice, and forget the oldest ones above the limits."""
        self.arrivals[obituary.id] = now
        if len(self.arrivals) > MAX_NOTICES:
            self.arrivals.popitem(last=False)
        age_ms = min(obituary.age_ms, MAX_AGE_MS)
        record = CrashRecord(now, now - age_ms / 1000, obituary.SerializeToString())
        self._notices.append(record)
        self._nbytes += len(record.serialized)
        while self._nbytes > MAX_BYTES or len(self._notices) > MAX_NOTICES:
            self._nbytes -= len(self._notices.popleft().serialized)
        return record

    def since(self, start: float) -> list[CrashRecord]:
        """Return the notices that have arrived since `start`, oldest first."""
        return [record for record in self._notices if record.arrived_at >= start]
