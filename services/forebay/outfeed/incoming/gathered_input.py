"""Buffers the input from a sending news server, so that its pipelined articles share one disk sync."""

import re

from forebay.outfeed.incoming.wire_form import TERMINATOR

GATHER_BYTES = 128 << 10
"""Size in bytes at which the buffered NNTP commands are run at once, without waiting for more input."""

_CHECK = b"CHECK <"
_CHECKS = re.compile(rb"(?:CHECK <.*+\n)+")


class GatheredInput:
    """Buffers the input from a sending server, and estimates whether more pipelined commands will follow.

    The estimate only decides how long to wait before running the commands. It does not affect their results.
    """

    def __init__(self) -> None:
        self._chunks: list[bytes] = []
        self._size = 0
        self._commands = 0
        self._window = 0
        """The estimated number of commands that the sending server sends before it waits for replies.

        It is updated whenever articles have been committed to disk.
        """

    def __bool__(self) -> bool:
        return bool(self._size)

    @property
    def is_full(self) -> bool:
        """Whether so much input is buffered that its commands should be run without waiting for more."""
        return self._size >= GATHER_BYTES

    @property
    def expects_more(self) -> bool:
        """Whether more pipelined articles are likely to arrive, so that it is worth waiting for them.

        This is true if the buffer begins with a TAKETHIS command, and holds fewer commands than the sender usually
        sends before it waits for replies.
        """
        is_partial = self._window > 1 and self._commands < self._window
        return is_partial and bool(self) and self._chunks[0].startswith(b"TAKETHIS")

    def add(self, data: bytes) -> None:
        """Append input."""
        self._chunks.append(data)
        self._size += len(data)
        if not self.is_full:
            self._commands += data.count(TERMINATOR) + data.count(_CHECK)

    def committed(self, commands: int) -> None:
        """Update the estimate of how many commands the sender sends before it waits for replies.

        The new estimate is `commands`, the number that was just answered, plus the number still in the buffer.
        """
        self._window = commands + self._commands

    def take_checks(self) -> bytes:
        """Remove and return the CHECK commands at the start of the input, which need no disk write."""
        if not self or not self._chunks[0].startswith(_CHECK):
            return b""
        data = b"".join(self._chunks)
        checks = _CHECKS.match(data)
        end = checks.end() if checks else 0
        self._chunks = [data[end:]] if end < len(data) else []
        self._size -= end
        self._commands = max(0, self._commands - data.count(_CHECK, 0, end))
        return data[:end]

    def take(self) -> bytes:
        """Remove and return all buffered input."""
        data = b"".join(self._chunks)
        self._chunks.clear()
        self._size = self._commands = 0
        return data
