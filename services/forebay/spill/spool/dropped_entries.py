"""Reads the entries that compactions have dropped from a Redis queue.

The service needs them to free the data that they refer to, such as stored articles.
"""

from forebay.spill.compaction.staging import DROPPED_PER_ENTRY
from forebay.spill.keys import start_after
from forebay.spill.redis import scripts
from forebay.spill.spool.context import SpoolContext
from forebay.spill.spool.limits import Dropped


class DroppedEntryReader:
    """Reads the entries that compaction jobs have dropped from a queue, starting with the oldest job.

    They are kept in separate Redis streams so that the service can free the data that they refer to, such as article
    bodies. After that, it deletes those streams with `forget`.
    """

    def __init__(self, context: SpoolContext) -> None:
        self._context = context
        self._finished: set[int] = set()
        """The IDs of the streams of dropped entries that have been read completely, and that `forget` may delete."""
        self._cursor: bytes | None = None
        """The ID of the last entry that was read from the current Redis stream of dropped entries."""
        self._buffer: list[bytes] = []
        """Entries read from the current stream and not yet returned."""

    async def read(self, count: int) -> Dropped | None:
        """Return the next `count` or fewer entries that compactions have dropped, or None if none are left.

        The entries of one call all come from the same Redis stream.
        """
        context = self._context
        for dropped_stream in list(context.metadata.dropped_streams):
            if dropped_stream.id in self._finished:
                continue
            if not self._buffer:
                stream = context.keys.dropped_stream(dropped_stream.id)
                await (self._read_block(stream) if dropped_stream.packed else self._read(stream, count))
            if self._buffer:
                entries, self._buffer = self._buffer[:count], self._buffer[count:]
                return Dropped(dropped_stream.reason, entries, dropped_stream.kind)
            self._finished.add(dropped_stream.id)
            if self._cursor is None and context.metadata.dropped_streams[:1] == [dropped_stream]:
                # The stream was deleted from outside, so the service has nothing to release first.
                await self.forget()
            self._cursor = None
        return None

    async def _read(self, stream: str, count: int) -> None:
        """Read about `count` dropped queue entries from a Redis stream into the buffer.

        Each Redis stream entry holds many dropped entries, one in each field.
        """
        start = start_after(self._cursor)
        (reply,) = await self._context.run(("XRANGE", stream, start, "+", "COUNT", max(1, count // DROPPED_PER_ENTRY)))
        for self._cursor, fields in reply:
            self._buffer += fields[1::2]

    async def _read_block(self, stream: str) -> None:
        if block := await self._context.blocks.fetch(stream, self._cursor):
            self._cursor = block.entries[-1].id
            self._buffer = [entry.data for entry in block.entries]

    async def forget(self) -> None:
        """Delete from Redis the streams of dropped entries in which `read` has found no more entries."""
        context = self._context
        while context.metadata.dropped_streams and context.metadata.dropped_streams[0].id in self._finished:
            number = context.metadata.dropped_streams[0].id
            command = scripts.FORGET.call(
                [context.keys.meta, context.keys.dropped_stream(number)], [context.lease_holder.token, number]
            )
            (reply,) = await context.run(command)
            if reply[0] != b"OK":
                await context.reload()
                return
            context.metadata.dropped_streams.pop(0)
            self._finished.discard(number)
