"""Forwards the core's callbacks to the publishers and event handlers of an embedded node."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from forebay.client.conduit.event_callbacks import EventCallbacks
from forebay.protocols.conduit.declarations.events import DeclarationChange, DeclarationKind
from forebay.protocols.conduit.listener import Listener
from forebay.protocols.conduit.transport.notifier import Notifier
from forebay.protocols.conduit.unmatched import DiscardWarning
from forebay.util.library_log import LibraryLogger

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from forebay.client.conduit.publisher import Publisher
    from forebay.protocols.conduit.conduits.discards import Discard
    from forebay.protocols.conduit.conduits.receipts import DeliveryLoss
    from forebay.protocols.conduit.declarations.events import DeclarationEvent
    from forebay.protocols.conduit.session.events import PeerEvent
    from forebay.protocols.conduit.session.problems import PeerProblem

log = LibraryLogger(__name__)


class Changes(Notifier):
    """Counts its wake-ups, for a task that was busy instead of waiting."""

    count = 0

    def wake(self) -> None:
        """See `Notifier`."""
        self.count += 1
        super().wake()


class NodeListener(Listener):
    """It also counts the node's lost samples."""

    def __init__(
        self,
        publishers: dict[int, Publisher],
        on_peer: Callable[[PeerEvent], object] | None,
        on_declaration: Callable[[DeclarationEvent], object] | None,
        on_loss: Callable[[DeliveryLoss], object] | None,
    ) -> None:
        self.changes = Changes()
        """Woken after each event, and when spilled samples were sent."""
        self.callbacks = EventCallbacks()
        self.lost = 0
        self.reason = ""
        """The cause of the latest loss."""
        self.on_subscriber: Callable[[], None] = lambda: None
        """Called, outside of the core, after a subscription changed while samples are spilled."""
        self._publishers = publishers
        self._on_peer = on_peer
        self._on_declaration = on_declaration
        self._on_loss = on_loss
        self._discard_warning = DiscardWarning()
        self._logged: set[tuple[bytes, str, str]] = set()
        """The losses logged since the last session event. During an outage, every write can repeat one."""

    def peer_changed(self, event: PeerEvent) -> None:
        """Report a session event."""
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
        """Report a declaration event, and log the refusal of one of this node's declarations."""
        if not event.peer_id and event.change in {DeclarationChange.REFUSED, DeclarationChange.CONFLICT}:
            log.warning("a declaration was refused", uri=event.uri or str(event.rid), reason=event.reason)
        if self._on_declaration:
            self.callbacks.follow(self._on_declaration(event))
        if event.kind is DeclarationKind.SUBSCRIBER and any(each.aside for each in self._publishers.values()):
            asyncio.get_running_loop().call_soon(self.on_subscriber)
        self.changes.wake()

    def delivery_failed(self, loss: DeliveryLoss) -> None:
        """Count, log and report samples that were not acknowledged."""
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
        """Count and log accepted samples that no subscriber took."""
        if discard.publisher in self._publishers:
            self._publishers[discard.publisher].unmatched += discard.samples
        self._discard_warning.record(discard.uri, discard.samples)

    def spill(self, publisher: int, samples: Sequence[bytes]) -> None:
        """Append samples to a publisher's spill buffer."""
        self._publishers[publisher].spill(samples)

    def capacity_available(self, publisher: int) -> None:
        """Move a publisher's spilled samples to the window."""
        self._publishers[publisher].capacity_available()
        self.changes.wake()
