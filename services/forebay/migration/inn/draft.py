"""Intermediate results of an INN import: draft Peerfeeds, and notes on settings that could not be converted."""

from dataclasses import dataclass, field
from typing import Any, NamedTuple


class SourceLocation(NamedTuple):
    """A position in an input file."""

    file: str
    line: int
    """The line number, starting at 1."""

    def __str__(self) -> str:
        return f"{self.file}:{self.line}"


class Note(NamedTuple):
    """A message to the user about an INN setting that the import has dropped or changed."""

    location: SourceLocation
    subject: str
    """The key or flag, prefixed with the peer's name if it concerns one peer."""
    reason: str
    """The explanation, with a remedy if one is needed."""

    def __str__(self) -> str:
        """Return one printable line, which is safe as a YAML comment."""
        text = f"{self.location}: {self.subject}: {self.reason}"
        return "".join(character if character.isprintable() else "?" for character in text)


@dataclass
class PeerDraft:
    """The settings collected so far for one Peerfeed resource while INN's configuration files are converted.

    They are validated and turned into a manifest later.
    """

    site: str
    """The peer's name in INN's files."""
    location: SourceLocation
    """The place where the peer is defined."""
    spec: dict[str, Any] = field(default_factory=dict)
    """The `spec` of the Peerfeed being built, as a dict with the field names of a manifest."""
    username: str = ""
    password: str = field(default="", repr=False)
    notes: list[Note] = field(default_factory=list)

    def put(self, path: str, value: object) -> None:
        """Set a spec field, given as a dotted path."""
        *objects, name = path.split(".")
        held = self.spec
        for part in objects:
            held = held.setdefault(part, {})
        held[name] = value

    def note(self, location: SourceLocation, subject: str, reason: str) -> None:
        """Record a warning that one of the peer's INN settings was dropped or changed.

        If the setting decides which articles the peer receives, use `pause_with_note` instead.
        """
        self.notes.append(Note(location, f"{self.site}: {subject}", reason))

    def pause_with_note(self, location: SourceLocation, subject: str, reason: str) -> None:
        """Record a warning that an INN setting could not be converted, and mark the Peerfeed as paused.

        Use this for a setting that decides which articles the peer receives. The peer then gets nothing until the user
        has reviewed it.
        """
        self.put("pause", True)
        self.note(location, subject, f"{reason}; the peer is paused until you review it")
