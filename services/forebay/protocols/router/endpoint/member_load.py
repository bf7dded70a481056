"""Tracks how busy an endpoint is as a member of load-balanced groups.

The endpoint reports its load to the senders, which choose the least busy member.
"""

from collections import OrderedDict
from collections.abc import Callable

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.flags import RETRANSMITTED

QUICK_SECONDS = 0.005
"""The handling time in seconds below which a busy group member does not decline messages.

Both its previous message and, so far, its current one must have taken less than this. Waiting for such a member is
faster than trying another one.
"""
MAX_DECLINED = 4096
"""Maximum number of senders for which a busy group member remembers the last message that it declined.

The member needs this to recognize a retransmission of that message.
"""


class MemberLoad:
    """Decides whether a busy group member declines a load-balanced message.

    A sender may choose a member because of an outdated report that it was idle. If the member declines, the sender
    tries another member.
    """

    __slots__ = ("_declined", "_deferred", "_monotonic", "_progressed", "_quick", "concurrent", "defers", "prefetch")

    def __init__(self, prefetch: int, monotonic: Callable[[], float]) -> None:
        self.prefetch = prefetch
        """The maximum number of unhandled messages that this group member wants to have at one time."""
        self.concurrent = False
        """Whether senders may give this group member `prefetch` unhandled messages right from the start.

        If False, they start with one message and raise the number gradually.
        """
        self.defers: Callable[[pb.Parcel], bool] | None = None
        """A callback that decides whether this group member postpones its answer to a sender's search.

        Senders search for group members before they load-balance messages. The answer is postponed while the member is
        full or would hand that sender's messages back.
        """
        self._deferred: dict[tuple[str, int], Callable[[], None]] = {}
        self._monotonic = monotonic
        self._progressed = 0.0
        self._quick = False
        self._declined: OrderedDict[tuple[str, int], int] | None = None

    def defer(self, probe: pb.Parcel, answer: Callable[[], None]) -> None:
        """Store a function that later answers a sender's search for group members.

        It replaces the function for that sender's previous search.
        """
        self._deferred[probe.sender, probe.incarnation] = answer

    def answer_deferred(self) -> None:
        """Try again to answer the postponed searches for group members."""
        deferred, self._deferred = self._deferred, {}
        for answer in deferred.values():
            answer()

    def started(self) -> None:
        """Record the time at which an idle group member received a message and became busy."""
        self._progressed = self._monotonic()

    def finished(self) -> None:
        """Record that this group member has finished handling a message, and whether that was quick."""
        now = self._monotonic()
        self._quick, self._progressed = now - self._progressed < QUICK_SECONDS, now

    def declines(self, parcel: pb.Parcel) -> bool:
        """Return whether this busy group member declines a load-balanced message, leaving it to another one.

        A declined message is remembered, in order to recognize a later retransmission of it.
        """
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
        """Return whether to accept a duplicate, because it retransmits a message that this member declined.

        The retransmission shows that the sender never received the refusal, and so has not given the message to another
        group member. This returns True only once for each declined message.
        """
        key = duplicate.sender, duplicate.incarnation
        if not (self._declined and duplicate.flags & RETRANSMITTED and self._declined.get(key) == duplicate.first):
            return False
        del self._declined[key]
        return True
