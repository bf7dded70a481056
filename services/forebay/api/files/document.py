"""YAML and JSON parser that records the line number of each value.

It builds plain data from PyYAML's node tree because `safe_load` discards line numbers, accepts duplicate keys
(https://github.com/yaml/pyyaml/issues/165) and expands aliases without limit.
"""

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any

import yaml
from yaml.constructor import SafeConstructor
from yaml.reader import ReaderError

from forebay.api.errors import ManifestError, Path, Violation
from forebay.api.files.json_stream import as_yaml
from forebay.api.files.text_file import MAX_TEXT_BYTES

# The C parser is ten times faster, but PyYAML only has it if it was built with libyaml.
Loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)

MAX_DEPTH = 50
MAX_NUMBER_LENGTH = 100
TOO_DEEP = f"is nested too deeply; use at most {MAX_DEPTH} levels"
TOO_LARGE = f"its aliases expand to over {MAX_TEXT_BYTES:,} bytes; use fewer aliases"
NOT_TEXT = "is not UTF-8 text, or has a control character; save it as UTF-8"
YAML_REMEDY = "indent with spaces and quote strings that contain special characters"
JSON_REMEDY = "check its commas, quotes and brackets, and remove any comments"

_TAG = "tag:yaml.org,2002:"
_MERGE_TAG = f"{_TAG}merge"
_NUMBER_TAGS = (f"{_TAG}int", f"{_TAG}float")
# Only numbers of 010 and above differ between octal and decimal.
_OCTAL = re.compile(r"[-+]?0+[1-7][0-7]+")
_CONSTRUCTOR = SafeConstructor()
_SCALARS: dict[str, Callable[[yaml.ScalarNode], Any]] = {
    f"{_TAG}str": lambda node: node.value,
    # Like kubectl, treat dates as strings.
    f"{_TAG}timestamp": lambda node: node.value,
    f"{_TAG}value": lambda node: node.value,
    _MERGE_TAG: lambda node: node.value,
    f"{_TAG}null": lambda node: None,
    f"{_TAG}bool": _CONSTRUCTOR.construct_yaml_bool,
    f"{_TAG}int": _CONSTRUCTOR.construct_yaml_int,
    f"{_TAG}float": _CONSTRUCTOR.construct_yaml_float,
}


@dataclass
class Document:
    """One YAML document of a file."""

    file: str
    lines: dict[Path, int] = field(default_factory=dict)
    """Line number of each value, counted from 1, by path. The empty path is the whole document."""
    value: Any = None
    """The parsed content: dicts, lists, strings, numbers, booleans and None."""
    flaws: dict[Path, str] = field(default_factory=dict)
    """An error message for each value that could not be parsed, by its path.

    `check` raises these errors, so they do not matter in a document that is skipped.
    """
    doubts: dict[Path, str] = field(default_factory=dict)
    """Warnings about values that may not mean what their author intended, by the value's path.

    The warnings never include the value itself.
    """
    unquoted: dict[Path, str] = field(default_factory=dict, repr=False)
    """The original text of each unquoted string and floating-point number in the document, by its path."""

    def check(self) -> None:
        """Raise `ManifestError` for the first value in this YAML document that could not be parsed."""
        if self.flaws:
            raise self.error(*next(iter(self.flaws.items())))

    def line(self, path: Path = ()) -> int:
        """Return the line number of a value, or of its nearest ancestor if the value is missing."""
        while path not in self.lines and path:
            path = path[:-1]
        return self.lines[path]

    def location(self, path: Path = ()) -> str:
        """Return `file:line` of a value."""
        return f"{self.file}:{self.line(path)}"

    def error(self, path: Path, problem: str) -> ManifestError:
        """Return an error that names the file, line and field of a value."""
        return ManifestError([f"{self.location(path)}: {Violation(path, problem)}"])

    def items(self, key: str) -> list[Document]:
        """Return each item of the list at a top-level key as a document of its own."""
        items = [Document(self.file, value=value) for value in self.value[key]]
        for name in ("lines", "flaws", "doubts", "unquoted"):
            for path, entry in getattr(self, name).items():
                if len(path) > 1 and path[0] == key and isinstance(path[1], int):
                    getattr(items[path[1]], name)[path[2:]] = entry
        return items


