"""A server: one place of Redis to which a session is kept up, with back-off, for as long as it is wanted."""

import asyncio
from collections.abc import Awaitable, Callable
from random import Random
from typing import Protocol

from forebay.runtime import Backoff, BackoffSettings, Supervisor, SystemClock
from forebay.spill.address import Address, Endpoint
from forebay.spill.errors import SpillCheckError, SpillError, SpillUnavailableError
from forebay.spill.redis.aof_sync import AofSyncBarrier
from forebay.spill.redis.session import RedisSession
from forebay.spill.settings import RESTART, SpillSettings

Locate = Callable[[], Awaitable[Endpoint | None]]
"""Finds where to connect; None for a Unix socket. Raises `SpillUnavailableError`."""

INITIAL_BACKOFF = 0.1
"""Seconds between the first two attempts to connect; each further pause is twice the last."""


class SessionListener(Protocol):
    """Who is told of sessions."""

    async def joined(self, server: "RedisServer", session: RedisSession) -> None:
        """A session was made; nobody uses it before this returns. Raises `SpillUnavailableError` to refuse it."""

    def left(self, server: "RedisServer | None", error: SpillError) -> None:
        """The session ended, or could not be made; without a server when not even those are known."""


class RedisServer:
    """One server, or whichever the Sentinels call master."""

    def __init__(self, address: Address, locate: Locate, settings: SpillSettings, listener: SessionListener) -> None:
        self.endpoint: Endpoint | None = None
        """Where the last attempt to connect went."""
        self._address = address
        self._locate = locate
        self._settings = settings
        self._listener = listener
        self._session: RedisSession | None = None
        self._error: SpillError = SpillUnavailableError("not connected to Redis yet")
        self._up = asyncio.Event()
        self.aof_sync = AofSyncBarrier(str(self), self.connected)
        self._backoff = Backoff(BackoffSettings(INITIAL_BACKOFF, settings.reconnect_max), SystemClock(), Random())  # noqa: S311
        self._supervisor = Supervisor()
        self._supervisor.spawn(f"spill connection to {address}", self._stay_connected, RESTART)

    def __str__(self) -> str:
        return str(self.endpoint or self._address)

    @property
    def available(self) -> bool:
        """Whether there is a session."""
        return self._session is not None

    def session(self) -> RedisSession:
        """The session. Raises `SpillUnavailableError` or `SpillCheckError`, at once, when there is none."""
        if self._session is None:
            if isinstance(self._error, SpillCheckError):
                raise self._error
            raise SpillUnavailableError(f"{self}: {self._error}")
        return self._session

    def authenticate(self, address: Address) -> None:
        """Use the user and password of an address when connecting next."""
        self._address = address

    async def connected(self) -> RedisSession:
        """The session, as soon as there is one."""
        while self._session is None:
            await self._up.wait()
        return self._session

    async def close(self) -> None:
        """End the session for good."""
        await self._supervisor.close()
        await self.aof_sync.close()

    async def _stay_connected(self) -> None:
        while True:
            session = await self._connect()
            try:
                self._session = session
                self._up.set()
                self._error = await asyncio.shield(session.lost)
            finally:
                self._ended()
                await session.close()
            self._listener.left(self, self._error)

    def _ended(self) -> None:
        self._session = None
        self._up.clear()

    async def _connect(self) -> RedisSession:
        while True:
            try:
                session = await self._attempt()
            except (SpillCheckError, SpillUnavailableError) as error:
                self._error = error
                self._listener.left(self, error)
                await asyncio.sleep(self._backoff.fail())
            else:
                self._backoff.reset()
                return session

    async def _attempt(self) -> RedisSession:
        self.endpoint = await self._locate()
        session = RedisSession(self._address, self.endpoint, self._settings, self._ended)
        await session.open()
        try:
            await self._listener.joined(self, session)
        except BaseException:
            await session.close()
            raise
        return session
