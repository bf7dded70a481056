"""Tracks the received messages that a Router thread must still acknowledge or reject to their senders."""

from collections.abc import Iterable
from dataclasses import dataclass, field

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.confirmations import Settle
from forebay.protocols.router.endpoint.member_load import MemberLoad
from forebay.protocols.router.endpoint.request_buffer import RequestBuffer
from forebay.protocols.router.events import Failure
from forebay.protocols.router.flags import CONFIRM
from forebay.protocols.router.message import Message

StreamId = tuple[str, int]
"""Identifies an ordered stream of messages by its sender's address and a number that the sender chose."""


@dataclass(slots=True)
class _OpenParcel:
    """A received batch of messages, some of which are not yet acknowledged or rejected."""

    envelope: pb.Parcel
    """The header of the received batch, with its addresses and sequence numbers but without the messages."""
    unsettled: set[int]
    group: str
    """The group to which this batch was sent if it is load-balanced, or else an empty string."""
    reports_parts: bool
    """Whether the arrival or failure of each message is reported to the sender separately.

    If False, it is reported once the whole batch is done. Messages with `Flag.CONFIRM` get their own confirmation in
    either case.
    """
    is_divided: bool = False
    """Whether the messages of this batch are acknowledged independently of each other.

    The sender then keeps each message until that message is acknowledged, whatever happens to the earlier ones.
    """
    may_have_copy: bool = False
    """Whether the sender may have transmitted this load-balanced batch twice.

    It is set when this or a later batch is resent. If the batch were then refused, a sender that does not read
    `Receipt.conclusive` could not tell whether the other copy was handled.
    """
    failures: list[tuple[Message, Failure]] = field(default_factory=list)
    """The failed messages of this batch, with their failures, that the sender has not been told about.

    Without `reports_parts`, they are reported when the whole batch is done.
    """


type Settlement = Settle | _OpenParcel
"""Where the outcome of a received message goes: to a callback in this process, or to the sender of a batch."""


