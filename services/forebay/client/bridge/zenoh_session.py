"""The zenoh side of the conduit-to-zenoh bridge: a session that is opened with retries and read on worker threads."""

import asyncio
import json
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from random import Random

import zenoh
from zenoh.handlers import FifoChannel

from forebay.client.bridge.errors import BridgeSettingError
from forebay.client.bridge.settings import ZenohSettings
from forebay.common.backoff import Backoff, BackoffSettings
from forebay.common.cancellation import detach, undo_if_cancelled
from forebay.common.clock import SystemClock
from forebay.common.library_log import LibraryLogger

type SampleHandler = Callable[[Sequence[zenoh.Sample]], Awaitable[None]]
"""An async callback that processes a batch of zenoh samples in order. It waits if it has no room for them."""

MAX_BATCH = 256
"""Maximum samples per handler call."""
POLL_INTERVAL = 5.0
RETRY = BackoffSettings(first=0.5, max_delay=15.0)

log = LibraryLogger(__name__)


class ZenohSession:
    """A zenoh session that is reopened when it closes. Zenoh itself reconnects after a lost connection."""

    def __init__(
        self, settings: ZenohSettings, tag: bytes, handlers: Sequence[tuple[str, SampleHandler]], waiting: int
    ) -> None:
        """Validate the settings, and prepare a zenoh session that `run` opens.

        `tag` is attached to published samples, and received samples that carry it are ignored. `handlers` pairs each
        key expression to subscribe to with its callback. `waiting` is the queue size of each subscription, in samples.
        Raises `BridgeSettingError`.
        """
        configuration(settings)
        self._settings = settings
        self._tag = tag
        self._handlers = handlers
        self._waiting = waiting
        self._backoff = Backoff(RETRY, SystemClock(), Random())  # noqa: S311 only for jitter
        self._session: zenoh.Session | None = None

    @property
    def is_open(self) -> bool:
        """Whether the session is open."""
        return self._session is not None

    async def run(self) -> None:
        """Keep a session open until cancelled."""
        while True:
            try:
                session = await self._open()
            except zenoh.ZError as error:
                wait = self._backoff.fail()
                log.warning("cannot open the zenoh session", reason=str(error).strip(), again=round(wait, 1))
                await asyncio.sleep(wait)
                continue
            self._backoff.reset()
            await self._serve(session)

    def put(self, key: str, payloads: Sequence[bytes]) -> int:
        """Publish samples to zenoh, and return how many were sent.

        The call blocks while zenoh is congested, so do not make it on the event loop's thread. A disconnected zenoh
        session silently discards samples. The result is therefore 0 unless the session is connected both before and
        after publishing.
        """
        session, block, remote = self._session, zenoh.CongestionControl.BLOCK, zenoh.Locality.REMOTE
        if session is None:
            return 0
        # A session that has just been closed raises ZError.
        with suppress(zenoh.ZError):
            if not session.info.transports():
                return 0
            for payload in payloads:
                session.put(key, payload, congestion_control=block, attachment=self._tag, allowed_destination=remote)
            return len(payloads) if session.info.transports() else 0
        return 0

    async def _open(self) -> zenoh.Session:
        opening = detach(asyncio.to_thread(zenoh.open, configuration(self._settings)))
        return await undo_if_cancelled(opening, lambda: asyncio.to_thread(opening.result().close))

    async def _serve(self, session: zenoh.Session) -> None:
        """Pass the zenoh session's samples to the handlers until the session closes or the task is cancelled."""
        tasks = [asyncio.create_task(self._read(session, key, handle)) for key, handle in self._handlers]
        tasks.append(asyncio.create_task(_closed(session)))
        self._session = session
        log.info("zenoh session opened", zid=str(session.zid()))
        try:
            ended, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            for task in ended:
                task.result()
            log.warning("zenoh session closed")
        finally:
            self._session = None
            # Closing the session ends the reader threads.
            await asyncio.to_thread(session.close)
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    async def _read(self, session: zenoh.Session, key: str, handle: SampleHandler) -> None:
        # The channel is bounded and blocks its producer, so zenoh gets backpressure and nothing is lost here.
        channel: FifoChannel[zenoh.Sample] = FifoChannel(self._waiting)
        selector = zenoh.KeyExpr.autocanonize(key)
        subscriber = session.declare_subscriber(selector, channel, allowed_origin=zenoh.Locality.REMOTE)
        while True:
            batch = await asyncio.to_thread(_received, subscriber)
            if not batch:
                return
            if foreign := [sample for sample in batch if self._is_foreign(sample)]:
                await handle(foreign)

    def _is_foreign(self, sample: zenoh.Sample) -> bool:
        """Return whether a zenoh sample should be forwarded to conduit.

        It should not if it came from a bridge of the same conduit network, which would create a loop.
        """
        attachment = sample.attachment
        return attachment is None or attachment.to_bytes() != self._tag


async def _closed(session: zenoh.Session) -> None:
    """Poll until a session is closed. This detects the closure even if there are no readers."""
    while True:
        await asyncio.sleep(POLL_INTERVAL)
        if session.is_closed():
            return


def configuration(settings: ZenohSettings) -> zenoh.Config:
    """Build the zenoh configuration. Raises `BridgeSettingError`."""
    try:
        config = zenoh.Config.from_file(settings.file) if settings.file else zenoh.Config()
        if settings.connect and not (settings.listen or settings.file):
            # By default, zenoh would serve the conduit network to anyone who connects or answers a multicast.
            config.insert_json5("listen/endpoints", "[]")
            config.insert_json5("scouting/multicast/enabled", "false")
        if settings.mode:
            config.insert_json5("mode", json.dumps(settings.mode))
        for key, endpoints in (("connect", settings.connect), ("listen", settings.listen)):
            if endpoints:
                config.insert_json5(f"{key}/endpoints", json.dumps(endpoints))
    except zenoh.ZError as error:
        raise BridgeSettingError(f"invalid zenoh settings: {error}") from None
    return config


def _received(subscriber: zenoh.Subscriber[zenoh.handlers.Handler[zenoh.Sample]]) -> list[zenoh.Sample]:
    """Wait for samples from a zenoh subscriber, and return up to `MAX_BATCH` of them.

    The list is empty once the session is closed.
    """
    batch: list[zenoh.Sample] = []
    with suppress(zenoh.ZError):
        batch.append(subscriber.recv())
        while len(batch) < MAX_BATCH and (sample := subscriber.try_recv()) is not None:
            batch.append(sample)
    return batch