def parse_documents(file: str, data: bytes) -> Iterator[Document]:
    """Yield the non-empty documents of a file. Raises `ManifestError` if the syntax is invalid or a limit exceeded."""
    data = as_yaml(data)
    budget = MAX_TEXT_BYTES
    try:
        _check_depth(file, data)
        for node in yaml.compose_all(data, Loader=Loader):
            document = Document(file)
            reader = _Reader(document, budget)
            document.value = reader.read(node, ())
            budget = reader.budget
            if document.value is not None or document.flaws:
                yield document
    # The causes are not chained because they quote the input, which may contain secrets.
    except yaml.MarkedYAMLError as error:
        line = f":{error.problem_mark.line + 1}" if error.problem_mark else ""
        if "nesting depth" in str(error.problem):  # Recent versions of libyaml have a limit of their own.
            raise ManifestError([f"{file}{line}: {TOO_DEEP}"]) from None
        raise _syntax_error(file, line, str(error.problem)) from None
    except ReaderError as error:
        number = data.count(b"\n", 0, error.position) + 1
        raise ManifestError([f"{file}:{number}: {NOT_TEXT}"]) from None


def _syntax_error(file: str, line: str, problem: str) -> ManifestError:
    syntax, remedy = ("JSON", JSON_REMEDY) if file.lower().endswith(".json") else ("YAML", YAML_REMEDY)
    return ManifestError([f"{file}{line}: invalid {syntax}: {problem}; {remedy}"])


def _check_depth(file: str, data: bytes) -> None:
    """Raise `ManifestError` if YAML text is nested more deeply than `MAX_DEPTH`.

    Call this before building the node tree, because PyYAML's C parser would overflow its stack.
    """
    depth = 0
    for event in yaml.parse(data, Loader=Loader):
        depth += isinstance(event, yaml.CollectionStartEvent) - isinstance(event, yaml.CollectionEndEvent)
        if depth > MAX_DEPTH:
            line = f":{event.start_mark.line + 1}" if event.start_mark else ""
            raise ManifestError([f"{file}{line}: {TOO_DEEP}"])


