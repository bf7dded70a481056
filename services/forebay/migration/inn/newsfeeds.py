"""Parses INN's newsfeeds(5) file, including continuation lines and variables.

It also finds the entries whose articles are sent by innfeed. Such an entry is usually a funnel, which passes its
articles to another entry that runs innfeed.
"""

import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import PurePosixPath
from typing import NamedTuple

from forebay.migration.inn.draft import Note, SourceLocation
from forebay.outfeed.errors import MigrationError

_VARIABLE = re.compile(r"([!@]?)\$([A-Za-z][A-Za-z0-9_]*)")
_ASSIGNMENT = re.compile(r"\$([A-Za-z][A-Za-z0-9_]*)=(.*)")
ME = "ME"
MAX_FUNNEL_DEPTH = 10
"""Maximum number of funnel links to follow.

A funnel is a newsfeeds entry that passes its articles on to another entry.
"""
MAX_ENTRY_CHARACTERS = 256 << 10
MAX_EXPANDED_CHARACTERS = 16 << 20
"""Maximum total size of the text that variables are replaced with."""
MAX_FLAGS = 100
MAX_COMMAND_CHARACTERS = 4096
"""Number of leading characters of a newsfeeds entry's command that are checked to see whether it runs innfeed."""
_LOGICAL_LINE = re.compile(r"(?>(?:[^\\\n]++|\\(?:\n\s*+)?)*)\n?")
_CONTINUATION = re.compile(r"\\\n\s*+")
_SECONDS = re.compile(r"--delay(?:=|\s+)([0-9]{1,18})|-d\s*([0-9]{1,18})")


@dataclass(frozen=True)
class Entry:
    """One entry of INN's newsfeeds file.

    It describes the feed to one site, unless it is the special entry `ME`, which has settings for the local server.
    """

    name: str
    location: SourceLocation
    excludes: tuple[str, ...]
    patterns: tuple[str, ...]
    distributions: tuple[str, ...]
    flags: tuple[str, ...]
    parameter: str
    padded: bool = False
    """Whether any pattern, distribution or excluded site in this newsfeeds entry has spaces around it.

    INN's innd does not strip such spaces, but treats them as part of the value.
    """

    @property
    def kind(self) -> str:
        """The feed type of this newsfeeds entry: the letter after `T` in its flags, or `f` (file) by default."""
        return next((flag[1:2] for flag in reversed(self.flags) if flag.startswith("T")), "f")


@dataclass
class Newsfeeds:
    """A parsed newsfeeds file."""

    me: Entry | None = None
    entries: list[Entry] = field(default_factory=list)
    """The entries of the newsfeeds file in order, except the special entry `ME` for the local server."""
    notes: list[Note] = field(default_factory=list)


class Funnel(NamedTuple):
    """The options with which an entry of INN's newsfeeds file runs innfeed, directly or through a wrapper program."""

    names_are_hosts: bool
    """Whether innfeed runs with `-y`, and so uses a site's name as its host name if innfeed.conf lacks the site."""
    delay: int = 0
    """Seconds by which INN's `delayer` program delays each article before it passes the article to innfeed."""


def read_newsfeeds(file: str, text: str) -> Newsfeeds:
    """Parse a file, skipping invalid lines with a note.

    Raises `MigrationError` if ME is invalid, no entry is valid, or variables expand beyond the limit.
    """
    feeds, variables = Newsfeeds(), _Variables()
    for location, line in _logical_lines(file, text):
        if not line or line.startswith("#"):
            continue
        try:
            if line.startswith("$"):
                variables.assign(location, line)
            else:
                _add(feeds, _entry(location, variables.expand(location, line)))
        except ValueError as error:
            if re.match(rf"{ME}\s*[/:]", line):
                raise MigrationError(location, str(error)) from error
            feeds.notes.append(Note(location, re.split(r"[/:=\s]", line[:60])[0], f"{error}, so it is skipped"))
    if feeds.notes and not feeds.entries and feeds.me is None:
        problem = "has no valid entry (SITE:PATTERNS:FLAGS:PARAMETER): check that it is INN's newsfeeds file"
        raise MigrationError(feeds.notes[0].location, problem)
    if feeds.me is None:
        feeds.notes.append(Note(SourceLocation(file, 1), ME, "this entry is missing; INN would not start without it"))
    return feeds


