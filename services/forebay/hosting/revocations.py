"""Reads the valid parts of manifest files that have errors.

Access can then be revoked even while an unrelated error keeps the files from being applied.
"""

from collections.abc import Iterable
from pathlib import Path
from typing import Any

from forebay.api.errors import SecretError
from forebay.api.files.manifest_files import find_documents
from forebay.api.files.secret_manifests import is_secret, read_secret
from forebay.api.manifests import identify
from forebay.api.v1alpha1 import KINDS
from forebay.runtime import Secret
from forebay.runtime.config.changes import Identity
from forebay.runtime.config.narrowing import Manifest, StatedConfig

_UNREADABLE: dict[str, Any] = {}


def read_stated(paths: Iterable[Path]) -> StatedConfig:
    """Read all manifests and Secrets that can be parsed from the files, even if the files have errors.

    A resource that appears twice with different content is treated as unreadable, because the outdated copy could bring
    back an old key or password.
    """
    manifests: dict[Identity, Manifest] = {}
    texts: dict[str, dict[str, str]] = {}
    problems: list[str] = []
    for document in find_documents(paths, problems, salvage=True):
        if is_secret(document.value):
            try:
                _add_unless_conflicting(texts, *read_secret(document.value))
            except SecretError:
                texts["{1}/{2}".format(*identify(document.value).identity)] = _UNREADABLE
        else:
            manifest = document.value if isinstance(document.value, dict) else {}
            _add_unless_conflicting(manifests, identify(manifest).identity, manifest)
    secrets = {
        name: None if keys is _UNREADABLE else {key: Secret(text) for key, text in keys.items()}
        for name, keys in texts.items()
    }
    return StatedConfig(manifests, secrets, not problems and all(kind in KINDS and name for kind, _, name in manifests))


def _add_unless_conflicting(found: dict[Any, dict[str, Any]], name: object, value: dict[str, Any]) -> None:
    if found.setdefault(name, value) != value:
        found[name] = _UNREADABLE