class _Reader:
    """Converts the nodes of one document to plain data and records their line numbers."""

    def __init__(self, document: Document, budget: int) -> None:
        self.budget = budget
        """Number of bytes that expanding YAML aliases may still add. All documents of a file share this limit.

        Without it, nested aliases could expand a small file to gigabytes.
        """
        self._document = document
        self._seen: set[int] = set()

    def read(self, node: yaml.Node, path: Path, depth: int = 0) -> Any:
        self._visit(node, path, depth)
        self._document.lines[path] = node.start_mark.line + 1
        if isinstance(node, yaml.MappingNode) and node.tag == f"{_TAG}map":
            return self._mapping(node, path, depth)
        if isinstance(node, yaml.SequenceNode) and node.tag == f"{_TAG}seq":
            return [self.read(item, (*path, position), depth + 1) for position, item in enumerate(node.value)]
        try:
            return self._scalar(node, path)
        except _UnreadableError as error:
            self._document.flaws[path] = str(error)
            return None

    def _visit(self, node: yaml.Node, path: Path, depth: int) -> None:
        """Check the size and depth limits for a YAML node, and raise `ManifestError` if one is exceeded.

        A node that was seen before is being expanded from an alias. The approximate length of a line with its value is
        then subtracted from `budget`.
        """
        if id(node) in self._seen:
            self.budget -= 2 * (depth + 1) + len(node.value)
        self._seen.add(id(node))
        if self.budget < 0 or depth > MAX_DEPTH:
            problem = TOO_LARGE if self.budget < 0 else TOO_DEEP
            raise ManifestError([f"{self._document.location(path)}: {problem}"])

    def _mapping(self, node: yaml.MappingNode, path: Path, depth: int) -> dict[str, Any]:
        values: dict[str, Any] = {}
        for key, (key_node, value_node) in self._entries(node, path, depth).items():
            here = (*path, key)
            values[key] = self.read(value_node, here, depth + 1)
            self._document.lines[here] = key_node.start_mark.line + 1
        return values

    def _entries(self, node: yaml.MappingNode, path: Path, depth: int) -> dict[str, tuple[yaml.Node, yaml.Node]]:
        """Return a YAML mapping's key and value nodes, by key.

        As in kubectl, a merge key (`<<`) overrides the entries that come before it.
        """
        entries: dict[str, tuple[yaml.Node, yaml.Node]] = {}
        own: dict[str, yaml.Node] = {}
        for key_node, value_node in node.value:
            self._visit(key_node, path, depth + 1)
            line = key_node.start_mark.line + 1
            if key_node.tag == _MERGE_TAG:
                merged = self._merged(value_node, path, depth + 1)
                for name in merged.keys() & own.keys():
                    self._document.doubts[(*path, name)] = f"is replaced by the merge on line {line}; put `<<` first"
                entries |= merged
            elif (key := _key(key_node)) is None:
                self._document.flaws[path] = f"the key on line {line} is not a string; quote it"
            else:
                # Helm's templates often repeat a label.
                if key in own and own[key].value != value_node.value:
                    self._note_duplicate((*path, key))
                if key != key_node.value:
                    self._document.doubts[(*path, key)] = f"is how YAML reads the key {key_node.value}; quote it"
                own[key] = value_node
                entries[key] = (key_node, value_node)
        return entries

    def _note_duplicate(self, path: Path) -> None:
        """Record a duplicate YAML key as a warning, because its last value applies, as in kubectl.

        It is an error instead if it suggests two manifests without `---` between them.
        """
        if len(path) == 1 or path[-1] in ("apiVersion", "kind", "metadata"):
            self._document.flaws[path] = "is a duplicate key; remove one occurrence, or put --- between two manifests"
        else:
            self._document.doubts[path] = "is a duplicate key, so only its last value applies; remove one occurrence"

    def _merged(self, node: yaml.Node, path: Path, depth: int) -> dict[str, tuple[yaml.Node, yaml.Node]]:
        entries: dict[str, tuple[yaml.Node, yaml.Node]] = {}
        for source in reversed(node.value) if isinstance(node, yaml.SequenceNode) else [node]:
            self._visit(source, path, depth)
            if isinstance(source, yaml.MappingNode):
                entries |= self._entries(source, path, depth)
            else:
                self._document.flaws[path] = "`<<` is not followed by a mapping; merge only mappings"
        return entries

    def _scalar(self, node: yaml.Node, path: Path) -> Any:
        value = _construct(node)
        if type(value) is int and _OCTAL.fullmatch(node.value):
            self._document.doubts[path] = "has a leading zero, so YAML reads it as octal; remove the zero"
        if isinstance(node, yaml.ScalarNode) and not node.style and isinstance(value, str | float):
            self._document.unquoted[path] = node.value
        return value


class _UnreadableError(Exception):
    """A YAML node could not be converted to a supported scalar, such as a string or a number."""


def _construct(node: yaml.Node) -> Any:
    construct = _SCALARS.get(node.tag) if isinstance(node, yaml.ScalarNode) else None
    if construct is None:
        raise _UnreadableError(f"has the unsupported tag {node.tag}; use strings, numbers, lists and mappings")
    if node.tag in _NUMBER_TAGS:
        if ":" in node.value:
            # A time of day such as 22:30, which PyYAML would read in base 60. For kubectl it is a string.
            return node.value
        if len(node.value) > MAX_NUMBER_LENGTH:
            raise _UnreadableError(f"has over {MAX_NUMBER_LENGTH} digits; quote it if it is a string")
    try:
        return construct(node)  # type: ignore[arg-type]
    except ValueError, LookupError:
        raise _UnreadableError("is not valid for its YAML tag; use a string, a number, true or false") from None


def _key(node: yaml.Node) -> str | None:
    """Convert a YAML key to a string as kubectl does. Return None if the key has no string form."""
    try:
        value = _construct(node)
    except _UnreadableError:
        return None
    if value is None or isinstance(value, str):
        return value
    return str(value).lower().removesuffix(".0")
