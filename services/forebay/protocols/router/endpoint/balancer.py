"""Client-side load balancing, which sends each message for a group to the least busy member.

The sender chooses the member, because only the sender knows whether a message has already been transmitted. To find the
members, it sends a discovery request that routers forward to the whole group. It then sends each message directly to
one member, with the usual confirmation and duplicate detection.

When a member answers a discovery request or finishes a message, it reports how many unhandled messages it has from all
senders. That report can be outdated, and several senders can choose the same idle member at once. A member may
therefore decline a message if the sender wrongly believed it to be idle.

Failures are handled as follows:

- If a member leaves before it has started to handle a message, another member gets the message.
- If a member crashes, its messages are not sent again, because it may have handled them.
- The same applies if the member is a `Subscribe` stream and its router crashes. When the subscriber reconnects, its new
  stream refuses retransmissions of those messages.
- If a member declines a message, the sender chooses a member again. Later messages can overtake the declined one.
"""

import asyncio
import math
import random
from collections import OrderedDict
from collections.abc import Container
from dataclasses import dataclass
from functools import partial
from operator import attrgetter
from typing import TYPE_CHECKING, NamedTuple, Protocol

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.address import RESERVED, split
from forebay.protocols.router.confirmations import Settle
from forebay.protocols.router.endpoint.request_buffer import RequestBuffer
from forebay.protocols.router.endpoint.settings import DEFAULT_PREFETCH, ProcessSettings
from forebay.protocols.router.events import Failure
from forebay.protocols.router.flags import CONFIRM, MAY_DECLINE, MULTICAST, NOTIFY_DROP, RETRANSMITTED, SENT_ONCE
from forebay.protocols.router.message import Fields, check_header, check_size
from forebay.protocols.router.outbox import Outbox, timeout_ms
from forebay.protocols.router.receipts import failure_of
from forebay.protocols.router.skal import (
    BUSY,
    DROP_EXPIRED,
    DROP_NO_MEMBERS,
    DROP_NO_NETWORK,
    DROP_NO_RECIPIENT,
    DROP_SHUTDOWN,
    OUTCOME_UNKNOWN,
)
from forebay.runtime.clock import Clock

if TYPE_CHECKING:
    from collections.abc import Callable

PROBE_SECONDS = 1.0
"""Seconds between a sender's searches for new group members, while it has messages to distribute."""
GATHER_SECONDS = 0.05
"""Seconds for which a sender waits for further group members to answer after it has found the first.

Until then, only idle members get messages.
"""
MAX_DECLINES = 8
"""Maximum number of times that busy group members may decline one load-balanced message.

The member that is chosen next has to accept it.
"""
MAX_DECLINABLE_BYTES = 64 * 1024
"""Maximum size of a message that a member may decline. A larger one is not worth transmitting twice."""
_IS_ACTIVE = attrgetter("active")
_TRY_ANOTHER = (DROP_NO_RECIPIENT, DROP_SHUTDOWN, DROP_NO_NETWORK)
"""The failure reasons after which a load-balanced message is sent to another member of the group.

Each of them shows that the chosen member is gone, stopping or unreachable, and has not handled the message.
"""


class OutboxPool(Protocol):
    """Creates and discards a thread's outboxes, which hold its unacknowledged messages to each recipient."""

    def open_outbox(self, recipient: str, group: str) -> Outbox:
        """Create a buffer (outbox) for the unacknowledged messages sent to `recipient`, a member of `group`."""

    def close_outbox(self, outbox: Outbox) -> None:
        """Discard a send buffer (outbox) that has no unacknowledged messages left."""


class Job(NamedTuple):
    """A load-balanced message, which goes to one member of the group."""

    sequence: int
    body: bytes
    fields: Fields | None
    ttl: int
    flags: int
    correlation: int
    size: int
    settle: Settle
    deadline: float
    declines: int = 0


@dataclass(slots=True)
class _Member:
    outbox: Outbox
    turn: float
    """Decides between equally busy group members: the one with the lower value gets the next message.

    The initial value is random, so that different senders choose different members.
    """
    active: bool = True
    unhandled: int = 0
    """Number of messages that this load balancer has sent to the group member, and that are not handled yet."""
    others: int = 0
    """Number of messages from other senders that this group member has yet to handle, as it last reported."""
    reported: float = 0.0
    """Approximate time at which the member last reported its load."""
    prefetch: int = DEFAULT_PREFETCH
    allowance: int = 1
    """The maximum number of this sender's messages that the group member may currently have unhandled.

    The limit starts at 1, unless the member has asked for many messages at once. It grows with each message that the
    member handles, up to the sender's `prefetch` setting. A member that is stuck therefore ties up only a few messages.
    """

    def rank(self) -> tuple[float, float]:
        """Return a sort key that orders group members by load. The member with the lowest key gets the next message."""
        return (self.unhandled + self.others) / self.prefetch, self.turn

    def report(self, load: int, now: float) -> None:
        """Record a load report from this group member.

        `load` is the number of messages from all senders that it has yet to handle.
        """
        self.others, self.reported = max(0, load - self.unhandled), now


