"""Samples on their way over, in both directions."""

from __future__ import annotations

import asyncio
import os
import time
from dataclasses import dataclass, replace
from functools import lru_cache, partial
from hashlib import blake2b
from itertools import groupby
from typing import TYPE_CHECKING

import structlog
import zenoh

from forebay.client.bridge.key_mapper import KeyMapper
from forebay.client.bridge.zenoh_session import ZenohSession
from forebay.client.conduit import Node
from forebay.conduit.core.errors import SampleTooLargeError, WindowFullError
from forebay.conduit.core.uri.pattern import Pattern

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from forebay.client.bridge.settings import BridgeSettings, ZenohSettings
    from forebay.client.conduit import ConduitNodeSettings, Delivery

    KeyConverter = Callable[[str], str | None]

NETWORK_TAG_BYTES = 8
RANDOM_ID_BYTES = 8
KEY_CACHE_SIZE = 4096
"""Names whose URIs are remembered, for each pattern."""
RETRY_DELAY = 0.01
"""Seconds until samples are tried again for which the node's own subscribers had no room."""
LOG_INTERVAL = 60.0

log = structlog.stdlib.get_logger(__name__)


@dataclass
class BridgeCounters:
    """Samples, counted."""

    outward: int = 0
    """That went to zenoh."""
    inward: int = 0
    """That came from zenoh, and were written."""
    unnamed: int = 0
    """Left out: their resource or key has no name on the other side."""
    away: int = 0
    """Left out: there was no session of zenoh."""
    refused: int = 0
    """Left out: no peer takes samples so large."""
    deleted: int = 0
    """Left out: keys that were deleted, for which conduit has no word."""


class Bridge:
    """A node of conduit and a session of zenoh, and samples that go over.

    Peers tell a bridge by the first half of its id, which is made of the network's name: none takes from another what
    that has brought. Use `run`.
    """

    def __init__(self, settings: BridgeSettings, node: ConduitNodeSettings, session: ZenohSettings) -> None:
        """Raises `BridgeSettingError`, `SettingError`."""
        self.counters = BridgeCounters()
        self._settings = settings
        self._mapper = KeyMapper(settings.prefix)
        self._tag = blake2b(f"forebay bridge {settings.network}".encode(), digest_size=NETWORK_TAG_BYTES).digest()
        self.node = Node(replace(node, peer_id=self._tag + os.urandom(RANDOM_ID_BYTES)))
        handlers = [
            (self._mapper.to_key_expression(each), partial(self._forward_to_conduit, self._key_converter(each)))
            for each in settings.inward
        ]
        self.zenoh = ZenohSession(session, self._tag, handlers, settings.waiting_samples)

    async def run(self) -> None:
        """Bring samples over until this is cancelled. Raises `OSError` when the node cannot listen."""
        async with self.node:
            for pattern in self._settings.outward:
                self.node.subscribe(pattern, self._forward_to_zenoh)
            tasks = [asyncio.create_task(each) for each in (self.zenoh.run(), self._log_drops())]
            try:
                await asyncio.gather(*tasks)
            finally:
                for task in tasks:
                    task.cancel()
                await asyncio.gather(*tasks, return_exceptions=True)

    async def _forward_to_zenoh(self, delivery: Delivery) -> None:
        """Samples for zenoh. While there is no session they are left out: conduit is not held up."""
        if delivery.peer_id.startswith(self._tag):
            return
        key, count = self._mapper.to_key(delivery.uri) if delivery.uri else None, len(delivery.payloads)
        if key is None:
            self.counters.unnamed += count
            return
        sent = await asyncio.to_thread(self.zenoh.put, key, delivery.payloads) if self.zenoh.is_open else 0
        self.counters.outward += sent
        self.counters.away += count - sent

    async def _forward_to_conduit(self, to_uri: KeyConverter, samples: Sequence[zenoh.Sample]) -> None:
        """Samples of zenoh; it is held up while the window has no room for them."""
        for key, run in groupby(samples, lambda sample: str(sample.key_expr)):
            uri, found = to_uri(key), list(run)
            payloads = [each.payload.to_bytes() for each in found if each.kind == zenoh.SampleKind.PUT]
            self.counters.deleted += len(found) - len(payloads)
            if uri is None:
                self.counters.unnamed += len(payloads)
            elif uri and payloads:
                await self._write(uri, payloads)

    async def _write(self, uri: str, payloads: Sequence[bytes]) -> None:
        node = self.node
        while True:
            try:
                write = node.participant.write_uri(uri, payloads, time.monotonic(), conduit=self._settings.conduit)
                break
            except WindowFullError:
                await asyncio.sleep(RETRY_DELAY)
            except SampleTooLargeError:
                await self._write_individually(uri, payloads)
                return
        node.advance()
        if write.pending:
            await node.written(write)
        self.counters.refused += write.failed
        self.counters.inward += len(payloads) - write.failed

    async def _write_individually(self, uri: str, payloads: Sequence[bytes]) -> None:
        """One of them is too large: the others go."""
        if len(payloads) == 1:
            self.counters.refused += 1
            return
        for payload in payloads:
            await self._write(uri, [payload])

    def _key_converter(self, pattern: str) -> KeyConverter:
        """Which URI a key has, None where it has none. It is empty where it does not match the pattern: key expressions
        are wider than those.
        """
        matcher, mapper = Pattern(pattern), self._mapper

        @lru_cache(KEY_CACHE_SIZE)
        def to_uri(key: str) -> str | None:
            uri = mapper.to_uri(key)
            return uri if uri is None or matcher.matches(uri) else ""

        return to_uri

    async def _log_drops(self) -> None:
        """Log now and then what was left out."""
        reported = replace(self.counters)
        while True:
            await asyncio.sleep(LOG_INTERVAL)
            now = replace(self.counters)
            dropped = (now.unnamed, now.away, now.refused, now.deleted)
            if dropped != (reported.unnamed, reported.away, reported.refused, reported.deleted):
                log.warning("samples were dropped", **vars(now))
            reported = now
