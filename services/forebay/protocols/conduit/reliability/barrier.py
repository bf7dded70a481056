"""Barriers, which tell when the data written to some channels up to now has been acknowledged.

Data that is written later is not awaited, so a barrier also works on channels that never become idle.
"""

from collections.abc import Collection, Container, Iterable

from forebay.protocols.conduit.reliability.publisher import Write
from forebay.protocols.conduit.reliability.transmit import TransmitConduit
from forebay.protocols.conduit.reliability.waiters import Obstacle
from forebay.protocols.conduit.reliability.writer import ConduitWriter


class Barrier:
    """Tells when peers have acknowledged all data written to some channels before it was created.

    That includes writes that were still waiting for space in a transmit window.
    """

    __slots__ = ("_ends", "_peer", "_waiting")

    def __init__(self, writers: Iterable[ConduitWriter], peer: int | None = None) -> None:
        """Create a barrier for everything written to these channels so far.

        `peer` is the index of the only peer whose acknowledgement to wait for. By default, it waits for all receivers.
        """
        self._peer = peer
        self._waiting: dict[TransmitConduit, list[Write]] = {
            writer.conduit: writer.blocked_writes for writer in writers
        }
        self._ends: dict[TransmitConduit, int] = {}
        self._locate()

    @property
    def has_closing_receiver(self) -> bool:
        """Whether a receiver is shutting down on any of the channels that this barrier is waiting for."""
        return any(conduit.closing_members for conduit in self.conduits)

    @property
    def conduits(self) -> list[TransmitConduit]:
        """The outgoing channels whose data this barrier is waiting to have acknowledged."""
        return [*self._waiting, *self._ends]

    def passed(self) -> bool:
        """Return whether the wait is over for all data that was written before this barrier was created.

        It is over once every awaited receiver has acknowledged that data or left the channel.
        """
        self._locate()
        return not self._waiting and all(self._acknowledged(conduit, end) for conduit, end in self._ends.items())

    def awaits(self, peers: Collection[int], ignored: Container[TransmitConduit]) -> bool:
        """Return whether one of these peers has yet to acknowledge the data, on a channel that is not `ignored`."""
        self._locate()
        return any(
            conduit in self._waiting or conduit.members.acked(peer) < min(self._ends[conduit], conduit.end)
            for conduit in self.conduits
            if conduit not in ignored
            for peer in peers
            if peer in conduit.members
        )

    def obstacle(self) -> Obstacle | None:
        """Return an object to wait on until the data written before the barrier is acknowledged, or None if it is.

        The object stands for the next step only, so call this again after the wait. Do not call this on a barrier that
        was created with the `peer` argument.
        """
        self._locate()
        for writes in self._waiting.values():
            return writes[-1].obstacle()
        for conduit, end in self._ends.items():
            if not self._acknowledged(conduit, end):
                return Obstacle(conduit.waiters, min(end, conduit.end))
        return None

    def connected_obstacle(self) -> Obstacle | None:
        """Return an object to wait on until connected peers acknowledge all data written before the barrier.

        Return None if they already have. Peers that are temporarily unreachable (suspended) are ignored.
        """
        self._locate()
        for conduit, writes in self._waiting.items():
            if not conduit.suspended:
                return writes[-1].obstacle()
        return next(filter(None, (conduit.connected_obstacle(end) for conduit, end in self._ends.items())), None)

    def _locate(self) -> None:
        """Determine, for each channel, the sequence number up to which acknowledgements are awaited.

        A channel gets its number only when all the writes that were waiting for space have entered its transmit window.
        """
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
