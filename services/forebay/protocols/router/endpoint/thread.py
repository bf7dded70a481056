"""`Thread`: a named endpoint with a message queue, and the tables that track its recipients and outboxes."""

import asyncio
from collections.abc import Callable, Collection, Container
from datetime import timedelta
from functools import partial
from typing import Protocol

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.address import MAX_NAME_LENGTH, check_address, check_name, qualified
from forebay.protocols.router.confirmations import Settle
from forebay.protocols.router.endpoint.balancer import Balancer
from forebay.protocols.router.endpoint.errors import NoReplyError, SendBufferFullError, ThreadEndedError, delivery_error
from forebay.protocols.router.endpoint.flow_gate import FlowGate, SendWindow
from forebay.protocols.router.endpoint.member_load import MemberLoad
from forebay.protocols.router.endpoint.pending_requests import PendingRequests
from forebay.protocols.router.endpoint.request_buffer import RequestBuffer
from forebay.protocols.router.endpoint.settings import ProcessSettings
from forebay.protocols.router.endpoint.settlements import Settlements
from forebay.protocols.router.endpoint.turn import CURRENT_TURN, Turn, note_wait
from forebay.protocols.router.errors import BadNameError, NotARequestError
from forebay.protocols.router.events import Crashed, Event, Failure, Undelivered, undelivered
from forebay.protocols.router.flags import (
    CONFIRM,
    MULTICAST,
    NOTIFY_DROP,
    PROMPT_RECEIPT,
    REPLY,
    REQUEST,
    RETRANSMITTED,
    SENT_ONCE,
    URGENT,
)
from forebay.protocols.router.message import Fields, Header, Marker, Message, check_fields
from forebay.protocols.router.outbox import Chunk, Outbox, OutboxSettings
from forebay.protocols.router.skal import (
    ALARM_BLOCK_LIMIT,
    ALARM_RECIPIENT_STALLED,
    DEFAULT_TTL,
    DROP_EXPIRED,
    DROP_REJECTED,
    DROP_SHUTDOWN,
    MAX_COMMENT_LENGTH,
    OUTCOME_UNKNOWN,
)
from forebay.protocols.router.thread_queue import QueueLimits, ThreadQueue
from forebay.runtime import Clock
from forebay.runtime.arguments import as_seconds
from forebay.util.misuse import not_bytes

MAX_INCARNATIONS = 2**24
"""Incarnation numbers reserved for one thread's recipients."""


MAX_REASON_LENGTH = 200
"""Characters to which the reason for a rejection is truncated."""
MAX_DEADLINE_SECONDS = 1e9
"""A request with a longer timeout has no deadline."""
_EXPIRED = Failure(DROP_EXPIRED, "the request's deadline passed before it was handled")
_ENDING = Failure(DROP_SHUTDOWN, "the thread is ending")
_new_tuple = tuple.__new__
"""Builds a `Marker` in half the time that its constructor takes."""


TrackedSend = Callable[[str, bytes, Fields | None, Settle], Marker]
"""Takes a message's name, body and fields, and the callback for its outcome."""
OwnedOutbox = tuple[Outbox, "Thread"]


class ThreadHost(Protocol):
    """The part of `Process` that a thread uses."""

    domain: str
    settings: ProcessSettings
    clock: Clock
    now: float
    epoch: int
    outgoing: RequestBuffer
    outboxes: "OutboxRegistry"

    def count_unknown(self, messages: int) -> None:
        """Record messages whose outcome is unknown."""

    def note_failure(self, event: Undelivered, *, is_heard: bool) -> None:
        """Record the failure of a message that no caller awaits. `is_heard` is whether an `on_event` gets it."""

    def local(self, address: str) -> "Thread | None":
        """Return the thread of this process that has the address, if any."""

    def join(self, thread: str, group: str, pattern: str) -> None:
        """Add a thread to a group."""

    def leave(self, thread: str, group: str) -> None:
        """Remove a thread from a group."""

    async def flushed(self, thread: "Thread") -> None:
        """Wait until every message of a thread has a receipt."""

    def send_xon(self, thread: "Thread", sender: str) -> None:
        """Send xon to a waiting sender."""

    def request_xon(self, thread: "Thread", blocker: str) -> None:
        """Send ntf-xon to a recipient that the thread is waiting for."""

    def send_probes(self, thread: "Thread") -> None:
        """Ask the threads that a paused thread is waiting for whether they are working."""


