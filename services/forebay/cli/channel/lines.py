"""Parses the lines that innd writes to a channel: article references and commands."""

import asyncio
import os
import re
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol
from urllib.parse import unquote_to_bytes

INSTRUCTION = "!"
MAX_LINE_BYTES = 1 << 20
_FILE_URI = "file://"
_TOKEN = re.compile(r"@[0-9A-Fa-f]{36}@")


class LineSource(Protocol):
    """A source of input lines."""

    ended: asyncio.Event
    """An event that is set when the input has ended. `take` can still return buffered lines."""

    async def take(self) -> list[str]:
        """Wait for the next input lines and return them. Returns an empty list at the end of the input."""

    def stop(self) -> None:
        """Stop reading input."""


class UnendedLine(str):
    """A string that marks the last input line as lacking its line break.

    Such a line may be incomplete, because INN's innd can close the pipe in the middle of a line.
    """

    __slots__ = ()


@dataclass(frozen=True, slots=True)
class InnArticleRef:
    """A reference to an article in INN's spool."""

    location: str
    """Storage token, file path or `file:` URI."""
    line: str
    """The original input line."""

    @property
    def sites(self) -> list[str]:
        """Return the names of the peer sites to which innd wants the article sent (newsfeeds flag `W*`).

        They are the fields after the article's location and message ID.
        """
        words = self.line.split()
        last = max(at for at, word in enumerate(words) if word == self.location or word.startswith("<"))
        return words[last + 1 :]

    @property
    def message_id(self) -> bytes:
        """The article's message ID as given in the input line, or empty if the line has none.

        INN's innd writes it if the feed has the newsfeeds flag `Wm`.
        """
        found = next((word for word in self.line.split() if word.startswith("<")), "")
        return found.encode("utf-8", "surrogateescape")

    @property
    def is_token(self) -> bool:
        """Whether `location` is an INN storage token (INN's key for an article) rather than a file path."""
        return self.location.startswith("@")

    @property
    def path(self) -> Path:
        """The article's file, if `location` is not a storage token. The path can be relative."""
        if self.location.startswith(_FILE_URI):
            return Path(os.fsdecode(unquote_to_bytes(os.fsencode(self.location.removeprefix(_FILE_URI)))))
        return Path(self.location)


@dataclass(frozen=True, slots=True)
class Instruction:
    """A command from innd, such as `!flush`, which runs once the outfeed has confirmed all earlier articles."""

    verb: str
    arguments: tuple[str, ...] = ()


def is_instruction(line: str) -> bool:
    """Return whether an input line is a command from innd, such as `!flush`, and not an article reference."""
    return line.lstrip().startswith(INSTRUCTION)


def starts_with_token(line: str) -> bool:
    """Return whether a line begins with a complete INN storage token, which is INN's key for an article."""
    return bool(_TOKEN.match(line))


def read_line(line: str) -> InnArticleRef | Instruction:
    """Parse an input line from INN's innd into a command or a reference to an article.

    An article is named by a storage token or by a file path. A token may be in any field of the line, but a path must
    be the first field. Raises `ValueError` if the line is neither a command nor an article reference.
    """
    if len(line) > MAX_LINE_BYTES:
        raise ValueError(f"the line is over the limit of {MAX_LINE_BYTES >> 20} MiB")
    words = line.split()
    if not words:
        raise ValueError("the line is empty")
    if words[0].startswith(INSTRUCTION):
        return Instruction(words[0].lstrip(INSTRUCTION).lower(), tuple(words[1:]))
    token = next((word for word in words if _TOKEN.fullmatch(word)), "")
    if not token and "/" not in words[0]:
        remedy = "unless the line was cut, add the flag Wn to the newsfeeds entry"
        raise ValueError(f"{line.strip()!r:.300} has no storage token or path: {remedy}")
    return InnArticleRef(token or words[0], line)
