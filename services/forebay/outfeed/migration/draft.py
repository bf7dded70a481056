"""A peer on its way from INN's files to a Peerfeed."""

from dataclasses import dataclass, field
from typing import Any, NamedTuple


class SourceLocation(NamedTuple):
    """Where something stands."""

    file: str
    line: int
    """From 1."""

    def __str__(self) -> str:
        return f"{self.file}:{self.line}"


class Note(NamedTuple):
    """One thing that could not be carried over, or not as it was."""

    location: SourceLocation
    subject: str
    """The key or the flag, behind the peer's name where only one peer is meant."""
    reason: str
    """Why, and what to do where something is to be done."""

    def __str__(self) -> str:
        return f"{self.location}: {self.subject}: {self.reason}"


@dataclass
class PeerDraft:
    """What is known of a peer so far."""

    site: str
    """Its name in INN's files."""
    location: SourceLocation
    """Where it is described."""
    spec: dict[str, Any] = field(default_factory=dict)
    """As a manifest has it."""
    username: str = ""
    password: str = field(default="", repr=False)
    notes: list[Note] = field(default_factory=list)

    def put(self, path: str, value: object) -> None:
        """Set a field of the spec, named as `a.b`."""
        *objects, name = path.split(".")
        held = self.spec
        for part in objects:
            held = held.setdefault(part, {})
        held[name] = value

    def note(self, location: SourceLocation, subject: str, reason: str) -> None:
        """Something is not carried over as it was, which does not change what the peer gets."""
        self.notes.append(Note(location, f"{self.site}: {subject}", reason))

    def pause_with_note(self, location: SourceLocation, subject: str, reason: str) -> None:
        """A rule is lost that kept articles from the peer, or decided which it gets: until someone has looked, none."""
        self.put("pause", True)
        self.note(location, subject, f"{reason}; the peer is paused until you review it")