class Thread:
    """A named endpoint that sends and receives messages. Create it with `Process.thread`.

    Call all methods on the event loop of the process. While a recipient is full or a send window is exhausted, the
    thread handles no messages, but it still receives events. `send` never waits, so code that sends from outside a
    handler must await `drain` regularly. Threads that wait for each other handle messages anyway.
    """

    def __init__(
        self, process: ThreadHost, name: str, incarnation: int, limits: QueueLimits, *, manual_ack: bool = False
    ) -> None:
        """Use `Process.thread` instead. `incarnation` is a multiple of `MAX_INCARNATIONS`."""
        self.name = name
        self.incarnation = incarnation
        self.address = f"{name}@{process.domain}"
        """`name@domain`."""
        self.queue: ThreadQueue[Event, Message] = ThreadQueue(limits)
        """Events and messages that have not been handled yet."""
        self.gate = FlowGate(
            process.settings.flow,
            limits,
            process.clock,
            request_xon=partial(process.request_xon, self),
            send_probes=partial(process.send_probes, self),
            on_overdue=self._overdue,
            on_stalled=self._report_stalled,
        )
        """Flow control state."""
        member = MemberLoad(process.settings.prefetch, process.clock.monotonic)
        self.settlements = Settlements(process.outgoing, member, manual=manual_ack)
        """Messages whose senders wait until they are handled."""
        self.ending = False
        """Whether the thread has stopped accepting messages."""
        self.stopped = False
        """Whether it has also stopped taking messages from its queue. Internal."""
        self.expects_successor = False
        """Whether a draining thread still accepts messages to its name, because a refusal would drop them. Internal."""
        self.has_listener = False
        """Whether queued events will reach an `on_event`. Internal."""
        self.draining = False
        """Whether the thread refuses new messages from other processes, but still handles those that it has."""
        self.has_handler = False
        """Whether the thread takes messages from its queue."""
        self.discards_unawaited_replies = False
        """Whether `reply` ignores a message that is not a request, instead of raising an error."""
        self.turn: Turn | None = None
        """Set while a handler runs."""
        self.interrupted: Message | None = None
        """The message whose handler raised an exception or was cancelled."""
        self.ended: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        """Completes when the thread has ended, with the handler's exception if it raised one."""
        self._process = process
        self._upstream: frozenset[Thread] = frozenset()
        """While it finishes its queue: itself, and the threads whose messages have led to it since."""
        self._requests = PendingRequests()
        self._recipients = RecipientTable(self, process, self._requests)

    def __repr__(self) -> str:
        return f"<Thread {self.address}>"

    @property
    def load(self) -> int:
        """Number of messages that the thread has yet to handle, as it reports to load-balancing senders."""
        return max(len(self.queue), len(self.settlements.open))

    # Sending.

    def send(
        self,
        recipient: str,
        name: str,
        body: bytes = b"",
        fields: Fields | None = None,
        *,
        flags: int = NOTIFY_DROP,
        ttl: int = DEFAULT_TTL,
        balanced: bool = False,
    ) -> Marker:
        """Send a message to a thread, without waiting.

        Args:
            recipient: `name`, or `name@domain` for another domain.
            name: Message name, which identifies its type to the handler.
            body: Payload.
            fields: Typed values by name.
            flags: Bits of `Flag`. By default, a failure is reported as a `Dropped` or `OutcomeUnknown` event.
            ttl: Maximum number of routers that the message may pass.
            balanced: `recipient` is a group, whose least busy member gets the message.

        Returns:
            The message's ID, which equals the `original_marker` of an event about it.

        Raises:
            BadNameError: The recipient's address is invalid.
            FieldTypeError: A field has an unsupported type.
            MessageTooLargeError: The message exceeds `MAX_MESSAGE_BYTES` and has to pass a router.
            ThreadEndedError: This thread has ended.
            SendBufferFullError: Too much was sent without awaiting `drain`.
        """
        if balanced:
            return self._balance(self._recipients.balancer(recipient, name), body, fields, flags, ttl, 0)
        return self._emit(recipient, name, body, fields, flags, ttl)

    def send_confirmed(
        self,
        recipient: str,
        name: str,
        body: bytes = b"",
        fields: Fields | None = None,
        *,
        flags: int = 0,
        ttl: int = DEFAULT_TTL,
        balanced: bool = False,
        handled: bool = True,
    ) -> asyncio.Future[None]:
        """Send a message like `send`, and return a future for its receipt. This also raises the errors of `send`.

        Args:
            recipient: `name`, or `name@domain` for another domain.
            name: Message name.
            body: Payload.
            fields: Typed values by name.
            flags: Bits of `Flag`. With `Flag.MULTICAST`, `recipient` is a group, and the receipt shows only that a
                router has forwarded the message to its members.
            ttl: Maximum number of routers that the message may pass.
            balanced: `recipient` is a group, whose least busy member gets the message. This implies `handled`.
            handled: Wait until the recipient has handled the message. If False, wait until its process has received it.

        Returns:
            A future that completes with the receipt, or fails with `DroppedError` or `OutcomeUnknownError`. It has no
            timeout, and cancelling it does not withdraw the message.
        """
        outcome: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        flags = int(flags) & ~NOTIFY_DROP
        if balanced:
            balancer = self._recipients.balancer(recipient, name)
            marker = Marker(self.address, balancer.incarnation, balancer.next)
            self._balance(
                balancer, body, fields, flags, ttl, 0, partial(_complete, outcome, marker, balancer.recipient)
            )
            note_wait(balancer, outcome)
            return outcome
        to = self._confirming_recipient(recipient, flags)
        marker = Marker(self.address, *self._recipients.next_message_id(to))
        if handled and not flags & MULTICAST:
            note_wait(to, outcome)
        self._send_tracked(to, flags, ttl, handled, name, body, fields, partial(_complete, outcome, marker, to.address))
        return outcome

    def batch_sender(self, recipient: str, flags: int, ttl: int, *, balanced: bool, handled: bool) -> TrackedSend:
        """Return a function like `send_confirmed`, with a callback for a future. Internal: valid until an await."""
        if balanced:
            return partial(self._balance_tracked, recipient, flags, ttl)
        return partial(self._send_tracked, self._confirming_recipient(recipient, flags), flags, ttl, handled)

    def _confirming_recipient(self, address: str, flags: int) -> "Recipient":
        if flags & MULTICAST:
            return self._recipients.group(address)
        if flags & SENT_ONCE:
            raise ValueError("a confirmed message must be retransmitted if it is lost: remove Flag.DROP_OK")
        return self._recipients.find(address)

    def _send_tracked(
        self,
        to: "Recipient",
        flags: int,
        ttl: int,
        handled: bool,
        name: str,
        body: bytes,
        fields: Fields | None,
        settle: Settle,
    ) -> Marker:
        multicast = flags & MULTICAST
        flags |= CONFIRM if handled or multicast else 0
        if to.target is None:
            marker = self._post(to, name, body, fields, flags if flags & CONFIRM else flags | PROMPT_RECEIPT, ttl, 0)
            outbox = to.outbox or self._recipients.outbox(to)
            outbox.confirmations.add(marker.sequence, settle, handled=handled and not multicast)
            return marker
        try:
            body = bytes(body)
        except TypeError:
            raise not_bytes("body", body) from None
        head = to.head._replace(ttl=ttl, flags=flags)
        message = Message(head, to.sequence + 1, name, body, fields and check_fields(fields))
        to.sequence += 1
        to.target.push_confirmed(message, self, settle)
        return message.marker

    def _balance_tracked(
        self, group: str, flags: int, ttl: int, name: str, body: bytes, fields: Fields | None, settle: Settle
    ) -> Marker:
        return self._balance(self._recipients.balancer(group, name), body, fields, flags, ttl, 0, settle)

    def multicast(
        self,
        group: str,
        name: str,
        body: bytes = b"",
        fields: Fields | None = None,
        *,
        flags: int = 0,
        ttl: int = DEFAULT_TTL,
    ) -> Marker:
        """Send a message to all members of a group whose filter matches its name.

        Delivery is at most once, and slow members do not pause the sender.

        Args:
            group: `name`, or `name@domain` for another domain.
            name: Message name.
            body: Payload.
            fields: Typed values by name.
            flags: Bits of `Flag`. With `Flag.NOTIFY_DROP`, a message that reaches no member is reported as `Dropped`.
            ttl: Maximum number of routers that the message may pass.

        Returns:
            The message's ID.

        Raises:
            BadNameError: The group's address is invalid.
            FieldTypeError: A field has an unsupported type.
            MessageTooLargeError: The message exceeds `MAX_MESSAGE_BYTES`.
            ThreadEndedError: This thread has ended.
            SendBufferFullError: Too much was sent without awaiting `drain`.
        """
        return self._post(self._recipients.group(group), name, body, fields, flags | MULTICAST, ttl, 0)

    async def request(
        self,
        recipient: str,
        name: str,
        body: bytes = b"",
        fields: Fields | None = None,
        *,
        timeout: float | timedelta = 30.0,  # noqa: ASYNC109 the request has a timer of its own
        ttl: int = DEFAULT_TTL,
        balanced: bool = False,
        urgent: bool = False,
        within: float | None = None,  # former name of `timeout`
    ) -> Message:
        """Send a message to a thread and wait for its reply. This also raises the errors of `send`.

        Args:
            recipient: `name`, or `name@domain` for another domain.
            name: Message name.
            body: Payload.
            fields: Typed values by name.
            timeout: Seconds to wait for the reply. After that, the request is no longer given to a handler.
            ttl: Maximum number of routers that the message may pass.
            balanced: `recipient` is a group, whose least busy member gets the request.
            urgent: Have the request handled before non-urgent messages.

        Returns:
            The reply.

        Raises:
            DroppedError: The request was dropped. Raised as soon as that is known.
            NoReplyError: The timeout expired, or (`OutcomeUnknownError`) the recipient was lost before that.
        """
        seconds = as_seconds("timeout", timeout) if within is None else within
        balancer = self._recipients.balancer(recipient, name) if balanced else None
        if balancer:
            message_id = balancer.incarnation, balancer.next
        else:
            to = self._recipients.find(recipient)
            message_id = self._recipients.next_message_id(to)
        # Register before sending, because a local recipient can drop the message synchronously.
        number, reply = self._requests.begin(message_id, seconds)
        note_wait(balancer or to, reply)
        flags = NOTIFY_DROP | REQUEST | (URGENT if urgent else 0)
        deadline = self._process.clock.monotonic() + seconds if seconds < MAX_DEADLINE_SECONDS else 0.0
        try:
            if balancer:
                self._balance(balancer, body, fields, flags, ttl, number, deadline=deadline)
            else:
                if to.target is None and to.outbox:
                    self._requests.expect(number, to.outbox, message_id[1])
                self._emit(recipient, name, body, fields, flags, ttl, number, deadline)
            return await reply
        except TimeoutError:
            address = qualified(recipient, self._process.domain)
            raise NoReplyError(f"{address} did not reply to {name} within {seconds:g} s") from None
        finally:
            self._requests.end(number)
            if balancer and reply.done():
                balancer.withdraw(message_id[1])

    def reply(self, request: Message, name: str, body: bytes = b"", fields: Fields | None = None) -> None:
        """Reply to a request. This also raises the errors of `send`.

        The reply is discarded if the sender has stopped waiting.

        Args:
            request: The request that the handler received.
            name: Message name.
            body: Payload.
            fields: Typed values by name.

        Raises:
            ValueError: The message was not sent with `request`. If the handler does not catch this error, the thread
                continues with its next message. A thread with `on_error="reject"` discards the reply instead.
        """
        if request.head.flags & REQUEST:
            self._emit(request.head.sender, name, body, fields, REPLY, DEFAULT_TTL, request.correlation)
        elif not self.discards_unawaited_replies:
            raise NotARequestError(f"{request} is not a request: use send instead of reply")

    def ack(self, message: Message) -> None:
        """Report a message as handled. Needed only with `manual_ack`; it has no effect on a settled message.

        Args:
            message: A message that the handler received.
        """
        self.settlements.settle(message)

    def reject(self, message: Message, reason: str = "") -> None:
        """Report a message as not handled, with the notice `skal-drop-rejected`.

        This has an effect on unsettled messages: all with `manual_ack`, otherwise those with `Flag.CONFIRM` while their
        handler runs.

        Args:
            message: A message that the handler received.
            reason: Human-readable cause for the sender, truncated to 200 characters.
        """
        self.settlements.settle(message, Failure(DROP_REJECTED, reason[:MAX_REASON_LENGTH]))

    async def drain(self, *, until_room: bool = False) -> None:
        """Wait until no recipient is full and no send window is exhausted, or until a full recipient stalls.

        Args:
            until_room: Keep this thread paused even if the recipient stalls, so that a timeout around the call fires.
        """
        await (self.gate.drain_until_room(self) if until_room else self.gate.drain(self))

    def _emit(
        self,
        address: str,
        name: str,
        body: bytes,
        fields: Fields | None,
        flags: int,
        ttl: int,
        correlation: int = 0,
        deadline: float = 0.0,
    ) -> Marker:
        recipient = self._recipients.known.get(address)
        if recipient is None or recipient.epoch != self._process.epoch:
            recipient = self._recipients.find(address)
        target = recipient.target
        if target is None:
            return self._post(recipient, name, body, fields, flags, ttl, correlation, deadline)
        try:
            body = bytes(body)
        except TypeError:
            raise not_bytes("body", body) from None
        recipient.sequence = sequence = recipient.sequence + 1
        head = recipient.head
        if deadline:
            head = Header(self.address, recipient.address, recipient.number, ttl, flags, deadline)
        elif head.flags != flags or head.ttl != ttl:
            head = recipient.head = Header(self.address, recipient.address, recipient.number, ttl, flags)
        target.push(Message(head, sequence, name, body, fields and check_fields(fields), correlation), self)
        return _new_tuple(Marker, (self.address, recipient.number, sequence))

    def _post(
        self,
        recipient: "Recipient",
        name: str,
        body: bytes,
        fields: Fields | None,
        flags: int,
        ttl: int,
        correlation: int,
        deadline: float = 0.0,
    ) -> Marker:
        """Send through the router."""
        try:
            body = bytes(body)
        except TypeError:
            raise not_bytes("body", body) from None
        outbox = recipient.outbox or self._recipients.outbox(recipient)
        if outbox.full:
            self._check_overflow(outbox)
        sequence = outbox.put(name, body, fields and check_fields(fields), ttl, int(flags), correlation, deadline)
        if not outbox.queued:
            recipient.used = self._process.now
            self._process.outgoing.ready(outbox)
        if self.gate.paused and not flags & REPLY:
            self.gate.sent(recipient.address, len(body))
            self.gate.sent(outbox, len(body))
        if outbox.full:
            self.gate.pause(outbox)
        return _new_tuple(Marker, (self.address, outbox.incarnation, sequence))

    def _balance(
        self,
        balancer: Balancer,
        body: bytes,
        fields: Fields | None,
        flags: int,
        ttl: int,
        correlation: int,
        settle: Settle | None = None,
        deadline: float = 0.0,
    ) -> Marker:
        """Send to one member of a group. Without `settle`, a failure is reported according to the flags."""
        try:
            body = bytes(body)
        except TypeError:
            raise not_bytes("body", body) from None
        self._check_overflow(balancer)
        marker = _new_tuple(Marker, (self.address, balancer.incarnation, balancer.next))
        settle = settle or partial(self._report_job, marker, balancer.recipient, flags)
        balancer.put(body, fields and check_fields(fields), ttl, int(flags), correlation, settle, deadline)
        if balancer.full:
            self.gate.sent(balancer, len(body))
            self.gate.pause(balancer)
        return marker

    def _report_job(self, marker: Marker, group: str, flags: int, failure: Failure | None) -> None:
        if failure:
            self.dropped(undelivered(failure, marker, group), flags)

    def _check_overflow(self, window: SendWindow) -> None:
        limit = self._process.settings.max_bytes
        if window.full and window.nbytes > limit:
            raise SendBufferFullError(window.recipient, window.nbytes, limit)

    # Groups and alarms.

    def join(self, group: str, pattern: str = "") -> None:
        """Join a group of this domain. Call it again to add further patterns.

        Args:
            group: Name of the group.
            pattern: Receive only messages whose entire name matches this regular expression. By default, receive all.

        Raises:
            BadNameError: The group name or the pattern is invalid.
        """
        check_name("group", group)
        self._process.join(self.name, group, pattern)

    def leave(self, group: str) -> None:
        """Leave a group.

        Args:
            group: Name of the group.
        """
        self._process.leave(self.name, group)

    def raise_alarm(
        self, name: str, comment: str = "", *, severity: pb.Severity = pb.SEVERITY_WARNING, auto_off: bool = False
    ) -> None:
        """Raise an alarm, which operators see in `forebay router alarms`.

        Args:
            name: Name of the alarm.
            comment: Human-readable details.
            severity: A `Severity` value.
            auto_off: Whether this thread will clear the alarm itself, with `clear_alarm`.

        Raises:
            BadNameError: The name is empty or longer than 255 characters.
        """
        if not 0 < len(name) <= MAX_NAME_LENGTH:
            raise BadNameError(f"invalid alarm name of {len(name)} characters: use 1 to {MAX_NAME_LENGTH}")
        comment = comment[:MAX_COMMENT_LENGTH]
        self._process.outgoing.alarm(
            pb.Alarm(name=name, severity=severity, on=True, auto_off=auto_off, origin=self.address, comment=comment)
        )

    def clear_alarm(self, name: str) -> None:
        """Clear an alarm that this thread raised.

        Args:
            name: Name of the alarm.
        """
        self._process.outgoing.alarm(pb.Alarm(name=name[: MAX_NAME_LENGTH + 1], on=False, origin=self.address))

    # Shutdown.

    def stop(self) -> None:
        """End the thread after the current message. Queued messages are dropped, and their senders are notified."""
        self.ending = self.stopped = True
        self.gate.wake()

    async def end(self) -> None:
        """Stop the thread, and wait until it has ended and all its messages have receipts."""
        self.stop()
        await asyncio.wait([self.ended])
        await self._process.flushed(self)

    async def wait(self) -> None:
        """Wait until the thread has ended.

        Raises:
            Exception: The exception that ended the thread, if any.
        """
        await asyncio.shield(self.ended)

    # Called by the process and by its other threads.

    def finish(self) -> None:
        """Stop accepting messages, but go on with those that their senders take for delivered. Internal."""
        self.ending = True
        self._upstream = frozenset([self])
        if self.settlements.manual or not self.has_handler:
            self.stop()
        else:
            self.return_jobs()

    def return_jobs(self) -> None:
        """Leave the queued load-balanced messages to other members. Internal."""
        if jobs := self.settlements.returnable():
            for message in self.queue.remove(lambda queued: queued.marker in jobs):
                self.settlements.settle(message, _ENDING)

    def accepts_late(self, parcel: pb.Parcel) -> bool:
        """Return whether an ending or draining thread accepts a parcel. Internal."""
        if parcel.flags & REPLY:
            return True
        # The refusal of a copy would leave its sender with an unknown outcome.
        is_copy = parcel.flags & RETRANSMITTED != 0
        return not self.stopped and (is_copy or (self.expects_successor and not parcel.group))

    def _continues_work_of(self, sender: "Thread") -> bool:
        """Return whether an ending thread accepts a local message. A pipeline finishes, but a cycle never would."""
        if self.stopped or self in sender._upstream:
            return False
        self._upstream |= sender._upstream
        return True

    def push(self, message: Message, sender: "Thread") -> None:
        """Accept a message from a thread of the same process. Internal."""
        flags = message.head.flags
        if flags & REPLY:
            self._requests.complete(message)
        elif self.ending and not self._continues_work_of(sender):
            sender.dropped(undelivered(_ENDING, message.marker, self.address), flags)
        else:
            full = self.queue.put(message, urgent=flags & URGENT != 0)
            if self.settlements.manual:
                self.settlements.open[message] = partial(sender.settled_locally, message)
            self.gate.wake()
            if sender.gate.paused:
                sender.gate.sent(self.address, len(message.body))
            if (full or (self.gate.cycle_senders and self.gate.holds_back(sender.address))) and sender is not self:
                sender.gate.pause(self.address)
                self.gate.waiters[sender.address] = None

    def push_confirmed(self, message: Message, sender: "Thread", settle: Settle) -> None:
        """Work like `push`, and call `settle` with the message's outcome. Internal."""
        if self.ending and not self._continues_work_of(sender):
            settle(_ENDING)
            return
        self.push(message, sender)
        if message.head.flags & CONFIRM or self.settlements.manual:
            self.settlements.open[message] = settle
        else:
            settle(None)

    def deliver(self, messages: list[Message], sender: str, flags: int, nbytes: int = 0) -> bool:
        """Accept messages from another process, and return whether their sender must pause. Internal."""
        if flags & REPLY:
            for message in messages:
                self._requests.complete(message)
            return False
        self.queue.extend(messages, urgent=flags & URGENT != 0, nbytes=nbytes)
        self.gate.wake()
        must_pause = self.queue.full or self.gate.holds_back(sender)
        if must_pause:
            self.gate.waiters[sender] = None
        return must_pause

    def admits(self, sender: str) -> bool:
        """Return whether a paused sender may resume. Internal."""
        return self.ending or (self.queue.low and not self.gate.holds_back(sender))

    def threads(self) -> list[str]:
        """Return the thread's address, for a handler that waits in its `drain`. Internal."""
        return [self.address]

    def fail(self, message: Message, reason: str) -> None:
        """Reject a message whose handler has raised an exception. Internal."""
        flags = message.head.flags
        is_tracked = self.settlements.manual or flags & CONFIRM
        # A handler that has settled its message has decided the outcome, but a requester may still wait for a reply.
        if message in self.settlements.open or not is_tracked or flags & REQUEST:
            self.report_failure(message, Failure(DROP_REJECTED, reason[:MAX_REASON_LENGTH]))

    def report_failure(self, message: Message, failure: Failure) -> None:
        """Report the failure of a received message to its sender, unless it is a broadcast. Internal."""
        head = message.head
        if head.flags & MULTICAST or self.settlements.settle(message, failure):
            return
        if sender := self._process.local(head.sender):
            sender.settled_locally(message, failure)
        else:
            self._process.outgoing.settled(message, failure)

    def begin_turn(self) -> None:
        """Note that the calling task is about to run handlers. Internal."""
        self.turn = Turn(self._process.clock.monotonic())
        CURRENT_TURN.set(self.turn)

    def end_turn(self) -> None:
        """Note that no handler runs any more. Internal."""
        if self.turn:
            self.turn.is_over = True
            self.turn.awaited.clear()
            self.turn = None

    def is_expired(self, message: Message) -> bool:
        """Return whether the deadline of a request that has one has passed. Internal."""
        return message.head.deadline <= self._process.clock.monotonic()

    def drop_expired(self, message: Message) -> None:
        """Dispose of a request that nobody waits for any more. Internal."""
        if not self.settlements.settle(message, _EXPIRED):
            self._process.outgoing.count(DROP_EXPIRED, 1)

    def dropped(self, event: Undelivered, flags: int) -> None:
        """Handle the failure of a message that was sent with `flags`. Internal."""
        if not self._requests.dropped(event) and flags & NOTIFY_DROP and not flags & REQUEST:
            self.notify(event)

    def settled_locally(self, message: Message, failure: Failure | None) -> None:
        """Handle the outcome of a message to a thread of the same process. Internal."""
        if failure:
            self.dropped(undelivered(failure, message.marker, message.recipient), message.head.flags)

    def report_dropped(self, outbox: Outbox, chunks: list[Chunk], notice: str, extra: str) -> None:
        """Report the failure of every message of the chunks. Internal."""
        for chunk in chunks:
            end = min(chunk.first + chunk.count, outbox.next)
            # A drop is conclusive only if no other copy of the message can exist.
            copied = chunk.first if chunk.flags & SENT_ONCE else max(chunk.first, min(end, outbox.retransmitted))
            self._report(outbox, range(chunk.first, copied), chunk.flags, Failure(OUTCOME_UNKNOWN, extra))
            self._report(outbox, range(copied, end), chunk.flags, Failure(notice, extra))

    def _report(self, outbox: Outbox, sequences: range, flags: int, failure: Failure) -> None:
        awaited = outbox.confirmations.settle(sequences.start, sequences.stop, failure)
        if failure.notice == OUTCOME_UNKNOWN:
            self._process.count_unknown(awaited if flags & CONFIRM else len(sequences))
        if flags & NOTIFY_DROP:
            for sequence in sequences:
                marker = Marker(self.address, outbox.incarnation, sequence)
                self.dropped(undelivered(failure, marker, outbox.recipient), flags)

    def report_unconfirmed(self, outbox: Outbox, sequences: range, extra: str) -> None:
        """Give up waiting for the confirmations of a range of messages. Internal."""
        self._report(outbox, sequences, CONFIRM, Failure(OUTCOME_UNKNOWN, extra))

    def drop_receipt(self, outbox: Outbox, chunks: list[Chunk], receipt: pb.Receipt, notice: str) -> None:
        """Handle a negative receipt, which has resolved `chunks`. Internal."""
        flags = receipt.flags
        # Otherwise the messages already have their outcome, and this receipt concerns another copy.
        if chunks or flags & SENT_ONCE or (receipt.outcome == pb.OUTCOME_SHUTDOWN and not flags & RETRANSMITTED):
            self.report_dropped(outbox, [Chunk(receipt.first, receipt.count, 0, flags, b"")], notice, receipt.extra)

    def abandon(self, outbox: Outbox, failure: Failure) -> None:
        """Give up all messages of an outbox. Those that were transmitted have an unknown outcome. Internal."""
        notice, extra = failure
        transmitted, end = outbox.transmitted, outbox.next
        chunks = list(outbox.abandon())
        unsent = [chunk for chunk in chunks if chunk.first >= transmitted]
        self.report_dropped(outbox, chunks[: len(chunks) - len(unsent)], OUTCOME_UNKNOWN, extra)
        self.report_dropped(outbox, unsent, notice, extra)
        self.report_unconfirmed(outbox, range(end), extra)
        if unsent:
            self._process.outgoing.count(notice, sum(chunk.count for chunk in unsent))
        self.gate.received(outbox)

    def abandon_requests(self, crashed: Container[str], extra: str) -> None:
        """Stop waiting for replies from threads that had received the requests before they crashed. Internal."""
        self._requests.abandon(
            lambda outbox, _: outbox.recipient in crashed and self._process.local(outbox.recipient) is None, extra
        )

    def probe_requests(self) -> None:
        """Ask whether the threads that owe replies still exist, because only a crash is announced. Internal."""
        for outbox in self._requests.waiting_outboxes():
            self._process.outgoing.probe(outbox.request_probe())

    def recipient_ended(self, answer: pb.Receipt) -> None:
        """Fail the requests that the negative answer to such a probe covers. Internal."""
        self._requests.abandon(
            lambda outbox, sequence: outbox.incarnation == answer.incarnation and sequence <= answer.first,
            f"the recipient has ended without replying ({answer.extra})",
        )

    def notify(self, event: Event) -> None:
        """Queue an event for `on_event`. Internal."""
        if not isinstance(event, Crashed):
            self._process.note_failure(event, is_heard=self.has_listener)
        if self.has_listener or not self.ending:
            self.queue.put_internal(event)
            self.gate.wake()

    def release(self) -> None:
        """Send xon to the waiting senders. Those that are held back will ask again. Internal."""
        waiting = list(self.gate.waiters)
        self.gate.waiters.clear()
        for sender in waiting:
            if self.ending or not self.gate.holds_back(sender):
                self._process.send_xon(self, sender)

    given_up = report_dropped
    tell = notify

    def _report_stalled(self, recipients: Collection[str]) -> None:
        if recipients:
            limit = self._process.settings.flow.block_limit
            comment = f"senders wait for {', '.join(sorted(recipients))}, which finished no message for {limit:g} s"
            self.raise_alarm(ALARM_RECIPIENT_STALLED, comment, auto_off=True)
        else:
            self.clear_alarm(ALARM_RECIPIENT_STALLED)

    def _overdue(self, blocker: str) -> None:
        comment = f"{self.address} stopped waiting for {blocker}, which stays full and shows no progress"
        self.raise_alarm(ALARM_BLOCK_LIMIT, comment)

    def is_flushed(self) -> bool:
        """Return whether every message that the thread has sent has a receipt. Internal."""
        return self._recipients.empty

    def forget_idle(self, before: float) -> None:
        """Discard the state of recipients that were last used before `before`. Internal."""
        self._recipients.forget_idle(before)

    def close(self, error: BaseException | None) -> None:
        """Mark the thread as ended, and release everything that waits for it. Internal."""
        self.ending = self.stopped = True
        self.end_turn()
        self.release()
        self.gate.close()
        self._requests.close(self.name)
        if error is None:
            self.ended.set_result(None)
        else:
            self.ended.set_exception(error)
            self.ended.exception()  # mark it as retrieved, because calling `wait` is optional


