"""Parses newsfeeds(5), including continuation lines and variables, and finds the funnels that lead to innfeed."""

import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import PurePosixPath
from typing import NamedTuple

from forebay.outfeed.errors import MigrationError
from forebay.outfeed.migration.draft import Note, SourceLocation

_VARIABLE = re.compile(r"([!@]?)\$([A-Za-z][A-Za-z0-9_]*)")
_ASSIGNMENT = re.compile(r"\$([A-Za-z][A-Za-z0-9_]*)=(.*)")
ME = "ME"
MAX_FUNNEL_DEPTH = 10
"""Maximum length of a chain of funnels."""
_SECONDS = re.compile(r"--delay(?:=|\s+)([0-9]+)|-d\s*([0-9]+)")


@dataclass(frozen=True)
class Entry:
    """One feed entry, or the ME entry."""

    name: str
    location: SourceLocation
    excludes: tuple[str, ...]
    patterns: tuple[str, ...]
    distributions: tuple[str, ...]
    flags: tuple[str, ...]
    parameter: str

    @property
    def kind(self) -> str:
        """The letter of the entry's T flag; `f` by default."""
        return next((flag[1:2] for flag in reversed(self.flags) if flag.startswith("T")), "f")


@dataclass
class Newsfeeds:
    """A parsed newsfeeds file."""

    me: Entry | None = None
    entries: list[Entry] = field(default_factory=list)
    """All entries except ME, in file order."""
    notes: list[Note] = field(default_factory=list)


class Funnel(NamedTuple):
    """A channel that runs innfeed, directly or through a wrapper."""

    names_are_hosts: bool
    """Whether a site that is missing from innfeed.conf is dialed by its name (`innfeed -y`)."""
    delay: int = 0
    """Seconds by which `delayer` holds articles back."""


def read_newsfeeds(file: str, text: str) -> Newsfeeds:
    """Parse a file. Raises `MigrationError` for an invalid line."""
    feeds = Newsfeeds()
    variables: dict[str, str] = {}
    for location, line in _logical_lines(file, text):
        if not line.strip() or line.startswith("#"):
            continue
        if line.startswith("$"):
            name, value = _assignment(location, line)
            variables[name] = _expanded(value, variables)
        else:
            _add(feeds, _entry(location, _expanded(line, variables)))
    if feeds.me is None:
        feeds.notes.append(Note(SourceLocation(file, 1), ME, "this entry is missing; INN would not start without it"))
    return feeds


def _add(feeds: Newsfeeds, entry: Entry) -> None:
    items = (*entry.excludes, *entry.patterns, *entry.distributions, *entry.flags)
    if lost := next((item for item in items if _VARIABLE.search(item)), None):
        raise MigrationError(entry.location, f"{entry.name}: {lost} uses a variable that is not defined yet")
    if entry.name != ME:
        feeds.entries.append(entry)
    elif feeds.me is None:
        feeds.me = entry
    else:
        raise MigrationError(entry.location, f"duplicate {ME} entry: remove one")


def _logical_lines(file: str, text: str) -> Iterator[tuple[SourceLocation, str]]:
    """Join continuation lines, and yield each result with its starting location."""
    whole, begins = "", 0
    for number, line in enumerate(text.split("\n"), 1):
        if whole:
            line = line.lstrip(" \t")
        begins = begins or number
        if line.endswith("\\"):
            whole += line[:-1]
            continue
        yield SourceLocation(file, begins), whole + line
        whole, begins = "", 0
    if whole:
        yield SourceLocation(file, begins), whole


def _assignment(location: SourceLocation, line: str) -> tuple[str, str]:
    found = _ASSIGNMENT.fullmatch(line.rstrip())
    if found is None:
        raise MigrationError(location, f"{line.strip()} is not a variable assignment: expected $NAME=VALUE")
    return found[1], found[2]


def _expanded(line: str, variables: dict[str, str]) -> str:
    """Substitute variables. A `!` or `@` before a variable applies to each of its items."""

    def value(found: re.Match[str]) -> str:
        sign, name = found.groups()
        return found[0] if name not in variables else sign + variables[name].replace(",", f",{sign}")

    return _VARIABLE.sub(value, line)


def _entry(location: SourceLocation, line: str) -> Entry:
    fields = line.split(":", 3)
    if len(fields) < 3:
        problem = f"{line.strip()!r:.60} is not a valid entry: expected SITE:PATTERNS:FLAGS:PARAMETER"
        raise MigrationError(location, problem)
    site, _, excludes = fields[0].partition("/")
    patterns, _, distributions = fields[1].partition("/")
    return Entry(
        name=site.strip(),
        location=location,
        excludes=_items(excludes),
        patterns=_items(patterns),
        distributions=_items(distributions),
        flags=_items(fields[2]),
        parameter=fields[3].strip() if len(fields) > 3 else "",
    )


def _items(text: str) -> tuple[str, ...]:
    return tuple(item for part in text.split(",") if (item := part.strip()))


def innfeed_funnel(entry: Entry) -> Funnel | None:
    """Return how an entry runs innfeed, or None if it does not."""
    if entry.kind not in "cx":
        return None
    try:
        words = shlex.split(entry.parameter)
    except ValueError:
        words = entry.parameter.split()
    return _parse_command(words)


def _parse_command(words: Sequence[str]) -> Funnel | None:
    program, *arguments = [word for word in words if word != "exec"] or [""]
    name = PurePosixPath(program).name
    if name == "delayer" and "--" in arguments:
        cut = arguments.index("--")
        inner = _parse_command(arguments[cut + 1 :])
        found = _SECONDS.search(" ".join(arguments[:cut]))
        return inner and inner._replace(delay=int(found[1] or found[2]) if found else 0)
    if name == "startinnfeed" and arguments and not arguments[0].startswith("-"):
        return _parse_command(arguments)
    if name not in ("innfeed", "startinnfeed"):
        return None
    return Funnel(any(re.fullmatch(r"-[a-zA-Z]*y[a-zA-Z]*", argument) for argument in arguments))


def resolve_funnel(entry: Entry, entries: Mapping[str, Entry]) -> Entry | None:
    """Follow funnels to the final entry, or return None. `entries` is keyed by lower-case name."""
    found: Entry | None = entry
    for _ in range(MAX_FUNNEL_DEPTH):
        if found is None or found.kind != "m":
            return found
        found = entries.get(found.parameter.lower())
    return None
