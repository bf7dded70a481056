"""The recipient's record of messages whose senders wait until they are handled."""

from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, cast

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint.member_load import MemberLoad
from forebay.protocols.router.endpoint.request_buffer import RequestBuffer
from forebay.protocols.router.events import Failure
from forebay.protocols.router.flags import CONFIRM
from forebay.protocols.router.message import Message

if TYPE_CHECKING:
    from forebay.protocols.router.confirmations import Settle

StreamId = tuple[str, int]
"""Sender and incarnation."""


@dataclass(slots=True)
class _OpenParcel:
    """A parcel with unsettled messages."""

    envelope: pb.Parcel
    """The parcel without its messages."""
    unsettled: set[int]
    group: str
    """The group from which the sender chose this thread, if any."""
    reports_parts: bool
    """Whether each message gets a partial receipt as soon as it is settled."""
    is_divided: bool = False
    """Whether its sender keeps the later messages, whatever becomes of the earlier ones."""
    may_have_copy: bool = False
    """Whether the sender has retransmitted since. It would then take a refusal for an unknown outcome."""
    failures: list[tuple[Message, Failure]] = field(default_factory=list)
    """Without `reports_parts`, they are held until the parcel is complete, because their receipts would end it."""


class Settlements:
    """The unsettled messages of one thread.

    With manual acknowledgement, these are all messages, and a parcel's receipt is withheld until they are settled.
    Otherwise they are only those with `Flag.CONFIRM`.
    """

    def __init__(self, outgoing: RequestBuffer, member: MemberLoad, *, manual: bool) -> None:
        self.member = member
        self.manual = manual
        self.open: dict[Message, Settle] = {}
        self._outgoing = outgoing
        self._streams: dict[StreamId, dict[int, _OpenParcel]] = {}

    def track(self, parcel: pb.Parcel, messages: list[Message], *, reports_parts: bool = False) -> None:
        """Record the messages of a parcel as unsettled. `reports_parts` needs the parcel's `partial_receipts`."""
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
        for message in messages:
            self.open[message] = partial(self._settled, opened, message)

    def settle(self, message: Message, failure: Failure | None = None) -> bool:
        """Report the outcome of a message to its sender. Return False if it is not unsettled."""
        settle = self.open.pop(message, None)
        if settle is not None:
            settle(failure)
        return settle is not None

    def _settled(self, opened: _OpenParcel, message: Message, failure: Failure | None) -> None:
        if opened.group and message.head.flags & CONFIRM:
            self.member.finished()
            self._outgoing.settled(message, failure, len(self.open))
        elif message.head.flags & CONFIRM:
            self._outgoing.settled(message, failure, 0, opened.envelope.first if opened.is_divided else 0)
        elif failure and opened.reports_parts:
            self._outgoing.settled(message, failure, part_of=opened.envelope.first)
        elif failure:
            opened.failures.append((message, failure))
        elif opened.reports_parts and len(opened.unsettled) > 1:
            self._outgoing.received_part(opened.envelope, message.sequence)
        opened.unsettled.discard(message.sequence)
        if opened.unsettled:
            return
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
        """Note that a parcel's sender suspects copies of it and of all its earlier messages."""
        if not parcel.group:
            return
        for first, opened in self._streams.get((parcel.sender, parcel.incarnation), {}).items():
            opened.may_have_copy |= first <= parcel.first

    def group_of(self, message: Message) -> str:
        """Return the group of an unsettled load-balanced message, or else an empty string."""
        opened = self._parcel_of(message)
        return opened.group if opened else ""

    def is_pushed(self, message: Message) -> bool:
        """Return whether a message is unsettled, and has not passed a router."""
        return message in self.open and self._parcel_of(message) is None

    def is_returnable(self, message: Message) -> bool:
        """Return whether a message is load-balanced, and would go to another member if this one refused it."""
        opened = self._parcel_of(message)
        return opened is not None and bool(opened.group) and not opened.may_have_copy

    def is_retained(self, message: Message) -> bool:
        """Return whether the sender would retransmit a direct message, but not the earlier ones of its parcel."""
        opened = self._parcel_of(message)
        return opened is not None and (opened.is_divided or message.sequence == opened.envelope.first)

    def is_divisible(self, message: Message) -> bool:
        """Return whether a direct message can have a receipt that concerns no other."""
        opened = self._parcel_of(message)
        return opened is not None and (opened.reports_parts or opened.envelope.count == 1)

    def divide(self, message: Message) -> None:
        """Let the sender retain each message of a divisible parcel until that message is settled."""
        if opened := self._parcel_of(message):
            opened.is_divided = opened.reports_parts

    def _parcel_of(self, message: Message) -> _OpenParcel | None:
        # An index of its own would cost something for every message.
        settle = self.open.get(message)
        is_remote = isinstance(settle, partial) and settle.func == self._settled
        return cast("partial[None]", settle).args[0] if is_remote else None

    def withholds(self, parcel: pb.Parcel) -> bool:
        """Return whether the receipt of a parcel has to wait."""
        return self.manual and parcel.first in self._streams.get((parcel.sender, parcel.incarnation), ())

    def first_withheld(self, probe: pb.Parcel) -> int:
        """Return the number below which all parcels that precede a probe have had their receipts."""
        parcels = self._streams.get((probe.sender, probe.incarnation), {}) if self.manual else {}
        return min([probe.first, *parcels])

    def first_unsettled(self, inquiry: pb.Parcel) -> int:
        """Return the lowest unsettled sequence number in the range of an inquiry, or the end of that range."""
        parcels = self._streams.get((inquiry.sender, inquiry.incarnation), {}).values()
        return min([inquiry.floor, *(each for opened in parcels for each in opened.unsettled if each >= inquiry.first)])
