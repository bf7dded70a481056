"""Retains the recent samples of local publishers and replays them to late subscribers that request history.

Matching publishers wait during a replay. First the peer acknowledges (and discards) the live samples already sent. Then
it is sent the retained samples and an end marker. Live samples resume once it has acknowledged those. This preserves
order and avoids duplicates.
"""

from __future__ import annotations

from collections import Counter, deque
from math import inf
from typing import TYPE_CHECKING

from forebay.conduit.core.wire.extras import Extra
from forebay.conduit.core.wire.messages import Data

if TYPE_CHECKING:
    from collections.abc import Sequence

    from forebay.conduit.core.conduits.publisher import PublisherSettings
    from forebay.conduit.core.declarations.deferred_actions import DeclarationHost, DeferredActions
    from forebay.conduit.core.declarations.peer_declarations import RemoteSubscription
    from forebay.conduit.core.declarations.routing_table import RoutingTable

POLL_INTERVAL = 0.002
"""Seconds between checks for a peer's acknowledgement."""


class SampleHistory:
    """The most recent samples of one resource, limited by count and total size."""

    def __init__(self, max_bytes: int) -> None:
        self.publishers: Counter[int] = Counter()
        """Number of publishers for each history depth."""
        self.samples: deque[bytes] = deque()
        self._max_bytes = max_bytes
        self._nbytes = 0

    def keep(self, samples: Sequence[bytes]) -> None:
        """Append samples and evict the oldest beyond the limits."""
        limit = max(self.publishers)
        latest = samples[-limit:]
        self.samples += latest
        self._nbytes += sum(map(len, latest))
        while len(self.samples) > limit or self._nbytes > self._max_bytes:
            self._nbytes -= len(self.samples.popleft())


class _ReplayState:
    """Progress of one subscription's replay."""

    __slots__ = ("marks", "sent")

    def __init__(self) -> None:
        self.marks: tuple[int, ...] | None = None
        """Send positions that the peer must acknowledge next."""
        self.sent = False
        """Whether the retained samples have been sent."""


class HistoryManager:
    """Sample histories by resource ID, and the replays in progress."""

    def __init__(self, max_bytes: int, routing: RoutingTable, actions: DeferredActions, host: DeclarationHost) -> None:
        self._max_bytes = max_bytes
        self._routing = routing
        self._actions = actions
        self._host = host
        self._histories: dict[int, SampleHistory] = {}
        self._catching_up: dict[RemoteSubscription, _ReplayState] = {}

    def publish(self, settings: PublisherSettings) -> None:
        """Register a publisher."""
        if settings.history:
            history = self._histories.setdefault(settings.rid, SampleHistory(self._max_bytes))
            history.publishers[settings.history] += 1

    def unpublish(self, settings: PublisherSettings) -> None:
        """Unregister a publisher. A resource's history is discarded with its last publisher."""
        if settings.history:
            publishers = self._histories[settings.rid].publishers
            publishers[settings.history] -= 1
            if not publishers[settings.history]:
                del publishers[settings.history]
            if not publishers:
                del self._histories[settings.rid]

    def keep(self, rid: int, samples: Sequence[bytes]) -> None:
        """Retain samples of a publisher that has history enabled."""
        self._histories[rid].keep(samples)

    def begin(self, subscription: RemoteSubscription, before: RemoteSubscription | None) -> None:
        """Start a replay for a new subscription, unless `before`, the one it replaces, already received history."""
        served = before is not None and before.history and not before.catching_up
        agreed = Extra.HISTORY in self._host.agreement(subscription.peer).offered
        if subscription.history and subscription.pushed and agreed and not served:
            subscription.catching_up = True
            self._catching_up[subscription] = _ReplayState()
            self._actions.wake()

    def forget(self, subscription: RemoteSubscription) -> None:
        """Cancel the replay of a removed subscription."""
        self._catching_up.pop(subscription, None)

    def housekeep(self, now: float) -> None:
        """Advance the replays in progress."""
        for subscription, catching in list(self._catching_up.items()):
            if catching.marks is None:
                catching.marks = self._mark(subscription, now)
            elif not self._host.passed(subscription.peer, catching.marks):
                continue
            elif catching.sent:
                del self._catching_up[subscription]
                subscription.catching_up = False
                self._routing.changed()
            else:
                self._send_history(subscription)
                catching.sent, catching.marks = True, None

    def due(self, now: float) -> float:
        """Return the time at which `housekeep` next has work."""
        return now + POLL_INTERVAL if self._catching_up else inf

    def _mark(self, subscription: RemoteSubscription, now: float) -> tuple[int, ...] | None:
        # The peer needs the resource definitions first.
        remote = self._routing.remotes[subscription.peer.index]
        return self._host.mark(subscription.peer, now) if remote.caught_up else None

    def _send_history(self, subscription: RemoteSubscription) -> None:
        remote, names = self._routing.remotes[subscription.peer.index], self._routing.names
        uri = names.uri(subscription.rid, remote.ids)
        matching = {subscription.rid, *(names.resources.matching(uri) if uri else ())}
        kept = ((rid, self._histories[rid]) for rid in sorted(matching) if rid in self._histories)
        for rid, history in kept:
            latest = list(history.samples)[-subscription.history :]
            self._actions.send(subscription.peer, *(_sample(subscription.rid, rid, each) for each in latest))
        self._actions.send(subscription.peer, _sample(subscription.rid, 0, b""))


def _sample(rid: int, prid: int, payload: bytes) -> Data:
    return Data(0, True, False, 0, rid, prid, payload)
