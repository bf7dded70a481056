"""Merges a Store's spec from several sources: the imports of broker configurations, and manual edits. No I/O."""

from collections.abc import Collection, Iterator
from typing import Any, NamedTuple

from forebay.api.v1alpha1.store import StoreSpec
from forebay.common.qualified_names import DEFAULT_HOST

Spec = dict[str, Any]
Path = tuple[str, ...]
Settings = dict[Path, Any]
"""A Store's spec in flat form: each value is keyed by the path of field names that leads to it.

A nested mapping, such as a listener, also has an entry for itself.
"""

HOSTS = "virtualHosts"
MAX_SIZE = ("messages", "maxSize")
MAX_CONNECTIONS = (HOSTS, DEFAULT_HOST, "limits", "maxConnections")
_MAPPING: Spec = {}


class SettingChange(NamedTuple):
    """A field of a Store's spec that an import changes, with its current and its imported value.

    A value of None means that the field is not set. If `is_conflict` is True, the current value is kept instead, for
    example because the user has edited the field.
    """

    field: str
    current: Any
    imported: Any
    is_conflict: bool


def merge_store(current: Spec, before: Collection[Spec], after: Collection[Spec]) -> tuple[Spec, list[SettingChange]]:
    """Update a Store's spec with the settings that have changed since the previous import.

    `before` and `after` have the spec generated for each imported broker, previously and now. A field that the user has
    edited keeps its value, and a nested mapping, such as a listener, is never removed. Returns the new spec and the
    list of changes.
    """
    settings = dict(flatten(current))
    base = _combine(before)
    wanted = _combine(after)
    changes = []
    for path in (*wanted, *(path for path in base if path not in wanted)):
        old = base.get(path)
        new = wanted.get(path)
        present = settings.get(path)
        if new in (old, present) or (new is None and old is _MAPPING):
            continue
        changes.append(SettingChange(".".join(("spec", *path)), present, new, present != old))
        if present == old:
            settings[path] = new
    fields = [change.field for change in changes]
    shown = [change for change in changes if not any(field.startswith(f"{change.field}.") for field in fields)]
    return nest(settings), shown


def _combine(specs: Collection[Spec]) -> Settings:
    """Merge the Store specs that were imported from several brokers into one set of settings.

    The Store must accept the clients of all those brokers. It therefore gets the largest of their message size limits,
    and the sum of their connection limits if each of them has one.
    """
    flattened = [dict(flatten(spec)) for spec in specs]
    combined = {path: value for settings in flattened for path, value in settings.items()}
    if len(flattened) > 1 and MAX_SIZE in combined:
        default = StoreSpec().messages.max_size
        combined[MAX_SIZE] = max(settings.get(MAX_SIZE, default) for settings in flattened)
    if all(MAX_CONNECTIONS in settings for settings in flattened) and flattened:
        combined[MAX_CONNECTIONS] = sum(settings[MAX_CONNECTIONS] for settings in flattened)
    elif combined.pop(MAX_CONNECTIONS, None) is not None:
        for length in (3, 2, 1):
            parent = MAX_CONNECTIONS[:length]
            if not any(path[:length] == parent != path for path in combined):
                del combined[parent]
    return combined


def flatten(spec: Spec, parent: Path = ()) -> Iterator[tuple[Path, Any]]:
    """Yield a (path, value) pair for each field of a Store's spec, including nested fields.

    The list of virtual hosts is treated as a mapping by host name.
    """
    for key, value in spec.items():
        path = (*parent, key)
        if path == (HOSTS,) and isinstance(value, list):
            value = {host["name"]: {name: host[name] for name in host if name != "name"} for host in value}
        if isinstance(value, dict):
            yield path, _MAPPING
            yield from flatten(value, path)
        else:
            yield path, value


def nest(settings: Settings) -> Spec:
    """Build a nested Store spec from values keyed by their paths, leaving out values that are None."""
    spec: Spec = {}
    for path, value in settings.items():
        if value is not None:
            parent = spec
            for key in path[:-1]:
                parent = parent.setdefault(key, {})
            parent.setdefault(path[-1], {} if value is _MAPPING else value)
    if HOSTS in spec:
        spec[HOSTS] = [{"name": name, **fields} for name, fields in spec[HOSTS].items()]
    return spec
