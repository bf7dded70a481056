"""Reads and writes the manifests of temporary test services.

If PyYAML is installed, files are parsed by the same code as in `forebay validate`. Manifests are written in a form that
`forebay up` of any release can read.
"""

import json
import re
from collections.abc import Iterable, Iterator, Mapping
from functools import reduce
from operator import getitem
from pathlib import Path
from typing import Any

from forebay.api.files.json_stream import quoted
from forebay.common.library_log import LibraryLogger
from forebay.testing.errors import StartError
from forebay.testing.manifests import Manifest, Resource

_WORD = re.compile(r"[-+]?\.?\w[-+.\w]*", re.ASCII)
"""Regular expression for simple words that are valid without quotes anywhere in a YAML document."""

log = LibraryLogger(__name__)


class _Unquoted(str):
    """A YAML scalar that had no quotes in its original file, and must be written back without quotes.

    For example, the service can then still read `1e+06` as a number in a numeric field.
    """

    __slots__ = ()


def read_manifests(manifests: Iterable[Manifest]) -> list[Resource]:
    """Load the resources from manifests that are given as mappings, files or directories.

    Mappings are copied. Raises `StartError`.
    """
    found: list[Resource] = []
    paths: list[Path] = []
    for manifest in manifests:
        if isinstance(manifest, Mapping):
            found += _resources_in(json.loads(json.dumps(dict(manifest), default=str)), "in a mapping")
        else:
            paths.append(Path(manifest))
    return [*_read_files(paths), *found] if paths else found


def _read_files(paths: list[Path]) -> Iterator[Resource]:
    try:
        import yaml
    except ImportError:
        yield from _read_without_yaml(paths)
        return
    from forebay.api.files.manifest_files import find_literal_documents

    problems: list[str] = []
    warnings: list[str] = []
    documents = list(find_literal_documents(paths, problems, warnings))
    if problems:
        raise StartError("\n".join(f"cannot read the manifest {problem}" for problem in problems))
    for warning in warnings:
        log.warning(warning)
    resolver: Any = yaml.resolver.Resolver()
    for document in documents:
        resources = _resources_in(document.value, document.location())
        for path, text in document.unquoted.items():
            parent = reduce(getitem, path[:-1], document.value)
            # A kustomization may have replaced the value, and `!!str 7` would be a number without quotes.
            is_string = resolver.resolve(yaml.ScalarNode, text, (True, False)) == resolver.DEFAULT_SCALAR_TAG
            if parent[path[-1]] == text and is_string and _WORD.fullmatch(text):
                parent[path[-1]] = _Unquoted(text)
        yield from resources


def _read_without_yaml(paths: list[Path]) -> Iterator[Resource]:
    """Read JSON manifests when PyYAML, which `forebay-client` does not require, is not installed.

    Raises `StartError` for a YAML file.
    """
    for path in paths:
        for file in sorted([*path.glob("*.json"), *path.glob("*.y*ml")]) if path.is_dir() else [path]:
            if file.suffix != ".json":
                raise StartError(f"reading {file} needs PyYAML: run `pip install pyyaml`")
            try:
                yield from _resources_in(json.loads(file.read_bytes()), str(file))
            except (OSError, ValueError, RecursionError) as error:
                raise StartError(f"cannot read the manifest {file}: {error}") from error


def _resources_in(document: object, location: str) -> list[Resource]:
    if not isinstance(document, dict) or not isinstance(document.get("kind"), str):
        problem = "is a document without a `kind`; pass only Kubernetes manifests"
        raise StartError(f"cannot read the manifest {location}: {problem}")
    if document["kind"] == "List" and isinstance(document.get("items"), list):
        return [resource for item in document["items"] for resource in _resources_in(item, location)]
    return [document]


def format_manifests(resources: Iterable[Resource]) -> str:
    """Format the resources as an ASCII YAML stream, with one single-line document for each resource."""
    return "\n---\n".join(map(_format, resources))


def _format(value: object) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(f"{quoted(str(key))}: {_format(item)}" for key, item in value.items()) + "}"
    if isinstance(value, list | tuple):
        return "[" + ", ".join(map(_format, value)) + "]"
    if isinstance(value, _Unquoted):
        return value
    return quoted(value) if isinstance(value, str) else json.dumps(value)
