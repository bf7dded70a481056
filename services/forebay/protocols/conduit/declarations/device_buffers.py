"""Buffers a device's samples on this node, so that they can be checked against its permissions first.

This applies when a local pull or periodic subscription covers more URIs than the device may publish. Normally the
publishing side buffers the samples of such a subscription, and counts them as delivered at that point. The device would
then count a forbidden sample as delivered before this node could refuse it.

So this node asks the device to push each sample immediately. Permitted samples wait here until the subscription pulls
them or its next period begins.
"""

from collections import deque
from dataclasses import dataclass, field
from functools import partial
from heapq import heappop, heappush
from itertools import count
from math import inf
from threading import RLock

from forebay.protocols.conduit.declarations.deferred_actions import DeclarationHost
from forebay.protocols.conduit.declarations.own_declarations import OwnDeclarations
from forebay.protocols.conduit.declarations.peer_declarations import PULLING, PUSHING
from forebay.protocols.conduit.declarations.sample_buffer import opens_at
from forebay.protocols.conduit.declarations.settings import DeclarationSettings
from forebay.protocols.conduit.device import Device
from forebay.protocols.conduit.reliability.item_encoder import Unnumbered
from forebay.protocols.conduit.session.peer import Peer
from forebay.protocols.conduit.subscribers import Delivery, Subscription, deliver
from forebay.protocols.conduit.uri.pattern import matches
from forebay.protocols.conduit.wire.messages import (
    PERIODIC,
    Declaration,
    Declare,
    ForgetSubscriber,
    Period,
    Pull,
    SubscriberDeclaration,
    SubscriptionMode,
)

RETRY_INTERVAL = 0.05
"""Seconds until samples are offered again to a subscriber that has refused them."""


@dataclass(slots=True, eq=False)
class _Buffer:
    """The samples from one device that are buffered for one local pull or periodic subscription.

    Each sample is stored as a separate `Delivery`.
    """

    number: int
    """The number that identifies this buffer when it acts as a local subscriber to the device's samples.

    It is negative, so that it cannot clash with the number of a real subscriber.
    """
    peer: Peer
    rid: int
    uri: str
    mode: int
    period: Period | None
    since: float
    kept: deque[Delivery] = field(default_factory=deque)
    nbytes: int = 0
    asked: int = 0
    """Total number of samples that have been requested from this buffer by pull requests not yet served."""
    released: deque[Delivery] = field(default_factory=deque)
    """The samples that have been pulled, or whose delivery period has begun.

    They stay here until the local subscribers accept them.
    """
    taken: set[int] = field(default_factory=set)
    """The numbers of the local subscriptions that have already accepted the first sample in `released`.

    If that sample is offered again, they are skipped.
    """
    is_scheduled: bool = False

    @property
    def wanted(self) -> int:
        """Number of buffered samples to deliver at the next opportunity.

        That is the number requested in a pull mode, and all buffered samples in any other mode.
        """
        return self.asked if self.mode in PULLING else len(self.kept)

    def pop(self) -> Delivery:
        """Remove and return the oldest buffered sample."""
        oldest = self.kept.popleft()
        self.nbytes -= len(oldest.payloads[0])
        return oldest

    def discard(self) -> None:
        """Drop the buffered samples, because the subscription has ended.

        This frees their memory at once, even if a pending timer still refers to this buffer.
        """
        self.kept.clear()
        self.nbytes = 0


