"""Keeps a session open to one Redis server, reconnecting with backoff."""

import asyncio
from collections.abc import Awaitable, Callable
from random import Random
from typing import Protocol

from forebay.common.backoff import Backoff, BackoffSettings
from forebay.common.cancellation import shielded
from forebay.common.clock import SystemClock
from forebay.runtime import Supervisor
from forebay.spill.errors import SpillCheckError, SpillError, SpillUnavailableError
from forebay.spill.redis.address import Address, Endpoint
from forebay.spill.redis.aof_sync import AofSyncBarrier
from forebay.spill.redis.cluster_identity import ClusterIdentity
from forebay.spill.redis.sentinels import Sentinels
from forebay.spill.redis.session import RedisSession
from forebay.spill.settings import RESTART, SpillSettings

Locate = Callable[[], Awaitable[Endpoint | None]]
"""Returns the endpoint to connect to, or None for a Unix socket. Raises `SpillUnavailableError`."""

INITIAL_BACKOFF = 0.1
"""Seconds between the first two connection attempts. The delay then doubles."""


class SessionListener(Protocol):
    """The interface of an object that is notified when connections to a Redis server open and close."""

    async def joined(self, server: RedisServer, session: RedisSession) -> None:
        """Handle newly opened connections to a Redis server, before any other code uses them.

        Raise `SpillUnavailableError` to reject them.
        """

    def left(self, server: RedisServer | None, error: SpillError) -> None:
        """Handle the loss of the connections to a Redis server, or a failure to open them.

        `server` is None if no server is known yet.
        """


class RedisServer:
    """One Redis server, or the current master of a Sentinel deployment."""

    def __init__(
        self,
        address: Address,
        locate: Locate,
        settings: SpillSettings,
        listener: SessionListener,
        identity: Sentinels | ClusterIdentity | None = None,
    ) -> None:
        """Begin to connect. `identity` knows which servers belong to the deployment, if it has several."""
        self.endpoint: Endpoint | None = None
        """Target of the last connection attempt."""
        self._address = address
        self._locate = locate
        self._identity = identity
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
        """Whether the connections to this Redis server are open."""
        return self._session is not None

    @property
    def last_problem(self) -> str:
        """Why the last session ended or the last attempt to connect failed."""
        return str(self._error)

    @property
    def failing_over(self) -> bool:
        """Whether a Sentinel failover has delayed writes or replaced the master in the last few seconds."""
        return isinstance(self._identity, Sentinels) and self._identity.failing_over

    def session(self) -> RedisSession:
        """Return the open session, or raise `SpillUnavailableError` or `SpillCheckError` without waiting."""
        if self._session is None:
            if isinstance(self._error, SpillCheckError):
                raise self._error
            raise SpillUnavailableError(f"{self}: {self._error}")
        return self._session

    def authenticate(self, address: Address) -> None:
        """Use the credentials of `address` from the next connection on."""
        self._address = address

    async def connected(self) -> RedisSession:
        """Wait until this Redis server is connected, and return its session (its set of open connections)."""
        while self._session is None:
            await self._up.wait()
        return self._session

    async def close(self) -> None:
        """Close the session and stop reconnecting."""
        await self._supervisor.close()
        await self.aof_sync.close()

    async def _stay_connected(self) -> None:
        while True:
            session = await self._connect()
            try:
                self._session = session
                self._up.set()
                await shielded(session.lost)
            finally:
                self._ended()
                await session.close()
            self._listener.left(self, self._error)

    def _ended(self) -> None:
        if self._session and self._session.lost.done():
            self._error = self._session.lost.result()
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
        session = RedisSession(self._address, self.endpoint, self._settings, self._ended, self._identity)
        await session.open()
        try:
            await self._listener.joined(self, session)
        except BaseException:
            await session.close()
            raise
        return session
