"""Publishes batches of serialized messages to a Store in order, optionally at a limited rate.

- To keep the order, each batch is sent only after the Store has confirmed the previous one.
- The Store deduplicates by publisher name. Each batch gets its own name, derived from the caller's ID for the batch and
  from its content. A retry with the same rows is therefore deduplicated, but a batch with different rows never is.
- A retried Spark task may get its rows in a different order. See `publish_spool` for how duplicates are avoided then.
"""

import logging
from concurrent.futures import Future
from functools import partial
from hashlib import sha256

import numpy as np

from forebay.client.settings import PublishSettings
from forebay.client.store.client import Store
from forebay.common.clock import Clock, SystemClock
from forebay.common.errors import PermissionDeniedError, UnavailableError
from forebay_spark.connector.connection import StoreConnection
from forebay_spark.connector.spool import MessageSpool

log = logging.getLogger(__name__)

BATCH_MESSAGES = 1024
WINDOW_MESSAGES = 16_384
BURST_SECONDS = 0.1
"""Sets the burst size of rate-limited publishing: each burst has this many seconds' worth of messages."""


class RateLimit:
    """Limits the publishing rate by sending small bursts of messages at even intervals.

    After an outage, it does not send faster to catch up.
    """

    def __init__(self, per_second: float, clock: Clock | None = None) -> None:
        self.burst = max(int(per_second * BURST_SECONDS), 1)
        self._per_second = per_second
        self._clock = clock or SystemClock()
        self._due = self._clock.monotonic()

    async def wait(self) -> None:
        """Wait until the rate limit allows the next burst of messages."""
        now = self._clock.monotonic()
        self._due = max(self._due, now)
        if self._due > now:
            await self._clock.sleep(self._due - now)

    def count(self, messages: int) -> None:
        """Record that this many messages were sent, which delays the next burst accordingly."""
        self._due += messages / self._per_second


class BatchPublisher:
    """Publishes batches of messages to a Store in the background, one batch at a time.

    The caller can prepare the next batch meanwhile. Its methods raise `ServiceError` and `ClientError`.
    """

    def __init__(
        self, connection: StoreConnection, limit: RateLimit | None = None, *, forwarding: bool = False
    ) -> None:
        """Create the publisher. `limit` caps its rate.

        Set `forwarding` if the messages come from a source that keeps them until they are confirmed. See
        `PublishSettings.forwarding`.
        """
        self._connection = connection
        self._limit = limit
        self._settings = PublishSettings(
            batch_messages=BATCH_MESSAGES,
            window_messages=WINDOW_MESSAGES,
            retry_timeout=connection.endpoint.retry_seconds,
            forwarding=forwarding,
        )
        self._pending: Future[None] | None = None

    def publish(self, identity: bytes, contents: list[bytes]) -> None:
        """Start publishing a batch of messages once the Store has confirmed the previous batch.

        Waiting for that keeps the messages in order.
        """
        self._start(_name(identity, b"".join(contents)), 1, contents)

    def publish_spool(self, identity: bytes, spool: MessageSpool, *, preserve_order: bool) -> None:
        """Publish all messages of a Spark task, and wait until the Store has confirmed them.

        A retry of the task may get its rows in a different order. Without `preserve_order`, the messages are sorted
        first. Every attempt then sends the same batches, and the Store deduplicates them.

        With `preserve_order`, the batches can differ between attempts, so the last message serves as a marker of
        completion. It is sent after all others are confirmed, under a publisher name that does not depend on the order.
        A retry asks the Store for that publisher's last sequence number, which identifies the marker message. If the
        Store has such a number, the retry sends only the marker message again, because one of its queues may have
        refused it. If the earlier attempt stopped before its last message, a retry with a different order can publish
        duplicates.
        """
        if not len(spool):
            return
        name, numbers = _name(identity, spool.digest()), spool.numbers()
        # The response waits for every queue of the Store, so it is requested only if it is needed.
        proof = self._connection.call(partial(_last_number, name)) if preserve_order else 0
        last = np.flatnonzero(numbers == proof)[:1]
        if not len(last):
            order = np.arange(len(spool)) if preserve_order else spool.canonical_order()
            last = order[-1:]
            for index, contents in enumerate(spool.batches(order[:-1])):
                self.publish(b"%b%d/" % (identity, index), contents)
        (contents,) = spool.batches(last)
        self._start(name, int(numbers[last[0]]), contents)
        self.flush()

    def _start(self, name: str, first: int, contents: list[bytes]) -> None:
        self.flush()
        send = partial(self._send, name, first, contents)
        self._pending = self._connection.start(send, retry_seconds=0)  # the publisher retries by itself

    def flush(self) -> None:
        """Wait until the Store has confirmed all messages published so far."""
        if pending := self._pending:
            self._pending = None
            pending.result()

    async def _send(self, name: str, first: int, contents: list[bytes], store: Store) -> None:
        async with store.publisher(name, first, self._settings, exclusive=False, keep_key_order=True) as publisher:
            if (limit := self._limit) is None:
                await publisher.send_serialized(contents)
                return
            for start in range(0, len(contents), limit.burst):
                await limit.wait()
                confirmed = publisher.counts.confirmed
                await publisher.send_serialized(contents[start : start + limit.burst])
                await publisher.flush()
                # Duplicates reach no consumer, so a resumed run passes over them at once.
                limit.count(publisher.counts.confirmed - confirmed)


def _name(identity: bytes, content: bytes) -> str:
    digest = sha256(identity)
    digest.update(content)
    return f"spark-{digest.hexdigest()[:32]}"


async def _last_number(name: str, store: Store) -> int:
    """Return the last sequence number that the Store has received from a publisher.

    Return 0 if the Store denies the request or a queue has crashed. The write should not fail for that, since the only
    consequence is that a retry may publish duplicates.
    """
    try:
        return await store.last_number(name)
    except (PermissionDeniedError, UnavailableError) as error:
        if isinstance(error, UnavailableError) and error.reason != "QUEUE_CRASHED":
            raise
        log.warning("a retry is deduplicated only if its rows have the same order: %s", error)
        return 0
