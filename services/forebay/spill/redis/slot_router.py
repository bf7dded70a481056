"""The router: runs an owner's commands on the server that serves their slot, following redirections."""

import asyncio
from collections.abc import Sequence
from typing import NamedTuple

from redis.exceptions import AskError, MovedError, NoScriptError, ReadOnlyError, ResponseError, TryAgainError

from forebay.spill.address import Endpoint
from forebay.spill.errors import LeaseLostError, SpillError, SpillUnavailableError
from forebay.spill.metrics import SpillMetrics
from forebay.spill.redis.replies import Reply, translate_error
from forebay.spill.redis.scripts import Command, with_text
from forebay.spill.redis.server import RedisServer
from forebay.spill.redis.session import Channel, RedisSession
from forebay.spill.redis.topology import Topology

MAX_ATTEMPTS = 16
RETRY_DELAY = 0.05
"""Seconds before a command is tried again while its slot is on the move."""
CONNECT_TIMEOUT = 1.0
"""Seconds a server that a redirection names has to be connected."""

RETRYABLE = (MovedError, AskError, TryAgainError, NoScriptError)
"""What is answered to a command that has to be sent again, perhaps elsewhere."""


class BatchResult(NamedTuple):
    """Replies, in the order of the commands, and who gave the last of them."""

    replies: list[Reply]
    server: RedisServer
    session: RedisSession


class SlotRouter:
    """One for all owners of a service."""

    def __init__(self, topology: Topology, metrics: SpillMetrics) -> None:
        self._topology = topology
        self._metrics = metrics

    def run_id(self, slot: int) -> str:
        """Which run of Redis serves a slot now. Raises `SpillUnavailableError` and `SpillCheckError`."""
        return self._topology.server(slot).session().run_id

    async def run(
        self, slot: int, commands: Sequence[Command], *, run_id: str | None = None, channel: Channel = Channel.WORK
    ) -> BatchResult:
        """Run commands whose keys are all in one slot.

        When one has to be sent again (a redirection, an unknown script) all behind it are as well, so a command may
        run twice and out of order: scripts that mind compare turns. With `run_id` only that run of Redis will do.
        Raises `SpillUnavailableError`, `SpillCheckError` and `LeaseLostError` (another run of Redis).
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
                self._metrics.batches += 1
                self._metrics.script_seconds += asyncio.get_running_loop().time() - began
                return BatchResult(replies, server, session)
            rest = rest[done:]
            if isinstance(batch[done], NoScriptError):
                rest[0] = with_text(rest[0])
            else:
                server, asking = await self._follow(slot, server, batch[done], asking=asking, leased=bool(run_id))
        raise SpillUnavailableError(f"{server}: slot {slot} is on the move")

    async def _follow(
        self, slot: int, server: RedisServer, error: ResponseError, *, asking: bool, leased: bool
    ) -> tuple[RedisServer, bool]:
        """Where to send what was refused, and whether by asking."""
        if isinstance(error, MovedError):
            target = await self._connected(server, error)
            self._topology.moved(slot, target)
            return target, False
        if isinstance(error, AskError) and not leased:
            return await self._connected(server, error), True
        # A lease holds in one run of Redis only: its owner waits until all its keys have moved there.
        await asyncio.sleep(RETRY_DELAY)
        return server, asking

    async def _connected(self, server: RedisServer, error: AskError) -> RedisServer:
        """The server that a redirection names."""
        endpoint = Endpoint(error.host or _host(server), error.port)
        target = self._topology.at(endpoint)
        try:
            async with asyncio.timeout(CONNECT_TIMEOUT):
                await target.connected()
        except TimeoutError:
            raise SpillUnavailableError(f"{server} names {endpoint}, which does not answer") from None
        return target


def check_replies(result: BatchResult) -> list[Reply]:
    """The replies. Raises what an error among them means."""
    for reply in result.replies:
        if isinstance(reply, ResponseError):
            raise translate_reply(reply, result)
    return result.replies


def translate_reply(error: ResponseError, result: BatchResult) -> SpillError:
    """The error of this package that an answer of Redis stands for."""
    failure = translate_error(error, result.server)
    if isinstance(error, ReadOnlyError) and isinstance(failure, SpillUnavailableError):
        result.session.fail(failure)
    return failure


def _session(server: RedisServer, run_id: str | None) -> RedisSession:
    session = server.session()
    if run_id is not None and session.run_id != run_id:
        raise LeaseLostError(f"{server} is not the run of Redis that gave the lease: load the spool again")
    return session


async def _send(session: RedisSession, channel: Channel, commands: list[Command], *, asking: bool) -> list[Reply]:
    if not asking:
        return await session.run(channel, commands)
    sent: list[Command] = [part for command in commands for part in (("ASKING",), command)]
    return (await session.run(channel, sent))[1::2]


def _host(server: RedisServer) -> str:
    return server.endpoint.host if server.endpoint else ""
