"""Decides which messages a subscriber still gets while its router stops, and disposes of the others.

The stream lasts until its deliveries are acknowledged, or until the router's time is up. While a delivery from before
the stop keeps it open, the subscriber also gets what could not wait: broadcasts, and requests that would expire before
it could return. It gets a load-balanced request only if it has capacity, and no member that stays can take it. To keep
the order, it first gets the messages of the same sender that such a request is waiting behind.

The first request waits for half of its remaining time, because its delivery could prolong a stream that is about to
end. The subscriber then gets one message, and more as it acknowledges them, because they may be waiting behind the
earlier delivery.

Of the other messages:

- Load-balanced ones return to their senders, which choose another member or wait for one.
- Those to the subscriber's own name stay with their senders, which retransmit them when the stream has ended.
- Broadcasts are counted as missed.
- Any that could not be sent again safely, such as the rest of a partly delivered parcel, are still delivered.
"""

import math
from collections.abc import Callable, Container, Hashable, Iterable
from typing import NamedTuple

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.address import split
from forebay.protocols.router.endpoint.request_buffer import RequestBuffer
from forebay.protocols.router.endpoint.thread import Thread
from forebay.protocols.router.endpoint.thread_state import DRAINING, LEAVING, MOVING
from forebay.protocols.router.flags import MULTICAST, RETRANSMITTED, SENT_ONCE
from forebay.protocols.router.message import Message
from forebay.protocols.router.skal import DROP_DISCONNECTED
from forebay.router.gateway.left_messages import LeftMessages, stream_of
from forebay.router.gateway.unacknowledged import UnacknowledgedDeliveries
from forebay.runtime.clock import Clock

LAST_SECONDS = 0.5
"""The end of the router's time, in which it only waits for acknowledgements."""
RETURN_SECONDS = 2.0
"""Time that a subscriber needs to subscribe again, and its senders to find it."""


class Stop(NamedTuple):
    """The terms on which a router stops."""

    deadline: float
    """The monotonic time at which the remaining streams are ended."""
    senders: Container[str]
    """The threads that stop with the router, and so cannot retransmit afterwards."""
    has_staying_member: Callable[[str], bool]
    """Tells whether a group has a member other than the subscribers of this router."""


