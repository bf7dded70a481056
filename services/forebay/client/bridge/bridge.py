"""Forwards samples between a conduit node and a zenoh session."""

import asyncio
import os
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache, partial
from hashlib import blake2b
from itertools import groupby

import zenoh

from forebay.client.bridge.key_mapper import KeyMapper
from forebay.client.bridge.settings import BridgeSettings, ZenohSettings
from forebay.client.bridge.zenoh_session import ZenohSession
from forebay.client.conduit import ConduitNodeSettings, Delivery, DeliveryLoss, Node, Subscription
from forebay.common.cancellation import clean_up
from forebay.common.ending import hand_over
from forebay.common.library_log import LibraryLogger
from forebay.protocols.conduit.errors import SampleTooLargeError, WindowFullError
from forebay.protocols.conduit.uri.pattern import Pattern

type KeyConverter = Callable[[str], str | None]

NETWORK_TAG_BYTES = 8
RANDOM_ID_BYTES = 8
KEY_CACHE_SIZE = 4096
"""Number of key-to-URI conversions cached per pattern."""
RETRY_DELAY = 0.01
"""Seconds before retrying a write that raised `WindowFullError`."""
LOG_INTERVAL = 60.0
"""Minimum seconds between two warnings about dropped samples."""
CHECK_INTERVAL = 1.0

log = LibraryLogger(__name__)


@dataclass
class BridgeCounters:
    """Counts of forwarded and dropped samples."""

    outward: int = 0
    """Number of samples forwarded from the conduit network to zenoh."""
    inward: int = 0
    """Number of samples forwarded from zenoh to the conduit network."""
    unnamed: int = 0
    """Number of samples dropped because their conduit URI has no zenoh key, or their zenoh key has no URI."""
    away: int = 0
    """Number of conduit samples dropped because zenoh was disconnected, or because the bridge was stopping."""
    refused: int = 0
    """Number of samples from zenoh that could not be written to the conduit peers, usually for being too large."""
    deleted: int = 0
    """Number of zenoh delete messages that were dropped, because the conduit protocol has no deletions."""
    unmatched: int = 0
    """Number of samples from zenoh that had no subscriber among the conduit peers. They are included in `inward`."""
    lost: int = 0
    """Number of samples from zenoh that were lost on the way to a conduit peer.

    For example, the peer had not acknowledged them when it closed or its session ended.
    """

    @property
    def dropped(self) -> int:
        """Total number of samples that the bridge has dropped or lost, in both directions."""
        return self.unnamed + self.away + self.refused + self.deleted + self.lost


