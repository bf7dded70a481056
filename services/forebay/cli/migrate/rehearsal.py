"""Runs a temporary Store with the settings of the user's Store, for `forebay migrate mosquitto --dry-run`.

The dry run loads the data into this temporary Store, and so finds out what the real Store would do with it.
"""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

from forebay.api import read_files
from forebay.api.files.manifest_files import find_documents
from forebay.cli.errors import InputError
from forebay.migration.merging import Note, recorded_notes
from forebay.testing.temporary_store import DEFAULT_SPEC, TemporaryStore

Manifest = dict[str, Any]

COPIED_FIELDS = ("mqtt", "messages", "memory", "virtualHosts", "grants")
"""The fields of a Store's `spec` that decide what it accepts, and that the temporary copy therefore needs."""
LISTENER_FIELDS = ("anonymousListeners", "usernameAsClientIdListeners")


class RehearsalStore(TemporaryStore):
    """A temporary Store into which a dry run loads data, with the limits and logins of the user's manifests.

    It listens only on free loopback ports.
    """

    def __init__(self, paths: Sequence[Path]) -> None:
        """Read the manifests at `paths`, which must contain exactly one Store.

        Raises `ManifestError` or `InputError`.
        """
        super().__init__()
        read_files(paths)
        self._manifests: list[Manifest] = [document.value for document in find_documents(paths, [])]
        stores = [manifest for manifest in self._manifests if manifest["kind"] == "Store"]
        if len(stores) != 1:
            remedy = "Specify the directory that `forebay import` has written."
            raise InputError(f"-f must name the manifests of one Store, but has {len(stores)}", remedy)
        self._store = stores[0]
        self._directories = dict.fromkeys(path if path.is_dir() else path.parent for path in paths)

    def differences(self) -> list[Note]:
        """Return the Mosquitto settings that an earlier `forebay import` dropped or changed for this Store.

        The dry run shows them because loading the data alone would not reveal these differences. Raises `InputError`.
        """
        name = self._store["metadata"]["name"]
        return [note for path in self._directories for note in recorded_notes(path, name, "mosquitto")]

    def _resources(self) -> list[Manifest]:
        stated = self._store.get("spec") or {}
        spec = {field: stated[field] for field in COPIED_FIELDS if field in stated}
        spec["mqtt"] = {key: value for key, value in (spec.get("mqtt") or {}).items() if key not in LISTENER_FIELDS}
        spec["listeners"] = {name: {} for name in ("grpc", "health", "mqtt")}
        logins = [manifest for manifest in self._manifests if manifest["kind"] in ("StoreUser", "Secret")]
        return [self._store | {"spec": DEFAULT_SPEC | spec}, *logins]
