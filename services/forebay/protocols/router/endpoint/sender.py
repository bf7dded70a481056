"""`Sender`: the sending half of a Router thread."""

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from forebay.common.misuse import not_bytes
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.confirmations import Settle
from forebay.protocols.router.endpoint.balancer import Balancer
from forebay.protocols.router.endpoint.burst import Burst
from forebay.protocols.router.endpoint.errors import SendBufferFullError
from forebay.protocols.router.endpoint.flow_gate import SendWindow
from forebay.protocols.router.endpoint.outcome_reporter import OutcomeReporter
from forebay.protocols.router.endpoint.recipients import Recipient, RecipientTable, SenderHost
from forebay.protocols.router.endpoint.thread_state import STOPPED
from forebay.protocols.router.endpoint.upstream import Upstream
from forebay.protocols.router.flags import (
    CONFIRM,
    MULTICAST,
    PROMPT_RECEIPT,
    REPLY,
    SENT_ONCE,
)
from forebay.protocols.router.message import Fields, Header, Marker, Message, check_fields
from forebay.protocols.router.outbox import Outbox
from forebay.protocols.router.thread_queue import QueueLimits

_new_tuple = tuple.__new__
"""Creates a named tuple directly. For a message ID (`Marker`), this takes half the time of the constructor."""


class Run(NamedTuple):
    """The IDs of consecutive messages that a thread has sent to one recipient."""

    incarnation: int
    sequences: range


