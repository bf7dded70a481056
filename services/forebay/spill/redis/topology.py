"""Finds the Redis server for a hash slot, with a single server, with Sentinel or with Redis Cluster.

This module keeps its own map of the cluster instead of using redis-py's. Each master needs a `RedisServer` object that
tracks its run ID, because a lease on a backlog is valid only on the Redis process that granted it.
"""

import asyncio
from collections import deque
from collections.abc import Collection
from contextlib import suppress
from typing import Protocol

import structlog
from redis.exceptions import NoPermissionError, RedisError, ResponseError

from forebay.runtime import Supervisor
from forebay.spill.errors import SpillCheckError, SpillUnavailableError
from forebay.spill.redis.address import Address, Deployment, Endpoint
from forebay.spill.redis.cluster_identity import SLOTS, ClusterIdentity, SlotMap
from forebay.spill.redis.connection import new_connection
from forebay.spill.redis.sentinels import Sentinels
from forebay.spill.redis.server import RedisServer, SessionListener
from forebay.spill.settings import RESTART, SpillSettings

REFRESH_INTERVAL = 0.5
"""Seconds between refreshes of the slot map while it is stale or a master is unavailable."""

log = structlog.stdlib.get_logger(__name__)


class Topology(Protocol):
    """The interface for finding the Redis server that holds a hash slot."""

    def server(self, slot: int) -> RedisServer:
        """Return the server of a slot. Raises `SpillUnavailableError` if it is unknown."""

    def servers(self) -> Collection[RedisServer]:
        """Return all servers that hold slots."""

    def at(self, endpoint: Endpoint) -> RedisServer:
        """Return the Redis server at the endpoint that a cluster redirection names. Raises `SpillUnavailableError`."""

    def moved(self, slot: int, server: RedisServer) -> None:
        """Record that a slot has moved to `server`."""

    def refresh(self) -> None:
        """Request that the map of Redis Cluster hash slots to servers be fetched again soon."""

    def authenticate(self, address: Address) -> None:
        """Use the credentials of `address` from the next connection on."""

    async def close(self) -> None:
        """Close the connections to all Redis servers."""


def new_topology(address: Address, settings: SpillSettings, listener: SessionListener) -> Topology:
    """Create the topology for an address. It connects in the background."""
    if address.deployment is Deployment.CLUSTER:
        return ClusterTopology(address, settings, listener)
    return SingleTopology(address, settings, listener)


class SingleTopology:
    """A single server, or the current master of a Sentinel deployment."""

    def __init__(self, address: Address, settings: SpillSettings, listener: SessionListener) -> None:
        self._address = address
        self._sentinels = Sentinels(address, settings) if address.deployment is Deployment.SENTINEL else None
        self._server = RedisServer(address, self._locate, settings, listener, self._sentinels)

    def server(self, slot: int) -> RedisServer:
        """Return the only server."""
        return self._server

    def servers(self) -> Collection[RedisServer]:
        """Return the only server."""
        return (self._server,)

    def at(self, endpoint: Endpoint) -> RedisServer:
        """Raise `SpillUnavailableError`, because a single server must not redirect."""
        raise SpillUnavailableError(f"{self._server} unexpectedly redirects to {endpoint}")

    def moved(self, slot: int, server: RedisServer) -> None:
        """Ignore a report that a hash slot has moved. Without Redis Cluster, one server holds all keys."""

    def refresh(self) -> None:
        """Do nothing, because there is no slot map."""

    def authenticate(self, address: Address) -> None:
        """Use new credentials for the server and the Sentinels."""
        self._address = address
        self._server.authenticate(address)
        if self._sentinels:
            self._sentinels.address = address

    async def close(self) -> None:
        """Close the connections to the Redis server, and to the Sentinels if there are any."""
        await self._server.close()
        if self._sentinels:
            await self._sentinels.close()

    async def _locate(self) -> Endpoint | None:
        if self._sentinels:
            return await self._sentinels.find_master()
        return self._address.endpoints[0] if self._address.endpoints else None