class Balancer:
    """Distributes one sender's messages of one type (message name) among the members of one group.

    There is a balancer for each message name, because the members can filter by name.
    """

    awaits_handler = True

    def __init__(
        self, probe: pb.Parcel, pool: OutboxPool, outgoing: RequestBuffer, settings: ProcessSettings, clock: Clock
    ) -> None:
        """Create a load balancer for one sender, one group and one message name.

        `probe` contains these three values. It is the discovery request that the balancer sends to find the group's
        members.
        """
        now = clock.monotonic()
        self.recipient = probe.recipient
        self.incarnation = probe.incarnation
        self.next = 1
        """Sequence number of the next message."""
        self.nbytes = 0
        """Total bytes of the messages that wait to be given to a group member."""
        self.full = False
        """Whether so many messages are waiting for a group member that their sender must pause."""
        self.used = now
        """Approximate time at which this load balancer last had messages to deliver."""
        self.on_progress: Callable[[], None] = lambda: None
        self.on_request_handled: Callable[[int, Outbox, int], None] = lambda *_: None
        """A callback for when a group member has handled a request. The reply may come later.

        It gets the request's correlation number, the send buffer (outbox) for that member, and the request's sequence
        number.
        """
        self.is_last_resort: Callable[[str], bool] | None = None
        """A callback that says whether a group member should get messages only if no other is active.

        It is called with the member's address.
        """
        self._probe = probe
        self._name = probe.probe_name
        self._pool = pool
        self._clock = clock
        self._outgoing = outgoing
        self._settings = settings
        self._backlog: OrderedDict[int, Job] = OrderedDict()
        self._turns = 1
        self._gathering: asyncio.TimerHandle | None = None
        self._members: dict[str, _Member] = {}
        self._now = now
        self._probed = now
        self._probing = False
        self._probed_deadline = math.inf
        """The deadline that was sent with the latest request to discover group members, or infinity.

        It is the earliest deadline among the messages that were waiting for a member at that time.
        """
        self._last_served = now
        """The time from which the load balancer counts how long its messages have waited for any group member.

        If no member answers in time, the waiting messages are dropped. The time is reset while the group has a member,
        while no message is waiting, and while the search for members has not reached the group's routers.
        """
        self._reached = False
        """Whether the search for group members has reached the routers of the group's domain.

        Only a search for the messages that are currently waiting counts.
        """

    @property
    def waiting(self) -> int:
        """Number of messages that no member has been given yet."""
        return len(self._backlog)

    @property
    def empty(self) -> bool:
        """Whether all messages are finished: none is waiting to be assigned or handled by a group member."""
        return not (self._backlog or any(member.unhandled for member in self._members.values()))

    def threads(self) -> list[str]:
        """Return the addresses of the group members that have yet to handle messages from this load balancer."""
        return [address for address, member in self._members.items() if member.unhandled]

    def uses(self, incarnation: int) -> bool:
        """Return whether a message stream with this ID (incarnation) belongs to this load balancer.

        It has one stream for its searches for group members, and one for the messages to each member.
        """
        outboxes = (member.outbox for member in self._members.values())
        return incarnation == self.incarnation or any(outbox.incarnation == incarnation for outbox in outboxes)

    def has_member_except(self, is_excepted: "Callable[[str], bool]") -> bool:
        """Return whether the group has an active member, ignoring some members.

        A member is ignored if `is_excepted` returns True for its address.
        """
        return any(member.active and not is_excepted(address) for address, member in self._members.items())

    def put(
        self,
        body: bytes,
        fields: Fields | None,
        ttl: int,
        flags: int,
        correlation: int,
        settle: Settle,
        deadline: float = 0.0,
    ) -> None:
        """Queue a message for the least busy group member.

        The message gets the sequence number `self.next`. Raises `MessageTooLargeError` or `ValueError`.
        """
        check_header(ttl, flags)
        if flags & SENT_ONCE:
            raise ValueError("a load-balanced message needs a receipt: remove Flag.DROP_OK and Flag.MULTICAST")
        size = check_size(self._name, body, fields, correlation)
        self._backlog[self.next] = Job(
            self.next, body, fields, ttl, flags & ~NOTIFY_DROP, correlation, size, settle, deadline
        )
        self.next += 1
        self.nbytes += size
        self.used = self._now
        self._probe.ttl = ttl
        if self._probing and 0 < deadline < self._probed_deadline and not self._has_members():
            self._outgoing.probe(self._member_probe())
        self._dispatch()

    def withdraw(self, sequence: int) -> None:
        """Drop a request because its sender no longer waits for the reply.

        This does nothing if the request has already been assigned to a group member.
        """
        if job := self._backlog.pop(sequence, None):
            self.nbytes -= job.size
            self._outgoing.count(DROP_EXPIRED, 1)
            self._dispatch()

    def probe_answered(self, receipt: pb.Receipt) -> None:
        """Handle an answer to this sender's search for group members. It comes from a member or from a router."""
        if receipt.outcome == pb.OUTCOME_MEMBER:
            self._member_found(receipt)
        elif receipt.flags & MULTICAST:
            self.probe_failed(receipt.first, failure_of(receipt))
        else:
            self._reached = True

    def _member_found(self, answer: pb.Receipt) -> None:
        self._probing, address = False, answer.recipient
        if not (self._gathering or self._has_members()):
            self._gathering = asyncio.get_running_loop().call_later(GATHER_SECONDS, self._gathered)
        if (member := self._members.get(address)) is None:
            outbox = self._pool.open_outbox(address, split(self.recipient)[0])
            member = self._members[address] = _Member(outbox, random.random())  # noqa: S311 only spreads senders
        member.active = True
        member.prefetch = answer.prefetch or DEFAULT_PREFETCH
        member.outbox.member = answer.member
        if answer.concurrent:
            member.allowance = self._settings.prefetch
        member.report(answer.load, self._now)
        self._dispatch()

    def _gathered(self) -> None:
        self._gathering = None
        self._dispatch()

    def probe_failed(self, end: int, failure: Failure) -> None:
        """Handle a failed search for group members by dropping the messages that were waiting for it.

        These are the messages with sequence numbers below `end`. Nothing is dropped if a member is already known, or if
        the failure leaves it open whether the group has members.
        """
        self._probing = False
        if failure.notice != OUTCOME_UNKNOWN and not self._has_members():
            self.drop_backlog(end, failure)
        self._dispatch()

    def drop_backlog(self, end: int, failure: Failure) -> None:
        """Fail the messages that still wait for a group member and have sequence numbers below `end`."""
        dropped = [self._backlog.pop(sequence) for sequence in list(self._backlog) if sequence < end]
        if dropped:
            self._outgoing.count(failure.notice, len(dropped))
        for job in dropped:
            self.nbytes -= job.size
            job.settle(failure)

    def tick(self, now: float) -> None:
        """Do the load balancer's periodic work. Call this about twice per second.

        It searches for new group members and forgets the members that have left. It drops the waiting messages if the
        search has reached the group's routers, but no member has answered within `block_limit` seconds.
        """
        self._now = now
        for address, member in list(self._members.items()):
            if not member.active and member.outbox.empty:
                self._pool.close_outbox(self._members.pop(address).outbox)
            elif now - member.reported > PROBE_SECONDS and not self._backlog:
                member.others = 0  # if it is still busy, it declines
        if not self.empty:
            self.used = now
        limit = self._settings.flow.block_limit
        if not self._backlog or self._has_members():
            self._reached = False
        if not self._reached:
            self._last_served = now
        elif now - self._last_served > limit:
            extra = f"no member of {self.recipient} has accepted this message name within {limit:g} s"
            self.drop_backlog(self.next, Failure(DROP_NO_MEMBERS, extra))
        self._dispatch()

    def crashed(self, threads: Container[str]) -> None:
        """Stop giving messages to these crashed group members, until they answer a new search."""
        for address, member in self._members.items():
            if address in threads:
                member.active = False
                member.allowance = 1

    def reconnected(self, now: float) -> None:
        """Restart the timeout for finding a group member, after the process has reconnected to a router.

        No member could answer while the process was disconnected.
        """
        self._last_served, self._reached = now, False

    def close(self) -> None:
        """Discard the send buffer for each group member. The load balancer must have no messages left."""
        if self._gathering:
            self._gathering.cancel()
        for member in self._members.values():
            self._pool.close_outbox(member.outbox)
        self._members.clear()

    def _has_members(self) -> bool:
        return any(map(_IS_ACTIVE, self._members.values()))

    def _dispatch(self) -> None:
        """Assign the queued messages to the least busy group members, for as long as any member has capacity."""
        backlog = self._backlog
        if backlog and (self._now - self._probed >= PROBE_SECONDS or not (self._probing or self._has_members())):
            self._send_probe()
        while backlog and (member := self._least_busy()):
            _, job = backlog.popitem(last=False)
            self.nbytes -= job.size
            outbox, flags = member.outbox, job.flags | CONFIRM
            is_idle = not (member.unhandled or member.others)
            # A sole member would only get the message back, behind later ones.
            has_choice = self._gathering or len(self._members) > 1
            if is_idle and has_choice and job.declines < MAX_DECLINES and job.size <= MAX_DECLINABLE_BYTES:
                flags |= MAY_DECLINE
            sequence = outbox.put(self._name, job.body, job.fields, job.ttl, flags, job.correlation, job.deadline)
            outbox.confirmations.add(sequence, partial(self._settled, member, job, sequence), handled=True)
            member.unhandled += 1
            self._outgoing.ready(outbox)
        self.full = self._settings.outbox.is_full(len(backlog), self.nbytes, was_full=self.full)
        self.on_progress()

    def _member_probe(self) -> pb.Parcel:
        """Build the request that searches for the group's members.

        If no member is known, the request carries the earliest deadline of the waiting messages.
        """
        probe = pb.Parcel(first=self.next, flags=MULTICAST | NOTIFY_DROP)
        probe.MergeFrom(self._probe)
        waiting = () if self._has_members() else self._backlog.values()
        self._probed_deadline = min((job.deadline for job in waiting if job.deadline), default=math.inf)
        if self._probed_deadline < math.inf:
            probe.timeout_ms = timeout_ms(self._probed_deadline, self._clock.monotonic())
        return probe

    def _send_probe(self) -> None:
        probe = self._member_probe()
        if self._probing and not self._has_members():
            probe.flags |= RETRANSMITTED  # Nobody has answered, so a member that is stopping should.
        self._outgoing.probe(probe)
        if not (self._reached or self._has_members()):
            # Silence can mean that no filter matches, or that the probe waits at a slow link. This one follows it to a
            # name that no thread can have, so a router of any release answers it.
            nobody = f"{RESERVED}@{split(self.recipient)[1]}"
            self._outgoing.probe(
                pb.Parcel(sender=probe.sender, recipient=nobody, incarnation=self.incarnation, ttl=probe.ttl)
            )
        self._probed, self._probing = self._now, True

    def _least_busy(self) -> _Member | None:
        free = [member for member in self._members.values() if self._has_capacity(member)]
        if self.is_last_resort and (self._gathering or self.has_member_except(self.is_last_resort)):
            free = [member for member in free if not self.is_last_resort(member.outbox.recipient)]
        if not free:
            return None
        member = min(free, key=_Member.rank) if len(free) > 1 else free[0]
        member.turn = self._turns = self._turns + 1
        return member

    def _has_capacity(self, member: _Member) -> bool:
        if not member.active or member.outbox.full:
            return False
        load = member.unhandled + member.others
        if self._gathering:
            return not load
        # One message may always wait at a member, so that other senders cannot starve this one.
        return not member.unhandled or (member.unhandled < member.allowance and load < member.prefetch)

    def _settled(self, member: _Member, job: Job, sequence: int, failure: Failure | None) -> None:
        member.unhandled -= 1
        member.report(member.outbox.recipient_load, self._now)
        declined = failure is not None and failure.notice == BUSY
        if declined:
            member.others = max(1, member.outbox.recipient_load)
            job = job._replace(declines=job.declines + 1)
        elif failure is None:
            member.allowance = min(member.allowance + 1, self._settings.prefetch)
            if job.correlation:
                self.on_request_handled(job.correlation, member.outbox, sequence)
        elif failure.notice in (*_TRY_ANOTHER, OUTCOME_UNKNOWN):
            member.active, member.allowance = False, 1
        if declined or (failure and failure.notice in _TRY_ANOTHER):
            self._backlog[job.sequence] = job
            self._backlog.move_to_end(job.sequence, last=False)
            self.nbytes += job.size
        else:
            job.settle(failure)
        self._dispatch()
