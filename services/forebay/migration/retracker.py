"""Converts lists of trackers to Forwarder manifests: retracker's `forwarders.yml`, or plain text with announce URLs."""

import re
from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple
from urllib.parse import urlsplit

import yaml

from forebay.announcer.errors import ForwardersFileError
from forebay.api.files.document import Loader
from forebay.api.manifests import read_object
from forebay.api.v1alpha1.metadata import API_VERSION

SCHEMES = ("http", "https", "udp")
MAX_ENTRIES = 10_000
"""Maximum entries in one file, usable or not."""
MAX_VALUE_LENGTH = 2048
MAX_DEPTH = 10
MAX_KEYS = 20
"""Maximum number of YAML keys in one tracker's entry.

Together with `MAX_VALUE_LENGTH`, it keeps YAML aliases from expanding to a huge size.
"""

_TOO_DEEP = f"is nested more than {MAX_DEPTH} levels deep; expected a flat list"
_TOO_LONG = f"exceeds the limit of {MAX_ENTRIES:,} entries; shorten the list"
_FIELDS = {"uri": "url", "host": "hostHeader", "ip": "externalIp"}
_KEYS = ("uri", "name", "ip", "host")
_MAX_LABEL_LENGTH = 55
"""Maximum length of each dot-separated part (DNS label) of a generated Forwarder name.

It is below the RFC 1123 limit, to leave space for a numeric suffix.
"""
_MAX_NAME_LENGTH = 240
_MAX_SHOWN_LENGTH = 80
_URL_LINE = re.compile(r"^[ \t\"']*(?:bt-tracker=)?(?:https?|udp|wss?)://", re.IGNORECASE | re.MULTILINE)
_URI_LINE = re.compile(r"^[-*\d.)\[{ \t\"']*(?:uri\"?:[ \t\"']*)?(?:https?|udp|wss?)://", re.IGNORECASE | re.MULTILINE)
_YAML_START = re.compile(r"[-\[{%]|[\w-]+:(?:\s|$)")
_KEY_LINE = re.compile(r"^[- \t]*uri:", re.MULTILINE)
_FENCE = re.compile(r"^```.*", re.MULTILINE)
_SEPARATOR = re.compile(r"\s+|[,;|](?=[\"']?[A-Za-z]{2,5}://)")
_COMMENT = re.compile(r"(?:^|\s)#")
_ORIGIN = re.compile(r"([A-Za-z]+://)?(?:[^/?#@]*@)?([^/?#]*)")


class Note(NamedTuple):
    """A message to the user about a tracker, or one of its settings, that was not imported."""

    location: str
    subject: str
    """The scheme and host of the tracker's URL. The rest of the URL is left out, because it may contain a passkey."""
    reason: str


class ImportedForwarders(NamedTuple):
    """The Forwarder manifests generated from lists of trackers, with reports of what was not imported."""

    manifests: list[dict[str, Any]]
    notes: list[Note]


class _Entry(NamedTuple):
    line: int
    fields: dict[str, str]
    problem: str = ""


class _UnusableError(Exception):
    """An entry cannot become a Forwarder. The message is the reason."""


def lists_trackers(text: str) -> bool:
    """Return whether a file's text looks like a list of BitTorrent trackers, because some line has a tracker URL."""
    return _URI_LINE.search(text) is not None


def read_forwarders(files: Iterable[tuple[str, str]], announcer: str) -> ImportedForwarders:
    """Convert lists of BitTorrent trackers to Forwarder manifests, one for each usable entry, in order.

    `files` has (file name, text) pairs. Each manifest is named after its entry, or after the host of its URI if the
    entry has no name. Names are adjusted to be valid and unique.

    Raises `ForwardersFileError` if a file is malformed, or if there are entries but none is usable.
    """
    manifests: dict[frozenset[tuple[str, str]], dict[str, Any]] = {}
    notes, names = [], _UniqueNames()
    for file, text in files:
        for entry in _entries(file, text):
            location, subject = f"{file}:{entry.line}", _origin(entry.fields.get("uri", ""))
            try:
                fields = _usable_fields(entry)
                identity = frozenset(fields.items())
                if identity in manifests:
                    raise _UnusableError("it repeats an earlier entry")
                manifests[identity] = _manifest(fields, announcer, names)
            except _UnusableError as error:
                notes.append(Note(location, subject, f"skipped: {error}"))
                continue
            if unknown := [key[:_MAX_SHOWN_LENGTH] for key in entry.fields if key not in _KEYS]:
                notes.append(Note(location, subject, f"ignored {', '.join(unknown)}: the keys are {', '.join(_KEYS)}"))
    if notes and not manifests:
        raise ForwardersFileError(f"no entry is usable; {notes[0].location}: {notes[0].reason}")
    return ImportedForwarders(list(manifests.values()), notes)


