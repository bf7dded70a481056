"""Finds the manifests in files, directories, standard input, kustomizations and Kubernetes lists.

The JSON files in a directory are often unrelated, or are exports of its YAML files. They therefore have special rules:

- Only Forebay's resources and Secrets are read from them, and only those that no other file defines.
- A JSON export from a cluster counts as a backup if it repeats another manifest, or if it exceeds the size limit and
  other manifests exist. A backup is skipped entirely, because it could bring deleted resources back.

This module imports the resource models only when it needs them, because the package `forebay-client` includes it for
its test fixture, but has no models.
"""

import os
import re
from collections.abc import Iterable, Iterator
from pathlib import Path

from forebay.api.errors import ManifestError, SecretError, Violation
from forebay.api.files.document import Document, parse_documents
from forebay.api.files.foreign_objects import SHARED_KINDS, is_foreign, is_mistyped_list
from forebay.api.files.secret_manifests import is_secret, read_secret
from forebay.api.files.text_file import MAX_TEXT_BYTES, decode_text, read_bytes, read_standard_input
from forebay.api.kinds import GROUP, RESOURCE_KINDS, VERSION

SUFFIXES = (".yaml", ".yml")
KUSTOMIZATION_FILES = ("kustomization.yaml", "kustomization.yml", "Kustomization")
KUSTOMIZATION_FIELDS = frozenset(
    {"apiVersion", "kind", "metadata", "resources", "bases", "namespace"}
    # Labels and annotations have no effect outside Kubernetes.
    | {"labels", "commonLabels", "commonAnnotations"}
)
MAX_KUSTOMIZATION_DEPTH = 20
BUILD_REMEDY = "run `kubectl kustomize {directory} > all.yaml` and specify that file"
LIST_KINDS = ("List", "SecretList", *(f"{kind}List" for kind in RESOURCE_KINDS))
_FOREBAY_JSON = re.compile(r'"apiVersion"\s*:\s*"forebay', re.IGNORECASE)
_EXPORT_JSON = re.compile(r'"resourceVersion"\s*:\s*"[0-9]')
_MANIFEST_START = re.compile(r'[^{]*\{[^"]*"(?:apiVersion|kind|metadata|spec|items)"')
_KIND_JSON = re.compile(rf'"kind"\s*:\s*"(?:Secret|{"|".join(RESOURCE_KINDS)})(?:List)?"')
_ByName = dict[tuple[str, str], list[Document]]


def find_documents(
    paths: Iterable[Path], problems: list[str], warnings: list[str] | None = None, *, salvage: bool = False
) -> Iterator[Document]:
    """Read the manifest files at `paths`, and yield one document for each resource and Secret.

    The path `-` is standard input. Read errors are appended to `problems`. Normally, a syntax error makes its whole
    file unreadable. With `salvage`, the file's other documents are still read, but their line numbers are wrong.
    """
    from forebay.api.kubectl_forms import adopt_kubectl_forms

    for document in _Finder(problems, [] if warnings is None else warnings, salvage=salvage).find_all(paths):
        adopt_kubectl_forms(document)
        yield document


def find_literal_documents(paths: Iterable[Path], problems: list[str], warnings: list[str]) -> Iterator[Document]:
    """Read the manifest files at `paths`, and yield each resource and Secret with its values as written.

    Unlike `find_documents`, it does not convert values such as `1e+06`, so it need not import the resource models.
    """
    return _Finder(problems, warnings, salvage=False).find_all(paths)


