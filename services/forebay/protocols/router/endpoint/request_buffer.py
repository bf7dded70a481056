"""Collects a process's outgoing messages, receipts, signals and registrations into batched `AttachRequest`s."""

from collections import Counter, deque
from typing import TYPE_CHECKING, TypeVar

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.events import Failure
from forebay.protocols.router.flags import CONFIRM, PROMPT_RECEIPT, SENT_ONCE
from forebay.protocols.router.message import Message
from forebay.protocols.router.outbox import ALONE_BYTES, Outbox
from forebay.protocols.router.receipts import receipt_for
from forebay.protocols.router.skal import CONTROL_TTL, OUTCOME_UNKNOWN

if TYPE_CHECKING:
    from collections.abc import Callable

T = TypeVar("T")

MAX_ITEMS = 1000
"""Registrations, memberships, alarms, probes, signals or receipts per request, which keeps it within gRPC's limit."""
MAX_COUNT = 2**32 - 1
MAX_PARCEL_BYTES = 3 << 20
"""Upper bound on the target size of the parcels in one request."""
PARCEL_OVERHEAD = 1000
"""Upper bound on the size of a parcel without its messages."""
MAX_UNACKNOWLEDGED = 1024
"""Received messages above which receipts are sent immediately, before the senders' windows fill up."""
RECEIPT_BATCH_SECONDS = 0.005
"""Time for which requests are sent without the pending receipts, so that one receipt covers many messages.

A receipt costs every hop as much as a message, and request/reply traffic does not wait for receipts.
"""


