"""Acknowledges single messages with QoS 1 for all connections, so that a whole batch has one sender."""

from collections import deque
from collections.abc import Callable

from forebay.store.mqtt.connections.link import Link
from forebay.store.mqtt.wire.packets import PUBACK

_Waiting = tuple[Link, bytes, Callable[[int, int, str], None]]
_HEADER = bytes([PUBACK, 2])


class Acknowledger:
    """A `Sender`. Its outcomes keep their order with those of the connections' other messages."""

    independent = False

    def __init__(self) -> None:
        self.waiting: deque[_Waiting] = deque()
        """The connection and packet identifier of each message, and the handler of its refusal."""
        self.finished = 0
        """The number of messages that have left `waiting`."""

    def confirm(self, count: int, refusal: str | None) -> None:
        """See `Sender`."""
        for _ in range(count):
            link, packet_id, refuse = self.waiting.popleft()
            self.finished += 1
            if refusal is None:
                link.reply(_HEADER + packet_id)
            else:
                refuse(PUBACK, int.from_bytes(packet_id), refusal)
