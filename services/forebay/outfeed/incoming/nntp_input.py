"""An incremental parser that splits an incoming NNTP byte stream into commands and articles."""

import re
from collections.abc import Callable, Iterable
from functools import partial
from typing import NamedTuple

from forebay.outfeed.incoming.article import MAX_MESSAGE_ID_BYTES
from forebay.outfeed.incoming.wire_form import LARGE_BYTES, TERMINATOR, find_terminator

MAX_LINE_BYTES = 512
"""Maximum length of a command line in bytes, including the CRLF (RFC 3977 section 3.1)."""

_OVERLAP = len(TERMINATOR) - 1
_TAKETHIS = re.compile(rb"TAKETHIS ([!-~]{1,%d}+)\r\n" % MAX_MESSAGE_ID_BYTES)
_CHECK = re.compile(rb"CHECK ([!-~]{1,%d}+)\r\n" % MAX_MESSAGE_ID_BYTES)


class Command(NamedTuple):
    """One command, with its article if it has one."""

    verb: bytes
    """The command's name in upper case, or empty for an empty line."""
    argument: bytes
    """The rest of the line, stripped; empty if the line is too long."""
    body: bytes | None = None
    """The article that came with a TAKETHIS or IHAVE command, or None if there is none.

    It is as sent over NNTP: dot-stuffed, and with the final dot line.
    """
    error: str = ""
    """Reason that the line or article is unusable. If set, the body is empty."""


_command: Callable[[Iterable[object]], Command] = partial(tuple.__new__, Command)
"""A fast constructor for `Command`. A named tuple's own is slower, because it is Python code."""


class CommandReader:
    """Parses commands. An article follows every TAKETHIS, and an IHAVE after `expect_article` is called.

    Incomplete input is buffered up to the line or article limit. An oversized article is discarded as it arrives.
    """

    def __init__(self, max_article_bytes: int) -> None:
        self.max_article_bytes = max_article_bytes
        self._rest = b""
        self._rest_at = 0
        """Offset in the buffer `_rest` at which the unparsed input starts.

        Keeping an offset avoids copying the buffer after each pipelined IHAVE command.
        """
        self._sending: Command | None = None
        self._chunks: list[bytes] = []
        self._size = 0
        self._tail = b""

    @property
    def within_article(self) -> bool:
        """Whether an article is expected or partly received."""
        return self._sending is not None

    @property
    def partial_bytes(self) -> int:
        """Size of the buffered part of an incomplete article."""
        return self._size if self._chunks else 0

    def feed(self, data: bytes) -> list[Command]:
        """Return the commands completed by `data`.

        Parsing stops after an IHAVE, because its reply decides what follows. Call again with `b""` to continue.
        """
        at = 0
        if self._rest:
            data, at = (self._rest[self._rest_at :] + data, 0) if data else (self._rest, self._rest_at)
            self._rest, self._rest_at = b"", 0
        commands: list[Command] = []
        end = len(data)
        while at < end:
            at = self._read_line(data, at, commands) if self._sending is None else self._read_body(data, at, commands)
            if commands and commands[-1].verb == b"IHAVE" and commands[-1].body is None:
                self._rest, self._rest_at = data, at
                break
        return commands

    def discard(self) -> None:
        """Drop the input that is not yet part of a complete command."""
        self._rest, self._rest_at, self._sending = b"", 0, None
        self._chunks = []

    def expect_article(self, command: Command) -> None:
        """Treat the next input as the article of `command`."""
        self._sending = command
        self._chunks = []
        self._size = 0
        self._tail = b"\r\n"

    def _read_line(self, data: bytes, at: int, commands: list[Command]) -> int:
        if (after := self._read_articles(data, at, commands)) > at:
            return after
        if (after := _read_checks(data, at, commands)) > at:
            return after
        end = data.find(b"\r\n", at)
        if end < 0:
            self._rest = _shortened(data[at:])
            return len(data)
        line = data[at:end]
        if len(line) <= MAX_LINE_BYTES - 2:
            command = Command(*_split(line))
        else:
            verb, _ = _split(line[:MAX_LINE_BYTES].replace(b"\r", b" "))
            command = Command(verb, b"", None, f"line is over the limit of {MAX_LINE_BYTES} bytes")
        if command.verb == b"TAKETHIS":
            self.expect_article(command)
        else:
            commands.append(command)
        return end + 2

    def _read_articles(self, data: bytes, at: int, commands: list[Command]) -> int:
        """Fast path that parses consecutive TAKETHIS commands whose articles are small and fully received.

        The commands are appended to `commands`, and the offset after them is returned. Most input from a feed of text
        articles takes this path.
        """
        while line := _TAKETHIS.match(data, at):
            start = line.end()
            # An empty article's terminator starts with the command's CRLF.
            stop = data.find(TERMINATOR, start - 2, start + LARGE_BYTES) + len(TERMINATOR)
            if stop < start or stop - start > self.max_article_bytes:
                break
            commands.append(_command((b"TAKETHIS", line[1], data[start:stop], "")))
            at = stop
        return at

    def _read_body(self, data: bytes, at: int, commands: list[Command]) -> int:
        seam = self._tail + data[at : at + _OVERLAP]
        found = seam.find(TERMINATOR)
        start = at + found - len(self._tail) if found >= 0 else find_terminator(data, at)
        ended = found >= 0 or start >= 0
        end = start + len(TERMINATOR) if ended else len(data)
        self._keep(data[at:end])
        if ended:
            commands.append(self._finished())
        return end

    def _keep(self, chunk: bytes) -> None:
        self._size += len(chunk)
        self._tail = (self._tail + chunk[-_OVERLAP:])[-_OVERLAP:]
        if self._size > self.max_article_bytes:
            self._chunks.clear()
        else:
            self._chunks.append(chunk)

    def _finished(self) -> Command:
        verb, argument, _, error = self._sending or Command(b"", b"")
        chunks, self._chunks, self._sending = self._chunks, [], None
        if self._size > self.max_article_bytes:
            error = error or f"article of {self._size} bytes is over the limit of {self.max_article_bytes}"
        return Command(verb, argument, b"" if error else b"".join(chunks), error)


def _read_checks(data: bytes, at: int, commands: list[Command]) -> int:
    """Read consecutive CHECK commands in their usual form."""
    while line := _CHECK.match(data, at):
        commands.append(_command((b"CHECK", line[1], None, "")))
        at = line.end()
    return at


def _split(line: bytes) -> tuple[bytes, bytes]:
    words = line.split(None, 1)
    if len(words) < 2:
        return b"".join(words).upper(), b""
    return words[0].upper(), words[1].rstrip()


def _shortened(line: bytes) -> bytes:
    """Truncate an overlong line, keeping its verb and its last byte, which may be the CR of its ending."""
    if len(line) <= MAX_LINE_BYTES:
        return line
    return line[:MAX_LINE_BYTES].replace(b"\r", b" ") + line[-1:]
