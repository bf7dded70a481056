"""Tracks the free memory of one Redis server between readings."""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager

from redis.exceptions import ResponseError

from forebay.spill.redis.replies import parse_info, translate_error
from forebay.spill.redis.server import RedisServer
from forebay.spill.redis.session import Channel
from forebay.spill.sharing.reserve import ServerMemory

MAX_AGE = 1.0
"""Seconds for which a reading is used."""
UNREAD_SHARE = 1 / 16
"""Part of the free memory that may be written without another reading. Other services write meanwhile too."""


async def read_memory(server: RedisServer) -> ServerMemory:
    """Ask a server for its memory. Raises `SpillError`."""
    (reply,) = await server.session().run(Channel.WORK, [("INFO", "memory", "keyspace")])
    if isinstance(reply, ResponseError):
        raise translate_error(reply, server)
    return ServerMemory.parse(parse_info(reply))


class MemoryGauge:
    """Subtracts this service's writes from the last reading, so that concurrent ones cannot all take the same room."""

    def __init__(self, server: RedisServer) -> None:
        self.reading = ServerMemory(0, 0)
        self._server = server
        self._read_at = float("-inf")
        self._begun = self._ended = 0
        """Bytes of all writes that have begun and ended."""
        self._covered = 0
        """Value of `_ended` when the reading was requested."""

    @property
    def memory(self) -> ServerMemory:
        """The memory once the writes in progress have ended."""
        return self.reading._replace(free=self.reading.free - (self._begun - self._covered))

    async def refresh(self, nbytes: int) -> None:
        """Read the memory again, unless the last reading is good enough for a write. Raises `SpillError`."""
        now = asyncio.get_running_loop().time()
        unread = self._begun - self._covered + nbytes
        if now - self._read_at < MAX_AGE and (not self.reading.limit or unread <= self.reading.free * UNREAD_SHARE):
            return
        covered = self._ended
        self.reading = await read_memory(self._server)
        self._read_at = now
        self._covered = covered

    @contextmanager
    def writing(self, nbytes: int) -> Iterator[None]:
        """Count a write that takes place in the block."""
        self._begun += nbytes
        try:
            yield
        finally:
            self._ended += nbytes
