"""Runs a temporary copy of a Store, into which a dry run can really load."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

from forebay.api import read_files
from forebay.api.manifest_files import find_documents
from forebay.cli.errors import InputError
from forebay.migration.merging import Note, recorded_notes
from forebay.testing.temporary_store import DEFAULT_SPEC, TemporaryStore

Manifest = dict[str, Any]

COPIED_FIELDS = ("mqtt", "messages", "memory", "virtualHosts", "grants")
"""Those of a Store's `spec` that decide what it accepts."""
LISTENER_FIELDS = ("anonymousListeners", "usernameAsClientIdListeners")


class RehearsalStore(TemporaryStore):
    """A Store with the limits and logins of manifests. It listens only on free loopback ports."""

    def __init__(self, paths: Sequence[Path]) -> None:
        """Raises `ManifestError` or `InputError`."""
        super().__init__()
        read_files(paths)
        self._manifests: list[Manifest] = [each.value for each in find_documents(paths, [])]
        stores = [each for each in self._manifests if each["kind"] == "Store"]
        if len(stores) != 1:
            remedy = "Specify the directory that `forebay import` has written."
            raise InputError(f"-f must name the manifests of one Store, but has {len(stores)}", remedy)
        self._store = stores[0]
        self._directories = dict.fromkeys(path if path.is_dir() else path.parent for path in paths)

    def differences(self) -> list[Note]:
        """Return what the import could not convert, which no load would show. Raises `InputError`."""
        name = self._store["metadata"]["name"]
        return [note for each in self._directories for note in recorded_notes(each, name, "mosquitto")]

    def _resources(self) -> list[Manifest]:
        stated = self._store.get("spec") or {}
        spec = {field: stated[field] for field in COPIED_FIELDS if field in stated}
        spec["mqtt"] = {key: value for key, value in (spec.get("mqtt") or {}).items() if key not in LISTENER_FIELDS}
        spec["listeners"] = {name: {} for name in ("grpc", "health", "mqtt")}
        logins = [each for each in self._manifests if each["kind"] in ("StoreUser", "Secret")]
        return [self._store | {"spec": DEFAULT_SPEC | spec}, *logins]
