"""Implements `forebay import`: detects the format of configuration files and converts them to manifests."""

import os
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import yaml

from forebay.announcer.errors import ForwardersFileError
from forebay.api.files.document import Loader
from forebay.api.files.text_file import MAX_TEXT_BYTES, decode_text
from forebay.api.manifests import read_object, read_objects
from forebay.api.secrets import is_secret
from forebay.api.serialization import dump_manifests
from forebay.api.v1alpha1 import API_VERSION
from forebay.cli.errors import InputError
from forebay.cli.options import Output
from forebay.cli.output import print_json, print_table
from forebay.cli.terminal import echo
from forebay.common.plurals import Count
from forebay.migration.directory import PRIVATE
from forebay.migration.inn.migration import kind_of, migrate
from forebay.migration.merging import Change, Merge, Note
from forebay.migration.mosquitto.convert import MosquittoImport
from forebay.migration.mosquitto.files import is_mosquitto_file
from forebay.migration.rabbitmq.convert import convert_definitions
from forebay.migration.rabbitmq.definitions import is_definitions
from forebay.migration.rabbitmq.resources import DEFAULT_STORE
from forebay.migration.retracker import lists_trackers, read_forwarders
from forebay.outfeed.errors import MigrationError

Source = tuple[Path, str]
"""A file's path and content."""
MAX_FILE_BYTES = 16 << 20
"""Maximum size of an input file, in bytes."""
WRONG_KINDS = {
    re.compile(r"^[ {-]*\"?apiVersion\"?:", re.MULTILINE): "is a manifest already; pass it to `forebay apply -f`",
    re.compile(r"\A\s*<(?:!doctype|html|\?xml)", re.IGNORECASE): "is a web page; download the raw file instead",
    re.compile(r"\Ad[0-9]{1,2}:[a-z]"): "is a torrent; list its trackers in a text file, one URL per line",
    re.compile(r"\A(?:\x1f\udc8b|PK\x03\x04|BZh[1-9]|\udcfd7zXZ)"): "is compressed; unpack it first",
    re.compile(r"\x00"): "is not UTF-8 text; save it as UTF-8",
}
"""Patterns that recognize files which are often passed to `forebay import` by mistake, with an error text each."""
WORKERS_ADVICE = (
    "Set spec.forwarding.workers to 200 in announcer.yaml, unless the trackers limit concurrent requests.\n"
    "With the default, a client that starts thousands of torrents has some of its announces refused."
)
_STRAY_BYTE_IN_SETTING = re.compile(r"""(?![ \t]*#)(?:(?![ \t]#[^"']*$).)*?[\udc80-\udcff]""")
"""Matches a line with a byte that is not UTF-8 outside of a comment. A `#` before a quote may be part of a value."""


@dataclass(frozen=True)
class ImportResult:
    """The manifests generated from configuration files."""

    files: dict[str, str]
    """YAML content by output file name."""
    secret: frozenset[str]
    """Names of the files that only the owner may read."""
    resources: list[tuple[str, str]]
    """Kind and name of each resource."""
    notes: list[tuple[str, str, str]]
    """The settings that the import dropped or changed, each as (location in the input, setting, reason)."""
    broker: str = ""
    """The kind of message broker whose configuration was converted to Store manifests.

    It is empty if the import produced another kind of service. Only Store manifests can be merged into an existing
    directory.
    """
    advice: str = ""
    """Advice for the user on how to adjust the generated manifests, or an empty string."""


@dataclass(frozen=True)
class ImportReport:
    """The report of `forebay import`: the generated manifests, and the changes to existing ones.

    In a dry run, it describes what would be written.
    """

    imported: ImportResult
    directory: Path | None
    files: Sequence[object]
    changes: Sequence[Change] | None = None
    """The changes to the existing manifests, or None if the import was not merged into existing manifests."""
    dry_run: bool = False

    def as_json(self) -> dict[str, Any]:
        """Return the JSON output."""
        return {
            "files": list(map(str, self.files)),
            "resources": [{"kind": kind, "name": name} for kind, name in self.imported.resources],
            "notes": notes_as_json(self.imported.notes),
            "changes": [change._asdict() for change in self.changes or ()],
        }

    def print(self) -> None:
        """Print the imported resources, or the changes if the import was merged into existing manifests.

        The import's notes and advice follow.
        """
        resources = self.imported.resources
        if self.changes is None:
            place = "would be written" if self.dry_run else f"in {self.directory}"
            print_table(f"{Count(len(resources), 'resource')} {place}", ("kind", "name"), resources)
        elif self.changes:
            title = f"{'Planned changes' if self.dry_run else 'Changes'} in {self.directory}:"
            print_table(title, ("action", "subject", "detail"), self.changes)
        else:
            echo(f"Nothing has changed since the last import into {self.directory}.")
        print_notes(self.imported.notes)
        if self.imported.advice:
            echo()
            echo(self.imported.advice)


