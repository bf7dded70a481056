"""Load balancing: sends each message for a group to its least busy member.

The sender chooses, because only it knows whether a message has been transmitted. It finds the members with a probe that
routers forward like a multicast, and then sends ordinary confirmed messages, with their duplicate detection.

Members report their load from all senders with every answer. A report may be outdated, and several senders may choose
the same idle member at once, so a member that was taken for idle may decline the message.

- A member is gone before it has started a message: another member gets the message.
- A member crashes: its messages are not sent again, because they may have been handled.
- A subscriber's router crashes: likewise. Its next stream refuses the retransmissions.
- A member declines: the message goes to another, so later messages can overtake it.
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
"""Interval at which a sender looks for new members while it has messages."""
GATHER_SECONDS = 0.05
"""Time after the first member's answer for which only idle members get messages, because more may answer."""
MAX_DECLINES = 8
"""Members that may decline one message. The next has to take it."""
MAX_DECLINABLE_BYTES = 64 * 1024
"""A larger message is not worth transmitting twice."""
_IS_ACTIVE = attrgetter("active")
_TRY_ANOTHER = (DROP_NO_RECIPIENT, DROP_SHUTDOWN, DROP_NO_NETWORK)
"""Notices that show that a member is gone and has not handled the message."""


class OutboxPool(Protocol):
    """Creates and discards the outboxes of the sending thread."""

    def open_outbox(self, recipient: str, group: str) -> Outbox:
        """Return a new outbox."""

    def close_outbox(self, outbox: Outbox) -> None:
        """Discard an empty outbox."""


class Job(NamedTuple):
    """A message for one member of the group."""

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
    """Equally busy members are chosen in this order. It starts at random, so that senders choose differently."""
    active: bool = True
    unhandled: int = 0
    """Messages from this balancer."""
    others: int = 0
    """Messages from other senders, as last reported."""
    reported: float = 0.0
    """Approximate time of that report."""
    prefetch: int = DEFAULT_PREFETCH
    can_decline: bool = False
    """False for a member of an earlier release."""
    allowance: int = 1
    """Grows with each handled message, so that a new or stuck member cannot hoard work."""

    def rank(self) -> tuple[float, float]:
        """Return a key that is lowest for the member that gets the next message."""
        return (self.unhandled + self.others) / self.prefetch, self.turn

    def report(self, load: int, now: float) -> None:
        """Record the member's number of unhandled messages from all senders."""
        self.others, self.reported = max(0, load - self.unhandled), now


class Balancer:
    """The messages of one name from one thread to one group. Members' filters can differ by message name."""

    awaits_handler = True

    def __init__(
        self, probe: pb.Parcel, pool: OutboxPool, outgoing: RequestBuffer, settings: ProcessSettings, clock: Clock
    ) -> None:
        """`probe` gives the sender, the group, the incarnation and the message name."""
        now = clock.monotonic()
        self.recipient = probe.recipient
        self.incarnation = probe.incarnation
        self.next = 1
        """Sequence number of the next message."""
        self.nbytes = 0
        """Size of the backlog."""
        self.full = False
        """Whether the sender must pause."""
        self.used = now
        """Approximate time at which there last were messages."""
        self.on_progress: Callable[[], None] = lambda: None
        self.on_request_handled: Callable[[int, Outbox, int], None] = lambda *_: None
        """Called with a request's correlation number, outbox and sequence number. The member may reply later."""
        self.is_last_resort: Callable[[str], bool] | None = None
        """Tells whether the member with an address gets messages only if no other is active."""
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
        """The deadline that the latest probe has told the members of."""
        self._last_served = now
        """Time at which there last was a member or no need for one, or a probe could still be on its way."""
        self._reached = False
        """Whether a probe is known to have reached the group's domain since then."""

    @property
    def waiting(self) -> int:
        """Number of messages that no member has been given yet."""
        return len(self._backlog)

    @property
    def empty(self) -> bool:
        """Whether every message has its outcome."""
        return not (self._backlog or any(member.unhandled for member in self._members.values()))

    def threads(self) -> list[str]:
        """Return the addresses of the members that have unhandled messages of this balancer."""
        return [address for address, member in self._members.items() if member.unhandled]

    def uses(self, incarnation: int) -> bool:
        """Return whether an incarnation is that of this balancer's probes, or of its messages to a member."""
        outboxes = (member.outbox for member in self._members.values())
        return incarnation == self.incarnation or any(outbox.incarnation == incarnation for outbox in outboxes)

    def has_member_except(self, is_excepted: "Callable[[str], bool]") -> bool:
        """Return whether there is an active member whose address is not excepted."""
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
        """Add a message, with the sequence number `next`. Raises `MessageTooLargeError` or `ValueError`."""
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
        """Drop a request whose sender has stopped waiting, unless a member has been given it."""
        if job := self._backlog.pop(sequence, None):
            self.nbytes -= job.size
            self._outgoing.count(DROP_EXPIRED, 1)
            self._dispatch()

    def probe_answered(self, receipt: pb.Receipt) -> None:
        """Handle the answer of a member or a router to a probe."""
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
        member.active, member.can_decline = True, bool(answer.prefetch)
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
        """Drop the messages that were waiting when a probe found no member or no route."""
        self._probing = False
        if failure.notice != OUTCOME_UNKNOWN and not self._has_members():
            self.drop_backlog(end, failure)
        self._dispatch()

    def drop_backlog(self, end: int, failure: Failure) -> None:
        """Drop the waiting messages whose sequence numbers are below `end`."""
        dropped = [self._backlog.pop(sequence) for sequence in list(self._backlog) if sequence < end]
        if dropped:
            self._outgoing.count(failure.notice, len(dropped))
        for job in dropped:
            self.nbytes -= job.size
            job.settle(failure)

    def tick(self, now: float) -> None:
        """Look for new members, forget former ones, and give up if none answers. Call about twice per second."""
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
        """Give no more messages to the members among these threads, unless they answer another probe."""
        for address, member in self._members.items():
            if address in threads:
                member.active = False
                member.allowance = 1

    def reconnected(self, now: float) -> None:
        """Start the wait for members again, because none could answer while the process had no router."""
        self._last_served, self._reached = now, False

    def close(self) -> None:
        """Discard the members' outboxes. The balancer must be empty."""
        if self._gathering:
            self._gathering.cancel()
        for member in self._members.values():
            self._pool.close_outbox(member.outbox)
        self._members.clear()

    def _has_members(self) -> bool:
        return any(map(_IS_ACTIVE, self._members.values()))

    def _dispatch(self) -> None:
        """Give waiting messages to members that have capacity."""
        backlog = self._backlog
        if backlog and (self._now - self._probed >= PROBE_SECONDS or not (self._probing or self._has_members())):
            self._send_probe()
        while backlog and (member := self._least_busy()):
            _, job = backlog.popitem(last=False)
            self.nbytes -= job.size
            outbox, flags = member.outbox, job.flags | CONFIRM
            is_idle = member.can_decline and not (member.unhandled or member.others)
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
        """Return a probe for members. Without any, it tells one that is stopping whether a request cannot wait."""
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
