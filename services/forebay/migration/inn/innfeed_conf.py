"""Parses innfeed.conf(5): settings, peers and groups, with inheritance and includes."""

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from forebay.migration.inn.draft import SourceLocation
from forebay.outfeed.errors import MigrationError

MAX_INCLUDE_DEPTH = 10
MAX_INCLUDES = 5000
MAX_INCLUDED_CHARACTERS = 16 << 20
"""Maximum total size of the included files, each counted as often as it is included."""
MAX_BLOCK_DEPTH = 32
BLOCKS = ("peer", "group")
Value = bool | int | float | str
_TOKEN = re.compile(
    r"""
    (?P<space>\s+|\#[^\n]*)
    |(?P<include>\$INCLUDE[ \t]+(?P<path>[^\s\#]+))
    |"(?P<string>(?>(?:[^"\\]++|\\.)*))"
    |'(?P<character>\\[0-7]{1,3}|\\.|[^'\\])'
    |(?P<sign>[:{}])
    |(?P<word>[^\s\#"':{}]+)
    """,
    re.VERBOSE | re.DOTALL,
)
_ESCAPE = re.compile(r"\\([0-7]{1,3}|.)", re.DOTALL)
_ESCAPED = {"a": "\a", "b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v", "\n": ""}
_INTEGER = re.compile(r"[-+]?[0-9]{1,18}")
_REAL = re.compile(r"[-+]?[0-9]{1,18}\.[0-9]*")


class ConfToken(NamedTuple):
    """One lexical token."""

    kind: str
    """The type of the token: `word`, `string`, `character`, `sign` or `include`."""
    text: str
    """The token's text, without quotes and escapes."""
    location: SourceLocation

    @property
    def value(self) -> Value:
        """The token as a value. It is a number or boolean if it looks like one, with or without quotes."""
        if self.text.lower() in ("true", "false"):
            return self.text.lower() == "true"
        if _INTEGER.fullmatch(self.text):
            return int(self.text)
        return float(self.text) if _REAL.fullmatch(self.text) else self.text


def conf_tokens(file: str, text: str) -> Iterator[ConfToken]:
    """Tokenize a file, skipping comments and whitespace. Raises `MigrationError` for an unterminated string."""
    position, line = 0, 1
    while position < len(text):
        found = _TOKEN.match(text, position)
        if found is None:
            raise MigrationError(SourceLocation(file, line), f"unterminated string: add the closing {text[position]}")
        if found["space"] is None:
            yield _token(found, SourceLocation(file, line))
        line += text.count("\n", position, found.end())
        position = found.end()


def _token(found: re.Match[str], location: SourceLocation) -> ConfToken:
    if found["include"] is not None:
        return ConfToken("include", found["path"], location)
    kind = found.lastgroup or ""
    text = found[kind]
    return ConfToken(kind, _ESCAPE.sub(_unescaped, text) if kind in ("string", "character") else text, location)


def _unescaped(found: re.Match[str]) -> str:
    escape = found[1]
    return chr(int(escape, 8) & 0xFF) if escape[0] in "01234567" else _ESCAPED.get(escape, escape)


class Setting(NamedTuple):
    """A key and its value."""

    key: str
    value: Value
    location: SourceLocation
    text: str
    """The setting's value as text, not converted to a number or a boolean.

    Keys that take a string use this, so that a password such as `0123` stays intact.
    """


@dataclass
class Scope:
    """The settings at the top level, in a group or in a peer."""

    name: str
    location: SourceLocation
    parent: Scope | None = None
    """The enclosing scope; None at the top level."""
    settings: dict[str, Setting] = field(default_factory=dict)
    """Settings defined directly in this scope, by key."""

    def find(self, key: str) -> Setting | None:
        """Return a setting from this scope or the nearest enclosing one that defines it."""
        return self.settings.get(key) or (self.parent.find(key) if self.parent else None)


@dataclass
class InnfeedConf:
    """A parsed innfeed.conf, including the files that it includes."""

    top: Scope
    groups: list[Scope] = field(default_factory=list)
    peers: dict[str, Scope] = field(default_factory=dict)
    """Peers by name, in file order."""

    @property
    def scopes(self) -> Iterator[Scope]:
        """All scopes: the top level, the groups and the peers."""
        yield from (self.top, *self.groups, *self.peers.values())


