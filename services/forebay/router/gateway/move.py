"""Decides which messages a `Subscribe` stream still delivers while its router is shutting down.

The stream stays open until the subscriber has acknowledged its messages, or until the shutdown deadline. While a
message from before the shutdown is unacknowledged, the subscriber also receives the new messages that cannot wait for
it to reconnect. These are broadcasts, and requests that would expire first. It receives a load-balanced request only if
it has capacity and no group member outside this router's subscribers can take the request. To preserve the order, the
sender's earlier messages are delivered before such a request.

The first such request is delayed for half of the time until its deadline. The stream may be about to end, and a new
delivery would keep it open. After that delay, the subscriber gets one message, and gets more only as it acknowledges
them. The reason is that the subscriber may still be busy with the old message, in which case new messages would only
queue up there.

All other messages are treated as follows:

- Load-balanced messages are handed back to their senders, which choose another group member or wait for one.
- Messages addressed to the subscriber's own name stay unacknowledged. Their senders retransmit them after the stream
  has ended.
- Broadcasts are dropped and counted as missed.
- Messages that could not be retransmitted safely, such as the rest of a partly delivered batch, are still delivered.
"""

import math
from collections.abc import Callable, Container, Hashable, Iterable
from typing import NamedTuple

from forebay.common.clock import Clock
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

LAST_SECONDS = 0.5
"""The length in seconds of the last phase of a router's shutdown.

In this phase, a `Subscribe` stream accepts no new work and only waits for its subscriber's acknowledgements.
"""
RETURN_SECONDS = 2.0
"""Estimated seconds for a subscriber to reconnect to another router and be found by its senders."""


class Stop(NamedTuple):
    """The details of a router's shutdown, such as its deadline, that a `Subscribe` stream needs."""

    deadline: float
    """The monotonic time at which the stopping router closes the `Subscribe` streams that are still open."""
    senders: Container[str]
    """The addresses of the sending endpoints that run inside this router.

    They stop together with the router, so they cannot retransmit a message later.
    """
    has_staying_member: Callable[[str], bool]
    """A callback that says whether a group keeps a member after this router has stopped.

    Members that are `Subscribe` streams of this router do not count.
    """


