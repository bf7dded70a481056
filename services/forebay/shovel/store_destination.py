"""Publishes a shovel's messages to a Store, when the Store is the shovel's destination."""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import asynccontextmanager
from functools import lru_cache, partial
from math import ceil, inf

from forebay.api.v1alpha1.shovel import StoreDestination
from forebay.client import Store
from forebay.client.store.messages import TOPIC_EXCHANGE
from forebay.client.store.target import PublishTarget, Route
from forebay.common.clock import Clock
from forebay.common.qualified_names import describe, qualify, split
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.shovel.endpoints import BATCH_BYTES, Envelope, Location, Outcome

BLOCKED_SECONDS = 1.0
"""Seconds after which the shovel cancels a blocked publish request, if its messages have TTLs.

A Store can block publishing, for example when it is short of resources. The TTLs in a blocked request do not count
down, so a long wait would extend them.
"""
MAX_TTL_MS = (1 << 64) - 1


class StoreWriter:
    """A shovel destination that publishes messages to a Store.

    It sends one request at a time, so that later messages cannot overtake a message that a full queue has refused.
    """

    def __init__(self, store: Store, route: Route, publisher: str, clock: Clock, *, dead_letters: bool) -> None:
        # A dead letter waits for a queue, whoever subscribes to its topic.
        self._publish_batch = partial(store.publish_batch, forwarding=not dead_letters)
        self._clock = clock
        self._exchange, self._address = route
        self._publisher = publisher
        # With several addresses, an unrouted message is retried after later ones have been stored.
        self._in_order = not dead_letters and route.address is not None

    async def send(self, batch: Sequence[Envelope], on_blocked: Callable[[str], None]) -> Outcome:
        """Publish `batch` in order, and return what must be retried or is undeliverable."""
        outcome, sent = Outcome(), 0
        for run in ascending_runs(batch):
            await self._publish(run, outcome, on_blocked)
            sent += len(run)
            if outcome.retry:
                outcome.retry += batch[sent:]
                break
        return outcome

    async def _publish(self, run: Sequence[Envelope], outcome: Outcome, on_blocked: Callable[[str], None]) -> None:
        stream = run[0].stream
        exchange, address = self._exchange, self._address
        publisher = f"{self._publisher}/{stream.name}"
        # The name includes the source queue's UID, so these messages were taken from the queue that they are in again.
        if returned := [item for item in run if item.publisher == publisher and address in (None, item.address)]:
            outcome.undeliverable += [(item, _returned(item.address)) for item in returned]
            numbers = {item.number for item in returned}
            if not (run := [item for item in run if item.number not in numbers]):
                return
        ordered = stream.ordered and self._in_order
        origin = pb.Origin(publisher=publisher, numbers=[item.number for item in run], ordered=ordered)
        if any(item.expiry for item in run):
            now = self._clock.monotonic()
            contents = [
                _route_fields(exchange, address or item.address) + _ttl_field(item, now) + item.content for item in run
            ]
            confirms = await self._publish_unless_blocked(contents, origin, on_blocked)
        else:
            contents = [_route_fields(exchange, address or item.address) + item.content for item in run]
            confirms = await self._publish_batch(contents, origin, on_blocked)
        for confirm in confirms:
            self._record(outcome, confirm, run[confirm.first : confirm.first + confirm.count])

    async def _publish_unless_blocked(
        self, contents: Sequence[bytes], origin: pb.Origin, on_blocked: Callable[[str], None]
    ) -> list[pb.Confirm]:
        """Publish messages to the Store, and return their confirms.

        If the Store blocks the request for `BLOCKED_SECONDS`, cancel it and report the messages as refused.
        """
        blocked = ""

        def limit_wait(reason: str) -> None:
            nonlocal blocked
            if bool(reason) != bool(blocked) and not timeout.expired():
                timeout.reschedule(asyncio.get_running_loop().time() + BLOCKED_SECONDS if reason else None)
            blocked = reason
            on_blocked(reason)

        try:
            async with asyncio.timeout(None) as timeout:
                return await self._publish_batch(contents, origin, limit_wait)
        except TimeoutError:
            return [pb.Confirm(count=len(contents), outcome=pb.OUTCOME_REFUSED, reason=blocked)]

    def _record(self, outcome: Outcome, confirm: pb.Confirm, envelopes: Sequence[Envelope]) -> None:
        if confirm.outcome == pb.OUTCOME_DUPLICATE:
            outcome.duplicates += len(envelopes)
        elif confirm.too_large:
            outcome.undeliverable += [(item, confirm.reason) for item in envelopes]
        elif confirm.outcome == pb.OUTCOME_CONFIRMED:
            return
        elif confirm.outcome != pb.OUTCOME_UNROUTED:
            outcome.retry += envelopes
            outcome.problem = confirm.reason
        elif self._address is None:
            outcome.undeliverable += [(item, _unrouted(self._exchange, item.address)) for item in envelopes]
        else:
            outcome.retry += envelopes
            outcome.problem = _unrouted(self._exchange, self._address)