class ClusterTopology:
    """The masters of a cluster. The slot map is refreshed whenever it proves stale."""

    def __init__(self, address: Address, settings: SpillSettings, listener: SessionListener) -> None:
        self._address = address
        self._settings = settings
        self._listener = listener
        self._slots: list[RedisServer | None] = [None] * SLOTS
        self._servers: dict[Endpoint, RedisServer] = {}
        self._identity = ClusterIdentity(address.endpoints)
        self._nodes = deque(self._identity.nodes)
        """The Redis Cluster nodes to ask for the slot map.

        They are asked in rotation, because any one node's map can be outdated.
        """
        self._error: SpillUnavailableError | SpillCheckError = SpillUnavailableError("not connected to the cluster yet")
        self._stale = asyncio.Event()
        self._stale.set()
        self._supervisor = Supervisor()
        self._supervisor.spawn("spill cluster slot map", self._refresh_loop, RESTART)

    def server(self, slot: int) -> RedisServer:
        """Return the master of a slot."""
        server = self._slots[slot]
        if server is None:
            self.refresh()
            raise self._error
        return server

    def servers(self) -> Collection[RedisServer]:
        """Return all masters."""
        return self._servers.values()

    def at(self, endpoint: Endpoint) -> RedisServer:
        """Return the master at an endpoint, even if it is not in the slot map yet."""
        if endpoint not in self._servers:
            self._servers[endpoint] = self._new_server(endpoint)
        return self._servers[endpoint]

    def moved(self, slot: int, server: RedisServer) -> None:
        """Update one slot now, and schedule a refresh of the whole map."""
        self._slots[slot] = server
        self.refresh()

    def refresh(self) -> None:
        """Ask the background task to fetch the cluster's map of hash slots to servers again."""
        self._stale.set()

    def authenticate(self, address: Address) -> None:
        """Use new credentials for current and future masters."""
        self._address = address
        for server in self._servers.values():
            server.authenticate(address)

    async def close(self) -> None:
        """Close the connections to all Redis servers of the cluster."""
        await self._supervisor.close()
        await asyncio.gather(*(server.close() for server in self._servers.values()))

    def _new_server(self, endpoint: Endpoint) -> RedisServer:
        async def locate() -> Endpoint:
            return endpoint

        return RedisServer(self._address, locate, self._settings, self._listener, self._identity)

    async def _refresh_loop(self) -> None:
        while True:
            with suppress(TimeoutError):
                async with asyncio.timeout(REFRESH_INTERVAL):
                    await self._stale.wait()
            if not self._stale.is_set() and all(server.available for server in self._servers.values()):
                continue
            self._stale.clear()
            try:
                await self._apply(await self._fetch_slots())
            except (SpillUnavailableError, SpillCheckError) as error:
                if self._servers and str(error) != str(self._error):
                    log.warning("cannot update the slot map of the Redis Cluster", problem=str(error))
                self._error = error
                self._stale.set()
                if not self._servers:
                    self._listener.left(None, error)
            await asyncio.sleep(REFRESH_INTERVAL)

    async def _apply(self, slots: SlotMap) -> None:
        masters = {master for master, *_ in slots.servers.values()}
        removed = [self._servers.pop(endpoint) for endpoint in set(self._servers) - masters]
        fresh: list[RedisServer | None] = [None] * SLOTS
        for covered, (master, *_) in slots.servers.items():
            fresh[covered.start : covered.stop] = [self.at(master)] * len(covered)
        self._slots = fresh
        nodes = dict.fromkeys(self._identity.nodes)
        self._nodes = deque(node for node in dict.fromkeys((*self._nodes, *nodes)) if node in nodes)
        self._error = SpillUnavailableError("the cluster has no master for a slot")
        await asyncio.gather(*(server.close() for server in removed))

    async def _fetch_slots(self) -> SlotMap:
        """Ask the nodes in turn for the slot map, until there is a complete one of the right cluster.

        If there is none, return that cluster's map that covers the most slots.
        """
        answers: dict[Endpoint, SlotMap] = {}
        errors: list[SpillUnavailableError | SpillCheckError] = []
        for left in reversed(range(len(self._nodes))):
            endpoint = self._nodes[0]
            self._nodes.rotate(-1)
            try:
                answers[endpoint] = await self._query_slots(endpoint)
            except (SpillUnavailableError, SpillCheckError) as error:
                errors.append(error)
            if chosen := self._identity.choose(answers, is_final=not left):
                return chosen
        raise max(errors, key=lambda error: isinstance(error, SpillCheckError))

    async def _query_slots(self, endpoint: Endpoint) -> SlotMap:
        connection = new_connection(self._address, endpoint, self._settings)
        try:
            async with asyncio.timeout(self._settings.connect_timeout):
                await connection.connect()  # type: ignore[no-untyped-call]
                await connection.send_command("CLUSTER", "SLOTS")
                reply = await connection.read_response(disable_decoding=True)
        except NoPermissionError as error:
            raise SpillCheckError("acl", str(error), "grant the user +cluster|slots") from error
        except ResponseError as error:
            raise SpillCheckError("cluster-enabled", str(error), "use a URL of the form redis://") from error
        except (RedisError, OSError) as error:
            raise SpillUnavailableError(f"cannot read the cluster's slot map from {endpoint}: {error}") from error
        finally:
            await connection.disconnect(nowait=True)
        return SlotMap.parse(reply, endpoint)