class Sender(OutcomeReporter):
    """The sending half of a Router thread.

    It passes each message to a local recipient, a send buffer or a load balancer.
    """

    _process: SenderHost

    def __init__(
        self, process: SenderHost, name: str, incarnation: int, limits: QueueLimits, *, manual_ack: bool = False
    ) -> None:
        """Create the sending half of a Router thread. Programs create threads with `Process.thread`.

        `incarnation` is a number that uniquely identifies the thread. It is a multiple of `MAX_INCARNATIONS`.
        """
        super().__init__(process, name, incarnation, limits, manual_ack=manual_ack)
        self._recipients = RecipientTable(self, process, self._requests)
        self._burst = Burst()

    def send_encoded(
        self, address: str, messages: Iterable[bytes], settles: Iterator[Settle], flags: int, ttl: int, *, handled: bool
    ) -> Run:
        """Send serialized messages through the router, but stop after one that fills the send window. Internal.

        The caller has checked the messages and their header. Each reports its outcome to the next of `settles`.
        """
        recipient = self._confirming_recipient(address, flags)
        outbox = self._recipients.outbox(recipient)
        self._check_overflow(outbox)
        first, nbytes = outbox.next, 0
        flags |= CONFIRM if handled or flags & MULTICAST else PROMPT_RECEIPT
        handled = handled and not flags & MULTICAST
        put, expect = outbox.put_encoded, outbox.confirmations.add
        for encoded, settle in zip(messages, settles, strict=False):
            expect(put(encoded, ttl, flags), settle, handled=handled)
            nbytes += len(encoded)
            if outbox.full:
                break
        self._posted(recipient, outbox, flags, nbytes)
        return Run(outbox.incarnation, range(first, outbox.next))

    def balance_encoded(
        self, group: str, messages: Iterable[bytes], settles: Iterator[Settle], flags: int, ttl: int, *, name: str
    ) -> Run:
        """Like `send_encoded`, but each message goes to one member of a group. All are called `name`. Internal."""
        balancer = self._recipients.balancer(group, name)
        self._check_overflow(balancer)
        first, nbytes = balancer.next, balancer.nbytes
        balancer.put_encoded(messages, settles, ttl, flags)
        if balancer.full:
            self.gate.sent(balancer, max(0, balancer.nbytes - nbytes))
            self.gate.pause(balancer)
        return Run(balancer.incarnation, range(first, balancer.next))

    def _confirming_recipient(self, address: str, flags: int) -> Recipient:
        if flags & MULTICAST:
            return self._multicast_recipient(address)
        if flags & SENT_ONCE:
            raise ValueError("a confirmed message must be retransmitted if it is lost: remove Flag.DROP_OK")
        return self._recipients.find(address)

    def _multicast_recipient(self, group: str) -> Recipient:
        self._burst.end()  # No member can pause the sender, so a batch could overflow a small queue.
        return self._recipients.group(group)

    def _send_tracked(
        self,
        to: Recipient,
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
        self._burst.end()
        to.target.push_confirmed(message, self, settle)
        return message.marker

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
        self._burst.end()
        target.push(Message(head, sequence, name, body, fields and check_fields(fields), correlation), self)
        return _new_tuple(Marker, (self.address, recipient.number, sequence))

    def _post(
        self,
        recipient: Recipient,
        name: str,
        body: bytes,
        fields: Fields | None,
        flags: int,
        ttl: int,
        correlation: int,
        deadline: float = 0.0,
    ) -> Marker:
        """Queue a message to be sent to `recipient` through the router, and return the message's ID.

        This sender is paused if its send buffer for that recipient is then full.
        """
        try:
            body = bytes(body)
        except TypeError:
            raise not_bytes("body", body) from None
        outbox = recipient.outbox or self._recipients.outbox(recipient)
        if outbox.full:
            self._check_overflow(outbox)
        sequence = outbox.put(name, body, fields and check_fields(fields), ttl, int(flags), correlation, deadline)
        if not outbox.queued or outbox.full or self.gate.paused:
            self._posted(recipient, outbox, flags, len(body))
        return _new_tuple(Marker, (self.address, outbox.incarnation, sequence))

    def _posted(self, recipient: Recipient, outbox: Outbox, flags: int, nbytes: int) -> None:
        """Have the messages that were just put into `outbox` transmitted, and apply flow control to them."""
        if not outbox.queued:
            recipient.used = self._process.now
            self._process.outgoing.ready(outbox)
        if self.gate.paused and not flags & REPLY:
            self.gate.sent(recipient.address, nbytes)
            self.gate.sent(outbox, nbytes)
        if outbox.full:
            self.gate.pause(outbox)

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
        """Send a message to one member of a group, through the group's load balancer.

        The callback `settle` receives the outcome. Without it, `flags` determines whether a failure is reported as an
        event.
        """
        try:
            body = bytes(body)
        except TypeError:
            raise not_bytes("body", body) from None
        if balancer.full:
            self._check_overflow(balancer)
        marker = _new_tuple(Marker, (self.address, balancer.incarnation, balancer.next))
        balancer.put(body, fields and check_fields(fields), ttl, int(flags), correlation, settle, deadline)
        if balancer.full:
            self.gate.sent(balancer, len(body))
            self.gate.pause(balancer)
        return marker

    def _check_overflow(self, window: SendWindow) -> None:
        limit = self._process.settings.max_bytes
        if window.full and window.nbytes > limit:
            raise SendBufferFullError(window.recipient, window.nbytes, limit)

    def upstream_of(self, parcel: pb.Parcel) -> Upstream:
        """Return this sender and the endpoints of its process whose handlers led to a load-balanced message.

        `parcel` contains the message, or is the search for a group member to take it. Internal.
        """
        return self._recipients.upstream_of(parcel)

    def upstream_of_multicast(self, message: Message) -> Upstream:
        """Return this sender and the Router threads of its process whose handlers caused a multicast.

        `message` is a multicast from this thread. Internal.
        """
        return self._recipients.upstream_of_multicast(message)

    def note_echo(self, last: Message) -> None:
        """Record that this endpoint's multicasts, up to `last`, have been delivered back to its own process.

        Multicasts pass through the router even for group members in the same process. Internal.
        """
        self._recipients.note_echo(last.head.incarnation, last.sequence)

    def has_remote_member_for(self, job: Message) -> bool:
        """Return whether a group member in another process can take the load-balanced message `job`.

        `job` is a message that this Router thread has sent. The result is False once this thread has stopped. Internal.
        """
        return self.state < STOPPED and self._recipients.has_remote_member_for(job)

    def finish(self) -> int:
        """Begin the endpoint's shutdown, and return the number of queued broadcasts that were discarded.

        The endpoint stops accepting new messages from other processes, except replies. From now on, its own
        load-balanced messages go to group members in other processes if possible. Internal.
        """
        self._recipients.prefer_other_processes()
        return super().finish()

    def has_work(self) -> bool:
        """Return whether the shutdown must still wait for this endpoint.

        That is so while it has messages to handle or acknowledge, or has sent group messages that an endpoint of the
        same process may still receive. The shutdown does not wait for the acknowledgement of messages that the handler
        had received from other processes before the shutdown began. Internal.
        """
        return super().has_work() or self._recipients.has_local_jobs() or self._recipients.has_local_multicasts()

    def is_flushed(self) -> bool:
        """Return whether every message sent by this Router thread has been acknowledged or has failed. Internal."""
        return self._recipients.empty

    def forget_idle(self, before: float) -> None:
        """Discard the send state for each recipient that has not been sent to since the time `before`.

        The state of a recipient with unacknowledged messages is kept. Internal.
        """
        self._recipients.forget_idle(before)
