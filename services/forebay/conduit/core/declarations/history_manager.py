"""The last samples of the node's publishers, for peers that subscribe later and ask for them.

While a subscription catches up, publishers that it matches wait: what they had sent has to be at the peer (which passes
over it), then come the samples that were kept and a mark that these were all, and once the peer has acknowledged that,
what is fresh. So nothing comes twice, and the order is kept.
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
"""Seconds between two looks whether a peer has acknowledged what it has to."""


class SampleHistory:
    """The last samples of one resource, at most so many and of so many octets together."""

    def __init__(self, max_bytes: int) -> None:
        self.publishers: Counter[int] = Counter()
        """By how many samples they keep."""
        self.samples: deque[bytes] = deque()
        self._max_bytes = max_bytes
        self._nbytes = 0

    def keep(self, samples: Sequence[bytes]) -> None:
        """Samples were written."""
        limit = max(self.publishers)
        latest = samples[-limit:]
        self.samples += latest
        self._nbytes += sum(map(len, latest))
        while len(self.samples) > limit or self._nbytes > self._max_bytes:
            self._nbytes -= len(self.samples.popleft())


class _ReplayState:
    """How far a subscription is."""

    __slots__ = ("marks", "sent")

    def __init__(self) -> None:
        self.marks: tuple[int, ...] | None = None
        """What the peer has to acknowledge next."""
        self.sent = False
        """Whether the samples are on their way."""


class HistoryManager:
    """By the id of the resource."""

    def __init__(self, max_bytes: int, routing: RoutingTable, actions: DeferredActions, host: DeclarationHost) -> None:
        self._max_bytes = max_bytes
        self._routing = routing
        self._actions = actions
        self._host = host
        self._histories: dict[int, SampleHistory] = {}
        self._catching_up: dict[RemoteSubscription, _ReplayState] = {}

    def publish(self, settings: PublisherSettings) -> None:
        """There is a publisher."""
        if settings.history:
            history = self._histories.setdefault(settings.rid, SampleHistory(self._max_bytes))
            history.publishers[settings.history] += 1

    def unpublish(self, settings: PublisherSettings) -> None:
        """There is one less; with the last of a resource its samples go."""
        if settings.history:
            publishers = self._histories[settings.rid].publishers
            publishers[settings.history] -= 1
            if not publishers[settings.history]:
                del publishers[settings.history]
            if not publishers:
                del self._histories[settings.rid]

    def keep(self, rid: int, samples: Sequence[bytes]) -> None:
        """A publisher that keeps samples has written some."""
        self._histories[rid].keep(samples)

    def begin(self, subscription: RemoteSubscription, before: RemoteSubscription | None) -> None:
        """A peer subscribes, in place of another subscription if it had one, which may have had what it asked for."""
        served = before is not None and before.history and not before.catching_up
        agreed = Extra.HISTORY in self._host.agreement(subscription.peer).offered
        if subscription.history and subscription.pushed and agreed and not served:
            subscription.catching_up = True
            self._catching_up[subscription] = _ReplayState()
            self._actions.wake()

    def forget(self, subscription: RemoteSubscription) -> None:
        """There is no such subscription any more."""
        self._catching_up.pop(subscription, None)

    def housekeep(self, now: float) -> None:
        """Go on with those that catch up."""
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
        """When `housekeep` has something to do."""
        return now + POLL_INTERVAL if self._catching_up else inf

    def _mark(self, subscription: RemoteSubscription, now: float) -> tuple[int, ...] | None:
        # It has to know what the ids stand for.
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
