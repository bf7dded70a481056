"""newsfeeds: the entries of INN's file of feeds, as newsfeeds(5) describes them, with joined lines and variables."""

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
"""Funnels that one may lead through."""
_SECONDS = re.compile(r"--delay(?:=|\s+)([0-9]+)|-d\s*([0-9]+)")


@dataclass(frozen=True)
class Entry:
    """One feed, or ME."""

    name: str
    location: SourceLocation
    excludes: tuple[str, ...]
    patterns: tuple[str, ...]
    distributions: tuple[str, ...]
    flags: tuple[str, ...]
    parameter: str

    @property
    def kind(self) -> str:
        """Letter of its T flag; `f` where it has none."""
        return next((flag[1:2] for flag in reversed(self.flags) if flag.startswith("T")), "f")


@dataclass
class Newsfeeds:
    """What the file holds."""

    me: Entry | None = None
    entries: list[Entry] = field(default_factory=list)
    """All but ME, in the order of the file."""
    notes: list[Note] = field(default_factory=list)


class Funnel(NamedTuple):
    """A program that is innfeed in the end."""

    names_are_hosts: bool
    """A site that innfeed.conf does not have is dialled by its name."""
    delay: int = 0
    """Seconds that articles are held back before."""


def read_newsfeeds(file: str, text: str) -> Newsfeeds:
    """Read a file. Raises `MigrationError` where a line is no entry."""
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
    """Lines joined where one ends in a backslash, each with the place where it begins."""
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
    """The line with the values of variables in it. A sign before one goes before each of its members."""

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
    """What an entry runs, if it is innfeed."""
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
    """The entry that a funnel leads to; None where it leads nowhere. `entries` are by name in small letters."""
    found: Entry | None = entry
    for _ in range(MAX_FUNNEL_DEPTH):
        if found is None or found.kind != "m":
            return found
        found = entries.get(found.parameter.lower())
    return None