class _Finder:
    """Finds the manifests in files and directories, including those that kustomization files refer to."""

    def __init__(self, problems: list[str], warnings: list[str], *, salvage: bool) -> None:
        self._salvage = salvage
        self._problems = problems
        self._warnings = warnings
        self._included: set[tuple[Path, str]] = set()
        self._json_files: dict[tuple[Path, str], Path] = {}
        """The JSON files that were found in directories and may contain manifests.

        Each key is a file's resolved path, and the namespace that a kustomization gives its manifests.
        """

    def find_all(self, paths: Iterable[Path]) -> Iterator[Document]:
        by_name: _ByName = {}
        for path in paths:
            self._included.clear()
            for document in self._find(path, "", 0):
                by_name.setdefault(_name(document), []).append(document)
                yield from self._accept(document)
        if self._salvage and self._problems:
            # An outdated copy of what is now unreadable could undo a rotation.
            return
        files = {document.file for documents in by_name.values() for document in documents}
        named = {Path(file).resolve() for file in files}
        for (real_path, namespace), file in self._json_files.items():
            if real_path not in named:
                yield from self._add_json(file, namespace, by_name)

    def _add_json(self, file: Path, namespace: str, others: _ByName) -> Iterator[Document]:
        """Yield the manifests of a directory's JSON file that the other files do not already define.

        A file that looks like a backup of the other manifests is skipped with a warning.
        """
        text = _preview(file)
        may_be_backup = bool(_EXPORT_JSON.search(text)) and any(kind in RESOURCE_KINDS for kind, _ in others)
        if may_be_backup and file.stat().st_size > MAX_TEXT_BYTES:
            self._warnings.append(f"{file}: is skipped as a backup: it exceeds the limit of {MAX_TEXT_BYTES:,} bytes")
            return
        try:
            documents = list(self._read_json(file, namespace))
        except ManifestError as error:
            if _MANIFEST_START.match(text) and _FOREBAY_JSON.search(text):
                self._problems += error.problems
            else:
                self._warnings += [f"{problem} (the file is skipped)" for problem in error.problems]
            return
        originals = [_original(document, others.get(_name(document), ())) for document in documents]
        is_backup = may_be_backup and any(originals)
        for document, original in zip(documents, originals, strict=True):
            if original:
                self._skip(document, f"{original.location()} has it too; remove one of them")
            elif not is_backup:
                yield from self._accept(document)
            elif not is_foreign(document.value):
                self._skip(document, "its file is a backup of other manifests; to use it, give it a file of its own")

    def _accept(self, document: Document) -> Iterator[Document]:
        """Yield a manifest, unless it belongs to another program or has values that could not be parsed."""
        if is_foreign(document.value) and not _is_joined(document):
            if _kind(document) in SHARED_KINDS:
                self._skip(document, f"its apiVersion, {document.value['apiVersion']:.60}, is not Forebay's")
            return
        try:
            document.check()
        except ManifestError as error:
            self._problems += error.problems
            return
        for path, doubt in document.doubts.items():
            self._warnings.append(f"{document.location(path)}: {Violation(path, doubt)}")
        yield document

    def _skip(self, document: Document, reason: str) -> None:
        self._warnings.append(f"{document.location()}: {'/'.join(_name(document))} is skipped: {reason}")

    def _find(self, path: Path, namespace: str, depth: int) -> Iterator[Document]:
        files = _files(path)
        json_files = [file for file in files if file != path and file.suffix.lower() == ".json"]
        candidates = [file for file in json_files if _may_have_manifests(_preview(file))]
        self._json_files |= {(file.resolve(), namespace): file for file in candidates}
        files = [file for file in files if file not in json_files]
        if not (files or candidates):
            self._problems.append(f"{path}: contains no .yaml, .yml or .json manifests; specify another directory")
        for file in files:
            yield from self._read(file, namespace, depth)

    def _read(self, file: Path, namespace: str, depth: int) -> Iterator[Document]:
        try:
            for document in self._parse(file):
                if file.name in KUSTOMIZATION_FILES or _is_kustomization(document):
                    yield from self._include(document, file.parent, namespace, depth)
                else:
                    yield from _manifests(document, namespace)
        except ManifestError as error:
            self._problems += error.problems

    def _read_json(self, file: Path, namespace: str) -> Iterator[Document]:
        """Yield the Kubernetes objects in a JSON file, except malformed Secrets. Raises `ManifestError`."""
        parsed = parse_documents(str(file), read_bytes(file))
        for document in [item for source in parsed for item in _manifests(source, namespace)]:
            if is_secret(document.value) and (problem := _secret_problem(document)):
                self._skip(document, problem)
            elif isinstance(document.value, list):
                self._warnings.append(f"{document.location()}: an array is skipped; put its manifests in a List")
            elif _is_object(document.value):
                yield document

    def _parse(self, file: Path) -> Iterator[Document]:
        is_piped = str(file) == "-" and not file.exists()
        name = "standard input" if is_piped else str(file)
        data = read_standard_input() if is_piped else read_bytes(file)
        if is_piped and not decode_text(data, "replace").strip():
            raise ManifestError([f"{name}: is empty; check the command that writes the manifests"])
        for part in re.split(rb"(?<=[\r\n])(?=---\s)", data) if self._salvage else [data]:
            try:
                yield from parse_documents(name, part)
            except ManifestError as error:
                self._problems += error.problems

    def _include(self, kustomization: Document, directory: Path, namespace: str, depth: int) -> Iterator[Document]:
        _check_kustomization(kustomization, directory)
        if depth >= MAX_KUSTOMIZATION_DEPTH:
            raise kustomization.error((), f"is nested too deeply; use at most {MAX_KUSTOMIZATION_DEPTH} kustomizations")
        # As in kustomize, the outermost namespace applies.
        namespace = namespace or kustomization.value.get("namespace") or ""
        for field in ("bases", "resources"):
            for position, name in enumerate(kustomization.value.get(field) or ()):
                path = directory / name
                if not os.path.exists(path):
                    remedy = f"correct the path or, for a remote resource, {BUILD_REMEDY.format(directory=directory)}"
                    raise kustomization.error((field, position), f"{name:.200} not found; {remedy}")
                if (included := (path.resolve(), namespace)) in self._included:
                    raise kustomization.error((field, position), f"{name} is already included; remove one occurrence")
                self._included.add(included)
                yield from self._find(path, namespace, depth + 1)


def _secret_problem(document: Document) -> str:
    """Return the error message for a malformed Secret manifest, or an empty string if it is valid."""
    try:
        read_secret(document.value)
    except SecretError as error:
        return str(error)
    return ""