def _add(feeds: Newsfeeds, entry: Entry) -> None:
    items = (*entry.excludes, *entry.patterns, *entry.distributions, *entry.flags)
    if lost := next((item for item in items if _VARIABLE.search(item)), None):
        raise ValueError(f"{lost:.60} uses a variable that is not defined yet")
    if entry.name != ME:
        feeds.entries.append(entry)
    elif feeds.me is None:
        feeds.me = entry
    else:
        raise ValueError(f"duplicate {ME} entry: remove one")


def _logical_lines(file: str, text: str) -> Iterator[tuple[SourceLocation, str]]:
    """Join continuation lines, and yield each result with its starting location."""
    number = 1
    for found in _LOGICAL_LINE.finditer(text):
        yield SourceLocation(file, number), _CONTINUATION.sub("", found[0]).strip()
        number += found[0].count("\n")


class _Variables:
    """The variables that a newsfeeds file has defined so far, and their substitution into later lines.

    The total size of the substituted text is limited. Otherwise it could grow exponentially, because a variable can
    refer to an earlier one twice.
    """

    def __init__(self) -> None:
        self._values: dict[str, str] = {}
        self._expanded = 0

    def assign(self, location: SourceLocation, line: str) -> None:
        found = _ASSIGNMENT.fullmatch(line)
        if found is None:
            raise ValueError(f"{line!r:.60} is not a variable assignment ($NAME=VALUE)")
        self._values[found[1]] = self.expand(location, found[2])

    def expand(self, location: SourceLocation, line: str) -> str:
        """Substitute variables. A `!` or `@` before a variable applies to each of its items."""

        def value(found: re.Match[str]) -> str:
            sign, name = found.groups()
            text = found[0] if name not in self._values else sign + self._values[name].replace(",", f",{sign}")
            self._expanded += len(text)
            if self._expanded > MAX_EXPANDED_CHARACTERS:
                limit = f"{MAX_EXPANDED_CHARACTERS >> 20} MiB"
                raise MigrationError(location, f"variables expand to more than {limit} in total: shorten ${name}")
            return text

        return _VARIABLE.sub(value, line)


def _entry(location: SourceLocation, line: str) -> Entry:
    fields = line.split(":", 3)
    if len(fields) < 3:
        raise ValueError(f"{line!r:.60} is not a valid entry (SITE:PATTERNS:FLAGS:PARAMETER)")
    if len(line) > MAX_ENTRY_CHARACTERS or fields[2].count(",") >= MAX_FLAGS:
        raise ValueError(f"the entry is over the limit of {MAX_ENTRY_CHARACTERS >> 10} KiB or {MAX_FLAGS} flags")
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
        padded=any(
            item != item.strip() and item.strip() for item in f"{excludes},{patterns},{distributions}".split(",")
        ),
    )


def _items(text: str) -> tuple[str, ...]:
    return tuple(item for part in text.split(",") if (item := part.strip()))


def innfeed_funnel(entry: Entry) -> Funnel | None:
    """Return the options with which a newsfeeds entry runs the innfeed program.

    Return None if the entry does not run innfeed.
    """
    if entry.kind not in "cx":
        return None
    command = entry.parameter[:MAX_COMMAND_CHARACTERS]
    try:
        words = shlex.split(command)
    except ValueError:
        words = command.split()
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
    return Funnel(any(re.fullmatch(r"-[a-xzA-Z]*y[a-zA-Z]*", argument) for argument in arguments))


def resolve_funnel(entry: Entry, entries: Mapping[str, Entry]) -> Entry:
    """Return the newsfeeds entry that finally receives the articles of `entry`.

    A funnel entry (flag `Tm`) passes its articles to another entry, which may be a funnel too. The result is still a
    funnel if its target is missing, or if the chain is too long. `entries` is keyed by lower-case name.
    """
    for _ in range(MAX_FUNNEL_DEPTH):
        if entry.kind != "m" or entry.parameter.lower() not in entries:
            break
        entry = entries[entry.parameter.lower()]
    return entry
