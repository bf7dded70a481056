"""Estimates the free memory of one Redis server, so that it need not be measured before every write."""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager

from redis.exceptions import ResponseError

from forebay.spill.redis.replies import parse_info, translate_error
from forebay.spill.redis.server import RedisServer
from forebay.spill.redis.session import Channel
from forebay.spill.sharing.reserve import ServerMemory

MAX_AGE = 1.0
"""Maximum seconds for which a measurement of Redis' memory use is reused."""
UNREAD_SHARE = 1 / 16
"""The fraction of Redis' free memory that this service may fill before it measures the free memory again.

The fraction is small, because other services may be filling the same memory.
"""


async def read_memory(server: RedisServer) -> ServerMemory:
    """Return a Redis server's memory limit and free memory, calculated from its INFO fields.

    Raises `SpillError`.
    """
    (reply,) = await server.session().run(Channel.WORK, [("INFO", "memory", "keyspace")])
    if isinstance(reply, ResponseError):
        raise translate_error(reply, server)
    return ServerMemory.parse(parse_info(reply))


class MemoryGauge:
    """Estimates a Redis server's free memory: the last measurement minus this service's writes since then.

    Without subtracting them, several concurrent writes could each appear to fit into the same free memory.
    """

    def __init__(self, server: RedisServer) -> None:
        self.reading = ServerMemory(0, 0)
        self._server = server
        self._read_at = float("-inf")
        self._begun = self._ended = 0
        """Total bytes of all writes to Redis that have started.

        `_ended` is the total for the writes that have finished.
        """
        self._covered = 0
        """Total bytes of the writes that had completed before Redis' memory use was last measured.

        The measurement already includes them, so they are not subtracted from the free memory again.
        """

    @property
    def memory(self) -> ServerMemory:
        """An estimate of the Redis server's memory after all writes that have started.

        It is the last measurement, with the size of later writes subtracted from the free memory.
        """
        return self.reading._replace(free=self.reading.free - (self._begun - self._covered))

    async def refresh(self, nbytes: int) -> None:
        """Measure the Redis server's memory again before a write of `nbytes`, if necessary.

        The last measurement is reused while it is recent and little was written since. Raises `SpillError`.
        """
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
        """Count `nbytes` as a write to Redis that is in progress for the duration of the `with` block."""
        self._begun += nbytes
        try:
            yield
        finally:
            self._ended += nbytes
