"""Tracks whether Redis is available, full or restarted, and notifies listeners once per change."""

import asyncio
import math
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass
from enum import Enum
from functools import partial

from redis.exceptions import OutOfMemoryError, ResponseError

from forebay.runtime import Supervisor
from forebay.spill.errors import SpillCheckError, SpillError, SpillFullError, SpillUnavailableError
from forebay.spill.keys import hash_slot
from forebay.spill.redis import scripts
from forebay.spill.redis.server import RedisServer
from forebay.spill.redis.session import Channel
from forebay.spill.redis.topology import Topology
from forebay.spill.settings import RESTART

PROBE_INTERVAL = 1.0
"""Seconds between checks of whether a full Redis accepts writes again."""


class Change(Enum):
    """The ways in which the state of Redis can change, such as becoming available, unavailable or full."""

    AVAILABLE = "available"
    """A Redis server was connected and passed its checks, or Redis accepts writes again after refusing them.

    The event is also sent when a large backlog in a shared Redis may grow again.
    """
    UNAVAILABLE = "unavailable"
    """Unreachable or misconfigured; see the event's reason."""
    FULL = "full"
    """Redis refuses new queue entries or, if several services share it, only those of large backlogs.

    Existing entries can still be consumed, unless the cause is that Redis cannot write to its disk.
    """
    RESTARTED = "restarted"
    """Redis was restarted or replaced, so its leases are invalid and it may have lost data.

    The service must load its queues again and check their contents.
    """


@dataclass(frozen=True, slots=True)
class StateEvent:
    """A change in the state of Redis."""

    change: Change
    server: str
    """The address of the Redis server whose state has changed, or "" if the event names no server."""
    reason: str = ""
    empty: bool = False
    """Whether the restarted Redis has lost all of the queues that this service had loaded from it.

    It is set only in events of the type `RESTARTED`.
    """


Listener = Callable[[StateEvent], None]


class HealthMonitor:
    """Turns connection and write failures into `StateEvent`s."""

    def __init__(self) -> None:
        self.check_error: SpillCheckError | None = None
        """The error that says why Redis' configuration makes it unusable, or None if that is not the case."""
        self.refusal = ""
        """The error with which a full Redis refused a write; empty once it accepts writes again."""
        self._last_refusal = ""
        self._refused_at = -math.inf
        self._listeners: list[Listener] = []
        self._down: dict[str, str] = {}
        self._changed = asyncio.Event()
        self._supervisor = Supervisor()

    @property
    def problem(self) -> str:
        """Why Redis is unavailable. If several servers are down, this is the reason for the first one."""
        return next(iter(self._down.values()), "not connected to Redis yet")

    @property
    def recent_refusal(self) -> str:
        """The error with which a full Redis has recently refused a write, or "".

        It is kept for a short time even if a test write has succeeded since, because that small write may fit where a
        real one does not.
        """
        is_recent = time.monotonic() - self._refused_at < PROBE_INTERVAL
        return self._last_refusal if self.refusal or is_recent else ""

    def listen(self, listener: Listener) -> None:
        """Add a listener. It must not block or raise."""
        self._listeners.append(listener)

    async def change(self) -> None:
        """Wait for the next change in Redis' state, such as becoming available or full."""
        self._changed.clear()
        await self._changed.wait()

    def up(self, server: RedisServer) -> None:
        """Record that a server is connected."""
        self.check_error = None
        self._down.pop(str(server), None)
        self.emit(StateEvent(Change.AVAILABLE, str(server)))

    def down(self, server: RedisServer | None, error: SpillError) -> None:
        """Record that a server is disconnected, unreachable or misconfigured."""
        if isinstance(error, SpillCheckError):
            self.check_error = error
        if self._down.get(str(server)) != str(error):
            self._down[str(server)] = str(error)
            self.emit(StateEvent(Change.UNAVAILABLE, str(server or ""), str(error)))

    def restarted(self, server: RedisServer, *, empty: bool) -> None:
        """Notify the listeners that a Redis server has restarted or was replaced while it held this service's queues.

        `empty` is True if the new server process has none of those queues.
        """
        self.emit(StateEvent(Change.RESTARTED, str(server), empty=empty))

    def full(self, error: SpillFullError, topology: Topology, keys: Callable[[], Iterable[str]]) -> None:
        """Record that Redis has refused a write because it is full.

        Unless that was already known, notify the listeners, and send test writes in the background until the servers
        that hold `keys` accept writes again.
        """
        self._last_refusal = str(error)
        self._refused_at = time.monotonic()
        if self.refusal:
            return
        self.refusal = str(error)
        self.emit(StateEvent(Change.FULL, "", str(error)))
        self._supervisor.spawn("spill capacity probe", partial(self._probe, topology, keys), RESTART)

    def emit(self, event: StateEvent) -> None:
        """Notify the listeners."""
        self._changed.set()
        for listener in self._listeners:
            listener(event)

    async def close(self) -> None:
        """Stop the background test writes that check whether a full Redis has room again."""
        await self._supervisor.close()

    async def _probe(self, topology: Topology, keys: Callable[[], Iterable[str]]) -> None:
        while self.refusal:
            await asyncio.sleep(PROBE_INTERVAL)
            with suppress(SpillUnavailableError, SpillCheckError):
                by_server = {topology.server(hash_slot(key)): key for key in keys()}
                refusals = [await _refuses(server, key) for server, key in by_server.items()]
                if not any(refusals):
                    self.refusal = ""
        self.emit(StateEvent(Change.AVAILABLE, "", "Redis accepts writes again"))


async def _refuses(server: RedisServer, key: str) -> bool:
    """Return whether a server refuses writes. Raises `SpillUnavailableError` or `SpillCheckError`."""
    (reply,) = await server.session().run(Channel.WORK, [scripts.with_text(scripts.PROBE.call([key]))])
    return isinstance(reply, OutOfMemoryError) or (
        isinstance(reply, ResponseError) and str(reply).startswith("MISCONF")
    )