class Settlements:
    """Tracks the messages that an endpoint has received and must still acknowledge or reject.

    With manual acknowledgement, all messages except broadcasts and replies are tracked, and a batch as a whole is
    acknowledged to its sender only when all its messages are done. Otherwise, only the messages sent with
    `Flag.CONFIRM` are tracked.
    """

    def __init__(self, outgoing: RequestBuffer, member: MemberLoad, *, manual: bool) -> None:
        self.member = member
        self.manual = manual
        self.open: dict[Message, Settlement] = {}
        self._outgoing = outgoing
        self._streams: dict[StreamId, dict[int, _OpenParcel]] = {}

    def track(self, parcel: pb.Parcel, messages: list[Message], *, reports_parts: bool = False) -> None:
        """Record that the messages of a received batch must still be acknowledged or rejected.

        With `reports_parts`, the sender receives the outcome of each message separately.
        """
        envelope = pb.Parcel(
            sender=parcel.sender,
            recipient=parcel.recipient,
            incarnation=parcel.incarnation,
            first=parcel.first,
            count=parcel.count,
            flags=parcel.flags,
        )
        opened = _OpenParcel(envelope, {message.sequence for message in messages}, parcel.group, reports_parts)
        if opened.group and not self.open:
            self.member.started()
        self._streams.setdefault((parcel.sender, parcel.incarnation), {})[parcel.first] = opened
        self.open.update(dict.fromkeys(messages, opened))

    def settle(self, message: Message, failure: Failure | None = None) -> bool:
        """Tell the sender of a received message that it was handled or, with `failure`, that it was rejected.

        Return False if the message was not awaiting an acknowledgement.
        """
        settlement = self.open.pop(message, None)
        if isinstance(settlement, _OpenParcel):
            self._settled(settlement, message, 1, failure)
        elif settlement is not None:
            settlement(failure)
        return settlement is not None

    def settle_all(self, messages: Iterable[Message]) -> None:
        """Report messages as handled, like `settle`. Consecutive messages of one batch are reported together."""
        run: tuple[_OpenParcel, Message] | None = None
        end = 0
        for message in messages:
            settlement = self.open.get(message)
            if run and (settlement is not run[0] or message.sequence != end):
                self._settled(*run, end - run[1].sequence, None)
                run = None
            if isinstance(settlement, _OpenParcel):
                del self.open[message]
                run, end = run or (settlement, message), message.sequence + 1
            elif settlement is not None:
                self.settle(message)
        if run:
            self._settled(*run, end - run[1].sequence, None)

    def _settled(self, opened: _OpenParcel, message: Message, count: int, failure: Failure | None) -> None:
        """Report the outcome of `count` consecutive messages, from `message` on. A failure concerns only one."""
        if opened.group and message.head.flags & CONFIRM:
            self.member.finished()
            # This thread skips any copy of the message as a duplicate, and a successor refuses it.
            failure = failure and failure._replace(is_conclusive=True)
            self._outgoing.settled(message, failure, len(self.open), 0, count)
        elif message.head.flags & CONFIRM:
            self._outgoing.settled(message, failure, 0, opened.envelope.first if opened.is_divided else 0, count)
        elif failure and opened.reports_parts:
            self._outgoing.settled(message, failure, part_of=opened.envelope.first)
        elif failure:
            opened.failures.append((message, failure))
        elif opened.reports_parts and len(opened.unsettled) > count:
            self._outgoing.received_part(opened.envelope, message.sequence, count)
        if count == 1:
            opened.unsettled.discard(message.sequence)
        else:
            opened.unsettled.difference_update(range(message.sequence, message.sequence + count))
        if not opened.unsettled:
            self._close(opened)

    def _close(self, opened: _OpenParcel) -> None:
        """Forget a batch whose messages are all settled, and report what its sender has not been told yet."""
        envelope = opened.envelope
        key = envelope.sender, envelope.incarnation
        parcels = self._streams.get(key, {})
        parcels.pop(envelope.first, None)
        if not parcels:
            self._streams.pop(key, None)
        for failed, reason in opened.failures:
            self._outgoing.settled(failed, reason)
        if self.manual:
            self._outgoing.received(envelope)

    def note_retransmission(self, parcel: pb.Parcel) -> None:
        """Record that a sender has retransmitted a load-balanced batch.

        That batch and the sender's earlier unacknowledged batches are marked as possibly having duplicates.
        """
        if not parcel.group:
            return
        for first, opened in self._streams.get((parcel.sender, parcel.incarnation), {}).items():
            opened.may_have_copy |= first <= parcel.first

    def group_of(self, message: Message) -> str:
        """Return the group through which an unacknowledged message was load-balanced, or else ""."""
        opened = self._parcel_of(message)
        return opened.group if opened else ""

    def is_pushed(self, message: Message) -> bool:
        """Return whether an unacknowledged message was delivered directly by a sender in this process.

        Returns False if the message came through a router or needs no acknowledgement.
        """
        return message in self.open and self._parcel_of(message) is None

    def is_returnable(self, message: Message) -> bool:
        """Return whether `message` is load-balanced and can be returned to its sender for another member.

        That is not possible if the message may have been retransmitted.
        """
        opened = self._parcel_of(message)
        return opened is not None and bool(opened.group) and not opened.may_have_copy

    def is_retained(self, message: Message) -> bool:
        """Return whether the sender can still retransmit `message` once the messages before it are acknowledged.

        The result is True if `message` is the first of its batch, or if the batch's messages are acknowledged
        independently. This applies only to messages that are not load-balanced.
        """
        opened = self._parcel_of(message)
        return opened is not None and (opened.is_divided or message.sequence == opened.envelope.first)

    def is_divisible(self, message: Message) -> bool:
        """Return whether `message` can be acknowledged separately from the other messages in its batch."""
        opened = self._parcel_of(message)
        return opened is not None and (opened.reports_parts or opened.envelope.count == 1)

    def divide(self, message: Message) -> None:
        """Acknowledge the messages in `message`'s batch independently from now on, if it is divisible.

        The sender then keeps each message, and can retransmit it, until that message is acknowledged.
        """
        if opened := self._parcel_of(message):
            opened.is_divided = opened.reports_parts

    def _parcel_of(self, message: Message) -> _OpenParcel | None:
        settlement = self.open.get(message)
        return settlement if isinstance(settlement, _OpenParcel) else None

    def withholds(self, parcel: pb.Parcel) -> bool:
        """Return whether the sender of a batch must not be sent an acknowledgement yet.

        That is the case in manual acknowledgement mode, until the program has acknowledged the batch's messages.
        """
        return self.manual and parcel.first in self._streams.get((parcel.sender, parcel.incarnation), ())

    def first_withheld(self, probe: pb.Parcel) -> int:
        """Return the sequence number below which all of a sender's messages can be acknowledged.

        This answers `probe`, the sender's query about overdue acknowledgements. With manual acknowledgement, the result
        stops at the oldest batch that the handler has not finished.
        """
        parcels = self._streams.get((probe.sender, probe.incarnation), {}) if self.manual else {}
        return min([probe.first, *parcels])

    def first_unsettled(self, inquiry: pb.Parcel) -> int:
        """Return the first sequence number, in a sender's queried range, that is still unacknowledged.

        The range is from `inquiry.first` to `inquiry.floor`. If all its messages are acknowledged, return
        `inquiry.floor`.
        """
        parcels = self._streams.get((inquiry.sender, inquiry.incarnation), {}).values()
        return min(
            [
                inquiry.floor,
                *(sequence for opened in parcels for sequence in opened.unsettled if sequence >= inquiry.first),
            ]
        )