def read_innfeed_conf(file: Path, text: str, load: Callable[[Path], str]) -> InnfeedConf:
    """Parse a file. `load` reads included files, whose paths are relative to the directory of `file`.

    Raises `MigrationError` for input that innfeed would also reject or that exceeds a limit, and any error from `load`.
    """
    conf = InnfeedConf(Scope("", SourceLocation(str(file), 1)))
    _Reader(conf, file.parent, load).read(file, text)
    return conf


class _Reader:
    """Parses innfeed.conf and the files that it includes into an `InnfeedConf`.

    Included files are read as one stream of tokens, so a `{ }` block may be opened in one file and closed in another.
    """

    def __init__(self, conf: InnfeedConf, directory: Path, load: Callable[[Path], str]) -> None:
        self._conf = conf
        self._directory = directory
        self._load = load
        self._scope = conf.top
        self._tokens: Iterator[ConfToken] = iter(())
        self._depth = self._includes = self._included_characters = 0

    def read(self, file: Path, text: str) -> None:
        self._tokens = self._with_includes(file, text, 0)
        for token in self._tokens:
            self._statement(token)
        if self._scope.parent:
            raise MigrationError(self._scope.location, f"the block of {self._scope.name} is not closed: add }}")

    def _with_includes(self, file: Path, text: str, depth: int) -> Iterator[ConfToken]:
        for token in conf_tokens(str(file), text):
            if token.kind != "include":
                yield token
            elif depth == MAX_INCLUDE_DEPTH:
                raise MigrationError(
                    token.location, f"$INCLUDE is nested more than {MAX_INCLUDE_DEPTH} deep: check for a loop"
                )
            else:
                path = self._directory / token.text
                yield from self._with_includes(path, self._include(path, token.location), depth + 1)

    def _include(self, path: Path, location: SourceLocation) -> str:
        try:
            text = self._load(path)
        except OSError as error:
            raise MigrationError(location, f"cannot include {path}: {error.strerror}; correct the path") from error
        self._includes += 1
        self._included_characters += len(text)
        if self._includes > MAX_INCLUDES or self._included_characters > MAX_INCLUDED_CHARACTERS:
            limit = f"{MAX_INCLUDES} files or {MAX_INCLUDED_CHARACTERS >> 20} MiB"
            raise MigrationError(location, f"$INCLUDE reads more than {limit} in total: check for repeated includes")
        return text

    def _statement(self, first: ConfToken) -> None:
        if first == ("sign", "}", first.location):
            self._close(first)
            return
        second = self._next(first)
        if first.kind == "word" and second.text == ":" and second.kind == "sign":
            self._set(first, self._next(second))
        elif first.kind == "word" and first.text.lower() in BLOCKS and second.kind in ("word", "string"):
            self._open(first.text.lower(), second)
        else:
            remedy = "give every key a value, and quote values that contain a colon"
            problem = f"expected KEY: VALUE, peer or group at {first.text!r:.60}; {remedy}"
            raise MigrationError(first.location, problem)

    def _next(self, before: ConfToken) -> ConfToken:
        token = next(self._tokens, None)
        if token is None:
            raise MigrationError(before.location, f"unexpected end of file after {before.text!r}")
        return token

    def _set(self, key: ConfToken, value: ConfToken) -> None:
        if value.kind == "sign":
            raise MigrationError(key.location, f"{key.text} has no value: add one or remove the key")
        name = key.text.lower()
        if name in self._scope.settings:
            raise MigrationError(key.location, f"{key.text} is given twice: remove one")
        self._scope.settings[name] = Setting(name, value.value, key.location, value.text)

    def _open(self, kind: str, name: ConfToken) -> None:
        brace = self._next(name)
        if brace != ("sign", "{", brace.location):
            raise MigrationError(name.location, f"{kind} {name.text} has no block: add {{")
        if self._conf.peers.get(self._scope.name) is self._scope:
            raise MigrationError(name.location, f"{kind} {name.text} is nested in peer {self._scope.name}: move it out")
        self._depth += 1
        if self._depth > MAX_BLOCK_DEPTH:
            raise MigrationError(
                name.location, f"blocks are nested more than {MAX_BLOCK_DEPTH} deep: add the missing }}"
            )
        self._scope = Scope(name.text, name.location, self._scope)
        if kind == "group":
            self._conf.groups.append(self._scope)
        elif name.text in self._conf.peers:
            raise MigrationError(name.location, f"peer {name.text} is given twice: remove one")
        else:
            self._conf.peers[name.text] = self._scope

    def _close(self, brace: ConfToken) -> None:
        if self._scope.parent is None:
            raise MigrationError(brace.location, "unmatched }: remove it")
        self._depth -= 1
        self._scope = self._scope.parent
