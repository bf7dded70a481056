"""Packing of several messages into one datagram, within a latency budget."""

from __future__ import annotations

from math import inf
from typing import TYPE_CHECKING

from forebay.conduit.core.wire import header
from forebay.conduit.core.wire.vle import MORE

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence


class Packer:
    """The open datagram of one conduit, and its completed datagrams.

    A datagram holds messages of one conduit only and starts with its marker, so it does not matter whether a receiver
    applies a marker to one message or to all that follow.
    """

    __slots__ = (
        "_asking",
        "_budget",
        "_ends_reliable",
        "_marker",
        "_mtu",
        "_parts",
        "_size",
        "_unasked",
        "due",
        "full",
        "unsent",
    )

    def __init__(self, marker: bytes, mtu: int, budget: float, ask_every: int) -> None:
        """`budget` is in seconds. An acknowledgement is requested after every `ask_every` bytes of reliable samples."""
        self.full: list[bytes] = []
        """Completed datagrams, which the sender removes."""
        self.due = inf
        """Time at which the open datagram must be sent."""
        self.unsent = 0
        """Number of reliable samples in the open datagram."""
        self._marker = marker
        self._mtu = mtu
        self._budget = budget
        self._asking = ask_every
        self._unasked = 0
        self._ends_reliable = False
        self._parts: list[bytes] = []
        self._size = len(marker)

    @property
    def empty(self) -> bool:
        """Whether there is nothing to send."""
        return not self._parts and not self.full

    def add_reliable(self, samples: Sequence[bytes], now: float) -> None:
        """Add numbered messages that are also stored in the transmit window."""
        self._add(samples, now, reliable=True)

    def add(self, messages: Sequence[bytes], now: float) -> None:
        """Add messages that are not acknowledged."""
        self._add(messages, now, reliable=False)

    def close(self) -> None:
        """Complete the open datagram, unless it is empty."""
        parts = self._parts
        if not parts:
            return
        if self.unsent:
            self._ask()
        self.full.append(self._marker + b"".join(parts))
        self._parts, self._size, self.unsent, self.due = [], len(self._marker), 0, inf

    def _ask(self) -> None:
        """Periodically request an acknowledgement on the last sample. Only a reliable sample can carry the request."""
        self._unasked += self._size
        if self._unasked >= self._asking and self._ends_reliable:
            self._parts[-1] = with_ack_request(self._parts[-1])
            self._unasked = 0

    def _add(self, messages: Sequence[bytes], now: float, *, reliable: bool) -> None:
        position = 0
        while position < len(messages):
            count = self._fitting(messages, position)
            self._parts += messages[position : position + count]
            position += count
            if count:
                self._ends_reliable = reliable
                self.unsent += count if reliable else 0
            if position < len(messages):
                self.close()
        if self._budget <= 0:
            self.close()
        elif self.due == inf:
            self.due = now + self._budget

    def _fitting(self, messages: Sequence[bytes], position: int) -> int:
        """Return how many messages from `position` fit into the open datagram. An empty one accepts at least one."""
        size, mtu, count = self._size, self._mtu, 0
        for message in messages[position:] if position else messages:
            size += len(message)
            if size > mtu and (count or self._parts):
                break
            self._size = size
            count += 1
        return count


def pack(marker: bytes, messages: Iterable[bytes], mtu: int) -> list[bytes]:
    """Pack messages into datagrams, in order."""
    packed: list[bytes] = []
    parts, size = [marker], len(marker)
    for message in messages:
        size += len(message)
        if size > mtu and len(parts) > 1:
            packed.append(b"".join(parts))
            parts, size = [marker], len(marker) + len(message)
        parts.append(message)
    return [*packed, b"".join(parts)] if len(parts) > 1 else packed


def with_ack_request(sample: bytes) -> bytes:
    """Return a reliable sample with the flag set that requests an immediate acknowledgement."""
    kind = sample[0] & header.ID_MASK
    if kind == header.MIGRATE:
        return sample
    at = _behind_marker(sample) if kind == header.FRAGMENT else 0
    return sample[:at] + bytes((sample[at] | header.S,)) + sample[at + 1 :]


def _behind_marker(fragment: bytes) -> int:
    """Return the offset of the message after a fragment marker, which holds two integers."""
    at = 1
    for _ in range(2):
        while fragment[at] & MORE:
            at += 1
        at += 1
    return at
