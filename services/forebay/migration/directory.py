"""Edits individual resources in a directory of YAML manifests.

The resources that are not edited keep their exact text, including comments.
"""

import json
import os
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from tempfile import NamedTemporaryFile, TemporaryDirectory
from typing import Any

from forebay.api import ManifestError, read_files
from forebay.api.files.document import Document, parse_documents
from forebay.api.files.foreign_objects import is_foreign
from forebay.api.files.manifest_files import KUSTOMIZATION_FILES, SUFFIXES, find_documents
from forebay.api.files.text_file import MAX_TEXT_BYTES, read_text
from forebay.api.kubectl_forms import adopt_kubectl_forms
from forebay.api.serialization import dump_manifests
from forebay.common.command_errors import InputError

Manifest = dict[str, Any]
PRIVATE = 0o600
_DOCUMENT_START = re.compile(r"^(?=---(?:\s|$))", re.MULTILINE)
_COMMENT = re.compile(r"(?:^|\s)#")


@dataclass
class _Document:
    file: str
    text: str
    value: Any


def title_of(manifest: Any) -> str:
    """Return `Kind/name`, or an empty string for a document that is no resource."""
    try:
        return f"{manifest['kind']}/{manifest['metadata']['name']}"
    except LookupError, TypeError:
        return ""


def _store_of(manifest: Any) -> object:
    try:
        return manifest["spec"]["storeRef"]["name"]
    except LookupError, TypeError:
        return None


class ManifestDirectory:
    """A directory of Kubernetes manifests in which resources can be added, replaced and removed.

    Changes stay in memory until `write` is called. The constructor reads the directory, and raises `ManifestError` or
    `InputError`.
    """

    def __init__(self, path: Path | None) -> None:
        """Read the manifest files in the directory `path`.

        If `path` is None, the object starts without manifests, and `write` must not be called.
        """
        self._path = path or Path()
        files = sorted(path.iterdir()) if path and path.exists() else []
        self._files = {
            file.name: list(_read(file))
            for file in files
            if file.suffix.lower() in SUFFIXES and file.is_file() and not file.name.startswith("._")
        }
        self._json_files = _read_json(self._path) if any(file.suffix.lower() == ".json" for file in files) else {}
        self._files |= self._json_files
        self.was_empty = not self._files
        self._documents = {title_of(doc.value): doc for documents in self._files.values() for doc in documents}
        self._sizes = {name: len(self._text(name).encode()) for name in self._files}
        self._changed: dict[str, None] = {}
        self.backups: set[str] = set()
        """Names of the files that `write` first backs up as NAME.orig, because rewriting them loses comments."""

    @property
    def changed_files(self) -> list[Path]:
        """The files that `write` writes."""
        return [self._path / name for name in self._changed]

    @property
    def unlisted_files(self) -> list[str]:
        """The names of the new manifest files that must be added to the directory's Kustomize file.

        The list is empty if the directory has no Kustomize file.
        """
        has_kustomization = not self._files.keys().isdisjoint(KUSTOMIZATION_FILES)
        return [name for name in self._changed if has_kustomization and not (self._path / name).exists()]

    def resources_of(self, store: str) -> list[Manifest]:
        """Return the resources that refer to a Store."""
        manifests = (document.value for documents in self._files.values() for document in documents)
        return [manifest for manifest in manifests if title_of(manifest) and _store_of(manifest) == store]

    def get(self, title: str) -> Manifest | None:
        """Return the resource with the title `Kind/name`, or None."""
        return self._documents[title].value if title in self._documents else None

    def file_of(self, title: str) -> str:
        """Return the name of a resource's file."""
        return self._documents[title].file

    def add(self, file: str, manifest: Manifest) -> None:
        """Append a resource's manifest to the named file.

        If the file would become too large to be read back, the manifest goes into an overflow file, such as
        `NAME-more.yaml`.
        """
        text = dump_manifests([manifest])
        size = len(f"\n---\n{text}".encode())
        while self._sizes.get(file, 0) + size > MAX_TEXT_BYTES and self._sizes.get(file):
            file = f"{Path(file).stem}-more.yaml"
        documents = self._files.setdefault(file, [])
        if documents:
            text = "\n" * (documents[-1].text[-1:] not in ("", "\n")) + f"---\n{text}"
        documents.append(_Document(file, text, manifest))
        self._documents[title_of(manifest)] = documents[-1]
        self._sizes[file] = self._sizes.get(file, 0) + size
        self._changed[file] = None

    def replace(self, title: str, manifest: Manifest | None) -> None:
        """Replace the manifest of the resource `title` (`Kind/name`), or remove it if `manifest` is None.

        Raises `InputError` if the resource is in a JSON file.
        """
        document = self._documents[title]
        if document.file in self._json_files:
            problem = f"{title} must change, but {self._path / document.file} is JSON, so nothing was written"
            raise InputError(problem, "Move the resource to a YAML file, as a document of its own.")
        if _COMMENT.search(document.text) and document.text.strip("-\n") != dump_manifests([document.value]).strip():
            self.backups.add(document.file)
        separator = "---\n" * (document is not self._files[document.file][0])
        document.text = separator + dump_manifests([manifest]) if manifest else ""
        document.value = manifest
        self._changed[document.file] = None

    def check(self) -> None:
        """Raise `InputError` unless the directory's manifests, with the pending changes, are valid together."""
        with TemporaryDirectory() as name:
            for file in self._files:
                if file not in KUSTOMIZATION_FILES:
                    Path(name, file).write_text(self._text(file), encoding="utf-8")
            try:
                read_files([Path(name)], partial=True, teams=True)
            except ManifestError as error:
                problem = error.problems[0].replace(name, str(self._path))
                remedy = "Change the resource that it conflicts with, or specify another directory or --name."
                raise InputError(f"the result would be invalid, so nothing was written: {problem}", remedy) from None

    def write(self) -> None:
        """Write the changed manifest files to disk.

        A file that contains a Secret is made readable only by its owner.
        """
        self._path.mkdir(parents=True, exist_ok=True)
        for name in self._changed:
            is_private = any(title_of(doc.value).startswith("Secret/") for doc in self._files[name])
            if name in self.backups:
                write_file(self._path / f"{name}.orig", (self._path / name).read_bytes(), is_private=is_private)
            write_file(self._path / name, self._text(name).encode(), is_private=is_private)

    def _text(self, file: str) -> str:
        return "".join(document.text for document in self._files[file])


