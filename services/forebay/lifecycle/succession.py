"""Finds the stored data that a renamed resource has left under its old name. No I/O.

A new Helm release name or a kustomize prefix can rename a resource, although it still defines the same queue or peer
for its clients.
"""

from collections.abc import Callable, Hashable, Iterator, Mapping

from forebay.lifecycle.catalog import Catalog, CatalogEntry, DataState, Settings

ClientKey = Callable[[str, Settings], Hashable]
"""A function that returns how clients identify a queue or peer, given its resource's name and valid spec.

Two resources with the same result define the same queue or peer.
"""


def successions(
    catalog: Catalog, before: Mapping[str, CatalogEntry], key: ClientKey
) -> Iterator[tuple[CatalogEntry, CatalogEntry]]:
    """Yield the old and the new catalog entry of each resource that seems to have been renamed, newest first.

    A rename is assumed if a removed resource and a configured one define the same queue or peer. At least one of the
    two must have just been removed or added, compared with the entries in `before`.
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
    """Find configured resources that define the same queue or peer as a removed resource did.

    Returns a map from the ID of the removed resource's retained data to the name of the configured resource.
    """
    return {former.id: current.name for former, current in _with_same_key(catalog, key)}


def _with_same_key(catalog: Catalog, key: ClientKey) -> Iterator[tuple[CatalogEntry, CatalogEntry]]:
    detached = [entry for entry in reversed(catalog.detached()) if not entry.is_undo_copy]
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