def _entries(file: str, text: str) -> Iterator[_Entry]:
    # Lists are often copied from web pages, with no-break spaces or Markdown's code fences.
    text = _FENCE.sub("", text.replace("\xa0", " "))
    lines = [_COMMENT.split(line, maxsplit=1)[0].strip() for line in text.split("\n")]
    is_yaml = _is_yaml(text, next((line for line in lines if line not in ("", "---")), ""))
    for count, entry in enumerate(_yaml_entries(file, text) if is_yaml else _plain_entries(lines)):
        if count == MAX_ENTRIES:
            raise ForwardersFileError(f"{file}: {_TOO_LONG}")
        yield entry


def _is_yaml(text: str, first_line: str) -> bool:
    if not first_line or first_line.startswith(("[", "- ")) or _KEY_LINE.search(text):
        return True
    # A plain list may have a title that looks like YAML, such as "Trackers:" or "-----".
    return _YAML_START.match(first_line) is not None and _URL_LINE.search(text) is None


def _plain_entries(lines: Iterable[str]) -> Iterator[_Entry]:
    """Yield an entry for each tracker URL in the lines of a plain text file.

    A line may have several URLs, separated by spaces, by `|`, or by commas as in aria2's `bt-tracker` option. A
    non-empty line without a URL also yields an entry, so that it is reported as unusable.
    """
    for number, line in enumerate(lines, start=1):
        urls = [word for word in _SEPARATOR.split(line.removeprefix("bt-tracker=")) if "://" in word]
        for url in urls or filter(None, [line]):
            yield _Entry(number, {"uri": _without_columns(url.lstrip("\"'")).rstrip("\"',;")})


def _without_columns(url: str) -> str:
    """Return the tracker URL at the start of a CSV row, without the columns that follow it.

    A comma or semicolon after the URL's `?` is treated as part of its query string, and not as a column separator.
    """
    path, mark, query = url.partition("?")
    first, *others = re.split(r"[,;\"]", path, maxsplit=1)
    return first if others else path + mark + query.partition('"')[0]


def _yaml_entries(file: str, text: str) -> Iterator[_Entry]:
    """Parse a YAML list of trackers, and yield one entry per tracker.

    All values are kept as text, so `0123` does not become a number, nor `off` a boolean.
    """
    try:
        _check_size(file, text)
        documents = list(yaml.compose_all(text, Loader=Loader))
    # The cause is not chained because it quotes the input, which may contain passkeys.
    except yaml.MarkedYAMLError as error:
        if "nesting depth" in str(error.problem):  # libyaml's own limit
            raise ForwardersFileError(f"{file}: {_TOO_DEEP}") from None
        line = f":{error.problem_mark.line + 1}" if error.problem_mark else ""
        raise ForwardersFileError(f"{file}{line}: invalid YAML: {error.problem}") from None
    except yaml.YAMLError as error:
        raise ForwardersFileError(f"{file}: invalid YAML: {str(error).splitlines()[0]}") from None
    for document in documents:
        if isinstance(document, yaml.SequenceNode):
            yield from map(_yaml_entry, document.value)
        elif not _is_null(document):
            raise ForwardersFileError(
                f"{file}: is not a list of trackers; expected entries such as `- uri: http://…/announce`"
            )


def _check_size(file: str, text: str) -> None:
    """Raise `ForwardersFileError` if a YAML file is too long or too deeply nested.

    The check scans the text without loading it as a document.
    """
    depth = 0
    for count, event in enumerate(yaml.parse(text, Loader=Loader)):
        depth += isinstance(event, yaml.CollectionStartEvent) - isinstance(event, yaml.CollectionEndEvent)
        if depth > MAX_DEPTH:
            raise ForwardersFileError(f"{file}: {_TOO_DEEP}")
        if count > MAX_ENTRIES * MAX_KEYS:
            raise ForwardersFileError(f"{file}: {_TOO_LONG}")