def write_file(path: Path, content: bytes, *, is_private: bool) -> None:
    """Create or replace a file atomically, so that an interruption cannot leave it partly written."""
    path = path.resolve()
    umask = os.umask(0o077)
    os.umask(umask)
    mode = PRIVATE if is_private else path.stat().st_mode if path.exists() else 0o666 & ~umask
    with NamedTemporaryFile(dir=path.parent, prefix=".", suffix=".partial", delete=False) as file:
        try:
            file.write(content)
            file.flush()
            os.fchmod(file.fileno(), mode)
            os.fsync(file.fileno())
            Path(file.name).replace(path)
        finally:
            Path(file.name).unlink(missing_ok=True)


def _read(file: Path) -> Iterator[_Document]:
    text = read_text(file)
    for part in _DOCUMENT_START.split(text):
        try:
            values = [_resource(parsed) for parsed in parse_documents(str(file), part.encode())]
        except ManifestError:
            # This raises an error with its line in the file, unless the part is only a directive of the next.
            for document in parse_documents(str(file), text.encode()):
                _resource(document)
            values = []
        yield _Document(file.name, part, values[0] if len(values) == 1 else None)


def _read_json(directory: Path) -> dict[str, list[_Document]]:
    """Read the manifests in a directory's JSON files, and return them by file name.

    Manifests that the directory's YAML files already define are left out.
    """
    files: dict[str, list[_Document]] = {}
    for document in find_documents([directory], []):
        file = Path(document.file)
        if file.suffix.lower() == ".json" and file.parent == directory:
            text = json.dumps(document.value) + "\n"
            files.setdefault(file.name, []).append(_Document(file.name, text, document.value))
    return files


def _resource(document: Document) -> Any:
    """Return the manifest in a parsed document, or None if it is meant for a program other than Forebay.

    Raises `ManifestError`.
    """
    if is_foreign(document.value):
        return None
    document.check()
    adopt_kubectl_forms(document)
    return document.value
