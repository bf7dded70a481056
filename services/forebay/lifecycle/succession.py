"""Finds the detached data that belongs to a resource with another name. No I/O.

A new Helm release or a kustomize prefix renames a resource, while its clients keep using the same queue or peer.
"""

from collections.abc import Callable, Hashable, Iterator, Mapping

from forebay.lifecycle.catalog import Catalog, CatalogEntry, DataState, Settings

ClientKey = Callable[[str, Settings], Hashable]
"""Returns what identifies a queue or peer to its users, given the name and the valid spec of its resource."""


def successions(
    catalog: Catalog, before: Mapping[str, CatalogEntry], key: ClientKey
) -> Iterator[tuple[CatalogEntry, CatalogEntry]]:
    """Yield the data of a removed resource, the most recent first, and the entry of the resource that succeeds it.

    Only a change makes a successor: one of the two has just left or arrived, compared with the entries `before`.
    """
    for former, current in _with_same_key(catalog, key):
        # Without a UID, an administrator has reattached it to a name that is yet to come.
        if former.state is DataState.REPLACED or not former.uid or former.name == current.name:
            continue
        has_left = _served_key(before.get(former.id), key) is not None
        has_arrived = _served_key(before.get(current.id), key) != _served_key(current, key)
        if (has_left or has_arrived) and not former.conflict(current.immutable):
            yield former, current


def claimants(catalog: Catalog, key: ClientKey) -> dict[str, str]:
    """Return the name of the resource whose users would expect some detached data, by the ID of that data."""
    return {former.id: current.name for former, current in _with_same_key(catalog, key)}


def _with_same_key(catalog: Catalog, key: ClientKey) -> Iterator[tuple[CatalogEntry, CatalogEntry]]:
    detached = [each for each in reversed(catalog.detached()) if not each.is_undo_copy]
    if not detached:
        return
    attached: dict[Hashable, list[CatalogEntry]] = {}
    for entry in catalog.attached():
        attached.setdefault(_served_key(entry, key), []).append(entry)
    for former in detached:
        if former.spec is not None:
            yield from ((former, current) for current in attached.get(key(former.name, former.spec), ()))


def _served_key(entry: CatalogEntry | None, key: ClientKey) -> Hashable | None:
    return key(entry.name, entry.spec) if entry and entry.attached and entry.spec is not None else None
