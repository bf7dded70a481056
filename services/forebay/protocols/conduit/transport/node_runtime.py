"""Runs a node on an asyncio event loop.

It connects the protocol logic to sockets, resolves the host names of peers, and lets tasks wait for blocked writes.
"""

import asyncio
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from random import SystemRandom
from typing import Any

from forebay.protocols.conduit.audience import Audience
from forebay.protocols.conduit.listener import Listener
from forebay.protocols.conduit.node import Node as Core
from forebay.protocols.conduit.participant import Participant
from forebay.protocols.conduit.reliability.publisher import Write
from forebay.protocols.conduit.session.peer import Peer
from forebay.protocols.conduit.settings import NodeSettings
from forebay.protocols.conduit.transport.endpoints import Endpoint, Resolver
from forebay.protocols.conduit.transport.settings import TransportSettings
from forebay.protocols.conduit.transport.socket_engine import SocketEngine, ip_version


class NodeRuntime:
    """Runs a node from `open` to `close`. Create and use it on the thread of a running event loop."""

    def __init__(self, settings: NodeSettings, transport: TransportSettings, listener: Listener) -> None:
        self.settings = transport
        # Address challenges must not be predictable.
        self.core = Core(settings, SystemRandom(), listener)
        self.participant = Participant(self.core)
        """The API through which the application publishes and subscribes on this node.

        Call `advance` after using it, to send the resulting datagrams.
        """
        self.engine = SocketEngine(transport, self.core)
        self.resolver = Resolver((), 4)
        """Resolves the configured peers' host names to addresses. Each call of `seek` creates a new resolver."""
        self._waiting: set[asyncio.Future[None]] = set()
        self._resolver_task: asyncio.Task[None] | None = None

    async def open(self) -> None:
        """Open the sockets and start discovering peers. Raises `OSError`."""
        await self.engine.open()
        await self.seek(self.settings.peers, self.settings.resolve_interval)

    async def close(self, error: Callable[[], Exception]) -> None:
        """Tell the peers that this node is closing, and close the sockets.

        Each task that is waiting for a blocked write fails with an exception that `error` creates.
        """
        for waiting in self._waiting:
            if not waiting.done():
                waiting.set_exception(error())
        await self._stop_resolving()
        await self.engine.close()

    @property
    def peers(self) -> list[Peer]:
        """The peers with an established session that is not suspended."""
        return [peer for peer in self.core.sessions.peers if peer.connected]

    @property
    def unreached(self) -> list[Endpoint]:
        """The configured peer endpoints at which no peer is connected, except those that belong to this node.

        A UDP and a TCP endpoint with the same host and port count as one peer, so a session at either is enough.
        """
        found = self.resolver.found
        reached = {(peer.host, peer.port) for peer in found if any(map(self.core.sessions.reaches, found[peer]))}
        return [peer for peer in found if (peer.host, peer.port) not in reached]

    @property
    def address(self) -> tuple[str, int]:
        """The bound UDP address."""
        return self.engine.udp_address

    def audience(self, publisher: int) -> Audience:
        """Return who would get a publisher's samples now. Raises `UnknownPublisherError`."""
        expects_peers = bool(self.resolver.found or self.settings.group)
        isolated = expects_peers and not any(peer.connected for peer in self.core.sessions.peers)
        return self.participant.audience(publisher)._replace(isolated=isolated)

    def advance(self) -> None:
        """Send the protocol's queued datagrams and reschedule its timer.

        Call this after every direct call to the protocol node, which does no I/O itself.
        """
        self.engine.advance()

    def write(self, publisher: int, samples: Sequence[bytes]) -> Write:
        """Write samples and send the completed datagrams: see `Participant.write`."""
        write = self.participant.write(publisher, samples, time.monotonic())
        self.advance()
        return write

    async def written(self, write: Write) -> None:
        """Wait until none of the samples in `write` is still waiting to enter a transmit window."""
        if not write.pending:
            return
        waiting = asyncio.get_running_loop().create_future()
        write.done = partial(_settle, waiting)
        self._waiting.add(waiting)
        try:
            await waiting
        finally:
            self._waiting.discard(waiting)

    def close_session(self, reason: str, *, peer_id: bytes | None = None, address: Any = None) -> None:
        """Close the session with the peer that has this ID or address. Raises `UnknownPeerError`."""
        self.core.close_session(reason, peer_id=peer_id, address=address)
        self.advance()

    async def seek(self, endpoints: Sequence[Endpoint], interval: float) -> None:
        """Replace the configured peers' endpoints. Their host names are resolved every `interval` seconds."""
        await self._stop_resolving()
        self.resolver = Resolver(endpoints, ip_version(self.address[0]))
        if self.resolver.has_names:
            self.engine.seek(())
            self._resolver_task = asyncio.get_running_loop().create_task(
                self.resolver.follow(interval, self.engine.seek), name="conduit: resolve peers"
            )
        else:
            self.engine.seek(await self.resolver.resolve(interval))

    async def _stop_resolving(self) -> None:
        if self._resolver_task:
            self._resolver_task.cancel()
            with suppress(asyncio.CancelledError):
                await self._resolver_task
            self._resolver_task = None


def _settle(waiting: asyncio.Future[None], _write: Write) -> None:
    if not waiting.done():
        waiting.set_result(None)