class Move:
    """Takes the thread of one subscriber from `MOVING` to the end of its stream."""

    def __init__(
        self,
        thread: Thread,
        stop: Stop,
        deliveries: UnacknowledgedDeliveries,
        outgoing: RequestBuffer,
        clock: Clock,
        *,
        is_named: bool,
        is_subscriber_full: Callable[[], bool],
    ) -> None:
        self.is_drained = False
        """Whether the subscriber has sent `drain` since the move began."""
        self._thread = thread
        self._stop = stop
        self._deliveries = deliveries
        self._outgoing = outgoing
        self._clock = clock
        self._is_named = is_named
        self._is_subscriber_full = is_subscriber_full
        self._last_earlier_id = deliveries.last_id
        self._acknowledged = 0
        """Number of the later deliveries that have been acknowledged."""
        self._left = LeftMessages(thread.settlements)
        self._deadlines_behind: dict[Hashable, float] = {}
        """By `_line_of`: the deadline of a request that cannot wait, and has yet to reach the front of that line."""
        self._returned: set[tuple[str, str]] = set()
        """The senders and names of the jobs that wait for the next subscription."""
        self._unserved: set[tuple[str, str]] = set()
        """The senders and names of the jobs that the filters of the staying members exclude."""
        self._hold_ends = math.inf
        thread.settlements.member.defers = self._defers
        thread.advance(MOVING)
        thread.return_jobs()

    def update(self) -> None:
        """Stop the intake once the subscriber drains, the earlier deliveries are acknowledged, or time is short."""
        if self._thread.state is not MOVING:
            return
        has_earlier = self._deliveries.oldest_id <= self._last_earlier_id
        if self.is_drained or not has_earlier or self._remaining() < LAST_SECONDS:
            self._thread.advance(LEAVING if self._is_named else DRAINING)
            self._thread.return_jobs()

    def note_acknowledgement(self, delivery_id: int) -> None:
        """Record that the subscriber has acknowledged a delivery."""
        self._acknowledged += delivery_id > self._last_earlier_id
        self.update()
        self._thread.settlements.member.answer_deferred()

    def is_full(self) -> bool:
        """Return whether the subscriber has more unacknowledged deliveries of this move than it has acknowledged."""
        unacknowledged = self._deliveries.last_id - self._last_earlier_id - self._acknowledged
        return self._thread.state is MOVING and unacknowledged > self._acknowledged

    def skips(self, message: Message) -> bool:
        """Dispose of a message that the subscriber does not get, and return whether it is one."""
        self.update()
        if message.head.flags & MULTICAST:
            return self._skips_broadcast()
        if self._thread.settlements.group_of(message):
            return self._skips_job(message)
        return self._skips_direct(message)

    def note_delivery(self, message: Message) -> None:
        """Record that the subscriber gets a message. After the request, the rest of its line can wait again."""
        if self._is_too_soon(message.head.deadline or math.inf):
            self._deadlines_behind.pop(self._line_of(message), None)

    def holds(self, message: Message) -> bool:
        """Return whether a message that is not skipped has to wait, in case the stream ends in time for it."""
        if not (self._cannot_wait(message) and self._can_leave(message)):
            return False
        self._limit_hold([message, *self._thread.queue.messages()])
        return self._clock.monotonic() < self._hold_ends

    def return_stuck_jobs(self) -> None:
        """Return the queued jobs to their senders, where they wait for the end of the hold."""
        if self._clock.monotonic() < self._hold_ends < math.inf:
            self._limit_hold(self._thread.queue.messages())
        self._thread.return_jobs()

    def _limit_hold(self, waiting: Iterable[Message]) -> None:
        """Let no request wait for more than half of its remaining time."""
        self._limit_hold_for(min(map(self._deadline_of, waiting), default=math.inf))

    def _limit_hold_for(self, deadline: float) -> None:
        self._hold_ends = min(self._hold_ends, (self._clock.monotonic() + deadline) / 2)

    def gaps(self) -> list[pb.Receipt]:
        """Return receipts that ask for the messages that were left."""
        return self._left.gaps(self._thread.address)

    def _skips_broadcast(self) -> bool:
        if self._thread.state is MOVING:
            return False
        self._outgoing.count(DROP_DISCONNECTED, 1)
        return True

    def _skips_job(self, message: Message) -> bool:
        settlements = self._thread.settlements
        if not settlements.is_returnable(message):
            return False
        if not self._cannot_wait(message):
            self._returned.add((message.sender, message.name))
        elif not self._has_other_member(settlements.group_of(message), message.sender, message.name):
            return False
        self._thread.return_job(message)
        return True

    def _defers(self, probe: pb.Parcel) -> bool:
        """Return whether the jobs that would follow the answer to a probe would only be returned."""
        group, _ = split(probe.recipient)
        jobs = probe.sender, probe.probe_name
        if probe.flags & RETRANSMITTED and self._stop.has_staying_member(group):
            self._unserved.add(jobs)  # Only the members know their filters, and none has answered.
        if self._has_other_member(group, *jobs):
            return True
        if probe.timeout_ms:
            self._note_waiting_request(jobs, self._clock.monotonic() + probe.timeout_ms / 1000)
            probe.timeout_ms = 0  # It is outdated when a deferred probe is looked at again.
        return jobs in self._returned or self._is_subscriber_full()

    def _note_waiting_request(self, jobs: tuple[str, str], deadline: float) -> None:
        if not self._is_too_soon(deadline):
            return
        self._deadlines_behind[jobs] = deadline
        self._returned.discard(jobs)
        if self._hold_ends < math.inf:
            self._limit_hold_for(deadline)

    def _has_other_member(self, group: str, sender: str, name: str) -> bool:
        return (sender, name) not in self._unserved and self._stop.has_staying_member(group)

    def _skips_direct(self, message: Message) -> bool:
        if not self._is_retransmitted_later(message):
            return False
        if not self._left.precede(message):
            if not self._thread.settlements.is_retained(message) or self._cannot_wait(message):
                return False
        elif self._cannot_wait(message) and self._queue_behind_left(message):
            return True
        self._left.add(message)
        return True

    def _queue_behind_left(self, request: Message) -> bool:
        """Queue the messages that were left before a request, and then the request. Return False if that fails."""
        stream = stream_of(request)
        if earlier := self._left.take_back(stream):
            self._deadlines_behind[stream] = request.head.deadline
            self._thread.queue.put_back([*earlier, request])
        return bool(earlier)

    def _is_retransmitted_later(self, direct: Message) -> bool:
        return self._is_named and not direct.head.flags & SENT_ONCE and direct.sender not in self._stop.senders

    def _can_leave(self, message: Message) -> bool:
        """Return whether a message could still go to the next subscription."""
        settlements = self._thread.settlements
        if settlements.group_of(message):
            return settlements.is_returnable(message)
        return self._is_retransmitted_later(message) and settlements.is_retained(message)

    def _cannot_wait(self, message: Message) -> bool:
        """Return whether a message has to be delivered now, for its own sake or for that of a request behind it."""
        return self._is_too_soon(self._deadline_of(message))

    def _is_too_soon(self, deadline: float) -> bool:
        """Return whether a request would expire before the subscriber has returned, and can still be delivered."""
        return self._thread.state is MOVING and deadline < self._stop.deadline + RETURN_SECONDS

    def _deadline_of(self, message: Message) -> float:
        """Return the deadline of a message, or that of a request behind it if that is earlier and has not passed."""
        deadline = message.head.deadline or math.inf
        behind = self._deadlines_behind.get(self._line_of(message), 0)
        return min(deadline, behind) if behind > self._clock.monotonic() else deadline

    def _line_of(self, message: Message) -> Hashable:
        """Return what a message has in common with those that cannot overtake it."""
        is_job = self._thread.settlements.group_of(message)
        return (message.sender, message.name) if is_job else stream_of(message)

    def _remaining(self) -> float:
        return self._stop.deadline - self._clock.monotonic()