def _yaml_entry(node: yaml.Node) -> _Entry:
    line = node.start_mark.line + 1
    if isinstance(node, yaml.ScalarNode):
        return _Entry(line, {"uri": node.value})
    if not isinstance(node, yaml.MappingNode) or len(node.value) > MAX_KEYS:
        return _Entry(line, {}, "expected a URL, or a mapping such as `uri: http://…/announce`")
    merged = [value for key, value in node.value if key.value == "<<" and isinstance(value, yaml.MappingNode)]
    pairs = [pair for base in merged for pair in base.value[:MAX_KEYS]]
    pairs += [(key, value) for key, value in node.value if key.value != "<<" or value not in merged]
    if not all(isinstance(part, yaml.ScalarNode) for pair in pairs for part in pair):
        return _Entry(line, {}, "its values must be strings, not lists or mappings")
    return _Entry(
        line, {key.value[:_MAX_SHOWN_LENGTH].lower(): value.value for key, value in pairs if not _is_null(value)}
    )


def _is_null(node: yaml.Node) -> bool:
    return node.tag.endswith(":null")


def _usable_fields(entry: _Entry) -> dict[str, str]:
    """Return the supported, non-empty settings of one tracker in the input file, with its URL normalized.

    Raises `_UnusableError` if the tracker cannot be imported.
    """
    if entry.problem:
        raise _UnusableError(entry.problem)
    if any(len(value) > MAX_VALUE_LENGTH for value in entry.fields.values()):
        raise _UnusableError(f"a value exceeds the limit of {MAX_VALUE_LENGTH} characters")
    fields = {key: value.strip() for key, value in entry.fields.items() if key in _KEYS and value.strip()}
    if "uri" not in fields:
        raise _UnusableError("it has no uri")
    return fields | {"uri": _tracker_url(fields["uri"])}


def _tracker_url(uri: str) -> str:
    """Return a URL with its scheme and host in lower case, and without a fragment. Raises `_UnusableError`."""
    try:
        parts = urlsplit(uri)
        port = parts.port
    except ValueError:
        raise _UnusableError("the URL's host or port is invalid") from None
    if not parts.scheme or not parts.hostname:
        raise _UnusableError("it is not a URL such as http://HOST/announce or udp://HOST:PORT")
    if parts.scheme not in SCHEMES:
        raise _UnusableError(f"{parts.scheme} is not supported; the schemes are {', '.join(SCHEMES)}")
    if port == 0 or (parts.scheme == "udp" and port is None):
        raise _UnusableError("the URL needs a port from 1 to 65535")
    if parts.hostname.endswith((".i2p", ".onion")):
        raise _UnusableError("I2P and Tor trackers need a proxy, which is not supported")
    return parts._replace(netloc=parts.netloc.lower()).geturl().partition("#")[0]


def _origin(uri: str) -> str:
    found = _ORIGIN.match(uri[:MAX_VALUE_LENGTH].strip())
    return "".join(found.groups(""))[:_MAX_SHOWN_LENGTH] if found else ""


def _manifest(fields: dict[str, str], announcer: str, names: _UniqueNames) -> dict[str, Any]:
    """Build and validate the Forwarder manifest for one tracker. Raises `_UnusableError`."""
    spec = {"announcerRef": {"name": announcer}} | {new: fields[old] for old, new in _FIELDS.items() if old in fields}
    metadata = {"name": _name(fields)}
    manifest = {"apiVersion": API_VERSION, "kind": "Forwarder", "metadata": metadata, "spec": spec}
    if violations := read_object(manifest).violations:
        raise _UnusableError(str(violations[0]))
    metadata["name"] = names.take(metadata["name"])
    return manifest


def _name(fields: dict[str, str]) -> str:
    """Derive a valid Kubernetes resource name (RFC 1123) from a tracker's name or host name."""
    wanted = fields.get("name") or urlsplit(fields["uri"]).hostname or ""
    labels = re.sub(r"[^a-z0-9.]+", "-", wanted.lower()).split(".")
    fitting = [label.strip("-")[:_MAX_LABEL_LENGTH].rstrip("-") for label in labels]
    return ".".join(filter(None, fitting))[:_MAX_NAME_LENGTH].rstrip("-.") or "forwarder"


class _UniqueNames:
    """Makes Forwarder names unique, by appending `-2`, `-3` and so on to a name that is already taken."""

    def __init__(self) -> None:
        self._taken: set[str] = set()
        self._repeats: Counter[str] = Counter()

    def take(self, name: str) -> str:
        candidate = name
        while candidate in self._taken:
            self._repeats[name] += 1
            candidate = f"{name}-{self._repeats[name] + 1}"
        self._taken.add(candidate)
        return candidate
