"""Builds the configuration document that services accept, and numbers its revisions outside Kubernetes."""

import contextlib
import json
from pathlib import Path

from forebay.api import Manifests, references
from forebay.api.secrets import OptionalReference
from forebay.msgstore import RealDisk, replace
from forebay.msgstore.reserve import NO_SPACE
from forebay.runtime import ConfigDocument, Secret

REVISION_FILE = "revision"


def build_document(manifests: Manifests, revision: int) -> ConfigDocument:
    """Return a document with all resources and the Secret keys that they refer to."""
    secrets: dict[str, dict[str, Secret]] = {}
    for resource in manifests.resources:
        namespace = resource.metadata.namespace
        for _, reference in references(resource):
            name = f"{namespace}/{reference.name}"
            if not isinstance(reference, OptionalReference) or reference.key in manifests.secrets.get(name, {}):
                secrets.setdefault(name, {})[reference.key] = Secret(manifests.secret(namespace, reference))
    # Keys are sorted as in a document that arrives over gRPC, so that the cache of parsed manifests serves both.
    text = json.dumps([resource.manifest() for resource in manifests.resources], sort_keys=True)
    return ConfigDocument(revision, tuple(json.loads(text)), secrets)


def next_revision(directory: Path, above: int = 0) -> int:
    """Return the next configuration revision number, and save it in the data directory unless the disk is full.

    The number is higher than both `above` and the number saved before.
    """
    path = directory / REVISION_FILE
    last = 0
    # An invalid file is safe to ignore: running services report their revision, and a new one accepts any.
    with contextlib.suppress(FileNotFoundError, ValueError):
        last = int(path.read_text())
    revision = max(last, above) + 1
    directory.mkdir(parents=True, exist_ok=True)
    try:
        replace(RealDisk(directory), REVISION_FILE, f"{revision}\n".encode())
    except OSError as error:
        # A full disk must not stop the services that can free it.
        if error.errno not in NO_SPACE:
            raise
    return revision
