"""Manifests as the document that services take."""

import contextlib
from pathlib import Path

from forebay.api import Manifests, references
from forebay.msgstore import RealDisk, replace
from forebay.runtime import ConfigDocument, Secret

NAME = "revision"


def document_of(manifests: Manifests, revision: int) -> ConfigDocument:
    """All resources, and of the Secrets what they refer to."""
    secrets: dict[str, dict[str, Secret]] = {}
    for resource in manifests.resources:
        namespace = resource.metadata.namespace
        for _, reference in references(resource):
            value = Secret(manifests.secret(namespace, reference))
            secrets.setdefault(f"{namespace}/{reference.name}", {})[reference.key] = value
    return ConfigDocument(revision, tuple(resource.manifest() for resource in manifests.resources), secrets)


def next_revision(folder: Path, above: int = 0) -> int:
    """A revision above all that were given here before, and above another; on disk when this returns."""
    path = folder / NAME
    last = 0
    # What cannot be read was not written by us; running services know their revision, and a fresh one takes any.
    with contextlib.suppress(FileNotFoundError, ValueError):
        last = int(path.read_text())
    revision = max(last, above) + 1
    folder.mkdir(parents=True, exist_ok=True)
    replace(RealDisk(folder), NAME, f"{revision}\n".encode())
    return revision
