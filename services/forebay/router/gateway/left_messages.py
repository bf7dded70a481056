"""Remembers the direct messages that a moving subscriber leaves for its next subscription."""

from dataclasses import dataclass, field

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.confirmations import Settle
from forebay.protocols.router.endpoint.settlements import Settlements, StreamId
from forebay.protocols.router.message import Message
from forebay.protocols.router.receipts import receipt_for

MAX_KEPT_BYTES = 64 << 20
"""Size of the kept messages above which only their senders have further ones."""
MESSAGE_OVERHEAD = 500
"""Approximate memory of a kept message without its body."""


@dataclass(slots=True)
class _Left:
    first: int
    """The lowest sequence number."""
    kept: dict[Message, Settle] = field(default_factory=dict)
    nbytes: int = 0
    is_complete: bool = True


class LeftMessages:
    """Their senders get no receipts, and retransmit them. Copies are kept in case a later request cannot wait."""

    def __init__(self, settlements: Settlements) -> None:
        self._settlements = settlements
        self._streams: dict[StreamId, _Left] = {}
        self._nbytes = 0

    def precede(self, message: Message) -> bool:
        """Return whether an earlier message of the same sender has been left."""
        left = self._streams.get(stream_of(message))
        return left is not None and left.first <= message.sequence

    def add(self, message: Message) -> None:
        """Leave an unsettled message."""
        left = self._streams.setdefault(stream_of(message), _Left(message.sequence))
        left.first = min(left.first, message.sequence)
        # The stream can end in the middle of a parcel that was taken back. An older sender would lose the rest.
        is_divisible = self._settlements.is_divisible(message)
        settle = self._settlements.open.pop(message, None)
        size = len(message.body) + MESSAGE_OVERHEAD
        if not is_divisible or self._nbytes + size > MAX_KEPT_BYTES:
            left.is_complete = False
        elif settle:
            left.kept[message] = settle
            left.nbytes += size
            self._nbytes += size

    def take_back(self, stream: StreamId) -> list[Message]:
        """Return all messages of a sender, which are then unsettled again, or none if some were not kept."""
        if not self._streams[stream].is_complete:
            return []
        left = self._streams.pop(stream)
        self._nbytes -= left.nbytes
        self._settlements.open.update(left.kept)
        for message in left.kept:
            self._settlements.divide(message)
        return list(left.kept)

    def gaps(self, recipient: str) -> list[pb.Receipt]:
        """Return receipts that ask for the messages. Their senders would wait for many seconds."""
        parcels = (
            pb.Parcel(sender=sender, recipient=recipient, incarnation=incarnation, first=left.first, count=1)
            for (sender, incarnation), left in self._streams.items()
        )
        return [receipt_for(parcel, pb.OUTCOME_GAP) for parcel in parcels]


def stream_of(message: Message) -> StreamId:
    """Return the sequence of one sender to which a message belongs."""
    return message.sender, message.head.incarnation