class DeviceBuffers:
    """Buffers the samples that devices send for this node's pull and periodic subscriptions.

    A device's buffers are dropped when its session ends. Each is limited by this node's settings `kept_samples` and
    `kept_bytes`.
    """

    def __init__(self, settings: DeclarationSettings, own: OwnDeclarations, lock: RLock, host: DeclarationHost) -> None:
        self._settings = settings
        self._own = own
        self._lock = lock
        self._host = host
        self._buffers: dict[Peer, dict[int, _Buffer]] = {}
        self._numbers = count(-1, -1)
        self._schedule: list[tuple[float, int, _Buffer]] = []
        """A min-heap of the buffers with a delivery scheduled, as tuples of delivery time, number and buffer."""

    def translate(self, peer: Peer, device: Device, message: Unnumbered, now: float) -> Unnumbered | None:
        """Rewrite a message to a device whose samples this node buffers, and return the message to send.

        A pull or periodic subscription that needs a local buffer is declared as a push subscription. A pull request for
        such a subscription is served from that buffer, and None is returned.
        """
        with self._lock:
            if isinstance(message, Declare):
                declarations = tuple(
                    self._declared(peer, device, declaration, now) for declaration in message.declarations
                )
                return message._replace(declarations=declarations)
            if isinstance(message, Pull) and (buffer := self._find(peer, message.rid)):
                if buffer.mode in PULLING:
                    buffer.asked += self._settings.kept_samples if message.limit is None else message.limit
                    self._serve_at(buffer, now)
                return None
        return message

    def subscriptions(self, peer: Peer, device: Device, uri: str) -> list[Subscription]:
        """Return the internal subscriptions that put a device's samples of a URI into the matching buffers.

        The list is empty if the device may not publish that URI.
        """
        buffers = tuple(self._buffers.get(peer, {}).values())
        matching = (buffer for buffer in buffers if device.publish.covers(uri) and matches(buffer.uri, uri))
        return [Subscription(buffer.number, buffer.rid, partial(self._keep, buffer)) for buffer in matching]

    def remove_peer(self, peer: Peer) -> None:
        """Discard a peer's buffers."""
        for buffer in self._buffers.pop(peer, {}).values():
            buffer.discard()

    def due(self) -> float:
        """Return the time at which buffered samples of a device must next be offered to local subscribers."""
        return self._schedule[0][0] if self._schedule else inf

    def housekeep(self, now: float) -> None:
        """Deliver the buffered samples that are due to local subscribers.

        The caller must not hold the lock that guards the declarations.
        """
        if self.due() > now:
            return
        ready = []
        with self._lock:
            while self.due() <= now:
                ready.append(heappop(self._schedule)[-1])
        for buffer in ready:
            self._serve(buffer, now)

    def _find(self, peer: Peer, rid: int) -> _Buffer | None:
        return self._buffers.get(peer, {}).get(rid)

    def _declared(self, peer: Peer, device: Device, declaration: Declaration, now: float) -> Declaration:
        if isinstance(declaration, (SubscriberDeclaration, ForgetSubscriber)) and self._find(peer, declaration.rid):
            self._buffers[peer].pop(declaration.rid).discard()
        if not isinstance(declaration, SubscriberDeclaration) or declaration.mode == SubscriptionMode.PUSH:
            return declaration
        rid, mode, uri = declaration.rid, declaration.mode, self._own.uri(declaration.rid)
        if device.publish.covers(uri):
            return declaration
        period = declaration.period if mode in PERIODIC else None
        self._buffers.setdefault(peer, {})[rid] = _Buffer(next(self._numbers), peer, rid, uri, mode, period, now)
        # The other modes get no history.
        return SubscriberDeclaration(rid, properties=declaration.properties if mode in PUSHING else ())

    def _keep(self, buffer: _Buffer, delivery: Delivery) -> int:
        now = buffer.peer.heard
        is_pushed = buffer.mode == SubscriptionMode.PERIODIC_PUSH
        with self._lock:
            # While the window is open, the device waits for space, as it does for a push subscription.
            is_open = is_pushed and opens_at(buffer.period, buffer.since, now) <= now
            accepted = 0
            for payload in delivery.payloads:
                if is_open and buffer.kept and self._exceeds(len(buffer.kept) + 1, buffer.nbytes + len(payload)):
                    break
                buffer.kept.append(delivery._replace(payloads=[payload]))
                buffer.nbytes += len(payload)
                accepted += 1
            while self._exceeds(len(buffer.kept), buffer.nbytes):
                buffer.pop()
            if is_pushed:
                self._serve_at(buffer, now)
        return accepted

    def _exceeds(self, samples: int, nbytes: int) -> bool:
        return samples > self._settings.kept_samples or nbytes > self._settings.kept_bytes

    def _serve_at(self, buffer: _Buffer, earliest: float) -> None:
        if not buffer.is_scheduled:
            buffer.is_scheduled = True
            at = earliest if buffer.released else opens_at(buffer.period, buffer.since, earliest)
            heappush(self._schedule, (at, buffer.number, buffer))
            self._host.wake()

    def _serve(self, buffer: _Buffer, now: float) -> None:
        with self._lock:
            if not buffer.released:
                buffer.released.extend(buffer.pop() for _ in range(min(buffer.wanted, len(buffer.kept))))
                buffer.asked = 0
        while buffer.released and self._find(buffer.peer, buffer.rid) is buffer:
            subscriptions = tuple(self._own.subscribed.get(buffer.rid, ()))
            is_accepted = deliver(buffer.released[0], subscriptions, self._host.admits, buffer.taken)
            if not (is_accepted or all(subscription.has_ended for subscription in subscriptions)):
                break
            buffer.released.popleft()
        with self._lock:
            buffer.is_scheduled = False
            if self._find(buffer.peer, buffer.rid) is buffer and (buffer.released or buffer.wanted):
                self._serve_at(buffer, now + RETRY_INTERVAL if buffer.released else now)