def _complete(outcome: asyncio.Future[None], marker: Marker, recipient: str, failure: Failure | None) -> None:
    if outcome.done():
        return
    if failure:
        outcome.set_exception(delivery_error(undelivered(failure, marker, recipient)))
    else:
        outcome.set_result(None)


class Recipient:
    """A thread's send state for one recipient."""

    __slots__ = ("address", "epoch", "head", "number", "outbox", "sequence", "target", "used")

    def __init__(self, sender: str, address: str, number: int) -> None:
        """Both addresses include the domain. `number` is the incarnation of locally delivered messages."""
        self.address = address
        self.number = number
        self.target: Thread | None = None
        """The recipient's thread, if it is in the same process."""
        self.epoch = -1
        """The process's epoch when `target` was resolved."""
        self.outbox: Outbox | None = None
        """Messages sent through the router; None before the first."""
        self.sequence = 0
        """Sequence number of the last locally delivered message."""
        self.used = 0.0
        """Approximate time of the last send through the router."""
        self.head = Header(sender, address, number, DEFAULT_TTL, NOTIFY_DROP)
        """Header of the last locally delivered message, which the next one can usually share."""

    def threads(self) -> list[str]:
        """Return the recipient's address."""
        return [self.address]


class RecipientTable:
    """The recipients of one thread, by the addresses that it has used."""

    def __init__(self, thread: Thread, process: ThreadHost, requests: PendingRequests) -> None:
        self._requests = requests
        self.known: dict[str, Recipient] = {}
        """An entry is current if its `epoch` equals that of the process."""
        self._thread = thread
        self._process = process
        self._groups: dict[str, Recipient] = {}
        self._balancers: dict[tuple[str, str], Balancer] = {}
        self._incarnations = 0

    @property
    def empty(self) -> bool:
        """Whether every message has a receipt."""
        outboxes = (each.outbox for table in (self.known, self._groups) for each in table.values() if each.outbox)
        return all(outbox.empty for outbox in outboxes) and all(each.empty for each in self._balancers.values())

    def find(self, address: str) -> Recipient:
        """Return the recipient for an address, resolving whether it is local.

        Raises `BadNameError` or `ThreadEndedError`.
        """
        self._check()
        recipient = self.known.get(address)
        if recipient is None:
            full = qualified(check_address(address), self._process.domain)
            recipient = self.known.get(full) or Recipient(self._thread.address, full, self._next_incarnation())
            self.known[address] = self.known[full] = recipient
        recipient.target = self._process.local(recipient.address)
        recipient.epoch = self._process.epoch
        return recipient

    def group(self, address: str) -> Recipient:
        """Return the recipient for a group. Even local members are reached through the router."""
        self._check()
        group = self._groups.get(address)
        if group is None:
            full = qualified(check_address(address), self._process.domain)
            group = self._groups[address] = Recipient(self._thread.address, full, 0)
        return group

    def balancer(self, address: str, name: str) -> Balancer:
        """Return the balancer for messages of one name to a group."""
        self._check()
        balancer = self._balancers.get((address, name))
        if balancer is None:
            if len(name) > MAX_NAME_LENGTH:
                raise BadNameError(
                    f"invalid name of {len(name)} characters for a load-balanced message: use at most {MAX_NAME_LENGTH}"
                )
            thread, process = self._thread, self._process
            group = qualified(check_address(address), process.domain)
            probe = pb.Parcel(
                sender=thread.address, recipient=group, incarnation=self._next_incarnation(), probe_name=name
            )
            balancer = Balancer(probe, self, process.outgoing, process.settings, process.now)
            balancer.on_progress = partial(thread.gate.received, balancer)
            balancer.on_request_handled = self._requests.expect
            self._balancers[address, name] = balancer
            process.outboxes.balancers[balancer.incarnation] = balancer, thread
        return balancer

    def _check(self) -> None:
        if self._thread.ended.done():
            raise ThreadEndedError(f"thread {self._thread.name} has ended and cannot send")

    def _next_incarnation(self) -> int:
        self._incarnations += 1
        if self._incarnations >= MAX_INCARNATIONS:
            raise ThreadEndedError(
                f"thread {self._thread.name} has had too many recipients ({self._incarnations}): start a new one"
            )
        return self._thread.incarnation + self._incarnations

    def outbox(self, recipient: Recipient) -> Outbox:
        """Return the outbox of a recipient, creating it if needed."""
        if recipient.outbox is None:
            recipient.outbox = self.open_outbox(recipient.address, "")
        return recipient.outbox

    def open_outbox(self, recipient: str, group: str) -> Outbox:
        """Create and register an outbox."""
        settings = self._process.settings.outbox
        outbox = Outbox(self._thread.address, recipient, self._next_incarnation(), settings, group)
        outbox.on_reopened = self._thread.gate.received
        self._process.outboxes.add(outbox, self._thread)
        return outbox

    def close_outbox(self, outbox: Outbox) -> None:
        """Unregister an outbox."""
        self._process.outboxes.remove(outbox)

    def next_message_id(self, recipient: Recipient) -> tuple[int, int]:
        """Return the incarnation and sequence number of the next message to a recipient."""
        if recipient.target is not None:
            return recipient.number, recipient.sequence + 1
        outbox = self.outbox(recipient)
        return outbox.incarnation, outbox.next

    def forget_idle(self, before: float) -> None:
        """Discard recipients that were last used before `before` and have no unacknowledged messages."""
        for recipients in (self.known, self._groups):
            for address, recipient in list(recipients.items()):
                outbox = recipient.outbox
                if recipient.used < before and (outbox is None or outbox.empty):
                    del recipients[address]
                    if outbox is not None:
                        self.close_outbox(outbox)
        for key, balancer in list(self._balancers.items()):
            if balancer.used < before and balancer.empty:
                del self._balancers[key]
                self._process.outboxes.remove_balancer(balancer)


