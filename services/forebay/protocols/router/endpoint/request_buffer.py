"""Batches what a client process sends to its router into `AttachRequest` messages.

That includes outgoing messages, acknowledgements, flow control signals and registrations of Router threads.
"""

from collections import Counter, deque
from collections.abc import Callable
from dataclasses import dataclass

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.events import Failure
from forebay.protocols.router.flags import PROMPT_RECEIPT, SENT_ONCE
from forebay.protocols.router.message import Header, Message
from forebay.protocols.router.outbox import ALONE_BYTES, Outbox
from forebay.protocols.router.receipts import receipt_for
from forebay.protocols.router.skal import CONTROL_TTL, OUTCOME_UNKNOWN

MAX_ITEMS = 1000
"""The maximum number of items of each kind, such as acknowledgements, in one request to the router.

This keeps the request below gRPC's message size limit. It does not apply to message batches, which are limited by size,
or to drop counts and acknowledgements of buffered broadcasts.
"""
MAX_COUNT = 2**32 - 1
MAX_PARCEL_BYTES = 3 << 20
"""The highest allowed target for the total bytes of messages in one request to the router.

A larger configured target is reduced to this value.
"""
PARCEL_OVERHEAD = 1000
"""Upper bound on the encoded size of a message batch, without its messages."""
MAX_UNACKNOWLEDGED = 1024
"""Number of received messages that may wait for a batched acknowledgement.

Above this, they are acknowledged at once, so that their senders' send windows do not fill up.
"""
RECEIPT_BATCH_SECONDS = 0.005
"""Seconds for which an acknowledgement (receipt) may be delayed, so that it can cover many messages.

Forwarding an acknowledgement costs each router as much as forwarding a message. The delay does not slow down requests
and replies, because they do not wait for acknowledgements.
"""


@dataclass(slots=True)
class _SettledRun:
    """A queued receipt for consecutive messages, with copies of its fields, which are slow to read from protobuf."""

    receipt: pb.Receipt
    head: Header
    failure: Failure | None
    part_of: int
    first: int
    end: int


