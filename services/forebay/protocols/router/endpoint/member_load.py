"""How busy a thread is, as it reports to the senders of its load-balanced groups."""

from collections import OrderedDict
from collections.abc import Callable

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.flags import RETRANSMITTED

QUICK_SECONDS = 0.005
"""A member that finishes a message this often declines none: waiting for it is faster than trying another."""
MAX_DECLINED = 4096
"""Senders whose last declined message is remembered."""


class MemberLoad:
    """Decides whether a thread declines a message from a sender that took it for idle."""

    __slots__ = ("_declined", "_deferred", "_monotonic", "_progressed", "_quick", "concurrent", "defers", "prefetch")

    def __init__(self, prefetch: int, monotonic: Callable[[], float]) -> None:
        self.prefetch = prefetch
        """The number of unhandled messages that the thread wants at most."""
        self.concurrent = False
        """Whether it has asked for that many at once."""
        self.defers: Callable[[pb.Parcel], bool] | None = None
        """Tells whether the answer to a probe has to wait, because the thread would return its sender's messages."""
        self._deferred: dict[tuple[str, int], Callable[[], None]] = {}
        self._monotonic = monotonic
        self._progressed = 0.0
        self._quick = False
        self._declined: OrderedDict[tuple[str, int], int] | None = None

    def defer(self, probe: pb.Parcel, answer: Callable[[], None]) -> None:
        """Keep the function that answers a probe, in place of that for its sender's previous one."""
        self._deferred[probe.sender, probe.incarnation] = answer

    def answer_deferred(self) -> None:
        """Try again to answer the probes that have had to wait."""
        deferred, self._deferred = self._deferred, {}
        for answer in deferred.values():
            answer()

    def started(self) -> None:
        """Note that the thread was idle, and has got a message."""
        self._progressed = self._monotonic()

    def finished(self) -> None:
        """Note that the thread has handled a message."""
        now = self._monotonic()
        self._quick, self._progressed = now - self._progressed < QUICK_SECONDS, now

    def declines(self, parcel: pb.Parcel) -> bool:
        """Return whether the busy thread declines a new parcel, and remember it if so."""
        is_quick = self._quick and self._monotonic() - self._progressed < QUICK_SECONDS
        if is_quick or parcel.flags & RETRANSMITTED or parcel.count != 1:
            return False
        declined = self._declined = self._declined or OrderedDict()
        declined[parcel.sender, parcel.incarnation] = parcel.first
        declined.move_to_end((parcel.sender, parcel.incarnation))
        if len(declined) > MAX_DECLINED:
            declined.popitem(last=False)
        return True

    def takes_after_all(self, duplicate: pb.Parcel) -> bool:
        """Return True, once, for the retransmission of a declined parcel, whose sender has missed the answer."""
        key = duplicate.sender, duplicate.incarnation
        if not (self._declined and duplicate.flags & RETRANSMITTED and self._declined.get(key) == duplicate.first):
            return False
        del self._declined[key]
        return True