def notes_as_json(notes: Sequence[Note]) -> list[dict[str, str]]:
    """Convert the list of settings that an import dropped or changed to JSON-compatible dicts."""
    return [dict(zip(("place", "subject", "reason"), note, strict=True)) for note in notes]


def print_notes(notes: Sequence[Note]) -> None:
    """Print a table of the settings that an import dropped or changed, if there are any."""
    if notes:
        echo()
        print_table("Settings that were dropped or changed:", ("location", "setting", "reason"), notes)


@dataclass(frozen=True)
class Importer:
    """A converter for the configuration files of one program."""

    files: str
    """Description of the supported files, for error messages."""
    accepts: Callable[[Path, str], bool]
    """Tests whether a file is supported, given its path and content."""
    name: str
    """Default name of the service."""
    convert: Callable[[Sequence[Source], str], ImportResult]
    """Converts all the files together, given the service's name. Raises `InputError`."""


def import_files(paths: Sequence[Path], to: Path, name: str, output: Output, *, protect: bool = False) -> None:
    """Convert files to manifests in the directory `to`, and print the settings that were not converted.

    Raises `InputError` if a file's format is unknown, the result would be invalid, or a file is in the way.
    """
    sources = [(path, read_text(path)) for path in paths]
    importer = _one_importer(sources)
    if protect and importer.convert is not _convert_rabbitmq:
        raise InputError("--protect applies only to RabbitMQ's definitions", "Omit it.")
    convert = partial(_convert_rabbitmq, protect=True) if protect else importer.convert
    report = _save(convert(sources, name or importer.name), to)
    if output is Output.JSON:
        print_json(report.as_json())
    else:
        report.print()


def import_definitions(export: str, to: Path | None, name: str, *, protect: bool, dry_run: bool) -> ImportReport:
    """Convert an export of RabbitMQ's definitions to manifests in `to`. Only a dry run may omit the directory."""
    return _save(_convert_rabbitmq([(Path(), export)], name, protect=protect), to, dry_run=dry_run)


def read_text(path: Path) -> str:
    """Return the text of a file. Raises `InputError` if it is too large or no configuration file, and `OSError`."""
    with path.open("rb") as file:
        data = file.read(MAX_FILE_BYTES + 1)
    if len(data) > MAX_FILE_BYTES:
        remedy = "Specify a configuration file."
        if decode_text(data[:1024], errors="replace").lstrip().startswith("{"):
            remedy = "Read larger definitions from the running broker: forebay migrate rabbitmq URL --to DIRECTORY"
        raise InputError(f"{path} is larger than {MAX_FILE_BYTES >> 20} MiB", remedy)
    # Files from old servers may have comments in other encodings, which do no harm.
    text = decode_text(data, errors="surrogateescape")
    for pattern, problem in WRONG_KINDS.items():
        if pattern.search(text):
            raise InputError(f"{path} {problem}")
    for number, line in enumerate(text.split("\n"), 1):
        if _STRAY_BYTE_IN_SETTING.match(line):
            raise InputError(f"{path}:{number}: is not UTF-8 text", "Save it as UTF-8.")
    return text


def _one_importer(sources: Sequence[Source]) -> Importer:
    found = [_detect_importer(source) for source in sources]
    if any(importer is not found[0] for importer in found):
        raise InputError("the files belong to different programs", "Import the files of one program at a time.")
    return found[0]


def _detect_importer(source: Source) -> Importer:
    path, text = source
    importer = next((option for option in IMPORTERS if option.accepts(path, text)), None)
    if importer is None:
        known = "; ".join(option.files for option in IMPORTERS)
        problem = "has an unsupported format" if text.strip() else "is empty"
        raise InputError(f"{path} {problem}", f"Supported files: {known}.")
    return importer


def _save(imported: ImportResult, to: Path | None, *, dry_run: bool = False) -> ImportReport:
    files = {name: [value for value in yaml.load_all(text, Loader) if value] for name, text in imported.files.items()}
    _validate([value for values in files.values() for value in values])
    if to and not imported.broker:
        return ImportReport(imported, to, _write(imported, to))
    merge = Merge(to, imported.broker, files, imported.notes)
    if to and not dry_run:
        merge.write()
    changes = None if merge.directory.was_empty else merge.changes
    return ImportReport(imported, to, merge.directory.changed_files, changes, dry_run)


def _validate(values: Sequence[Any]) -> None:
    """Raise `InputError` unless the output, as it will be read back, is a valid set of manifests."""
    for parsed in read_objects([value for value in values if not is_secret(value)]):
        for problem in (*parsed.violations, *parsed.warnings):
            raise InputError(
                f"the result would be invalid, so nothing was written: {parsed.title}: {problem}",
                "Correct that value in the input or in --name.",
            )