def _check_kustomization(document: Document, directory: Path) -> None:
    document.check()
    fields = document.value
    if not isinstance(fields, dict):
        raise document.error((), "is not a mapping; a kustomization lists its files under resources")
    for field, value in fields.items():
        if field not in KUSTOMIZATION_FIELDS and value:
            raise document.error((field,), f"needs kustomize; {BUILD_REMEDY.format(directory=directory)}")
    for field in ("bases", "resources"):
        names = fields.get(field) or []
        if not isinstance(names, list) or not all(isinstance(name, str) for name in names):
            raise document.error((field,), "is not a list of paths; write one path per item")
    if not isinstance(fields.get("namespace") or "", str):
        raise document.error(("namespace",), "is not a string; quote it")


def _manifests(document: Document, namespace: str) -> Iterator[Document]:
    """Yield the manifests in a document: the items of a Kubernetes List, or else the document itself.

    If `namespace` is not empty, it replaces the namespace of each manifest.
    """
    if _kind(document) not in LIST_KINDS:
        if is_mistyped_list(document.value):
            raise document.error(("kind",), f"{_kind(document)!r:.60} has Forebay's resources as items; use List")
        if namespace and _kind(document) and isinstance(metadata := document.value.get("metadata"), dict):
            metadata["namespace"] = namespace
        yield document
        return
    if ("items",) in document.flaws or _is_joined(document):
        document.check()
    items = document.value.get("items", "")
    if not isinstance(items, list | None):
        raise document.error(("items",), "is not a list; a List has its manifests under items")
    item_kind = document.value["kind"].removesuffix("List")
    for item in document.items("items") if items else ():
        if item_kind and isinstance(item.value, dict):
            # The API server omits these in a list of one kind.
            item.value = {"apiVersion": document.value.get("apiVersion"), "kind": item_kind} | item.value
        yield from _manifests(item, namespace)


def _is_joined(document: Document) -> bool:
    """Return whether a YAML document may be two manifests without the `---` between them."""
    return ("apiVersion",) in document.flaws or ("kind",) in document.flaws


def _is_kustomization(document: Document) -> bool:
    """Return whether a document is a kustomize `Kustomization`, and not the Flux resource with the same kind name."""
    if _kind(document) != "Kustomization":
        return False
    return "spec" not in document.value or not is_foreign(document.value)


def _metadata(document: Document, field: str) -> str:
    metadata = document.value.get("metadata") if isinstance(document.value, dict) else None
    return str(metadata.get(field) or "") if isinstance(metadata, dict) else ""


def _name(document: Document) -> tuple[str, str]:
    return str(_kind(document)), _metadata(document, "name")


def _original(copy: Document, namesakes: Iterable[Document]) -> Document | None:
    """Return the manifest among `namesakes` that the exported manifest `copy` duplicates, or None.

    An original without a namespace also matches, because an export always states one.
    """
    for other in namesakes:
        is_same_namespace = _metadata(other, "namespace") in ("", _metadata(copy, "namespace") or "default")
        if is_same_namespace and not is_foreign(other.value):
            return other
    return None


def _is_object(value: object) -> bool:
    """Return whether a JSON value looks like a Kubernetes object.

    A Forebay resource counts even if it lacks one of `apiVersion`, `kind` and `metadata`.
    """
    if not isinstance(value, dict):
        return False
    if value.get("apiVersion") == f"{GROUP}/{VERSION}":
        return True
    if "apiVersion" not in value:
        return "metadata" in value and str(value.get("kind")) in RESOURCE_KINDS
    return "metadata" in value and "kind" in value


def _preview(file: Path) -> str:
    """Return up to `MAX_TEXT_BYTES` of a file as text, or an empty string if the file cannot be read.

    Invalid bytes are replaced and NUL characters removed, so that manifests in another encoding are not overlooked.
    """
    try:
        with file.open("rb") as stream:
            return decode_text(stream.read(MAX_TEXT_BYTES), errors="replace").replace("\0", "")
    except OSError:
        return ""


def _may_have_manifests(text: str) -> bool:
    return bool(_FOREBAY_JSON.search(text) or ('"apiVersion"' in text and _KIND_JSON.search(text)))


def _kind(document: Document) -> object:
    return document.value.get("kind") if isinstance(document.value, dict) else None


def _files(path: Path) -> list[Path]:
    """Return the files to read for a path, which is a file or a directory.

    For a directory, that is its kustomization file if it has one. Otherwise, it is the manifest files, sorted by name.
    """
    if not path.is_dir():
        return [path]
    if kustomizations := [path / name for name in KUSTOMIZATION_FILES if (path / name).is_file()]:
        return kustomizations[:1]
    files = sorted(file for file in path.iterdir() if file.suffix.lower() in (*SUFFIXES, ".json") and file.is_file())
    # macOS adds `._name.yaml` metadata files to archives.
    return [file for file in files if not file.name.startswith("._")]
