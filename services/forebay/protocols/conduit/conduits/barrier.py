"""Waits for what has been written to some conduits, without waiting for them to become idle."""

from __future__ import annotations

from typing import TYPE_CHECKING

from forebay.protocols.conduit.conduits.waiters import Obstacle

if TYPE_CHECKING:
    from collections.abc import Iterable

    from forebay.protocols.conduit.conduits.publisher import Write
    from forebay.protocols.conduit.conduits.transmit import TransmitConduit
    from forebay.protocols.conduit.conduits.writer import ConduitWriter


class Barrier:
    """Everything written to some conduits so far, including the writes that still wait for window space."""

    __slots__ = ("_ends", "_peer", "_waiting")

    def __init__(self, writers: Iterable[ConduitWriter], peer: int | None = None) -> None:
        """`peer` is the slot index of the only receiver to wait for. By default all are waited for."""
        self._peer = peer
        self._waiting: dict[TransmitConduit, list[Write]] = {each.conduit: each.blocked_writes for each in writers}
        self._ends: dict[TransmitConduit, int] = {}
        self._locate()

    @property
    def has_closing_receiver(self) -> bool:
        """Whether one of the conduits leads to a peer that is closing."""
        return any(each.closing_members for each in self.conduits)

    @property
    def conduits(self) -> list[TransmitConduit]:
        """The conduits that it waits for."""
        return [*self._waiting, *self._ends]

    def passed(self) -> bool:
        """Return whether the receivers have acknowledged all of it or lost their sessions."""
        self._locate()
        return not self._waiting and all(self._acknowledged(conduit, end) for conduit, end in self._ends.items())

    def obstacle(self) -> Obstacle | None:
        """Return what to wait for next, or None if the barrier is passed. Only for a barrier without `peer`."""
        self._locate()
        for writes in self._waiting.values():
            return writes[-1].obstacle()
        for conduit, end in self._ends.items():
            if not self._acknowledged(conduit, end):
                return Obstacle(conduit.waiters, min(end, conduit.end))
        return None

    def connected_obstacle(self) -> Obstacle | None:
        """Like `obstacle`, but do not wait for suspended peers."""
        self._locate()
        for conduit, writes in self._waiting.items():
            if not conduit.suspended:
                return writes[-1].obstacle()
        return next(filter(None, (conduit.connected_obstacle(end) for conduit, end in self._ends.items())), None)

    def _locate(self) -> None:
        """Record the end of each conduit whose waiting writes have entered the window."""
        for conduit, writes in list(self._waiting.items()):
            while writes and not writes[-1].pending:
                writes.pop()
            if not writes:
                del self._waiting[conduit]
                self._ends[conduit] = conduit.end

    def _acknowledged(self, conduit: TransmitConduit, end: int) -> bool:
        # The end moves back if the last member leaves in the middle of a fragmented sample.
        members, end = conduit.members, min(end, conduit.end)
        if self._peer is None:
            return members.floor(end) >= end
        return self._peer not in members or members.acked(self._peer) >= end
