"""A feeder's unparsed input, gathered so that its whole window shares one commit."""

import re

from forebay.outfeed.incoming.wire_form import TERMINATOR

GATHER_BYTES = 128 << 10
"""Gathered input that is worth a commit of its own."""

_CHECK = b"CHECK <"
_CHECKS = re.compile(rb"(?:CHECK <.*+\n)+")


class GatheredInput:
    """Estimates whether a window is complete. A wrong estimate changes when commands run, never their meaning."""

    def __init__(self) -> None:
        self._chunks: list[bytes] = []
        self._size = 0
        self._commands = 0
        self._window = 0
        """Commands that were unanswered at the end of the last commit. With as many, the feeder sends no more."""

    def __bool__(self) -> bool:
        return bool(self._size)

    @property
    def is_full(self) -> bool:
        """Whether the input is too large to wait for more."""
        return self._size >= GATHER_BYTES

    @property
    def expects_more(self) -> bool:
        """Whether the input begins with an article, and is less than the window of a streaming feeder."""
        is_partial = self._window > 1 and self._commands < self._window
        return is_partial and bool(self) and self._chunks[0].startswith(b"TAKETHIS")

    def add(self, data: bytes) -> None:
        """Append input."""
        self._chunks.append(data)
        self._size += len(data)
        if not self.is_full:
            self._commands += data.count(TERMINATOR) + data.count(_CHECK)

    def committed(self, commands: int) -> None:
        """Measure the window at the end of a commit that answers this many commands."""
        self._window = commands + self._commands

    def take_checks(self) -> bytes:
        """Remove and return the CHECK commands at the start, whose replies need no commit."""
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
        """Remove and return everything."""
        data = b"".join(self._chunks)
        self._chunks.clear()
        self._size = self._commands = 0
        return data
