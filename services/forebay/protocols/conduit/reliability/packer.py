"""Packing of several messages into one datagram, within a latency budget."""

from collections.abc import Sequence
from math import inf

from forebay.protocols.conduit.wire import header
from forebay.protocols.conduit.wire.vle import MORE


class Packer:
    """Packs one channel's unreliable samples into datagrams, and keeps full datagrams until they are sent.

    A datagram has messages of one channel only, and starts with that channel's marker. Channels are not mixed because a
    receiver may apply a marker either to the next message only or to the rest of the datagram.
    """

    __slots__ = ("_budget", "_marker", "_mtu", "_parts", "_sent_at", "_size", "due", "full")

    def __init__(self, marker: bytes, mtu: int, budget: float) -> None:
        """Create a packer, which combines samples into datagrams of up to `mtu` bytes.

        A sample waits at most `budget` seconds for more samples to fill its datagram.
        """
        self.full: list[bytes] = []
        """The datagrams that are ready to send. The caller removes them from this list when it sends them."""
        self.due = inf
        """Time at which the partly filled datagram must be sent, or infinity if there is none."""
        self._marker = marker
        self._mtu = mtu
        self._budget = budget
        self._parts: list[bytes] = []
        self._size = len(marker)
        self._sent_at = -inf

    @property
    def empty(self) -> bool:
        """Whether there is nothing to send."""
        return not self._parts and not self.full

    def add(self, messages: Sequence[bytes], now: float, flight_time: float = inf) -> None:
        """Add encoded messages to the current datagram, and start a new datagram whenever one is full.

        A partly filled datagram waits for more messages. It becomes due `flight_time` seconds after the previous
        datagram was sent, or when it has waited for the maximum batching delay, whichever comes first.
        """
        for message in messages:
            if self._size + len(message) > self._mtu:
                self.close()
                self._sent_at = now
            self._parts.append(message)
            self._size += len(message)
        if self.due < inf:
            return
        landed = self._sent_at + flight_time if flight_time < inf else inf
        self.due = min(now + self._budget, landed)
        self.expire(now)

    def expire(self, now: float) -> None:
        """Make the partly filled datagram ready to send if its samples may not wait any longer."""
        if now >= self.due:
            self.close()
            self._sent_at = now

    def close(self) -> None:
        """Add the partly filled datagram, if there is one, to `full`, the list of datagrams that are ready to send."""
        if self._parts:
            self.full.append(self._marker + b"".join(self._parts))
        self._parts, self._size, self.due = [], len(self._marker), inf


def with_ack_request(sample: bytes) -> bytes:
    """Return a reliable sample with the flag set that requests an immediate acknowledgement.

    A MIGRATE message is returned unchanged.
    """
    kind = sample[0] & header.ID_MASK
    if kind == header.MIGRATE:
        return sample
    at = _behind_marker(sample) if kind == header.FRAGMENT else 0
    return sample[:at] + bytes((sample[at] | header.S,)) + sample[at + 1 :]


def _behind_marker(fragment: bytes) -> int:
    """Return the byte offset at which the sample message begins in an encoded fragment.

    The fragment header before it consists of one byte and two variable-length integers.
    """
    at = 1
    for _ in range(2):
        while fragment[at] & MORE:
            at += 1
        at += 1
    return at
