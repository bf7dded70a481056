"""The callbacks through which a node reports events to the application that runs it."""

from collections.abc import Sequence

from forebay.protocols.conduit.declarations.events import DeclarationEvent
from forebay.protocols.conduit.reliability.discards import Discard
from forebay.protocols.conduit.reliability.reassembly import SampleLoss
from forebay.protocols.conduit.reliability.receipts import DeliveryLoss
from forebay.protocols.conduit.session.events import PeerEvent
from forebay.protocols.conduit.session.problems import PeerProblem


class Listener:
    """Base class for receiving a node's events, such as a peer connecting or samples being lost.

    The methods do nothing by default. They are all called on the thread that runs the node's timers (housekeeping).
    """

    def peer_changed(self, event: PeerEvent) -> None:
        """Handle a peer connecting, disconnecting or reconnecting."""

    def peer_problem(self, problem: PeerProblem, total: int) -> None:
        """Handle a problem with a peer. `total` counts the problems of this kind. Calls are rate-limited."""

    def declaration_changed(self, event: DeclarationEvent) -> None:
        """Handle a declaration being made, withdrawn, refused or found to conflict."""

    def sample_lost(self, loss: SampleLoss) -> None:
        """Handle a fragmented sample that could not be completed. No part of it was delivered."""

    def delivery_failed(self, loss: DeliveryLoss) -> None:
        """Handle reliable samples that a subscriber had not acknowledged when its session ended."""

    def samples_discarded(self, discard: Discard) -> None:
        """Handle reliable samples that a publisher wrote for a subscriber, but that no subscriber received."""

    def spill(self, publisher: int, samples: Sequence[bytes]) -> None:
        """Append samples to a publisher's spill queue."""

    def capacity_available(self, publisher: int) -> None:
        """Called when a publisher with samples in its overflow (spill) queue can send again.

        The listener should pass the queued samples to `Node.unspill`.
        """
