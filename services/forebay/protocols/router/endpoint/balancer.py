"""Client-side load balancing, which sends each message for a group to the least busy member.

The sender chooses the member, because only the sender knows whether a message has already been transmitted. To find the
members, it sends a discovery request that routers forward to the whole group. It then sends each message directly to
one member, with the usual confirmation and duplicate detection.

When a member answers a discovery request or finishes a message, it reports how many unhandled messages it has from all
senders. That report can be outdated, and several senders can choose the same idle member at once. A member may
therefore decline a message if the sender wrongly believed it to be idle.

A parcel costs far more than a message in it. If each receipt were answered by a parcel of the same size, a member's
window would split into ever smaller parcels, which never join again. While more messages wait than the members have
room for, a member that handles one message at a time is therefore refilled when half of its window is free, or after
`REFILL_SECONDS`. A member that may handle messages in parallel is always refilled at once.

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
from collections.abc import Callable, Container, Iterable, Iterator
from dataclasses import dataclass, field
from functools import partial
from heapq import heapify, heappop, heapreplace
from operator import attrgetter
from typing import NamedTuple, Protocol

from forebay.common.clock import Clock
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.address import RESERVED, split
from forebay.protocols.router.confirmations import Settle
from forebay.protocols.router.endpoint.request_buffer import RequestBuffer
from forebay.protocols.router.endpoint.settings import DEFAULT_PREFETCH, ProcessSettings
from forebay.protocols.router.events import Failure
from forebay.protocols.router.flags import CONFIRM, MAY_DECLINE, MULTICAST, NOTIFY_DROP, RETRANSMITTED, SENT_ONCE
from forebay.protocols.router.message import Fields, check_header, encode_checked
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

PROBE_SECONDS = 1.0
"""Seconds between a sender's searches for new group members, while it has messages to distribute."""
GATHER_SECONDS = 0.05
"""Seconds for which a sender waits for further group members to answer after it has found the first.

Until then, only idle members get messages.
"""
REFILL_SECONDS = 0.002
"""Maximum seconds for which a sender collects messages for a sequential member that still has others to handle.

The limit matters on a slow link, where the member needs its whole window to stay busy.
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
    encoded: bytes
    """The message, serialized as a protobuf `Messages` value."""
    ttl: int
    flags: int
    correlation: int
    size: int
    settle: Settle | None
    """The callback for the message's outcome. Without one, only a failure is reported, to `Balancer.on_failed`."""
    deadline: float
    declines: int


_new_tuple = tuple.__new__
"""Creates a named tuple directly, which takes half the time of the constructor."""


