"""Samples on their way from the node to who has subscribed."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable
from inspect import isawaitable, iscoroutinefunction
from typing import TYPE_CHECKING, Self

import structlog

from forebay.conduit.transport.notifier import Notifier

if TYPE_CHECKING:
    from forebay.conduit.core.subscribers import Delivery


Callback = Callable[["Delivery"], object]
"""A coroutine function, which runs on the loop, or any other, which runs on a thread."""

log = structlog.stdlib.get_logger(__name__)


class Subscription:
    """An asynchronous iterator of deliveries, each with one or more samples of one resource from one peer, in order.

    When as much waits as may, more stays with its senders: the node goes on to receive everything else.
    """

    def __init__(self, limit: int, forget: Callable[[Subscription], None]) -> None:
        """`limit`: samples that wait; `forget` is called when it ends."""
        self.number = 0
        """The node's number of it."""
        self._limit = limit
        self._forget = forget
        self._waiting: deque[Delivery] = deque()
        self._samples = 0
        self._notifier = Notifier()
        self._closed = False

    def take(self, delivery: Delivery) -> int:
        """The node's handler: how many samples there is room for."""
        payloads = delivery.payloads
        room = self._limit - self._samples
        if len(payloads) > room:
            payloads = payloads[:room]
            delivery = delivery._replace(payloads=payloads)
        if payloads:
            self._samples += len(payloads)
            self._waiting.append(delivery)
            self._notifier.wake()
        return len(payloads)

    def close(self) -> None:
        """End it; what waits can still be taken."""
        if not self._closed:
            self._closed = True
            self._forget(self)
            self._notifier.wake()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Delivery:
        """The next delivery."""
        while not self._waiting:
            if self._closed:
                raise StopAsyncIteration
            await self._notifier.wait()
        delivery = self._waiting.popleft()
        self._samples -= len(delivery.payloads)
        return delivery


async def run_callback(callback: Callback, subscription: Subscription) -> None:
    """Call it for each delivery. Its errors are logged: the deliveries after it still come."""
    waits = iscoroutinefunction(callback)
    async for delivery in subscription:
        try:
            answer = callback(delivery) if waits else await asyncio.to_thread(callback, delivery)
            if isawaitable(answer):
                await answer
        except Exception:
            log.exception("subscriber failed", uri=delivery.uri, rid=delivery.rid, samples=len(delivery.payloads))