class OutboxRegistry:
    """The outboxes and balancers of all threads of a process, including threads that have ended."""

    def __init__(self, outgoing: RequestBuffer, settings: OutboxSettings) -> None:
        self.balancers: dict[int, tuple[Balancer, Thread]] = {}
        """By incarnation."""
        self._settings = settings
        self._outgoing = outgoing
        self._outboxes: dict[int, OwnedOutbox] = {}

    def add(self, outbox: Outbox, thread: Thread) -> None:
        """Register a thread's outbox."""
        self._outboxes[outbox.incarnation] = outbox, thread

    def remove(self, outbox: Outbox) -> None:
        """Unregister an outbox."""
        self._outboxes.pop(outbox.incarnation, None)

    def remove_balancer(self, balancer: Balancer) -> None:
        """Unregister an empty balancer and its outboxes."""
        del self.balancers[balancer.incarnation]
        balancer.close()

    def get(self, incarnation: int) -> OwnedOutbox | None:
        """Return the outbox with this incarnation, and its thread."""
        return self._outboxes.get(incarnation)

    def to(self, recipients: Container[str]) -> list[OwnedOutbox]:
        """Return the outboxes to any of the threads."""
        return [
            owned for owned in self._outboxes.values() if owned[0].recipient in recipients and not owned[0].multicast
        ]

    def rewind(self, now: float) -> None:
        """Schedule all unacknowledged messages for retransmission, after a reconnect."""
        for balancer, _ in self.balancers.values():
            balancer.reconnected(now)
        for outbox, _ in self._outboxes.values():
            outbox.rewind()
            if outbox.waiting:
                self._outgoing.ready(outbox)

    def tick(self, now: float) -> None:
        """Send probes for overdue receipts, and let the balancers look for members."""
        for outbox, thread in list(self._outboxes.values()):
            if probe := outbox.probe(now):
                self._outgoing.probe(probe)
            if not outbox.confirmations:
                continue
            if not outbox.multicast:
                if inquiry := outbox.inquiry(now):
                    self._outgoing.probe(inquiry)
            elif outbox.confirmations.overdue(now, self._settings.max_probe_interval):
                thread.report_unconfirmed(outbox, range(outbox.transmitted), "no router has confirmed the message")
        for balancer, _ in list(self.balancers.values()):
            balancer.tick(now)

    def prune(self) -> None:
        """Remove the empty outboxes and balancers of threads that have ended."""
        busy = {owner for balancer, owner in self.balancers.values() if not balancer.empty}
        for balancer, owner in list(self.balancers.values()):
            if owner.ended.done() and owner not in busy:
                self.remove_balancer(balancer)
        for outbox, owner in list(self._outboxes.values()):
            if owner.ended.done() and owner not in busy and outbox.empty:
                self.remove(outbox)

    def abandon(self, failure: Failure, senders: Container[Thread] | None = None) -> None:
        """Give up the messages of some threads, by default of all, so that nothing waits for their receipts."""
        outboxes = [owned for owned in self._outboxes.values() if senders is None or owned[1] in senders]
        # A balancer hands an abandoned message to its next member, until none is left.
        while pending := [owned for owned in outboxes if not owned[0].empty]:
            for outbox, thread in pending:
                thread.abandon(outbox, failure)
        for balancer, thread in self.balancers.values():
            if senders is None or thread in senders:
                balancer.drop_backlog(balancer.next, failure)

    def withdraw_jobs(self, failure: Failure, groups: Container[str] | None = None) -> None:
        """Fail the load-balanced messages that no member has been given, by default those to all groups."""
        for balancer, _ in self.balancers.values():
            if groups is None or balancer.recipient in groups:
                balancer.drop_backlog(balancer.next, failure)

    def unresolved(self) -> int:
        """Return the number of messages that lack a receipt."""
        sent = sum(outbox.unresolved for outbox, _ in self._outboxes.values())
        return sent + sum(balancer.waiting for balancer, _ in self.balancers.values())

    @property
    def empty(self) -> bool:
        """Whether every message has a receipt."""
        return all(pending.empty for table in (self._outboxes, self.balancers) for pending, _ in table.values())
