"""Merges the manifests converted from a broker's configuration into a directory, and keeps manual edits."""

import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from hashlib import sha256
from pathlib import Path
from typing import Any, NamedTuple

import re2
from pydantic import BaseModel, ValidationError

from forebay.api.password_file import parse_password_file
from forebay.common.command_errors import InputError
from forebay.common.qualified_names import DEFAULT_HOST, qualify
from forebay.migration.directory import Manifest, ManifestDirectory, title_of, write_file
from forebay.migration.neighbors import Neighbors
from forebay.migration.store_merge import SettingChange, merge_store

RECORD_FILE = ".forebay-imports"
"""Name of the file, in a manifest directory, that records what earlier runs of `forebay import` generated.

It has no `.yaml` or `.json` suffix, so neither kubectl nor Forebay reads it as a manifest.
"""
ADDED = "added"
CHANGED = "changed"
REMOVED = "removed"
KEPT = "kept"
CONFLICT = "conflict"
STORE_IMPORT = "StoreImport/"

Note = tuple[str, str, str]
"""A message about a broker setting that was not converted exactly, as (location, setting, reason)."""


class Change(NamedTuple):
    """One difference between a broker's imported configuration and the existing manifests, with the action taken."""

    action: str
    subject: str
    detail: str = ""


class _Import(BaseModel):
    """A record of the manifests that were generated when a broker's configuration was last imported.

    The next import compares against this record, to distinguish the user's edits of the manifests from changes in the
    broker.
    """

    store: dict[str, Any] = {}
    digests: dict[str, str] = {}
    notes: list[Note] = []
    created_store: bool = False


class _Record(BaseModel):
    imports: dict[str, dict[str, _Import]] = {}
    """The record of the most recent import, keyed by the Store's name and then by the kind of source broker."""