@dataclass(slots=True)
class _Member:
    outbox: Outbox
    turn: float
    """Decides between equally busy group members: the one with the lower value gets the next message.

    The initial value is random, so that different senders choose different members.
    """
    active: bool = True
    unhandled: dict[int, Job] = field(default_factory=dict)
    """The messages from this load balancer that the member has yet to handle, by their numbers in `outbox`."""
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
    is_sequential: bool = False
    """Whether the member has said that it handles one message at a time."""
    refill: asyncio.TimerHandle | None = None
    """The timer that ends the collection of messages for this member, while one is in progress."""

    def load(self) -> float:
        """Return how busy the member is, as a fraction of what it has asked for."""
        return (len(self.unhandled) + self.others) / self.prefetch

    def room(self) -> int:
        """Return the number of further messages that this member may be given."""
        room = min(self.allowance, self.prefetch - self.others) - len(self.unhandled)
        # One message may always wait at a member, so that other senders cannot starve this one.
        return room if self.unhandled else max(1, room)

    def cancel_refill(self) -> None:
        """Stop the timer that ends the collection of messages for this member."""
        if self.refill:
            self.refill.cancel()
            self.refill = None

    def report(self, load: int, now: float) -> None:
        """Record a load report from this group member.

        `load` is the number of messages from all senders that it has yet to handle.
        """
        self.others, self.reported = max(0, load - len(self.unhandled)), now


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
        self.on_failed: Callable[[int, int, Failure], None] = lambda *_: None
        """A callback for a failed message that has no callback of its own. It gets its sequence number and flags."""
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
        self._checked_flags = 0
        self._ttl = 0
        """The hop limit of the latest message, which the search for members uses too."""
        self._pool = pool
        self._clock = clock
        self._outgoing = outgoing
        self._settings = settings
        self._backlog: OrderedDict[int, Job] = OrderedDict()
        self._is_saturated = False
        """Whether the members take no further message before the next receipt or timer, which both dispatch."""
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

    def has_member_except(self, is_excepted: Callable[[str], bool]) -> bool:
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
        settle: Settle | None,
        deadline: float = 0.0,
    ) -> None:
        """Queue a message for the least busy group member.

        The message gets the sequence number `self.next`. Raises `MessageTooLargeError` or `ValueError`.
        """
        if flags != self._checked_flags or ttl is not self._ttl:  # An equal float must fail the check.
            check_header(ttl, flags)
            if flags & SENT_ONCE:
                raise ValueError("a load-balanced message needs a receipt: remove Flag.DROP_OK and Flag.MULTICAST")
            self._checked_flags = flags
        encoded, sequence = encode_checked(self._name, body, fields, correlation), self.next
        size = len(encoded)
        self._backlog[sequence] = _new_tuple(
            Job, (sequence, encoded, ttl, flags, correlation, size, settle, deadline, 0)
        )
        self.next = sequence + 1
        self.nbytes += size
        self._added(ttl, deadline)

    def put_encoded(self, messages: Iterable[bytes], settles: Iterator[Settle], ttl: int, flags: int) -> None:
        """Queue serialized messages like `put`, but stop after one that may fill the send window.

        The caller has checked the messages and their header. Each message takes the next callback of `settles`.
        """
        backlog, is_full = self._backlog, self._settings.outbox.is_full
        for encoded, settle in zip(messages, settles, strict=False):
            sequence, size = self.next, len(encoded)
            backlog[sequence] = _new_tuple(Job, (sequence, encoded, ttl, flags, 0, size, settle, 0.0, 0))
            self.next = sequence + 1
            self.nbytes += size
            if is_full(len(backlog), self.nbytes, was_full=self.full):
                break
        self._added(ttl, 0.0)

    def _added(self, ttl: int, deadline: float) -> None:
        self.used = self._now
        self._ttl = ttl
        if self._is_saturated:
            self.full = self._settings.outbox.is_full(len(self._backlog), self.nbytes, was_full=self.full)
            return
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
            outbox.confirmations.watcher = partial(self._settled, member)
        member.active, member.is_sequential = True, answer.sequential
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
            self._fail(job, failure)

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
        self._is_saturated = False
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
            member.cancel_refill()
            self._pool.close_outbox(member.outbox)
        self._members.clear()

    def _has_members(self) -> bool:
        return any(map(_IS_ACTIVE, self._members.values()))

    def _dispatch(self, due: _Member | None = None) -> None:
        """Assign the queued messages to the least busy group members, for as long as any member has capacity.

        `due` is a member for which messages have been collected long enough.
        """
        backlog = self._backlog
        if backlog:
            if self._now - self._probed >= PROBE_SECONDS or not (self._probing or self._has_members()):
                self._send_probe()
            rooms = self._rooms()
            if len(backlog) > sum(room for _, room in rooms):
                rooms = [(member, room) for member, room in rooms if member is due or not self._collects(member, room)]
            self._assign(rooms)
        # A full outbox can reopen at a receipt that settles nothing, and so does not dispatch.
        self._is_saturated = (
            bool(backlog) and self._has_members() and not any(member.outbox.full for member in self._members.values())
        )
        self.full = self._settings.outbox.is_full(len(backlog), self.nbytes, was_full=self.full)
        self.on_progress()

    def _rooms(self) -> list[tuple[_Member, int]]:
        """Return the members that may be given messages now, and how many each."""
        members = [member for member in self._members.values() if member.active and not member.outbox.full]
        if self.is_last_resort and (self._gathering or self.has_member_except(self.is_last_resort)):
            members = [member for member in members if not self.is_last_resort(member.outbox.recipient)]
        if self._gathering:
            return [(member, 1) for member in members if not (member.unhandled or member.others)]
        return [(member, room) for member in members if (room := member.room()) > 0]

    def _collects(self, member: _Member, room: int) -> bool:
        """Return whether to wait until a member has more room, and if so, limit that wait."""
        if not member.is_sequential or room >= len(member.unhandled):
            return False
        if member.refill is None:
            member.refill = asyncio.get_running_loop().call_later(REFILL_SECONDS, self._refill, member)
        return True

    def _refill(self, member: _Member) -> None:
        member.refill = None
        self._dispatch(due=member)

    def _assign(self, rooms: list[tuple[_Member, int]]) -> None:
        """Give each queued message in turn to the least busy of some members, until they have no more room."""
        # The index only keeps members from being compared.
        heap = [(member.load(), member.turn, index, room, member) for index, (member, room) in enumerate(rooms)]
        heapify(heap)
        starts = [(member, member.outbox.next) for member, _ in rooms]
        while self._backlog and heap:
            _, _, index, room, member = heap[0]
            room -= self._give(member, 1 if len(heap) > 1 else room)
            member.turn = self._turns = self._turns + 1
            if room and not member.outbox.full:
                heapreplace(heap, (member.load(), member.turn, index, room, member))
            else:
                heappop(heap)
        for member, start in starts:
            if given := range(start, member.outbox.next):
                member.outbox.confirmations.watch(given)
                member.cancel_refill()
                self._outgoing.ready(member.outbox)

    def _give(self, member: _Member, limit: int) -> int:
        """Move up to `limit` messages from the backlog to a member's outbox, and return their number."""
        backlog = self._backlog
        outbox = member.outbox
        unhandled = member.unhandled
        given = 0
        while backlog and given < limit and not outbox.full:
            _, job = backlog.popitem(False)
            flags = job.flags & ~NOTIFY_DROP | CONFIRM
            if not (unhandled or member.others) and self._may_decline(job):
                flags |= MAY_DECLINE
            unhandled[outbox.put_encoded(job.encoded, job.ttl, flags, job.deadline)] = job
            self.nbytes -= job.size
            given += 1
        return given

    def _may_decline(self, job: Job) -> bool:
        # A sole member would only get the message back, behind later ones.
        has_choice = bool(self._gathering) or len(self._members) > 1
        return has_choice and job.declines < MAX_DECLINES and job.size <= MAX_DECLINABLE_BYTES

    def _member_probe(self) -> pb.Parcel:
        """Build the request that searches for the group's members.

        If no member is known, the request carries the earliest deadline of the waiting messages.
        """
        probe = pb.Parcel(first=self.next, flags=MULTICAST | NOTIFY_DROP, ttl=self._ttl)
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

    def _settled(self, member: _Member, sequences: list[int], failure: Failure | None) -> None:
        """Apply the common outcome of some messages that a member was given, and hand out further ones."""
        if failure:
            for sequence in sequences:
                self._failed_at(member, member.unhandled.pop(sequence), failure)
            return
        for sequence in sequences:
            job = member.unhandled.pop(sequence)
            if job.correlation:
                self.on_request_handled(job.correlation, member.outbox, sequence)
            if job.settle:
                job.settle(None)
        member.allowance = min(member.allowance + len(sequences), self._settings.prefetch)
        member.report(member.outbox.recipient_load, self._now)
        self._dispatch()

    def _failed_at(self, member: _Member, job: Job, failure: Failure) -> None:
        member.report(member.outbox.recipient_load, self._now)
        declined = failure.notice == BUSY
        if declined:
            member.others = max(1, member.outbox.recipient_load)
            job = job._replace(declines=job.declines + 1)
        elif failure.notice in (*_TRY_ANOTHER, OUTCOME_UNKNOWN):
            member.active, member.allowance = False, 1
        if declined or failure.notice in _TRY_ANOTHER:
            self._backlog[job.sequence] = job
            self._backlog.move_to_end(job.sequence, last=False)
            self.nbytes += job.size
        else:
            self._fail(job, failure)
        self._dispatch()

    def _fail(self, job: Job, failure: Failure) -> None:
        if job.settle:
            job.settle(failure)
        else:
            self.on_failed(job.sequence, job.flags, failure)
