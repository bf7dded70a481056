"""Remembers the notices about crashed client processes that a router has seen.

The router can then forward each notice only once, and resend it to routers that missed it during a link outage.
"""

from collections import OrderedDict, deque
from typing import NamedTuple

from forebay.common.sizes import MEBIBYTE
from forebay.pb.router.v1 import router_pb2 as pb

MAX_NOTICES = 10_000
MAX_AGE_MS = 1 << 50
"""The maximum age, in milliseconds, that is accepted in a crash notice from another router.

The age increases when the notice is forwarded later, and must not overflow its protobuf field.
"""
MAX_BYTES = MEBIBYTE
"""Maximum total size in bytes of the crash notices that are kept for resending after a link outage."""


class CrashRecord(NamedTuple):
    """A notice that a client process has crashed, with the monotonic times of the crash and of the notice's arrival."""

    arrived_at: float
    crashed_at: float
    serialized: bytes
    """The crash notice in serialized form.

    A parsed notice would keep the entire protobuf message in which it arrived in memory.
    """

    def late_notice(self, now: float) -> pb.Obituary:
        """Build the copy of this crash notice to send to a router that missed it, marked as late and with its age."""
        obituary = pb.Obituary.FromString(self.serialized)
        obituary.late = True
        obituary.age_ms = int((now - self.crashed_at) * 1000)
        return obituary


class CrashLog:
    """The recent notices about crashed client processes, each with the monotonic time of its arrival."""

    def __init__(self) -> None:
        self.arrivals: OrderedDict[str, float] = OrderedDict()
        """The arrival time of each recent crash notice, by notice ID, which is used to recognize duplicates.

        An ID stays here even after a large notice has been evicted to save memory. Otherwise routers could forward that
        notice to each other forever.
        """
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
        """Return the crash notices that have arrived since the monotonic time `start`, oldest first."""
        return [record for record in self._notices if record.arrived_at >= start]