class Merge:
    """Merges the manifests converted from a broker's configuration into a directory of existing manifests.

    The constructor computes the changes in memory, and `write` saves them. The constructor raises `InputError` or
    `ManifestError`.
    """

    def __init__(
        self, path: Path | None, broker: str, files: Mapping[str, Sequence[Manifest]], notes: Sequence[Note]
    ) -> None:
        """Compute the changes to the manifest directory `path`, without writing them.

        `files` has the imported manifests, which are one Store and its resources. Each key is the name of the file in
        which to put the manifests that the directory does not have yet.
        """
        self.changes: list[Change] = []
        self.directory = ManifestDirectory(path)
        self._record_path = (path or Path()) / RECORD_FILE
        self._record = _read_record(self._record_path) if path and not self.directory.was_empty else _Record()
        imported = {title_of(manifest): (file, manifest) for file, manifests in files.items() for manifest in manifests}
        store_title = next(title for title in imported if title.startswith("Store/"))
        store = imported[store_title][1]
        self._imports = self._record.imports.setdefault(store["metadata"]["name"], {})
        self._previous = self._imports.get(broker, _Import())
        self._namespace = (self.directory.get(store_title) or store)["metadata"].get("namespace")
        specs_before = [record.store for record in self._imports.values()]
        created = self._previous.created_store or self.directory.get(store_title) is None
        self._present = _Import(store=store["spec"], notes=list(notes), created_store=created)
        self._shared_hosts: set[str] = set()
        with _reporting_invalid(f"{store_title} or one of its resources"):
            self._protect_other_users(store, imported)
        self._imports[broker] = self._present
        self._titles = dict.fromkeys((*imported, *self._previous.digests))

        entries_before = self._entries()
        for title, (file, manifest) in imported.items():
            if title == store_title:
                self._merge_store(file, manifest, specs_before)
            else:
                self._merge_resource(file, manifest)
        for title in self._previous.digests:
            if title not in imported:
                self._merge_absent(title)
        self._compare_entries(entries_before, self._entries())
        for name in sorted(self.directory.backups):
            self.changes.append(Change(ADDED, f"{name}.orig", f"the former {name}, with the comments that it loses"))
        self.changes += (Change(ADDED, name, "list it in the kustomization") for name in self.directory.unlisted_files)
        if self.directory.changed_files and not self.directory.was_empty:
            self.directory.check()
        self._note_shared_logins()

    def write(self) -> None:
        """Write the merged manifests to the directory, and a file that records what this import generated."""
        self.directory.write()
        write_file(self._record_path, self._record.model_dump_json(indent=1).encode(), is_private=True)

    def _protect_other_users(self, store: Manifest, imported: dict[str, tuple[str, Manifest]]) -> None:
        """Restrict imported settings and policies so that they do not affect the Store's existing resources.

        This is skipped if the Store and all of its resources were generated by imports.
        """
        title = title_of(store)
        current = self.directory.get(title)
        generated = {title for record in self._imports.values() for title in record.digests}
        theirs = [
            own for own in self.directory.resources_of(store["metadata"]["name"]) if title_of(own) not in generated
        ]
        if not theirs and (current is None or any(record.created_store for record in self._imports.values())):
            return
        manifests = [manifest for _, manifest in imported.values()]
        neighbors = Neighbors((current or {}).get("spec") or {}, theirs, self._previous.store, manifests)
        self._shared_hosts = neighbors.hosts
        self._present.store, withheld = neighbors.confine_store(store["spec"])
        self.changes += (_describe_setting(title, change, ", which would affect other users") for change in withheld)
        for name, (file, manifest) in imported.items():
            if manifest["kind"] == "StorePolicy":
                imported[name] = file, neighbors.confine_policy(manifest, self.directory.get(name))

    def _merge_store(self, file: str, store: Manifest, before: Sequence[dict[str, Any]]) -> None:
        title = title_of(store)
        after = [record.store for record in self._imports.values()]
        current = self.directory.get(title)
        if current is None:
            self.directory.add(file, store | {"spec": merge_store({}, [], after)[0] if before else self._present.store})
            self.changes.append(Change(ADDED, title))
            return
        with _reporting_invalid(f"{title} in {self.directory.file_of(title)}"):
            spec, changes = merge_store(current.get("spec") or {}, before, after)
        if not all(change.is_conflict for change in changes):
            self.directory.replace(title, current | {"spec": spec})
        self.changes += (_describe_setting(title, change) for change in changes)

    def _merge_resource(self, file: str, manifest: Manifest) -> None:
        title = title_of(manifest)
        current = self.directory.get(title)
        base = self._previous.digests.get(title)
        self._present.digests[title] = digest = _digest(manifest)
        if current is None:
            # Add it also if someone has removed it, which may have been an accident.
            metadata = manifest["metadata"] | ({"namespace": self._namespace} if self._namespace else {})
            self.directory.add(file, manifest | {"metadata": metadata})
            self._note(ADDED, title, self._policy_warning(manifest))
        elif digest in (base, _digest(current)):
            return
        elif _digest(current) == base:
            self.directory.replace(title, manifest | {"metadata": current["metadata"]})
            self._note(CHANGED, title, _differing_fields(current, manifest))
        else:
            # The old digest keeps the conflict in later reports.
            self._present.digests[title] = base or ""
            remedy = f"to take the broker's, remove it from {self.directory.file_of(title)} and repeat the import"
            detail = f"you have edited it, and the broker's differs in {_differing_fields(current, manifest)}; {remedy}"
            self.changes.append(Change(KEPT, title, detail))

    def _policy_warning(self, manifest: Manifest) -> str:
        """Return a warning if an imported StorePolicy is in a virtual host that other applications may also use.

        The policy could then match queues of theirs that the import cannot see, because they have no manifest. In all
        other cases, return an empty string.
        """
        if manifest["kind"] != "StorePolicy":
            return ""
        host = manifest["spec"].get("virtualHost", DEFAULT_HOST)
        warning = f"check its pattern against the queues of {host} that are not in this directory"
        return warning if host in self._shared_hosts else ""

    def _merge_absent(self, title: str) -> None:
        """Handle a previously imported manifest whose object no longer exists in the source broker.

        The manifest is kept and reported, because the Store may still use it. The exception is a StoreImport that the
        user has not edited. It is removed, which does not delete the queues and exchanges that it has declared.
        """
        current = self.directory.get(title)
        if current is None:
            return
        if title.startswith(STORE_IMPORT) and _digest(current) == self._previous.digests[title]:
            self.directory.replace(title, None)  # Its objects remain.
            return
        self._present.digests[title] = self._previous.digests[title]
        remedy = f"remove it from {self.directory.file_of(title)} unless the Store needs it"
        self.changes.append(Change(KEPT, title, f"the broker no longer has it; {remedy}"))

    def _note_shared_logins(self) -> None:
        """Report a conflict for each login name that an imported StoreUser and an imported MQTT device both use.

        A Store would refuse the login of such a device. This can happen when two brokers are imported and each has a
        user named `admin`.
        """
        titles = {title for record in self._imports.values() for title in record.digests}
        manifests = {title: found for title in sorted(titles) if (found := self.directory.get(title))}
        specs = [found.get("spec") for found in manifests.values()]
        users = {str(spec.get("username")) for spec in specs if isinstance(spec, dict) and "passwordFrom" in spec}
        for title, manifest in manifests.items():
            data = manifest.get("stringData")
            passwords = data.get("passwords") if isinstance(data, dict) else None
            for name in sorted(users & parse_password_file(str(passwords or "")).hashes.keys()):
                remedy = f"remove its line from {title} in {self.directory.file_of(title)}, or rename the StoreUser's"
                self.changes.append(Change(CONFLICT, f"login {name}", f"a user and a device both have it; {remedy}"))

    def _note(self, action: str, title: str, detail: str = "") -> None:
        if not title.startswith(STORE_IMPORT):
            self.changes.append(Change(action, title, detail))

    def _entries(self) -> dict[str, Manifest]:
        """Return the queues, exchanges and bindings that the directory's StoreImport manifests currently list.

        Only the manifests of this import and of the broker's previous import are read. Each key is a readable label,
        such as "queue orders".
        """
        manifests = (self.directory.get(title) for title in self._titles if title.startswith(STORE_IMPORT))
        with _reporting_invalid("a StoreImport"):
            return dict(entry for manifest in manifests if manifest for entry in _entries(manifest["spec"]))

    def _compare_entries(self, before: Mapping[str, Manifest], after: Mapping[str, Manifest]) -> None:
        for subject, entry in after.items():
            if subject not in before:
                self.changes.append(Change(ADDED, subject))
            elif entry != before[subject]:
                self.changes.append(Change(CHANGED, subject, _differing_keys(before[subject], entry)))
        detail = "a Store that has declared it keeps it"
        self.changes += (Change(REMOVED, subject, detail) for subject in before if subject not in after)