class Bridge:
    """A conduit node and a zenoh session that forward samples to each other while `run` is running.

    The first half of the bridge's peer ID is a hash of the network name. To prevent loops, a bridge ignores samples
    from other bridges of the same network.

    Args:
        settings: The patterns to forward and the key mapping.
        node: Settings of the conduit node. Its `peer_id` is replaced.
        session: Settings of the zenoh session.

    Raises:
        BridgeSettingError: The zenoh settings are invalid.
        SettingError: The node settings are invalid.
    """

    def __init__(self, settings: BridgeSettings, node: ConduitNodeSettings, session: ZenohSettings) -> None:
        self.counters = BridgeCounters()
        self._stranded = 0
        """Number of samples from zenoh that were not delivered because the bridge had no connected conduit peer."""
        self._settings = settings
        self._mapper = KeyMapper(settings.prefix)
        self._tag = blake2b(f"forebay bridge {settings.network}".encode(), digest_size=NETWORK_TAG_BYTES).digest()
        self.node = Node(replace(node, peer_id=self._tag + os.urandom(RANDOM_ID_BYTES)), on_loss=self._count_loss)
        handlers = [
            (self._mapper.to_key_expression(pattern), partial(self._forward_to_conduit, self._key_converter(pattern)))
            for pattern in settings.inward
        ]
        self.zenoh = ZenohSession(session, self._tag, handlers, settings.waiting_samples)
        self._stopping = asyncio.Event()

    async def run(self) -> None:
        """Forward samples until `stop` is called, or the task is cancelled.

        Raises:
            OSError: The node cannot open its sockets.
        """
        async with self.node:
            subscriptions = [self.node.subscribe(pattern, self._forward_to_zenoh) for pattern in self._settings.outward]
            work = (self.zenoh.run(), self._log_drops(), self._until_stopped())
            tasks = [asyncio.create_task(job) for job in work]
            try:
                ended, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
                for task in ended:
                    task.result()
            finally:
                self.node.stop_intake()
                for task in tasks:
                    task.cancel()
                try:
                    await clean_up(asyncio.gather(*tasks, return_exceptions=True))
                finally:
                    for subscription in subscriptions:
                        await self._drop_rest(subscription)

    def stop(self) -> None:
        """Make `run` forward the conduit samples that the bridge has already received, and then return.

        `run` waits for that for at most the node's `close_timeout`.
        """
        self._stopping.set()

    async def _until_stopped(self) -> None:
        await self._stopping.wait()
        await hand_over(self.node.finish_callbacks(), self.node.settings.close_timeout)

    async def _drop_rest(self, subscription: Subscription) -> None:
        """Discard a conduit subscription's unread samples, and count them as dropped.

        The subscription is left open on purpose. While it is full, the node leaves new samples unacknowledged. Closing
        it would make the node acknowledge those samples, although they were never forwarded.
        """
        while subscription.unread:
            delivery = await anext(subscription)
            self.counters.away += len(delivery.payloads)

    def _count_loss(self, loss: DeliveryLoss) -> None:
        self.counters.lost += loss.count

    async def _forward_to_zenoh(self, delivery: Delivery) -> None:
        """Publish a batch of conduit samples to zenoh, unless it came from a bridge of the same conduit network.

        If zenoh is not connected, the samples are dropped, so that conduit publishers are not blocked.
        """
        if delivery.peer_id.startswith(self._tag):
            return
        key, count = self._mapper.to_key(delivery.uri) if delivery.uri else None, len(delivery.payloads)
        if key is None:
            self.counters.unnamed += count
            return
        sent = 0
        try:
            sent = await asyncio.to_thread(self.zenoh.put, key, delivery.payloads) if self.zenoh.is_open else 0
        finally:
            self.counters.outward += sent
            self.counters.away += count - sent

    async def _forward_to_conduit(self, to_uri: KeyConverter, samples: Sequence[zenoh.Sample]) -> None:
        """Publish samples from zenoh to conduit. While conduit's send window is full, this blocks zenoh."""
        for key, run in groupby(samples, lambda sample: str(sample.key_expr)):
            uri, found = to_uri(key), list(run)
            payloads = [item.payload.to_bytes() for item in found if item.kind == zenoh.SampleKind.PUT]
            self.counters.deleted += len(found) - len(payloads)
            if uri is None:
                self.counters.unnamed += len(payloads)
            elif uri and payloads:
                await self._write(uri, payloads)

    async def _write(self, uri: str, payloads: Sequence[bytes]) -> None:
        node = self.node
        await node.discovered()
        while True:
            try:
                write = node.participant.write_uri(uri, payloads, time.monotonic(), conduit=self._settings.conduit)
                break
            except WindowFullError:
                await asyncio.sleep(RETRY_DELAY)
            except SampleTooLargeError:
                await self._write_individually(uri, payloads)
                return
        # `write.unmatched` does not apply: the bridge's own subscriptions match the samples, but ignore them.
        is_wanted = node.participant.is_wanted_by_peers(uri)
        node.advance()
        if write.pending:
            await node.written(write)
        self.counters.refused += write.failed
        self.counters.lost += write.expired + write.dropped
        if not is_wanted:
            self.counters.unmatched += write.written
            if not node.peers:
                self._stranded += write.written
        self.counters.inward += write.written

    async def _write_individually(self, uri: str, payloads: Sequence[bytes]) -> None:
        """Write the samples one by one, so that only the oversized ones are dropped."""
        if len(payloads) == 1:
            self.counters.refused += 1
            return
        for payload in payloads:
            await self._write(uri, [payload])

    def _key_converter(self, pattern: str) -> KeyConverter:
        """Return a caching function that converts a zenoh key to a conduit URI.

        The function returns None if the key has no URI, and "" if the URI does not match `pattern`. A mismatch can
        occur because the subscribed zenoh key expression may match more than the pattern does.
        """
        matcher, mapper = Pattern(pattern), self._mapper

        @lru_cache(KEY_CACHE_SIZE)
        def to_uri(key: str) -> str | None:
            uri = mapper.to_uri(key)
            return uri if uri is None or matcher.matches(uri) else ""

        return to_uri

    async def _log_drops(self) -> None:
        """Periodically check whether the bridge has dropped more samples, and log its counters if it has."""
        reported = 0
        while True:
            await asyncio.sleep(CHECK_INTERVAL)
            if (dropped := self.counters.dropped + self._stranded) > reported:
                reported = dropped
                log.warning("samples were dropped", **vars(self.counters))
                await asyncio.sleep(LOG_INTERVAL)
