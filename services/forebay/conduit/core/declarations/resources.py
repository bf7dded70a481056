"""The resources that a node knows: id and URI, what quality was told, and who defined them."""

from __future__ import annotations

from binascii import crc32
from math import inf
from typing import TYPE_CHECKING, NamedTuple

from forebay.conduit.core.declarations.declared_qos import UNSPECIFIED_QOS, DeclaredQos, merge_qos, qos_conflict
from forebay.conduit.core.uri.index import UriIndex

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterator, Mapping

    from forebay.conduit.core.declarations.events import DeclarationKind, ResourceSpec

OWN = -1
"""The node itself, where others are named by the index of their slot."""
CHOSEN_RIDS = 8191
"""Ids that a node chooses by itself are 1 to this: they take two octets at most."""


class Resource:
    """One id and what it stands for."""

    __slots__ = ("holders", "rid", "spec")

    def __init__(self, rid: int, spec: ResourceSpec) -> None:
        self.rid = rid
        self.spec = spec
        self.holders: dict[int, float] = {}
        """Who defined it, and until when it was tentative of each; infinity while the node's own is."""

    def tentative(self, now: float) -> bool:
        """Whether nobody's definition is final yet."""
        return all(until > now for until in self.holders.values())

    def agrees(self, spec: ResourceSpec) -> bool:
        """Whether another definition says the same."""
        mine = self.spec
        return mine.uri == spec.uri and mine.unicast == spec.unicast and not qos_conflict(mine.qos, spec.qos)


class ResourceTable:
    """By id, and by URI or pattern."""

    def __init__(self) -> None:
        self._by_rid: dict[int, Resource] = {}
        self._by_uri: UriIndex[int] = UriIndex()

    def __len__(self) -> int:
        return len(self._by_rid)

    def __iter__(self) -> Iterator[Resource]:
        return iter(list(self._by_rid.values()))

    def get(self, rid: int) -> Resource | None:
        """The resource of that id."""
        return self._by_rid.get(rid)

    def uri(self, rid: int) -> str:
        """What the id stands for; empty when nobody has defined it."""
        found = self._by_rid.get(rid)
        return found.spec.uri if found else ""

    def exactly(self, uri: str) -> list[int]:
        """The ids of that very URI or pattern."""
        return self._by_uri.exactly(uri)

    def matching(self, uri: str) -> list[int]:
        """The ids of every URI and pattern that matches."""
        return self._by_uri.matching(uri)

    def hold(self, owner: int, rid: int, spec: ResourceSpec, until: float = -inf) -> bool:
        """One more defines it, who agrees with the others; whether it is new. `until`: it is tentative as long."""
        resource = self._by_rid.get(rid)
        new = resource is None
        if resource is None:
            resource = self._by_rid[rid] = Resource(rid, spec)
            self._by_uri.add(spec.uri, rid)
        elif resource.spec.qos != spec.qos:
            resource.spec = resource.spec._replace(qos=merge_qos(resource.spec.qos, spec.qos))
        resource.holders[owner] = min(until, resource.holders.get(owner, inf))
        return new

    def release(self, owner: int, rid: int) -> ResourceSpec | None:
        """One less defines it; what it stood for, if that was the last one."""
        resource = self._by_rid.get(rid)
        if resource is None or resource.holders.pop(owner, None) is None or resource.holders:
            return None
        del self._by_rid[rid]
        self._by_uri.remove(resource.spec.uri, rid)
        return resource.spec

    def choose(self, uri: str, attempt: int) -> int:
        """An id for a URI: one that it has, or else one that is free; `attempt`: so many were taken elsewhere.

        It begins where the URI's checksum says, so that nodes which define a resource at the same moment mostly choose
        the same id without a word, and different ones for different resources.
        """
        known = self._by_uri.exactly(uri)
        if known:
            return min(known)
        rid = (crc32(uri.encode()) + attempt) % CHOSEN_RIDS
        while rid + 1 in self._by_rid:
            rid = (rid + 1) % CHOSEN_RIDS if len(self._by_rid) < CHOSEN_RIDS else rid + CHOSEN_RIDS
        return rid + 1


class IdResolver:
    """The ids of resources, and those that were declared for all nodes."""

    def __init__(self) -> None:
        self.resources = ResourceTable()
        self._globals: dict[int, list[str]] = {}

    def uri(self, rid: int, ids: Mapping[int, str]) -> str:
        """What an id stands for when a node says it that has declared `ids` by itself; empty when that is unknown."""
        found = ids.get(rid)
        if found is None:
            everywhere = self._globals.get(rid)
            found = everywhere[0] if everywhere else self.resources.uri(rid)
        return found

    def share(self, rid: int, uri: str) -> None:
        """An id is valid for all nodes; of several meanings the first one counts, for as long as it is there."""
        self._globals.setdefault(rid, []).append(uri)

    def unshare(self, rid: int, uri: str) -> None:
        """It is no more."""
        uris = self._globals[rid]
        uris.remove(uri)
        if not uris:
            del self._globals[rid]


class QosUser(NamedTuple):
    """Who uses an id, and what as."""

    owner: int
    """Index of the peer; `OWN` for the node."""
    kind: DeclarationKind
    number: Hashable = 0
    """Tells several of one owner apart."""


class QosUsage:
    """By id. Those that tell nothing about quality contradict nothing, and are not kept."""

    def __init__(self) -> None:
        self._qos: dict[int, dict[QosUser, DeclaredQos]] = {}

    def add(self, rid: int, use: QosUser, qos: DeclaredQos) -> None:
        """An id is used."""
        if qos != UNSPECIFIED_QOS:
            self._qos.setdefault(rid, {})[use] = qos

    def remove(self, rid: int, use: QosUser) -> None:
        """It is used so no more."""
        uses = self._qos.get(rid)
        if uses and uses.pop(use, None) and not uses:
            del self._qos[rid]

    def contradiction(self, rid: int, qos: DeclaredQos) -> DeclaredQos | None:
        """What one that uses the id has told, and a definition contradicts."""
        uses = self._qos.get(rid, {})
        return next((used for used in uses.values() if qos_conflict(used, qos)), None)
