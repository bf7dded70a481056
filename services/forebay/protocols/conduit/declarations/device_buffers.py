"""Buffers a device's samples on this node, for pull and periodic subscriptions that are wider than its publish right.

A publisher counts a sample as taken once it is in its own pull buffer, before this node can refuse it. So the device is
told that such a subscription is a push subscription, and the samples that pass the check wait here instead.
"""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass, field
from functools import partial
from heapq import heappop, heappush
from itertools import count
from math import inf
from typing import TYPE_CHECKING

from forebay.protocols.conduit.declarations.peer_declarations import PULLING, PUSHING
from forebay.protocols.conduit.declarations.sample_buffer import opens_at
from forebay.protocols.conduit.subscribers import Subscription, deliver
from forebay.protocols.conduit.uri.pattern import matches
from forebay.protocols.conduit.wire.messages import (
    PERIODIC,
    Declare,
    ForgetSubscriber,
    Pull,
    SubscriberDeclaration,
    SubscriptionMode,
)

if TYPE_CHECKING:
    from threading import RLock

    from forebay.protocols.conduit.conduits.item_encoder import Unnumbered
    from forebay.protocols.conduit.declarations.deferred_actions import DeclarationHost
    from forebay.protocols.conduit.declarations.own_declarations import OwnDeclarations
    from forebay.protocols.conduit.declarations.settings import DeclarationSettings
    from forebay.protocols.conduit.device import Device
    from forebay.protocols.conduit.session.peer import Peer
    from forebay.protocols.conduit.subscribers import Delivery
    from forebay.protocols.conduit.wire.messages import Declaration, Period

RETRY_INTERVAL = 0.05
"""Seconds until samples are offered again to a subscriber that has refused them."""


@dataclass(slots=True, eq=False)
class _Buffer:
    """The samples of one device for one subscribed ID, each in a delivery of its own."""

    number: int
    """Negative, so that it differs from the numbers of the subscribers."""
    peer: Peer
    rid: int
    uri: str
    mode: int
    period: Period | None
    since: float
    kept: deque[Delivery] = field(default_factory=deque)
    nbytes: int = 0
    asked: int = 0
    """Number of samples that the pending pulls request."""
    released: deque[Delivery] = field(default_factory=deque)
    """The samples that are due, until the subscribers accept them."""
    taken: set[int] = field(default_factory=set)
    """The subscribers that already have the first of `released`."""
    is_scheduled: bool = False

    @property
    def wanted(self) -> int:
        """Number of kept samples to release when the window is open."""
        return self.asked if self.mode in PULLING else len(self.kept)

    def pop(self) -> Delivery:
        """Remove and return the oldest kept sample."""
        oldest = self.kept.popleft()
        self.nbytes -= len(oldest.payloads[0])
        return oldest

    def discard(self) -> None:
        """Free the kept samples. The schedule can refer to an ended buffer for a whole period."""
        self.kept.clear()
        self.nbytes = 0


class DeviceBuffers:
    """The buffers of all devices. Each has the limits that it would have on its device, and ends with the session."""

    def __init__(self, settings: DeclarationSettings, own: OwnDeclarations, lock: RLock, host: DeclarationHost) -> None:
        self._settings = settings
        self._own = own
        self._lock = lock
        self._host = host
        self._buffers: dict[Peer, dict[int, _Buffer]] = {}
        self._numbers = count(-1, -1)
        self._schedule: list[tuple[float, int, _Buffer]] = []
        """A heap of the buffers to serve, by time."""

    def translate(self, peer: Peer, device: Device, message: Unnumbered, now: float) -> Unnumbered | None:
        """Return a message as a device must get it, or None for a pull that is served here."""
        with self._lock:
            if isinstance(message, Declare):
                declarations = tuple(self._declared(peer, device, each, now) for each in message.declarations)
                return message._replace(declarations=declarations)
            if isinstance(message, Pull) and (buffer := self._find(peer, message.rid)):
                if buffer.mode in PULLING:
                    buffer.asked += self._settings.kept_samples if message.limit is None else message.limit
                    self._serve_at(buffer, now)
                return None
        return message

    def subscriptions(self, peer: Peer, device: Device, uri: str) -> list[Subscription]:
        """Return a subscription for each buffer that takes a device's live samples of a URI."""
        buffers = tuple(self._buffers.get(peer, {}).values())
        matching = (each for each in buffers if device.publish.covers(uri) and matches(each.uri, uri))
        return [Subscription(each.number, each.rid, partial(self._keep, each)) for each in matching]

    def remove_peer(self, peer: Peer) -> None:
        """Discard a peer's buffers."""
        for buffer in self._buffers.pop(peer, {}).values():
            buffer.discard()

    def due(self) -> float:
        """Return the time at which `housekeep` next has work."""
        return self._schedule[0][0] if self._schedule else inf

    def housekeep(self, now: float) -> None:
        """Deliver the samples that are due. Call it without the lock."""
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
            if not (is_accepted or all(each.has_ended for each in subscriptions)):
                break
            buffer.released.popleft()
        with self._lock:
            buffer.is_scheduled = False
            if self._find(buffer.peer, buffer.rid) is buffer and (buffer.released or buffer.wanted):
                self._serve_at(buffer, now + RETRY_INTERVAL if buffer.released else now)
