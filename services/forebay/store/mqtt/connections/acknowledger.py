"""Sends the PUBACKs for QoS 1 messages that clients publish one at a time.

One object does this for all connections. Messages from many clients can thus be stored and confirmed as a single batch.
"""

from collections import deque
from collections.abc import Callable

from forebay.store.mqtt.connections.link import Link
from forebay.store.mqtt.connections.routes import Envelope
from forebay.store.mqtt.wire.packets import PUBACK

_Waiting = tuple[Link, bytes, Callable[[Envelope, int, bytes, str], None], Envelope, bytes]
_HEADER = bytes([PUBACK, 2])


class Acknowledger:
    """Sends the PUBACKs of all connections for QoS 1 messages that arrive one at a time.

    It implements `Sender`, so it learns when the messages have been stored or refused. Its replies stay in order with
    the replies to each connection's other messages.
    """

    independent = False

    def __init__(self) -> None:
        self.waiting: deque[_Waiting] = deque()
        """The published QoS 1 messages that have not been stored or refused yet, oldest first.

        Each tuple has the publisher's connection, the packet identifier, the function to call if the message is
        refused, and the message's envelope and content.
        """
        self.finished = 0
        """The number of QoS 1 messages whose outcome has been handled so far."""

    def confirm(self, count: int, refusal: str | None) -> None:
        """Send PUBACK for the next `count` messages, or refuse them if `refusal` gives a reason."""
        for _ in range(count):
            link, packet_id, refuse, envelope, content = self.waiting.popleft()
            self.finished += 1
            if refusal is None:
                link.reply(_HEADER + packet_id)
            else:
                refuse(envelope, int.from_bytes(packet_id), content, refusal)
