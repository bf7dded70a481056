"""Implements `forebay store consume` and `get`, which print each message before they settle it."""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from forebay.cli.errors import IncompleteError
from forebay.cli.options import Output
from forebay.cli.output import print_json, print_json_line
from forebay.cli.store.login import connect
from forebay.cli.store.messages import plain_delivery, unabridged_table
from forebay.cli.store.settle_action import SettleAction
from forebay.cli.terminal import echo, echo_body
from forebay.client import Delivery
from forebay.client.store.consumer import Consumer
from forebay.common.errors import UnavailableError
from forebay.pb.store.v1 import store_pb2 as pb

CONNECT_SECONDS = 30.0
"""Seconds that `forebay store consume --idle` waits at least for an unavailable Store before it fails."""

GET_IDLE_SECONDS = 1.0
"""Seconds that `forebay store get` waits for a ready message, which another consumer may have taken."""

_SETTLE: dict[SettleAction, Callable[[Delivery], None]] = {
    SettleAction.ACK: Delivery.ack,
    SettleAction.REJECT: Delivery.reject,
    # Held messages are requeued on exit. Requeuing them immediately would redeliver them in a loop.
    SettleAction.REQUEUE: lambda _: None,
}


@dataclass(frozen=True)
class ConsumeLimits:
    """The options of `forebay store consume` that say when to stop, and how many messages to prefetch."""

    count: int | None = None
    """Stop after this many messages; None for no limit."""
    idle: float | None = None
    """Stop after this many seconds without a message; None to wait indefinitely."""
    prefetch: int = 256

    def capped_at_prefetch(self) -> ConsumeLimits:
        """Return a copy whose message count is at most `prefetch`.

        A consumer that acknowledges nothing would never receive more messages than that.
        """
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
    """Print a queue's messages as they arrive, and acknowledge, reject or requeue each, as `action` says.

    Raises `IncompleteError` if some printed messages could not be settled, and so may be delivered again.
    """
    if action is SettleAction.REQUEUE:
        limits = limits.capped_at_prefetch()
    prefetch = min(limits.prefetch, limits.count or limits.prefetch)
    async with (
        connect(address, tls) as store,
        store.consume(queue, prefetch=prefetch, consumer="forebay store consume", exclusive=exclusive) as consumer,
    ):
        async for delivery in iter_deliveries(consumer, limits):
            print_delivery(delivery, output)
            _SETTLE[action](delivery)
        if not await consumer.flush():
            raise IncompleteError(
                "some messages were not settled and may be delivered again: the connection was lost, or a dead-letter "
                "queue did not accept them"
            )


async def get_messages(queue: str, limit: int, address: str, tls: Path | None, output: Output) -> None:
    """Print up to `limit` ready messages of a queue, and then acknowledge them. Raises `IncompleteError`."""
    async with connect(address, tls) as store:
        status = (await store.queue(queue)).status
        available = 0 if status.paused else status.ready
        if not (count := limit if status.claimed_by else min(limit, available)):  # A claim refuses with its remedy.
            _print_all([], output)
            return
        if status.declaration.auto_delete and not status.consumers:
            problem = f"{queue} is auto-delete, so it would be erased with its other messages after this command"
            raise IncompleteError(problem, "Use `forebay store browse` or `forebay store consume`.")
        async with store.consume(queue, prefetch=count, consumer="forebay store get", whole_prefetch=True) as consumer:
            deliveries = [each async for each in iter_deliveries(consumer, ConsumeLimits(count, GET_IDLE_SECONDS))]
            _print_all([delivery.raw for delivery in deliveries], output)
            for delivery in deliveries:
                delivery.ack()
            if not await consumer.flush():
                raise IncompleteError("the connection was lost, so the printed messages may still be in the queue")


def _print_all(deliveries: Sequence[pb.Delivery], output: Output) -> None:
    if output is Output.JSON:
        print_json([plain_delivery(delivery) for delivery in deliveries])
    else:
        echo("\n".join(unabridged_table(deliveries)))


async def iter_deliveries(consumer: Consumer, limits: ConsumeLimits) -> AsyncIterator[Delivery]:
    """Yield deliveries until the count or the idle timeout is reached. Raises `ServiceError`."""
    deliveries = aiter(consumer)
    idle = limits.idle
    taken, waited, timeout = 0, 0.0, idle
    while taken != limits.count:
        try:
            async with asyncio.timeout(timeout):
                delivery = await anext(deliveries)
        except TimeoutError:
            # Silence means that the queue is empty only if one connection has lasted for the whole period.
            connected = consumer.connected_seconds
            if connected is None:
                waited += timeout or 0.0
            if waited >= CONNECT_SECONDS:
                raise UnavailableError("the store is not responding, so the queue may still hold messages") from None
            timeout = (idle or 0.0) - (connected or 0.0)
            if timeout <= 0:
                return
            deliveries = aiter(consumer)
            continue
        taken, waited, timeout = taken + 1, 0.0, idle
        yield delivery


def print_delivery(delivery: Delivery, output: Output) -> None:
    """Print a message's body, or the whole delivery as JSON, on one line."""
    if output is Output.JSON:
        print_json_line(plain_delivery(delivery.raw))
    else:
        echo_body(delivery.body)
