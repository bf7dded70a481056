"""Forwards the protocol engine's callbacks to the publishers and event handlers of an embedded node."""

import asyncio
from collections.abc import Callable, Sequence

from forebay.client.conduit.event_callbacks import EventCallbacks
from forebay.client.conduit.publisher import Publisher
from forebay.common.library_log import LibraryLogger
from forebay.protocols.conduit.declarations.events import DeclarationChange, DeclarationEvent, DeclarationKind
from forebay.protocols.conduit.listener import Listener
from forebay.protocols.conduit.reliability.discards import Discard
from forebay.protocols.conduit.reliability.receipts import DeliveryLoss
from forebay.protocols.conduit.session.events import PeerEvent
from forebay.protocols.conduit.session.problems import PeerProblem
from forebay.protocols.conduit.transport.notifier import Notifier
from forebay.protocols.conduit.unmatched import DISCARD_REMEDY, DISCARDED, ThrottledWarning

log = LibraryLogger(__name__)


class Changes(Notifier):
    """Wakes the tasks that wait for a change in the node's state, and counts the wake-ups.

    A task that was busy can compare the count to see whether it has missed a change.
    """

    count = 0

    def wake(self) -> None:
        """Wake all waiting tasks."""
        self.count += 1
        super().wake()


class NodeListener(Listener):
    """Receives the protocol core's events for an embedded node, and counts the node's lost samples."""

    def __init__(
        self,
        publishers: dict[int, Publisher],
        on_peer: Callable[[PeerEvent], object] | None,
        on_declaration: Callable[[DeclarationEvent], object] | None,
        on_loss: Callable[[DeliveryLoss], object] | None,
    ) -> None:
        self.changes = Changes()
        """Wakes the tasks that wait for the node's state to change.

        The listener triggers it after each peer or declaration event. It also triggers it after sending samples from a
        publisher's overflow buffer.
        """
        self.callbacks = EventCallbacks()
        self.lost = 0
        self.reason = ""
        """The reason why samples were most recently lost, or an empty string if none were."""
        self.on_subscriber: Callable[[], None] = lambda: None
        """Called when subscriptions change while a publisher has samples in its in-memory overflow buffer.

        The call is scheduled on the event loop, so it never runs inside the protocol engine.
        """
        self._publishers = publishers
        self._on_peer = on_peer
        self._on_declaration = on_declaration
        self._on_loss = on_loss
        self._discard_warning = ThrottledWarning(DISCARDED)
        self._logged: set[tuple[bytes, str, str]] = set()
        """The sample losses that were already logged, as (peer ID, URI, reason).

        During an outage every write can report the same loss, and this set suppresses the repeats. It is cleared when a
        peer's session changes.
        """

    def peer_changed(self, event: PeerEvent) -> None:
        """Pass a change in a peer's session, such as its start or end, to the application's `on_peer` callback."""
        self._logged.clear()
        if self._on_peer:
            self.callbacks.follow(self._on_peer(event))
        self.changes.wake()

    def peer_problem(self, problem: PeerProblem, total: int) -> None:
        """Log a problem with a peer."""
        kind, address, peer_id, cause = problem
        log.warning(
            "problem with a peer", reason=kind.value, cause=cause, address=str(address), peer=peer_id.hex(), total=total
        )

    def declaration_changed(self, event: DeclarationEvent) -> None:
        """Pass a declaration event, such as a peer's new subscriber, to the application's `on_declaration` callback.

        A warning is logged if one of this node's own declarations was refused.
        """
        if not event.peer_id and event.change in {DeclarationChange.REFUSED, DeclarationChange.CONFLICT}:
            log.warning("a declaration was refused", uri=event.uri or str(event.rid), reason=event.reason)
        if self._on_declaration:
            self.callbacks.follow(self._on_declaration(event))
        if event.kind is DeclarationKind.SUBSCRIBER and any(publisher.aside for publisher in self._publishers.values()):
            asyncio.get_running_loop().call_soon(self.on_subscriber)
        self.changes.wake()

    def delivery_failed(self, loss: DeliveryLoss) -> None:
        """Count and log reliable samples that were lost, and pass the loss to the `on_loss` callback."""
        self.lost += loss.count
        self.reason = loss.reason
        if loss.publisher in self._publishers:
            self._publishers[loss.publisher].lost_samples += loss.count
        if (key := (loss.peer_id, loss.uri, loss.reason)) not in self._logged:
            self._logged.add(key)
            peer = loss.peer_id.hex()
            log.warning("samples were lost", samples=loss.count, uri=loss.uri, peer=peer, reason=loss.reason)
        if self._on_loss:
            self.callbacks.follow(self._on_loss(loss))

    def samples_discarded(self, discard: Discard) -> None:
        """Add samples that reached no subscriber to their publisher's `unmatched` count, and log a warning."""
        if discard.publisher in self._publishers:
            self._publishers[discard.publisher].unmatched += discard.samples
        self._discard_warning.record(discard.samples, uri=discard.uri, remedy=DISCARD_REMEDY)

    def spill(self, publisher: int, samples: Sequence[bytes]) -> None:
        """Keep samples that do not fit into a publisher's send window in its in-memory overflow buffer."""
        self._publishers[publisher].spill(samples)

    def capacity_available(self, publisher: int) -> None:
        """Move samples from a publisher's in-memory spill buffer to its send window, which has space again."""
        self._publishers[publisher].capacity_available()
        self.changes.wake()
