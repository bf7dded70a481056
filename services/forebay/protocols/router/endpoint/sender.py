"""`Sender`: the part of a thread that sends."""

from collections.abc import Callable
from functools import partial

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
from forebay.protocols.router.events import Failure, undelivered
from forebay.protocols.router.flags import (
    CONFIRM,
    MULTICAST,
    PROMPT_RECEIPT,
    REPLY,
    SENT_ONCE,
)
from forebay.protocols.router.message import Fields, Header, Marker, Message, check_fields
from forebay.protocols.router.thread_queue import QueueLimits
from forebay.util.misuse import not_bytes

_new_tuple = tuple.__new__
"""Builds a `Marker` in half the time that its constructor takes."""
TrackedSend = Callable[[str, bytes, Fields | None, Settle], Marker]
"""Takes a message's name, body and fields, and the callback for its outcome."""


class Sender(OutcomeReporter):
    """Passes messages to local threads, outboxes and balancers."""

    _process: SenderHost

    def __init__(
        self, process: SenderHost, name: str, incarnation: int, limits: QueueLimits, *, manual_ack: bool = False
    ) -> None:
        """Use `Process.thread` instead. `incarnation` is a multiple of `MAX_INCARNATIONS`."""
        super().__init__(process, name, incarnation, limits, manual_ack=manual_ack)
        self._recipients = RecipientTable(self, process, self._requests)
        self._burst = Burst()

    def batch_sender(self, recipient: str, flags: int, ttl: int, *, balanced: bool, handled: bool) -> TrackedSend:
        """Return a function like `send_confirmed`, with a callback for a future. Internal: valid until an await."""
        if balanced:
            return partial(self._balance_tracked, recipient, flags, ttl)
        return partial(self._send_tracked, self._confirming_recipient(recipient, flags), flags, ttl, handled)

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
        to.target.push_confirmed(message, self, settle)
        return message.marker

    def _balance_tracked(
        self, group: str, flags: int, ttl: int, name: str, body: bytes, fields: Fields | None, settle: Settle
    ) -> Marker:
        return self._balance(self._recipients.balancer(group, name), body, fields, flags, ttl, 0, settle)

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
        recipient: Recipient,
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

    def upstream_of(self, parcel: pb.Parcel) -> Upstream:
        """Return the upstream of a load-balanced parcel or a probe that the thread has sent. Internal."""
        return self._recipients.upstream_of(parcel)

    def upstream_of_multicast(self, message: Message) -> Upstream:
        """Return the upstream of a multicast that the thread has sent. Internal."""
        return self._recipients.upstream_of_multicast(message)

    def note_echo(self, last: Message) -> None:
        """Record that the thread's multicasts up to this one have come back to its process. Internal."""
        self._recipients.note_echo(last.head.incarnation, last.sequence)

    def has_remote_member_for(self, job: Message) -> bool:
        """Return whether another process can take a job that the thread has sent. Internal."""
        return self.state < STOPPED and self._recipients.has_remote_member_for(job)

    def finish(self) -> int:
        """Also leave new load-balanced messages to other processes, if they have members. Internal."""
        self._recipients.prefer_other_processes()
        return super().finish()

    def has_work(self) -> bool:
        """Also count the jobs and multicasts for this process, because they pass a router. Internal."""
        return super().has_work() or self._recipients.has_local_jobs() or self._recipients.has_local_multicasts()

    def is_flushed(self) -> bool:
        """Return whether every message that the thread has sent has a receipt. Internal."""
        return self._recipients.empty

    def forget_idle(self, before: float) -> None:
        """Discard the state of recipients that were last used before `before`. Internal."""
        self._recipients.forget_idle(before)