class RequestBuffer:
    """Collects what a client process has to send to its router, and batches it into requests.

    The connection takes the next request whenever it is ready to write one.
    """

    def __init__(self, max_bytes: int) -> None:
        """Create an empty buffer. `max_bytes` is the target size of the messages in one request."""
        self.wake: Callable[[], None] = lambda: None
        """A callback that tells the connection to the router that there is something to send."""
        self.wake_later: Callable[[], None] = lambda: None
        """A callback for when an acknowledgement is queued that does not have to be sent at once.

        The acknowledgement may wait for the next request to the router. The callback must arrange for `flush_receipts`
        to be called later, in case there is no such request.
        """
        self.parcel_bytes = 0
        """Total size in bytes of the messages in the last request that was built for the router."""
        self.step_bytes = 0
        """A temporary limit on the bytes of messages in one request to the router, or 0 for none.

        It is set while sending is throttled, and applies only if it is below the normal target size.
        """
        self.is_paused = False
        """Whether the sending of messages to the router is paused.

        Acknowledgements, signals and other control data are still sent. So is a waiting large batch if a deregistration
        is queued, because the deregistration must not overtake it.
        """
        self._max_bytes = min(max_bytes, MAX_PARCEL_BYTES)
        self._ready: deque[Outbox] = deque()
        self._large: pb.Parcel | None = None
        """A batch of messages that waits to be sent in a request of its own, because of its size."""
        self._probes: list[pb.Parcel] = []
        self._births: list[pb.Birth] = []
        self._memberships: list[pb.Membership] = []
        self._signals: list[pb.Signal] = []
        self._receipts: list[pb.Receipt] = []
        self._settled: _SettledRun | None = None
        """The latest queued receipt that reports messages as handled or failed.

        It is extended to cover the same sender's next message if that has the same flags and outcome.
        """
        self._part: pb.Receipt | None = None
        """The most recently queued acknowledgement that covers only some of the messages in a batch.

        It is extended if the batch's next message is acknowledged too.
        """
        self._part_parcel: pb.Parcel | None = None
        self._runs: dict[int, pb.Receipt] = {}
        """The latest unsent "batch received" acknowledgement for each sender, keyed by the sender's stream ID.

        If the sender's next batch follows without a gap, this acknowledgement is extended to cover it. That saves
        sending a second one. Reporting a failed message removes the sender's entry, so that later acknowledgements
        cannot overtake the report.
        """
        self._received = 0
        """Number of received messages whose acknowledgements have not been sent to the router yet."""
        self._flush_requested = False
        self._deferred_since: float | None = None
        """The time at which the queued acknowledgements were first delayed in order to batch them, or None."""
        self._alarms: list[pb.Alarm] = []
        self._deaths: list[str] = []
        self._dropped: Counter[str] = Counter()
        self._holds: dict[str, bool] = {}
        self._tickets: dict[str, int] = {}
        self._heartbeat_ms = 0

    @property
    def has_receipts(self) -> bool:
        """Whether acknowledgements or failure reports for received messages are waiting to be sent."""
        return bool(self._receipts)

    @property
    def has_large(self) -> bool:
        """Whether the next batch of messages is so large that it must go to the router in a separate request."""
        return self._large is not None

    def prefer(self, outbox: Outbox) -> None:
        """Put a send buffer (outbox) first in line, so that its messages are the next to go to the router."""
        if outbox.queued:
            self._ready.remove(outbox)
        outbox.queued = True
        self._ready.appendleft(outbox)

    def ready(self, outbox: Outbox) -> None:
        """Put a send buffer (outbox) in line, so that its messages are included in a request to the router."""
        if not outbox.queued:
            outbox.queued = True
            self._ready.append(outbox)
            self.wake()

    def birth(self, name: str, incarnation: int, *, has_backlog: bool = False) -> None:
        """Queue a request for the router to register a Router thread under `name`."""
        self._births.append(pb.Birth(name=name, incarnation=incarnation, has_backlog=has_backlog))
        self.wake()

    def withdraw_birth(self, name: str) -> None:
        """Cancel an endpoint's registration with the router.

        The registration is removed if it is still queued, and a deregistration is queued in case it has already been
        sent.
        """
        # A birth that is queued together with a death is sent after it.
        self._births = [birth for birth in self._births if birth.name != name]
        self.death(name)

    def death(self, name: str) -> None:
        """Queue a request for the router to unregister the Router thread `name`."""
        self._deaths.append(name)
        self.wake()

    def membership(self, thread: str, group: str, *, leave: bool = False, rejoin: bool = False) -> None:
        """Queue a request to add the endpoint `thread` to a group or, with `leave`, to remove it.

        `rejoin` marks a membership that is being restored after a reconnect.
        """
        self._memberships.append(pb.Membership(thread=thread, group=group, leave=leave, rejoin=rejoin))
        self.wake()

    def hold_broadcasts(self, thread: str, *, hold: bool) -> None:
        """Queue a request for the router to buffer the broadcasts for the slow endpoint `thread`.

        If `hold` is False, the request asks the router to resume sending them.
        """
        self._holds[thread] = hold
        self.wake()

    def confirm_held(self, thread: str, ticket: int) -> None:
        """Tell the router that a slow Router thread has received broadcasts from the router's buffer.

        The router numbers the buffered batches. This acknowledges all batches up to the number `ticket`.
        """
        self._tickets[thread] = ticket
        self.wake()

    def probe(self, parcel: pb.Parcel) -> None:
        """Queue a probe, which is a query that carries no messages.

        A sender uses probes to ask a recipient about overdue acknowledgements, and to search for the members of a
        group.
        """
        self._probes.append(parcel)
        self.wake()

    def count(self, notice: str, messages: int) -> None:
        """Queue a report to the router that this process has dropped `messages` messages.

        The router adds them to its counter for the drop reason `notice`.
        """
        self._dropped[notice] = min(self._dropped[notice] + messages, MAX_COUNT)
        self.wake()

    def confirm_heartbeat(self, milliseconds: int) -> None:
        """Tell the router, in the next request, that this process now uses this heartbeat interval."""
        self._heartbeat_ms = milliseconds
        self.wake()

    def signal(self, sender: str, recipient: str, kind: pb.SignalKind) -> None:
        """Queue a flow control signal, such as pause or resume, from one Router thread to another."""
        self.add_signal(pb.Signal(sender=sender, recipient=recipient, kind=kind, ttl=CONTROL_TTL))

    def add_signal(self, signal: pb.Signal) -> None:
        """Queue a flow control signal that the caller has built, such as a deadlock probe."""
        self._signals.append(signal)
        self.wake()

    def received(self, parcel: pb.Parcel) -> None:
        """Queue an acknowledgement that a batch of messages has arrived.

        Consecutive batches from one sender share one acknowledgement.
        """
        first, count, incarnation = parcel.first, parcel.count, parcel.incarnation
        self._received += count
        run = self._runs.get(incarnation)
        if run is not None and run.first + run.count == first and run.sender == parcel.sender:
            run.count += count
        else:
            run = self._runs[incarnation] = receipt_for(parcel, pb.OUTCOME_RECEIVED)
            self._receipts.append(run)
            self.wake_later()
        if self._received > MAX_UNACKNOWLEDGED or parcel.flags & PROMPT_RECEIPT:
            self.flush_receipts()

    def received_part(self, parcel: pb.Parcel, sequence: int, count: int) -> None:
        """Queue an acknowledgement for a part of a batch: `count` messages, from the number `sequence` on.

        Consecutive messages share one acknowledgement.
        """
        part = self._part
        if part is not None and self._part_parcel is parcel and part.first + part.count == sequence:
            part.count += count
            return
        part = receipt_for(parcel, pb.OUTCOME_RECEIVED)
        part.first = sequence
        part.count = count
        part.part_of = parcel.first
        self._part, self._part_parcel = part, parcel
        self.receipt(part)

    def receipt(self, receipt: pb.Receipt) -> None:
        """Queue a receipt, to be sent without delay. A receipt tells a sender the outcome of its messages."""
        self._receipts.append(receipt)
        self.flush_receipts()

    def settled(
        self, message: Message, failure: Failure | None, load: int = 0, part_of: int = 0, count: int = 1
    ) -> None:
        """Queue an acknowledgement (receipt) that reports that a message was handled, or why it failed.

        Consecutive messages with the same outcome share one acknowledgement. `load` is the number of messages that the
        recipient, as a group member, has yet to handle. `part_of` is copied to the protobuf field `Receipt.part_of`.
        The outcome applies to `count` consecutive messages of one batch, of which `message` is the first.
        """
        head, run = message.head, self._settled
        if failure:
            # A later RECEIVED must not join an earlier one, and so overtake this receipt.
            self._runs.pop(head.incarnation, None)
            if failure.notice != OUTCOME_UNKNOWN:  # the sender counts those
                self.count(failure.notice, count)
        if (
            run
            and run.end == message.sequence
            and (run.head is head or _is_same_stream(run.head, head))
            and run.failure == failure
            and run.part_of == part_of
            and self._receipts
            and self._receipts[-1] is run.receipt
        ):
            run.end += count
            run.receipt.count, run.receipt.load = run.end - run.first, load
            return
        receipt = pb.Receipt(
            sender=head.sender,
            recipient=head.recipient,
            incarnation=head.incarnation,
            first=message.sequence,
            count=count,
            outcome=pb.OUTCOME_SHUTDOWN if failure else pb.OUTCOME_HANDLED,
            flags=head.flags,
            load=load,
            part_of=part_of,
            ttl=CONTROL_TTL,
        )
        if failure:
            receipt.notice, receipt.extra, receipt.handler_error, receipt.conclusive = failure
        self._settled = _SettledRun(receipt, head, failure, part_of, message.sequence, message.sequence + count)
        self.receipt(receipt)

    def flush_receipts(self) -> None:
        """Stop delaying the queued acknowledgements, so that they are sent to the router as soon as possible."""
        if self._receipts:
            self._flush_requested = True
            self.wake()

    def alarm(self, alarm: pb.Alarm) -> None:
        """Queue a request for the router to raise or clear an alarm."""
        self._alarms.append(alarm)
        self.wake()

    def take(self, now: float) -> pb.AttachRequest | None:
        """Build the next request to the router from the queued data, or return None if there is nothing to send."""
        control = self._births or self._memberships or self._alarms or self._deaths or self._dropped
        has_control = bool(control or self._holds or self._tickets or self._heartbeat_ms)
        has_parcels = (self._ready or self._large) and not self.is_paused
        if not (has_control or has_parcels or self._signals or self._flush_requested or self._probes):
            return None
        request, self.parcel_bytes = pb.AttachRequest(), 0
        if has_control and self._add_control(request):
            return request
        if self._large and (has_parcels or self._deaths):  # Deregistrations cannot overtake it.
            request.freight.parcels.append(self._large)
            self.parcel_bytes, self._large = len(self._large.messages), None
            return request
        self._add_freight(request.freight, now)
        # The router must see a thread's last receipts, parcels and alarms while the thread still exists.
        if self._deaths and not (self._large or self._receipts or self._alarms):
            request.deaths.extend(_take_some(self._deaths))
        return request

    def _add_control(self, request: pb.AttachRequest) -> bool:
        """Add the queued registrations, group changes, alarms and other control data to a request.

        The caller adds the deregistrations separately. Return True if the queued messages must wait for a later
        request, for example because some registrations did not fit into this one.
        """
        if self._deaths:
            self._flush_requested = bool(self._receipts)
        # A reused name must be deregistered in an earlier request than the one that registers it again.
        registering = not (self._deaths and {birth.name for birth in self._births}.intersection(self._deaths))
        if registering:
            request.births.extend(_take_some(self._births))
            if not self._births:
                request.memberships.extend(_take_some(self._memberships))
            if self._births or self._memberships:
                return True
        request.alarms.extend(_take_some(self._alarms))
        request.dropped.update(self._dropped)
        self._dropped.clear()
        for thread in list(self._holds)[:MAX_ITEMS]:
            request.hold_broadcasts[thread] = self._holds.pop(thread)
        request.held_tickets.update(self._tickets)
        self._tickets.clear()
        request.heartbeat_ms, self._heartbeat_ms = self._heartbeat_ms, 0
        return self._large is not None and request.ByteSize() > 0

    def _add_freight(self, freight: pb.Freight, now: float) -> None:
        # Skip empty fields: most requests are small, and accessing a protobuf field costs as much as filling it.
        if self._probes:
            freight.parcels.extend(_take_some(self._probes))
        if self._ready and not self.is_paused:
            self._add_parcels(freight, now)
        if self._signals:
            freight.signals.extend(_take_some(self._signals))
        if self._receipts and self._due(now):
            freight.receipts.extend(_take_some(self._receipts))
            self._runs, self._received, self._part = {}, 0, None
            self._flush_requested, self._deferred_since = bool(self._receipts), None

    def _due(self, now: float) -> bool:
        """Return whether the queued acknowledgements must be sent now, rather than wait to be batched with more."""
        if self._deferred_since is None:
            self._deferred_since = now
        return self._flush_requested or now - self._deferred_since >= RECEIPT_BATCH_SECONDS

    def _add_parcels(self, freight: pb.Freight, now: float) -> None:
        """Add batches of messages to a request, taking one in turn from each send buffer that has some waiting."""
        parcels = freight.parcels
        nbytes, ready = 0, self._ready
        max_bytes = min(self.step_bytes, self._max_bytes) if self.step_bytes else self._max_bytes
        while ready and nbytes < max_bytes:
            outbox = ready.popleft()
            parcel = outbox.take(now)
            if outbox.waiting:
                ready.append(outbox)
            else:
                outbox.queued = False
            if parcel is None:
                continue
            size = len(parcel.messages)
            if size > 2 * ALONE_BYTES:
                self._large = parcel
                return
            parcels.append(parcel)
            self.parcel_bytes += size
            nbytes += size + PARCEL_OVERHEAD

    def restart(self) -> None:
        """Discard the queued control data that is outdated after a reconnect to the router.

        This includes registrations, group changes, flow control signals and probes.
        """
        self._births, self._memberships, self._signals, self._deaths, self._probes = [], [], [], [], []
        if self._large and not self._large.flags & SENT_ONCE:
            self._large = None  # Its outbox sends it again, after the earlier messages.
        self._holds.clear()
        self._tickets.clear()


def _is_same_stream(one: Header, other: Header) -> bool:
    """Return whether the messages of two batches can share a receipt."""
    return (
        one.incarnation == other.incarnation
        and one.flags == other.flags
        and one.sender == other.sender
        and one.recipient == other.recipient
    )


def _take_some[T](items: list[T]) -> list[T]:
    """Remove and return the first `MAX_ITEMS` entries of a list, the most that one request may carry."""
    taken = items[:MAX_ITEMS]
    del items[:MAX_ITEMS]
    return taken