class RequestBuffer:
    """Buffers everything for the router until the stream takes the next request."""

    def __init__(self, max_bytes: int) -> None:
        """`max_bytes` is the target size of the messages in one request."""
        self.wake: Callable[[], None] = lambda: None
        """Called when a request is ready."""
        self.wake_later: Callable[[], None] = lambda: None
        """Called when a receipt is pending, which may wait for other traffic.

        The callee must later call `flush_receipts`.
        """
        self.parcel_bytes = 0
        """Size of the messages in the request that was taken last."""
        self.step_bytes = 0
        """If not 0, a lower target size of the messages in one request."""
        self.is_paused = False
        """Whether messages are held back. Everything else is still sent."""
        self._max_bytes = min(max_bytes, MAX_PARCEL_BYTES)
        self._ready: deque[Outbox] = deque()
        self._large: pb.Parcel | None = None
        """A parcel that needs a request of its own."""
        self._probes: list[pb.Parcel] = []
        self._births: list[pb.Birth] = []
        self._memberships: list[pb.Membership] = []
        self._signals: list[pb.Signal] = []
        self._receipts: list[pb.Receipt] = []
        self._settled: pb.Receipt | None = None
        """The latest receipt of `settled`, which the next message may extend if it has `_settled_key`."""
        self._settled_key: object = None
        self._part: pb.Receipt | None = None
        """The latest pending receipt of `received_part`."""
        self._part_parcel: pb.Parcel | None = None
        self._runs: dict[int, pb.Receipt] = {}
        """The latest RECEIVED receipt per incarnation, which consecutive parcels extend."""
        self._received = 0
        """Messages covered by the pending receipts."""
        self._flush_requested = False
        self._deferred_since: float | None = None
        """Time at which a request was first sent without the pending receipts."""
        self._alarms: list[pb.Alarm] = []
        self._deaths: list[str] = []
        self._dropped: Counter[str] = Counter()
        self._holds: dict[str, bool] = {}
        self._tickets: dict[str, int] = {}
        self._heartbeat_ms = 0

    @property
    def has_receipts(self) -> bool:
        """Whether receipts are pending."""
        return bool(self._receipts)

    @property
    def has_large(self) -> bool:
        """Whether the next message needs a request of its own."""
        return self._large is not None

    def prefer(self, outbox: Outbox) -> None:
        """Schedule an outbox before all others."""
        if outbox.queued:
            self._ready.remove(outbox)
        outbox.queued = True
        self._ready.appendleft(outbox)

    def ready(self, outbox: Outbox) -> None:
        """Schedule an outbox that has something to send."""
        if not outbox.queued:
            outbox.queued = True
            self._ready.append(outbox)
            self.wake()

    def birth(self, name: str, incarnation: int, *, has_backlog: bool = False) -> None:
        """Queue the registration of a thread."""
        self._births.append(pb.Birth(name=name, incarnation=incarnation, has_backlog=has_backlog))
        self.wake()

    def withdraw_birth(self, name: str) -> None:
        """Undo a thread's registration, whether or not it has been sent."""
        # A birth that is queued together with a death is sent after it.
        self._births = [birth for birth in self._births if birth.name != name]
        self.death(name)

    def death(self, name: str) -> None:
        """Queue the deregistration of a thread."""
        self._deaths.append(name)
        self.wake()

    def membership(self, thread: str, group: str, *, leave: bool = False, rejoin: bool = False) -> None:
        """Queue a change of group membership."""
        self._memberships.append(pb.Membership(thread=thread, group=group, leave=leave, rejoin=rejoin))
        self.wake()

    def hold_broadcasts(self, thread: str, *, hold: bool) -> None:
        """Queue the request to keep a thread's broadcasts at the router, or to send them."""
        self._holds[thread] = hold
        self.wake()

    def confirm_held(self, thread: str, ticket: int) -> None:
        """Queue the confirmation of a thread's backlog up to a ticket."""
        self._tickets[thread] = ticket
        self.wake()

    def probe(self, parcel: pb.Parcel) -> None:
        """Queue a probe."""
        self._probes.append(parcel)
        self.wake()

    def count(self, notice: str, messages: int) -> None:
        """Add messages to the router's counter of a notice."""
        self._dropped[notice] = min(self._dropped[notice] + messages, MAX_COUNT)
        self.wake()

    def confirm_heartbeat(self, milliseconds: int) -> None:
        """Queue the confirmation of a new heartbeat interval."""
        self._heartbeat_ms = milliseconds
        self.wake()

    def signal(self, sender: str, recipient: str, kind: pb.SignalKind) -> None:
        """Queue a flow control signal."""
        self.add_signal(pb.Signal(sender=sender, recipient=recipient, kind=kind, ttl=CONTROL_TTL))

    def add_signal(self, signal: pb.Signal) -> None:
        """Queue a signal that has further fields."""
        self._signals.append(signal)
        self.wake()

    def received(self, parcel: pb.Parcel) -> None:
        """Acknowledge a parcel. Consecutive parcels share one receipt."""
        first, count, incarnation, flags = parcel.first, parcel.count, parcel.incarnation, parcel.flags
        prompt, flags = flags & PROMPT_RECEIPT, flags & CONFIRM
        self._received += count
        run = self._runs.get(incarnation)
        if run is not None and run.first + run.count == first and run.sender == parcel.sender and run.flags == flags:
            run.count += count
        else:
            run = self._runs[incarnation] = receipt_for(parcel, pb.OUTCOME_RECEIVED)
            run.flags = flags
            self._receipts.append(run)
            self.wake_later()
        if self._received > MAX_UNACKNOWLEDGED or prompt:
            self.flush_receipts()

    def received_part(self, parcel: pb.Parcel, sequence: int) -> None:
        """Acknowledge one message of a parcel that has `partial_receipts`. Consecutive ones share one receipt."""
        part = self._part
        if part is not None and self._part_parcel is parcel and part.first + part.count == sequence:
            part.count += 1
            return
        part = receipt_for(parcel, pb.OUTCOME_RECEIVED)
        part.first, part.count, part.part_of = sequence, 1, parcel.first
        self._part, self._part_parcel = part, parcel
        self.receipt(part)

    def receipt(self, receipt: pb.Receipt) -> None:
        """Queue a receipt, to be sent immediately."""
        self._receipts.append(receipt)
        self.flush_receipts()

    def settled(self, message: Message, failure: Failure | None, load: int = 0, part_of: int = 0) -> None:
        """Report the outcome of a message that was received earlier. Consecutive equal outcomes share one receipt.

        `load` is the number of messages that a member of a group has yet to handle. See `Receipt.part_of`.
        """
        head = message.head
        outcome = pb.OUTCOME_SHUTDOWN if failure else pb.OUTCOME_HANDLED
        if failure:
            # A later RECEIVED must not join an earlier one, and so overtake this receipt.
            self._runs.pop(head.incarnation, None)
            if failure.notice != OUTCOME_UNKNOWN:  # the sender counts those
                self.count(failure.notice, 1)
        key = head.incarnation, head.sender, head.recipient, head.flags, failure, part_of
        last = self._receipts[-1] if self._receipts else None
        if last and last is self._settled and key == self._settled_key and last.first + last.count == message.sequence:
            last.count += 1
            last.load = load
            return
        receipt = pb.Receipt(
            sender=head.sender,
            recipient=head.recipient,
            incarnation=head.incarnation,
            first=message.sequence,
            count=1,
            outcome=outcome,
            flags=head.flags,
            load=load,
            part_of=part_of,
            ttl=CONTROL_TTL,
        )
        if failure:
            receipt.notice, receipt.extra = failure
        self._settled, self._settled_key = receipt, key
        self.receipt(receipt)

    def flush_receipts(self) -> None:
        """Send any pending receipts with the next request."""
        if self._receipts:
            self._flush_requested = True
            self.wake()

    def alarm(self, alarm: pb.Alarm) -> None:
        """Queue a change of an alarm."""
        self._alarms.append(alarm)
        self.wake()

    def take(self, now: float) -> pb.AttachRequest | None:
        """Return the next request, or None if there is nothing to send."""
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
        """Add everything except freight and deregistrations. Return whether freight must wait for a later request."""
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
        """Return whether the pending receipts go into the current request."""
        if self._deferred_since is None:
            self._deferred_since = now
        return self._flush_requested or now - self._deferred_since >= RECEIPT_BATCH_SECONDS

    def _add_parcels(self, freight: pb.Freight, now: float) -> None:
        """Add parcels from the ready outboxes, round robin."""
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
        """Discard registrations, signals and probes, which are stale after a reconnect."""
        self._births, self._memberships, self._signals, self._deaths, self._probes = [], [], [], [], []
        if self._large and not self._large.flags & SENT_ONCE:
            self._large = None  # Its outbox sends it again, after the earlier messages.
        self._holds.clear()
        self._tickets.clear()


def _take_some(items: list[T]) -> list[T]:
    """Remove and return as many items as one request may carry."""
    taken = items[:MAX_ITEMS]
    del items[:MAX_ITEMS]
    return taken
