"""Parses the lines that innd writes to a channel: article references and commands."""

import re
from dataclasses import dataclass

INSTRUCTION = "!"
MAX_LINE_BYTES = 1 << 20
_TOKEN = re.compile(r"@[0-9A-Fa-f]{36}@")


@dataclass(frozen=True, slots=True)
class ArticleRef:
    """A reference to an article in INN's spool."""

    location: str
    """Storage token or file path."""
    line: str
    """The original input line."""

    @property
    def sites(self) -> list[str]:
        """The sites that innd chose (`W*`): the fields after the location and the message ID."""
        words = self.line.split()
        last = max(at for at, word in enumerate(words) if word == self.location or word.startswith("<"))
        return words[last + 1 :]

    @property
    def message_id(self) -> bytes:
        """The message ID on the line (`Wm`), if any."""
        found = next((word for word in self.line.split() if word.startswith("<")), "")
        return found.encode("utf-8", "surrogateescape")

    @property
    def is_token(self) -> bool:
        """Whether `location` is a storage token."""
        return self.location.startswith("@")


@dataclass(frozen=True, slots=True)
class Instruction:
    """A command to run once all earlier articles are confirmed."""

    verb: str
    arguments: tuple[str, ...] = ()


def is_instruction(line: str) -> bool:
    """Return whether a line is a command."""
    return line.lstrip().startswith(INSTRUCTION)


def read_line(line: str) -> ArticleRef | Instruction:
    """Parse a line. Raises `ValueError` if it is neither a command nor an article reference.

    A storage token may be in any field, regardless of the order of the `W` flag; a path must be first.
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
        raise ValueError(f"{line.strip()!r:.100} has no storage token or path: add the flag Wn to the newsfeeds entry")
    return ArticleRef(token or words[0], line)
