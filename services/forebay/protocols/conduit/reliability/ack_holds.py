"""Withholds a conduit's acknowledgements while a subscriber stores the samples that they cover."""

from dataclasses import dataclass

from forebay.protocols.conduit.session.peer import Peer
from forebay.protocols.conduit.wire.messages import Acknowledgement


@dataclass(eq=False)
class Hold:
    """A handle that delays the acknowledgement of received samples until a subscriber has stored them."""

    released: bool = False


class AckHolds:
    """Delays the acknowledgements of incoming channels until subscribers have stored the samples.

    The delay has no time limit, because it does not stop the other channels or the keepalives. This works only on a
    node that processes all incoming datagrams on one thread.
    """

    def __init__(self) -> None:
        self.delivering: tuple[bytes, int] | None = None
        """The peer ID and channel number of the reliable samples that are currently being passed to subscribers."""
        self._held: dict[tuple[bytes, int], dict[Hold, tuple[Peer, Acknowledgement] | None]] = {}
        """The holds that delay acknowledgements, in the order taken, keyed by peer ID and channel number.

        Each `Hold` stands for samples that a subscriber is storing. It maps to the acknowledgement to send once it is
        released, if there is one. Entries are kept even if the peer's session ends.
        """

    def take(self, hold: Hold) -> None:
        """Delay the acknowledgement of the samples that a subscriber's handler is receiving right now.

        The handler calls this if it must store the samples first. The acknowledgement is sent after `release` is called
        with the same `hold`.
        """
        if self.delivering:
            self._held.setdefault(self.delivering, {}).setdefault(hold)

    def withhold(self, peer: Peer, answer: Acknowledgement) -> bool:
        """Keep an outgoing acknowledgement back if a subscriber is still storing samples from its channel.

        Return True if it was kept back. The caller must then not send it.
        """
        holds = self._held.get((peer.peer_id, answer.conduit))
        if holds:
            holds[next(reversed(holds))] = peer, answer
        return bool(holds)

    def release(self, hold: Hold) -> list[tuple[Peer, Acknowledgement]]:
        """Record that a subscriber has stored the samples for which it took `hold`.

        Return the delayed acknowledgements that may now be sent, each with its peer.
        """
        hold.released = True
        due = []
        for conduit, holds in list(self._held.items()):
            while holds and (first := next(iter(holds))).released:
                if withheld := holds.pop(first):
                    due.append(withheld)
            if not holds:
                del self._held[conduit]
        return due
