"""Buffers samples for the pull and periodic subscriptions of peers."""

from collections.abc import Sequence
from math import inf

from forebay.protocols.conduit.declarations.deferred_actions import DeferredActions
from forebay.protocols.conduit.declarations.peer_declarations import PULLING, RemoteSubscription
from forebay.protocols.conduit.wire.messages import Data, Period, SubscriptionMode


class SampleBuffer:
    """Buffers samples for the pull and periodic subscriptions of peers, and sends them when they are due.

    In each sample message that it sends, `rid` is the ID that the peer subscribed to, and `prid` is the ID of the
    resource that was published. A message whose `prid` is 0 marks the end of the reply to a pull request.
    """

    def __init__(self, max_bytes: int, actions: DeferredActions) -> None:
        """Create the buffers. `max_bytes` limits the buffer of each subscription."""
        self._max_bytes = max_bytes
        self._actions = actions
        self._waiting: dict[RemoteSubscription, None] = {}
        """The peers' periodic subscriptions that will be sent their buffered samples in their next period."""

    def keep(self, subscriptions: Sequence[RemoteSubscription], rid: int, samples: Sequence[bytes], now: float) -> None:
        """Add newly written samples to the buffers of these pull or periodic subscriptions.

        A full buffer drops its oldest samples.
        """
        for subscription in subscriptions:
            subscription.kept.extend((rid, sample) for sample in samples)
            nbytes = sum(len(sample) for _, sample in subscription.kept)
            while nbytes > self._max_bytes:
                nbytes -= len(subscription.kept.popleft()[1])
            if subscription.mode == SubscriptionMode.PERIODIC_PUSH:
                self._serve(subscription, now)

    def pull(self, subscription: RemoteSubscription, limit: int | None, now: float) -> bool:
        """Serve a pull request, or return False if the subscription's mode does not allow pulls."""
        if subscription.mode not in PULLING:
            return False
        capacity = subscription.kept.maxlen or 0
        subscription.asked = min(capacity, capacity if limit is None else limit)
        self._serve(subscription, now)
        return True

    def forget(self, subscription: RemoteSubscription) -> None:
        """Cancel the scheduled sending of buffered samples to a peer's subscription that has been removed."""
        self._waiting.pop(subscription, None)

    def housekeep(self, now: float) -> None:
        """Send buffered samples to the periodic subscriptions whose delivery period has begun."""
        for subscription in list(self._waiting):
            self._serve(subscription, now)

    def due(self, now: float) -> float:
        """Return the time at which a periodic subscription may next be sent its buffered samples."""
        return min((opens_at(sub.period, sub.since, now) for sub in self._waiting), default=inf)

    def _serve(self, subscription: RemoteSubscription, now: float) -> None:
        if opens_at(subscription.period, subscription.since, now) > now:
            if subscription not in self._waiting:
                self._waiting[subscription] = None
                self._actions.wake()
            return
        self._waiting.pop(subscription, None)
        pushed = subscription.mode == SubscriptionMode.PERIODIC_PUSH
        count = len(subscription.kept) if pushed else min(subscription.asked or 0, len(subscription.kept))
        given = [subscription.kept.popleft() for _ in range(count)]
        if not pushed:
            given.append((0, b""))
        subscription.asked = None
        self._actions.send(subscription.peer, *(_sample(subscription.rid, *kept) for kept in given))


def _sample(rid: int, prid: int, payload: bytes) -> Data:
    return Data(0, True, False, 0, rid, prid, payload)


def opens_at(period: Period | None, since: float, now: float) -> float:
    """Return the earliest time, from `now` on, at which a periodic subscription may be sent samples.

    Without a `period`, that is `now`. The schedule counts from `since`, the time at which the subscription was
    declared, because nodes do not share a clock. The fields of `period` are in milliseconds, and all other times are in
    seconds.
    """
    if period is None:
        return now
    start = since + period.origin / 1000
    if now < start or not period.period:
        return max(now, start)
    into = (now - start) % (period.period / 1000)
    if not period.duration or into < period.duration / 1000:
        return now
    return now - into + period.period / 1000
