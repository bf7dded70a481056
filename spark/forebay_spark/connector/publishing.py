"""Publishes batches of serialized messages in order, optionally at a limited rate.

- A batch starts when the previous one is confirmed, which keeps the order.
- Each batch is published under a name that is derived from its identity and its content. A retry with the same rows
  is therefore deduplicated, and one with other rows is never mistaken for a duplicate.
- The retry of a task can get its rows in another order. `publish_spool` explains how it avoids duplicates then.
"""

import logging
from functools import partial
from hashlib import sha256
from typing import TYPE_CHECKING

import numpy as np

from forebay.client.settings import PublishSettings
from forebay.client.store.client import Store
from forebay.runtime import Clock, SystemClock
from forebay.runtime.errors import PermissionDeniedError, UnavailableError
from forebay_spark.connector.connection import StoreConnection
from forebay_spark.connector.spool import MessageSpool

if TYPE_CHECKING:
    from concurrent.futures import Future

log = logging.getLogger(__name__)

BATCH_MESSAGES = 1024
WINDOW_MESSAGES = 16_384
BURST_SECONDS = 0.1
"""At a limited rate, the messages of this much time are sent together."""


class RateLimit:
    """Spaces bursts of messages evenly. Time lost to an outage is not made up."""

    def __init__(self, per_second: float, clock: Clock | None = None) -> None:
        self.burst = max(int(per_second * BURST_SECONDS), 1)
        self._per_second = per_second
        self._clock = clock or SystemClock()
        self._due = self._clock.monotonic()

    async def wait(self) -> None:
        """Wait until the next burst is due."""
        now = self._clock.monotonic()
        self._due = max(self._due, now)
        if self._due > now:
            await self._clock.sleep(self._due - now)

    def count(self, messages: int) -> None:
        """Record the messages of a burst."""
        self._due += messages / self._per_second


class BatchPublisher:
    """Publishes one batch while the caller prepares the next. Its methods raise `ServiceError` and `ClientError`."""

    def __init__(
        self, connection: StoreConnection, limit: RateLimit | None = None, *, forwarding: bool = False
    ) -> None:
        """`forwarding` is as in `PublishSettings`."""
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
        """Start a batch as soon as the previous one is confirmed, which keeps the order."""
        self._start(_name(identity, b"".join(contents)), 1, contents)

    def publish_spool(self, identity: bytes, spool: MessageSpool, *, preserve_order: bool) -> None:
        """Publish all messages of a task, unless an earlier attempt has done so in any order, and wait for that.

        The canonical order gives every attempt the same batches. With `preserve_order` they can differ, so the last
        message is the proof. It follows the confirms of all others, under a name that does not depend on the order,
        and with a number by which a later attempt finds it: one of its queues may have refused it.
        """
        if not len(spool):
            return
        name, numbers = _name(identity, spool.digest()), spool.numbers()
        # The answer waits for every queue of the Store, so it is requested only if it is needed.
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
        """Wait until the Store has confirmed every batch."""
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
    """Return 0 also if the Store will not tell. That must not stop a write, and can only cause duplicates."""
    try:
        return await store.last_number(name)
    except (PermissionDeniedError, UnavailableError) as error:
        if isinstance(error, UnavailableError) and error.reason != "QUEUE_CRASHED":
            raise
        log.warning("a retry is deduplicated only if its rows have the same order: %s", error)
        return 0