class Move:
    """Decides which messages a `Subscribe` stream still delivers while its router is shutting down.

    The other messages can wait until the subscriber has moved to another router, or go to other group members.
    """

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
        """Whether the subscriber has asked, since the router began to shut down, to be sent no more messages."""
        self._thread = thread
        self._stop = stop
        self._deliveries = deliveries
        self._outgoing = outgoing
        self._clock = clock
        self._is_named = is_named
        self._is_subscriber_full = is_subscriber_full
        self._last_earlier_id = deliveries.last_id
        self._acknowledged = 0
        """Number of messages that were delivered during the router's shutdown and have since been acknowledged."""
        self._left = LeftMessages(thread.settlements)
        self._deadlines_behind: dict[Hashable, float] = {}
        """The deadlines of requests that could expire while queued behind earlier messages of their sender.

        The key identifies a sequence of messages that must stay in order. The earlier messages of that sequence are
        treated as having the same deadline, so that they are delivered in time.
        """
        self._returned: set[tuple[str, str]] = set()
        """The (sender, message name) pairs for which load-balanced messages were handed back to the sender.

        The sender keeps these messages until the subscriber has reconnected or another group member takes them.
        """
        self._unserved: set[tuple[str, str]] = set()
        """The (sender, message name) pairs of load-balanced messages that no other group member will take.

        The group has members that outlast this router's shutdown, but their filters do not accept the message name.
        """
        self._hold_ends = math.inf
        thread.settlements.member.defers = self._defers
        thread.advance(MOVING)
        thread.return_jobs()

    def update(self) -> None:
        """Stop accepting new messages for the subscriber if its stream is ready to close at shutdown.

        The stream is ready in any of three cases: the subscriber has asked for no more messages, it has acknowledged
        every message from before the shutdown, or the shutdown deadline is near.
        """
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
        """Return whether to pause deliveries to the subscriber during the router's shutdown.

        Of the messages delivered since the shutdown began, at least half must be acknowledged for deliveries to
        continue. This no longer applies once the stream has stopped accepting new messages.
        """
        unacknowledged = self._deliveries.last_id - self._last_earlier_id - self._acknowledged
        return self._thread.state is MOVING and unacknowledged > self._acknowledged

    def skips(self, message: Message) -> bool:
        """Withhold `message` from the subscriber if the router's shutdown requires it, and return whether it did so.

        A withheld broadcast is counted as dropped. Any other withheld message is handed back to its sender, postponed,
        or, if it cannot wait, queued again behind its sender's postponed messages.
        """
        self.update()
        if message.head.flags & MULTICAST:
            return self._skips_broadcast()
        if self._thread.settlements.group_of(message):
            return self._skips_job(message)
        return self._skips_direct(message)

    def note_delivery(self, message: Message) -> None:
        """Record that `message` is being delivered to the subscriber during the router's shutdown.

        A request that is about to expire makes the messages queued ahead of it urgent too. Once that request is
        delivered, its sender's messages are no longer treated as urgent, and can be postponed again.
        """
        if self._is_too_soon(message.head.deadline or math.inf):
            self._deadlines_behind.pop(self._line_of(message), None)

    def holds(self, message: Message) -> bool:
        """Return whether to delay, for now, a request that would expire during the router's shutdown.

        The stream may end soon, in which case the subscriber gets the request from another router. The delay lasts at
        most half of the time until the request's deadline.
        """
        if not (self._cannot_wait(message) and self._can_leave(message)):
            return False
        self._limit_hold([message, *self._thread.queue.messages()])
        return self._clock.monotonic() < self._hold_ends

    def return_stuck_jobs(self) -> None:
        """Hand the subscriber's queued load-balanced messages back to their senders, during a shutdown.

        Messages that may have been retransmitted stay in the queue. If deliveries are currently being delayed, also
        shorten that delay as needed, so that no queued request waits for more than half of the time until its deadline.
        """
        if self._clock.monotonic() < self._hold_ends < math.inf:
            self._limit_hold(self._thread.queue.messages())
        self._thread.return_jobs()

    def _limit_hold(self, waiting: Iterable[Message]) -> None:
        """Shorten the delay of deliveries during a shutdown, to suit the messages in `waiting`.

        No request among them may be delayed for more than half of the time until its deadline.
        """
        self._limit_hold_for(min(map(self._deadline_of, waiting), default=math.inf))

    def _limit_hold_for(self, deadline: float) -> None:
        self._hold_ends = min(self._hold_ends, (self._clock.monotonic() + deadline) / 2)

    def gaps(self) -> list[pb.Receipt]:
        """Return negative acknowledgements for the messages that were postponed during the router's shutdown.

        They make the senders retransmit those messages, so that the subscriber gets them after it reconnects.
        """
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
        """Return whether to postpone the answer to `probe`, a sender's search for group members.

        An answer would make the sender send messages to this subscriber. It is postponed while the subscriber is full,
        or while those messages would only be handed back because the router is shutting down.
        """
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
        """Put a sender's postponed messages back into the delivery queue, followed by its `request`.

        The request expires too soon to be postponed, and must not overtake those messages. Return False, and queue
        nothing, if no complete copy of the postponed messages was kept.
        """
        stream = stream_of(request)
        if earlier := self._left.take_back(stream):
            self._deadlines_behind[stream] = request.head.deadline
            self._thread.queue.put_back([*earlier, request])
        return bool(earlier)

    def _is_retransmitted_later(self, direct: Message) -> bool:
        return self._is_named and not direct.head.flags & SENT_ONCE and direct.sender not in self._stop.senders

    def _can_leave(self, message: Message) -> bool:
        """Return whether the stopping router can leave a message undelivered, because its sender will resend it."""
        settlements = self._thread.settlements
        if settlements.group_of(message):
            return settlements.is_returnable(message)
        return self._is_retransmitted_later(message) and settlements.is_retained(message)

    def _cannot_wait(self, message: Message) -> bool:
        """Return whether `message` must be delivered before the subscriber reconnects to another router.

        That is so if it is a request that would expire by then, or if such a request is queued behind it.
        """
        return self._is_too_soon(self._deadline_of(message))

    def _is_too_soon(self, deadline: float) -> bool:
        """Return whether a request with this deadline would expire before the subscriber reconnects.

        The result is always False once the stream has stopped accepting new messages.
        """
        return self._thread.state is MOVING and deadline < self._stop.deadline + RETURN_SECONDS

    def _deadline_of(self, message: Message) -> float:
        """Return the time by which `message` must be delivered, or infinity if there is no limit.

        This is normally its own deadline. If an unexpired request with an earlier deadline is queued behind it, that
        request's deadline applies.
        """
        deadline = message.head.deadline or math.inf
        behind = self._deadlines_behind.get(self._line_of(message), 0)
        return min(deadline, behind) if behind > self._clock.monotonic() else deadline

    def _line_of(self, message: Message) -> Hashable:
        """Return a message's ordering key. Messages with equal keys must be delivered in order."""
        is_job = self._thread.settlements.group_of(message)
        return (message.sender, message.name) if is_job else stream_of(message)

    def _remaining(self) -> float:
        return self._stop.deadline - self._clock.monotonic()