def _write(imported: ImportResult, to: Path) -> list[str]:
    to.mkdir(parents=True, exist_ok=True)
    files = {to / name: text for name, text in imported.files.items() if text}
    for file in files:
        if file.exists():
            raise InputError(f"{file} already exists", "Remove it, or specify another directory with --to.")
    for file, text in files.items():
        mode = PRIVATE if file.name in imported.secret else 0o666
        with os.fdopen(os.open(file, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode), "w", encoding="utf-8") as stream:
            stream.write(text)
    return [str(file) for file in files]


def _is_inn_file(path: Path, text: str) -> bool:
    # A comment or a command in an INN file may contain a URL, but no line of it begins with one.
    return bool(kind_of(path, text)) and not lists_trackers(text)


def _convert_inn(sources: Sequence[Source], name: str) -> ImportResult:
    try:
        found = migrate(sources, name, read_text)
    except MigrationError as error:
        raise InputError(str(error)) from error
    secrets = "secrets.yaml"
    files = {"outfeed.yaml": found.service_yaml(), "peers.yaml": found.peers_yaml(), secrets: found.secrets_yaml()}
    manifests = [*found.service, *(peer.manifest for peer in found.peers)]
    return ImportResult(
        files,
        frozenset({secrets}),
        [(manifest["kind"], manifest["metadata"]["name"]) for manifest in manifests],
        [(str(note.location), note.subject, note.reason) for note in found.notes],
    )


def _is_forwarders_file(path: Path, text: str) -> bool:
    return path.suffix.lower() in (".yml", ".yaml") or lists_trackers(text)


def _convert_forwarders(sources: Sequence[Source], name: str) -> ImportResult:
    announcer: dict[str, Any] = {
        "apiVersion": API_VERSION,
        "kind": "Announcer",
        "metadata": {"name": name},
        "spec": {},
    }
    if violations := read_object(announcer).violations:
        raise InputError(f"invalid --name {name!r}: {violations[0]}")
    try:
        forwarders, notes = read_forwarders([(str(path), text) for path, text in sources], name)
    except ForwardersFileError as error:
        raise InputError(str(error)) from error
    files = {"announcer.yaml": [announcer], "forwarders.yaml": forwarders}
    return ImportResult(
        {file: dump_manifests(manifests) for file, manifests in files.items()},
        # The URLs may contain passkeys.
        frozenset(files),
        [(item["kind"], item["metadata"]["name"]) for item in (announcer, *forwarders)],
        [*notes],
        advice=WORKERS_ADVICE,
    )


def _convert_rabbitmq(sources: Sequence[Source], name: str, *, protect: bool = False) -> ImportResult:
    if len(sources) > 1:
        raise InputError(f"{len(sources)} RabbitMQ exports were given", "Import one export of the whole broker.")
    found = convert_definitions(sources[0][1], name, protect=protect)
    files = _manifest_files("secrets", found.secrets)
    secret = frozenset(files)
    for stem, kind in (
        ("store", "store"),
        ("users", "user"),
        ("exchanges", "exchange"),
        ("queues", "queue"),
        ("bindings", "binding"),
        ("policies", "policy"),
    ):
        files |= _manifest_files(
            stem, [manifest for subject, manifest in found.manifests.items() if subject.kind.endswith(kind)]
        )
    resources = [(manifest["kind"], manifest["metadata"]["name"]) for manifest in found.manifests.values()]
    return ImportResult(files, secret, resources, found.notes, "rabbitmq")


def _convert_mosquitto(sources: Sequence[Source], name: str) -> ImportResult:
    found = MosquittoImport(dict(sources), name, read_text)
    secrets = _manifest_files("secrets", found.secrets)
    files = secrets | _manifest_files("store", [found.store]) | _manifest_files("users", found.users)
    resources = [(item["kind"], item["metadata"]["name"]) for item in (found.store, *found.users)]
    return ImportResult(files, frozenset(secrets), resources, list(dict.fromkeys(found.notes)), "mosquitto")


def _manifest_files(stem: str, manifests: Sequence[dict[str, Any]]) -> dict[str, str]:
    """Serialize manifests as YAML, and return the text of each output file by file name.

    If the text exceeds `MAX_TEXT_BYTES`, the manifests are divided among several files, so that they can be read back.
    """
    text = dump_manifests(manifests)
    if len(text.encode()) <= MAX_TEXT_BYTES or not (half := len(manifests) // 2):
        return {f"{stem}.yaml": text}
    return _manifest_files(f"{stem}-1", manifests[:half]) | _manifest_files(f"{stem}-2", manifests[half:])


IMPORTERS = (
    Importer("RabbitMQ's definitions.json", lambda _, text: is_definitions(text), DEFAULT_STORE, _convert_rabbitmq),
    Importer("mosquitto.conf", is_mosquitto_file, DEFAULT_STORE, _convert_mosquitto),
    Importer("INN's innfeed.conf and newsfeeds", _is_inn_file, "hub", _convert_inn),
    Importer("lists of tracker URLs, and retracker's forwarders.yml", _is_forwarders_file, "lan", _convert_forwarders),
)
