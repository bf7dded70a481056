"""Tracks the messages that a stopping router postpones until a subscriber has reconnected.

This applies to messages that are addressed to the subscriber's own name, and not to a group.
"""

from dataclasses import dataclass, field

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint.settlements import Settlement, Settlements, StreamId
from forebay.protocols.router.message import Message
from forebay.protocols.router.receipts import receipt_for

MAX_KEPT_BYTES = 64 << 20
"""Maximum total size in bytes of the postponed messages of which a stopping router keeps copies.

Beyond this, a postponed message exists only at its sender, which retransmits it later.
"""
MESSAGE_OVERHEAD = 500
"""Approximate memory of a kept message without its body."""


@dataclass(slots=True)
class _Left:
    first: int
    """The sequence number of this sender's first postponed message, from which it must retransmit."""
    kept: dict[Message, Settlement] = field(default_factory=dict)
    nbytes: int = 0
    is_complete: bool = True


class LeftMessages:
    """Tracks the messages that a stopping router postpones until a subscriber has reconnected elsewhere.

    The messages are not acknowledged, so their senders retransmit them later. Copies are kept here as well. If the same
    sender then sends a request that would expire before the subscriber reconnects, the copies are delivered first,
    followed by the request, which preserves the order.
    """

    def __init__(self, settlements: Settlements) -> None:
        self._settlements = settlements
        self._streams: dict[StreamId, _Left] = {}
        self._nbytes = 0

    def precede(self, message: Message) -> bool:
        """Return whether this message would overtake a postponed message from the same sender.

        A stopping router postpones messages until their subscriber has reconnected.
        """
        left = self._streams.get(stream_of(message))
        return left is not None and left.first <= message.sequence

    def add(self, message: Message) -> None:
        """Postpone a message until the subscriber has reconnected, by leaving it unacknowledged.

        A copy is kept, in case it has to be delivered here after all, if it fits into `MAX_KEPT_BYTES` and can be
        acknowledged separately.
        """
        left = self._streams.setdefault(stream_of(message), _Left(message.sequence))
        left.first = min(left.first, message.sequence)
        # The stream can end in the middle of a parcel that was taken back. Its rest must not be lost then.
        is_divisible = self._settlements.is_divisible(message)
        settlement = self._settlements.open.pop(message, None)
        size = len(message.body) + MESSAGE_OVERHEAD
        if not is_divisible or self._nbytes + size > MAX_KEPT_BYTES:
            left.is_complete = False
        elif settlement:
            left.kept[message] = settlement
            left.nbytes += size
            self._nbytes += size

    def take_back(self, stream: StreamId) -> list[Message]:
        """Remove and return one sender's postponed messages, so that they can be delivered now after all.

        This is possible only if a copy of every such message was kept. If not, they all stay postponed, and the result
        is an empty list.
        """
        if not self._streams[stream].is_complete:
            return []
        left = self._streams.pop(stream)
        self._nbytes -= left.nbytes
        self._settlements.open.update(left.kept)
        for message in left.kept:
            self._settlements.divide(message)
        return list(left.kept)

    def gaps(self, recipient: str) -> list[pb.Receipt]:
        """Return a negative acknowledgement for each sender that has postponed messages.

        It makes the sender retransmit those messages immediately, instead of after a timeout.
        """
        parcels = (
            pb.Parcel(sender=sender, recipient=recipient, incarnation=incarnation, first=left.first, count=1)
            for (sender, incarnation), left in self._streams.items()
        )
        return [receipt_for(parcel, pb.OUTCOME_GAP) for parcel in parcels]


def stream_of(message: Message) -> StreamId:
    """Return the sender's address and the stream ID (incarnation), which identify a message's ordered stream."""
    return message.sender, message.head.incarnation
