"""Sends a backlog's Redis commands to the server that holds their hash slot, following redirections.

redis-py's cluster client cannot be used, because it follows redirections without telling the caller. A lease on a
backlog is valid only on the Redis process that granted it. Every attempt here therefore checks the server's run ID
first, and commands that need a lease do not follow ASK redirections.
"""

import asyncio
from collections.abc import Sequence
from typing import NamedTuple

from redis.exceptions import (
    AskError,
    ClusterDownError,
    MovedError,
    NoScriptError,
    ReadOnlyError,
    ResponseError,
    TryAgainError,
)

from forebay.spill.errors import RELOAD_REMEDY, LeaseLostError, SpillError, SpillUnavailableError
from forebay.spill.metrics import SpillMetrics
from forebay.spill.redis.address import Endpoint
from forebay.spill.redis.replies import Reply, translate_error
from forebay.spill.redis.scripts import Command, with_text
from forebay.spill.redis.server import RedisServer
from forebay.spill.redis.session import Channel, RedisSession
from forebay.spill.redis.topology import Topology

MAX_ATTEMPTS = 16
RETRY_DELAY = 0.05
"""Seconds before retrying a command whose slot is migrating."""
CONNECT_TIMEOUT = 1.0
"""Seconds allowed for connecting to the target of a redirection."""

RETRYABLE = (MovedError, AskError, TryAgainError, NoScriptError)
"""Error replies after which a command must be sent again, possibly to another server."""


class BatchResult(NamedTuple):
    """The replies to a batch of Redis commands, in command order.

    It also identifies the server that sent the last reply, and the session (set of connections) on which that reply
    arrived.
    """

    replies: list[Reply]
    server: RedisServer
    session: RedisSession


class SlotRouter:
    """Sends a service's Redis commands to the server that holds their hash slot, following redirections."""

    def __init__(self, topology: Topology, metrics: SpillMetrics) -> None:
        self._topology = topology
        self._metrics = metrics

    def run_id(self, slot: int) -> str:
        """Return the run ID of the server that holds a slot. Raises `SpillUnavailableError` or `SpillCheckError`."""
        return self._topology.server(slot).session().run_id

    async def run(
        self, slot: int, commands: Sequence[Command], *, run_id: str | None = None, channel: Channel = Channel.WORK
    ) -> BatchResult:
        """Run Redis commands whose keys are all in one hash slot, and return their replies.

        If a command must be sent again, after a redirection or because its script is not loaded, all later commands are
        sent again too. A command may therefore run twice and out of order. Scripts that depend on their order protect
        themselves by checking a write counter.

        If `run_id` is given, raises `LeaseLostError` when the slot is served by another Redis process. Also raises
        `SpillUnavailableError` or `SpillCheckError`.
        """
        began = asyncio.get_running_loop().time()
        replies: list[Reply] = []
        rest = list(commands)
        server, asking = self._topology.server(slot), False
        for _ in range(MAX_ATTEMPTS):
            session = _session(server, run_id)
            batch = await _send(session, channel, rest, asking=asking)
            done = next((at for at, reply in enumerate(batch) if isinstance(reply, RETRYABLE)), len(batch))
            replies += batch[:done]
            if done == len(batch):
                if batch and isinstance(batch[-1], ClusterDownError):
                    # A server that is cut off, or has lost its state, cannot name the slot's new master.
                    self._topology.refresh()
                self._metrics.batches += 1
                self._metrics.script_seconds += asyncio.get_running_loop().time() - began
                return BatchResult(replies, server, session)
            rest = rest[done:]
            if isinstance(batch[done], NoScriptError):
                rest[0] = with_text(rest[0])
            else:
                server, asking = await self._follow(slot, server, batch[done], asking=asking, leased=bool(run_id))
        raise SpillUnavailableError(f"{server}: slot {slot} is still migrating")

    async def _follow(
        self, slot: int, server: RedisServer, error: ResponseError, *, asking: bool, leased: bool
    ) -> tuple[RedisServer, bool]:
        """Decide how to retry a command after a Redis Cluster redirection or a temporary error.

        Return the server to send it to, and whether the ASKING command must precede it.
        """
        if isinstance(error, MovedError):
            target = await self._connected(server, error)
            self._topology.moved(slot, target)
            return target, False
        if isinstance(error, AskError) and not leased:
            return await self._connected(server, error), True
        # A lease is valid on one server process only, so its holder waits until the migration is complete.
        await asyncio.sleep(RETRY_DELAY)
        return server, asking

    async def _connected(self, server: RedisServer, error: AskError) -> RedisServer:
        """Wait until the server that a Redis Cluster redirection names is connected, and return that server."""
        endpoint = Endpoint(error.host or _host(server), error.port)
        target = self._topology.at(endpoint)
        try:
            async with asyncio.timeout(CONNECT_TIMEOUT):
                await target.connected()
        except TimeoutError:
            raise SpillUnavailableError(f"{server} redirects to {endpoint}, which is unreachable") from None
        return target


def check_replies(result: BatchResult) -> list[Reply]:
    """Return the replies, or raise the `SpillError` for the first error among them."""
    for reply in result.replies:
        if isinstance(reply, ResponseError):
            raise translate_reply(reply, result)
    return result.replies


def translate_reply(error: ResponseError, result: BatchResult) -> SpillError:
    """Return the `SpillError` for an error reply. End the session if the server has become a replica."""
    failure = translate_error(error, result.server)
    if isinstance(error, ReadOnlyError) and isinstance(failure, SpillUnavailableError):
        result.session.fail(failure)
    return failure


def _session(server: RedisServer, run_id: str | None) -> RedisSession:
    session = server.session()
    if run_id is not None and session.run_id != run_id:
        raise LeaseLostError(f"{server} was restarted or replaced after the lease was granted: {RELOAD_REMEDY}")
    return session


async def _send(session: RedisSession, channel: Channel, commands: list[Command], *, asking: bool) -> list[Reply]:
    if not asking:
        return await session.run(channel, commands)
    sent: list[Command] = [part for command in commands for part in (("ASKING",), command)]
    return (await session.run(channel, sent))[1::2]


def _host(server: RedisServer) -> str:
    return server.endpoint.host if server.endpoint else ""