@lru_cache(maxsize=1024)
def _route_fields(exchange: str, address: str) -> bytes:
    return Route(exchange, address).fields.SerializeToString()


def _ttl_field(envelope: Envelope, now: float) -> bytes:
    """Encode the remainder of a message's own TTL, rounded up to at least 1 ms.

    A TTL of 0 stays 0, because it has a special meaning.
    """
    deadline = envelope.expiry.deadline if envelope.expiry else None
    if deadline is None:
        return b""
    remaining = 0 if deadline == -inf else min(max(ceil((deadline - now) * 1000), 1), MAX_TTL_MS)
    return pb.Message(ttl_ms=remaining).SerializeToString()


def _returned(address: str) -> str:
    problem = f"the message came back, because the source queue is bound to the routing key {address!r:.300}"
    return f"{problem}: publish with another one, or change the binding and remove the message from the queue"


def _unrouted(exchange: str, address: str) -> str:
    host, name = split(exchange)
    if not name:
        return f"{describe('queue', qualify(host, address))} does not exist: create it"
    problem = f"no queue is bound to the routing key {address!r:.300} on {describe('exchange', exchange)}"
    observers = ", or give MQTT subscribers with wildcards persistent sessions" if name == TOPIC_EXCHANGE else ""
    return f"{problem}: create or bind one{observers}"


def _route_of(spec: StoreDestination) -> Route:
    target = PublishTarget(spec.address or "", spec.exchange or "", spec.queue or "")
    return target.route() or Route(TOPIC_EXCHANGE, None)


def ascending_runs(batch: Sequence[Envelope]) -> Iterator[Sequence[Envelope]]:
    """Split a message batch into parts that can each be sent in one publish request.

    The Store deduplicates messages by a sequence name and number. Within a part, all messages therefore have the same
    sequence name and ascending numbers. A message larger than `BATCH_BYTES` also starts a new part.
    """
    start = 0
    for at in range(1, len(batch)):
        before, envelope = batch[at - 1], batch[at]
        if envelope.number <= before.number or envelope.stream != before.stream or len(envelope.content) > BATCH_BYTES:
            yield batch[start:at]
            start = at
    yield batch[start:]


@asynccontextmanager
async def open_address(
    spec: StoreDestination, location: Location, shovel: str, *, clock: Clock, dead_letters: bool = False
) -> AsyncIterator[StoreWriter]:
    """Connect to a Store, and yield a shovel destination that publishes messages to it.

    Set `dead_letters` if this is the shovel's dead-letter destination. Such a destination receives messages out of
    order.
    """
    async with Store.connect(*location) as store:
        yield StoreWriter(store, _route_of(spec), shovel, clock, dead_letters=dead_letters)
