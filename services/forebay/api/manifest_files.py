"""Finds the manifests in files, directories, kustomizations and Kubernetes lists."""

import os
import re
from collections.abc import Iterable, Iterator
from pathlib import Path

from forebay.api.document import Document, parse_documents
from forebay.api.errors import ManifestError
from forebay.api.text_file import read_text
from forebay.api.v1alpha1 import KINDS

SUFFIXES = (".yaml", ".yml")
KUSTOMIZATION_FILES = ("kustomization.yaml", "kustomization.yml", "Kustomization")
KUSTOMIZATION_FIELDS = frozenset(
    {"apiVersion", "kind", "metadata", "resources", "bases", "namespace"}
    # Labels and annotations have no effect outside Kubernetes.
    | {"labels", "commonLabels", "commonAnnotations"}
)
MAX_KUSTOMIZATION_DEPTH = 20
BUILD_REMEDY = "run `kubectl kustomize {directory} > all.yaml` and specify that file"
LIST_KINDS = ("List", "SecretList", *(f"{kind}List" for kind in KINDS))
# An explicit list: skipping every unknown kind would also skip a mistyped resource.
CLUSTER_KINDS = (
    "ClusterRole",
    "ClusterRoleBinding",
    "ConfigMap",
    "CronJob",
    "DaemonSet",
    "Deployment",
    "HorizontalPodAutoscaler",
    "Ingress",
    "Job",
    "LimitRange",
    "Namespace",
    "NetworkPolicy",
    "PersistentVolumeClaim",
    "Pod",
    "PodDisruptionBudget",
    "ResourceQuota",
    "Role",
    "RoleBinding",
    "ScaledObject",
    "Service",
    "ServiceAccount",
    "StatefulSet",
    "StorageClass",
)
"""Kubernetes objects that often accompany Forebay's resources, and are skipped."""


def find_documents(paths: Iterable[Path], problems: list[str], *, salvage: bool = False) -> Iterator[Document]:
    """Yield one document for each manifest, and append read errors to `problems`.

    With `salvage`, a syntax error spoils only its own document instead of the file, but line numbers are wrong.
    """
    for path in paths:
        yield from _Finder(problems, salvage=salvage).find(path)


class _Finder:
    """Reads one path, and whatever its kustomizations include."""

    def __init__(self, problems: list[str], *, salvage: bool) -> None:
        self._salvage = salvage
        self._problems = problems
        self._included: set[tuple[Path, str]] = set()

    def find(self, path: Path, namespace: str = "", depth: int = 0) -> Iterator[Document]:
        files = _files(path)
        if not files:
            self._problems.append(f"{path}: contains no {' or '.join(SUFFIXES)} files; specify another directory")
        for file in files:
            yield from self._read(file, namespace, depth)

    def _read(self, file: Path, namespace: str, depth: int) -> Iterator[Document]:
        try:
            for document in self._parse(file):
                if file.name in KUSTOMIZATION_FILES or _kind(document) == "Kustomization":
                    yield from self._include(document, file.parent, namespace, depth)
                else:
                    yield from _manifests(document, namespace)
        except ManifestError as error:
            self._problems += error.problems

    def _parse(self, file: Path) -> Iterator[Document]:
        text = read_text(file)
        for part in re.split(r"(?m)^(?=---\s)", text) if self._salvage else [text]:
            try:
                yield from parse_documents(str(file), part)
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
                yield from self.find(path, namespace, depth + 1)


def _check_kustomization(document: Document, directory: Path) -> None:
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
    """Yield the document or, for a list, its items. A non-empty `namespace` replaces theirs."""
    if _kind(document) in LIST_KINDS:
        if not isinstance(document.value.get("items"), list):
            raise document.error(("items",), "is not a list; a List has its manifests under items")
        for item in document.items("items"):
            yield from _manifests(item, namespace)
    elif _kind(document) not in CLUSTER_KINDS:
        if namespace and _kind(document) and isinstance(metadata := document.value.get("metadata"), dict):
            metadata["namespace"] = namespace
        yield document


def _kind(document: Document) -> object:
    return document.value.get("kind") if isinstance(document.value, dict) else None


def _files(path: Path) -> list[Path]:
    """Return the path itself or, for a directory, its kustomization or else its manifest files sorted by name."""
    if not path.is_dir():
        return [path]
    if kustomizations := [path / name for name in KUSTOMIZATION_FILES if (path / name).is_file()]:
        return kustomizations[:1]
    files = sorted(file for file in path.iterdir() if file.suffix.lower() in SUFFIXES and file.is_file())
    # macOS adds `._name.yaml` metadata files to archives.
    return [file for file in files if not file.name.startswith("._")]
