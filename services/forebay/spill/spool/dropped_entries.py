"""Castoffs: entries that compactions have dropped, for the owner's service to release what they stand for."""

from forebay.spill.compaction.staging import DROPPED_PER_ENTRY
from forebay.spill.redis import scripts
from forebay.spill.spool.context import SpoolContext
from forebay.spill.spool.limits import Dropped


class DroppedEntryReader:
    """Told in order, oldest compaction first, and deleted afterwards."""

    def __init__(self, context: SpoolContext) -> None:
        self._context = context
        self._finished: set[int] = set()
        """Streams that were read to their end."""
        self._cursor: bytes | None = None
        """Up to where the next one was read."""
        self._buffer: list[bytes] = []
        """What was read of it and is not told yet."""

    async def read(self, count: int) -> Dropped | None:
        """The next entries of one stream, at most `count`; None when all were read."""
        context = self._context
        for dropped_stream in list(context.metadata.dropped_streams):
            if dropped_stream.id in self._finished:
                continue
            if not self._buffer:
                await self._read(context.keys.dropped_stream(dropped_stream.id), count)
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
        """Read on in a stream, whose entries have many fields each."""
        start = b"(" + self._cursor if self._cursor else b"-"
        (reply,) = await self._context.run(("XRANGE", stream, start, "+", "COUNT", max(1, count // DROPPED_PER_ENTRY)))
        for self._cursor, fields in reply:
            self._buffer += fields[1::2]

    async def forget(self) -> None:
        """Delete the streams that were read to their end."""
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
