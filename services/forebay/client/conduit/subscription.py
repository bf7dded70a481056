"""The subscription of an embedded node: a bounded queue of deliveries, read by iteration or by a callback."""

import asyncio
from collections import deque
from collections.abc import Callable
from math import inf
from typing import Self
from weakref import finalize

from forebay.common.library_log import LibraryLogger
from forebay.protocols.conduit.subscribers import Delivery
from forebay.protocols.conduit.transport.notifier import Notifier
from forebay.protocols.conduit.unmatched import UNREAD, UNREAD_REMEDY

Callback = Callable[["Delivery"], object]
"""An application's function that receives the deliveries of a subscription.

A coroutine function runs on the event loop. Any other callable runs on a thread.
"""

GUARD_POLL_INTERVAL = 0.002
"""Seconds between checks for send-window space, while a subscription with a `guard` holds back a sample.

The `guard` argument of `Node.subscribe` names the publishers that must have space before each delivery.
"""

log = LibraryLogger(__name__)


class Subscription:
    """An async iterator of `Delivery` objects. Create it with `Node.subscribe`.

    While its queue is full, further samples stay with their senders. The node keeps receiving on other conduits.
    """

    def __init__(
        self,
        limit: int,
        forget: Callable[[Subscription], None],
        admits: Callable[[], bool] | None = None,
        max_bytes: float = inf,
    ) -> None:
        """Create a subscription whose queue is full once it has reached `limit` samples or `max_bytes` bytes.

        `forget` is called when the subscription closes. `admits` is an optional function that returns whether the next
        delivery may be passed to the application now. It implements the `guard` argument of `Node.subscribe`.
        """
        self.number = 0
        """The subscriber's numeric ID within the node."""
        self._limit = limit
        self._forget = forget
        self._admits = admits
        self._waiting: deque[Delivery] = deque()
        self._samples = 0
        self._free_bytes = max_bytes
        self._notifier = Notifier()
        self._closed = False

    @property
    def unread(self) -> int:
        """Number of queued samples."""
        return self._samples

    def take(self, delivery: Delivery) -> int:
        """Queue as many of a delivery's samples as fit, and return their number. Internal: called by the node."""
        payloads = delivery.payloads
        space = self._limit - self._samples if self._free_bytes > 0 else 0
        if len(payloads) > space:
            payloads = payloads[:space]
            delivery = delivery._replace(payloads=payloads)
        if payloads:
            self._samples += len(payloads)
            self._free_bytes -= sum(map(len, payloads))
            self._waiting.append(delivery)
            self._notifier.wake()
        return len(payloads)

    def watch_unread(self, uri: str) -> Callable[[], object]:
        """Return a finalizer that logs a warning if the subscription has unread samples.

        The finalizer runs at most once: when it is called, or when the subscription is garbage-collected. Internal.
        """
        return finalize(self, _warn_of_unread, uri, self._waiting)

    def close(self) -> None:
        """Unsubscribe. Iteration ends after the deliveries that are already queued."""
        if not self._closed:
            self._closed = True
            self._forget(self)
            self._notifier.wake()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Delivery:
        """Wait for and return the next delivery."""
        while not self._waiting or not (self._admits is None or self._closed or self._admits()):
            if self._waiting:
                await asyncio.sleep(GUARD_POLL_INTERVAL)
            elif self._closed:
                raise StopAsyncIteration
            else:
                await self._notifier.wait()
        delivery = self._waiting.popleft()
        if self._admits and len(delivery.payloads) > 1:
            # A guard covers the response to one sample.
            self._waiting.appendleft(delivery._replace(payloads=delivery.payloads[1:]))
            delivery = delivery._replace(payloads=delivery.payloads[:1])
        self._samples -= len(delivery.payloads)
        self._free_bytes += sum(map(len, delivery.payloads))
        return delivery


def _warn_of_unread(uri: str, waiting: deque[Delivery]) -> None:
    if samples := sum(len(delivery.payloads) for delivery in waiting):
        log.warning(UNREAD, uri=uri, samples=samples, remedy=UNREAD_REMEDY)