def recorded_notes(directory: Path, store: str, broker: str) -> list[Note]:
    """Return the unconverted settings that were reported when `broker` was last imported into `directory`.

    Raises `InputError`.
    """
    return _read_record(directory / RECORD_FILE).imports.get(store, {}).get(broker, _Import()).notes


@contextmanager
def _reporting_invalid(subject: str) -> Iterator[None]:
    """Convert the errors that a malformed manifest causes in the block, such as a `KeyError`, to `InputError`."""
    try:
        yield
    except LookupError, TypeError, AttributeError, ValueError, re2.error:
        raise InputError(f"{subject} is invalid", "Correct what `forebay validate` reports.") from None


def _read_record(path: Path) -> _Record:
    try:
        return _Record.model_validate_json(path.read_bytes())
    except FileNotFoundError:
        return _Record()
    except ValidationError:
        raise InputError(f"{path} is damaged", "Delete it. Resources that differ are then kept, and listed.") from None


def _content(manifest: Manifest) -> Manifest:
    return {key: value for key, value in manifest.items() if key != "metadata"}


def _digest(manifest: Manifest) -> str:
    return sha256(json.dumps(_content(manifest), sort_keys=True).encode()).hexdigest()[:32]


def _differing_fields(current: Manifest, imported: Manifest) -> str:
    """Return the names of the fields that differ, without their values, which may be secrets."""
    section = "spec" if "spec" in imported else "stringData"
    present = current.get(section)
    return _differing_keys(present if isinstance(present, dict) else {}, imported[section])


def _differing_keys(first: Manifest, second: Manifest) -> str:
    return ", ".join(key for key in first | second if first.get(key) != second.get(key))


def _describe_setting(title: str, change: SettingChange, reason: str = "") -> Change:
    current, imported = ("none" if value is None else json.dumps(value) for value in (change.current, change.imported))
    if change.is_conflict:
        return Change(KEPT, title, f"{change.field} stays {current}; the import has {imported}{reason}")
    return Change(CHANGED, title, f"{change.field}: {imported}" + f", was {current}" * (change.current is not None))


def _entries(spec: Manifest) -> Iterator[tuple[str, Manifest]]:
    host = spec.get("virtualHost", DEFAULT_HOST)
    for kind in ("exchange", "queue"):
        for entry in spec.get(f"{kind}s", ()):
            yield f"{kind} {qualify(host, entry['name'])}", entry
    for entry in spec.get("bindings", ()):
        target = f"{entry.get('destinationType', 'queue')} {qualify(host, entry['destination'])}"
        subject = f"binding {entry.get('routingKey', '')!r} from {entry['source']} to {target}"
        yield f"{subject} {entry.get('arguments', '')}".rstrip(), entry
