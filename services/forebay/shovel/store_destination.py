"""A Store as a destination."""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import asynccontextmanager
from functools import lru_cache, partial
from math import ceil, inf

from forebay.api.v1alpha1.shovel import StoreDestination
from forebay.client import Store
from forebay.client.store.messages import TOPIC_EXCHANGE
from forebay.client.store.target import PublishTarget, Route
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime import Clock
from forebay.shovel.endpoints import BATCH_BYTES, Envelope, Location, Outcome
from forebay.util.qualified_names import describe, qualify, split

BLOCKED_SECONDS = 1.0
"""Time for which messages that can expire stay with a Store that blocks them, where their TTLs do not count down."""
MAX_TTL_MS = (1 << 64) - 1


class StoreWriter:
    """Publishes one request at a time, so that no message overtakes one that a full queue has refused."""

    def __init__(self, store: Store, route: Route, publisher: str, clock: Clock, *, dead_letters: bool) -> None:
        # A dead letter waits for a queue, whoever subscribes to its topic.
        self._publish_batch = partial(store.publish_batch, forwarding=not dead_letters)
        self._clock = clock
        self._exchange, self._address = route
        self._publisher = publisher
        # With several addresses, an unrouted message is retried after later ones have been stored.
        self._in_order = not dead_letters and route.address is not None

    async def send(self, batch: Sequence[Envelope], on_blocked: Callable[[str], None]) -> Outcome:
        """See `Destination`."""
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
        if returned := [each for each in run if each.publisher == publisher and address in (None, each.address)]:
            outcome.undeliverable += [(each, _returned(each.address)) for each in returned]
            numbers = {each.number for each in returned}
            if not (run := [each for each in run if each.number not in numbers]):
                return
        ordered = stream.ordered and self._in_order
        origin = pb.Origin(publisher=publisher, numbers=[each.number for each in run], ordered=ordered)
        if any(each.expiry for each in run):
            now = self._clock.monotonic()
            contents = [
                _route_fields(exchange, address or each.address) + _ttl_field(each, now) + each.content for each in run
            ]
            confirms = await self._publish_unless_blocked(contents, origin, on_blocked)
        else:
            contents = [_route_fields(exchange, address or each.address) + each.content for each in run]
            confirms = await self._publish_batch(contents, origin, on_blocked)
        for confirm in confirms:
            self._record(outcome, confirm, run[confirm.first : confirm.first + confirm.count])

    async def _publish_unless_blocked(
        self, contents: Sequence[bytes], origin: pb.Origin, on_blocked: Callable[[str], None]
    ) -> list[pb.Confirm]:
        """Publish, but withdraw the request and report it as refused if it stays blocked."""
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
            outcome.undeliverable += [(each, confirm.reason) for each in envelopes]
        elif confirm.outcome == pb.OUTCOME_CONFIRMED:
            return
        elif confirm.outcome != pb.OUTCOME_UNROUTED:
            outcome.retry += envelopes
            outcome.problem = confirm.reason
        elif self._address is None:
            outcome.undeliverable += [(each, _unrouted(self._exchange, each.address)) for each in envelopes]
        else:
            outcome.retry += envelopes
            outcome.problem = _unrouted(self._exchange, self._address)


@lru_cache(maxsize=1024)
def _route_fields(exchange: str, address: str) -> bytes:
    return Route(exchange, address).fields.SerializeToString()


def _ttl_field(envelope: Envelope, now: float) -> bytes:
    """Return what remains of a message's own TTL. Only a TTL of 0 stays 0, which has a meaning of its own."""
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
    """Split a batch where the stream changes or the numbers fall, and before a message that fills a request alone."""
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
    """Connect to a Store. `dead_letters` is whether it gets those, which are not in the order of their source."""
    async with Store.connect(*location) as store:
        yield StoreWriter(store, _route_of(spec), shovel, clock, dead_letters=dead_letters)
