"""Consuming from a queue of a running store: each message is printed, then settled."""

import asyncio
import sys
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass, replace
from pathlib import Path

from forebay.cli.errors import UndoneError
from forebay.cli.options import Output
from forebay.cli.output import print_json_line
from forebay.cli.store.messages import plain_delivery
from forebay.cli.store.settle_action import SettleAction
from forebay.client import Delivery, Store
from forebay.client.store.consumer import Consumer

_SETTLE: dict[SettleAction, Callable[[Delivery], None]] = {
    SettleAction.ACK: Delivery.ack,
    SettleAction.REJECT: Delivery.reject,
    # What is held goes back at the end: given back at once, it would come again and again.
    SettleAction.REQUEUE: lambda _: None,
}


@dataclass(frozen=True)
class ConsumeLimits:
    """How much to consume."""

    count: int | None = None
    """Messages after which it ends; None: never."""
    idle: float | None = None
    """Seconds without a message after which it ends; None: never."""
    prefetch: int = 256

    def capped_at_prefetch(self) -> "ConsumeLimits":
        """The same where everything is held to the end, so that there cannot be more."""
        return replace(self, count=min(self.count or self.prefetch, self.prefetch))


async def consume_messages(
    queue: str,
    limits: ConsumeLimits,
    action: SettleAction,
    exclusive: bool,
    address: str,
    tls: Path | None,
    output: Output,
) -> None:
    """Print messages as they come. Raises `UndoneError` if some that were printed may come again."""
    if action is SettleAction.REQUEUE:
        limits = limits.capped_at_prefetch()
    prefetch = min(limits.prefetch, limits.count or limits.prefetch)
    async with (
        Store.connect(address, tls) as store,
        store.consume(queue, prefetch=prefetch, consumer="forebay store consume", exclusive=exclusive) as consumer,
    ):
        async for delivery in iter_deliveries(consumer, limits):
            print_delivery(delivery, output)
            _SETTLE[action](delivery)
        if not await consumer.flush():
            raise UndoneError("the connection was lost, or dead letters are blocked: messages may be delivered again")


async def iter_deliveries(consumer: Consumer, limits: ConsumeLimits) -> AsyncIterator[Delivery]:
    """Deliveries until there are enough, or none has come for long."""
    deliveries = aiter(consumer)
    taken = 0
    while taken != limits.count:
        try:
            async with asyncio.timeout(limits.idle):
                delivery = await anext(deliveries)
        except TimeoutError:
            return
        taken += 1
        yield delivery


def print_delivery(delivery: Delivery, output: Output) -> None:
    """Print a message: its body on a line, or all of it as JSON."""
    if output is Output.JSON:
        print_json_line(plain_delivery(delivery.raw))
    else:
        sys.stdout.buffer.write(delivery.body + b"\n")
        sys.stdout.buffer.flush()
