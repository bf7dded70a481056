"""Tables that map numeric IDs to URIs, and record the quality of service (QoS) used with each ID."""

from binascii import crc32
from collections.abc import Collection, Hashable, Iterator, Mapping
from math import inf
from typing import NamedTuple

from forebay.protocols.conduit.declarations.declared_qos import UNSPECIFIED_QOS, DeclaredQos, merge_qos, qos_conflict
from forebay.protocols.conduit.declarations.events import DeclarationKind, ResourceSpec
from forebay.protocols.conduit.uri.index import UriIndex
from forebay.protocols.conduit.wire.properties import Durability

OWN = -1
"""The index that stands for this node when recording which node has declared something.

A peer is recorded by its index in the peer table.
"""
CHOSEN_RIDS = 8191
"""The highest resource ID that takes only two bytes on the wire.

When the node first chooses an ID for a URI, it starts its search at or below this value.
"""
RESERVED_RIDS = 127
"""Resource IDs up to this value are reserved, and are never assigned automatically.

Programs that use the zhe C library have fixed IDs starting at 1, and could not change them after a collision.
"""
WIDE_RIDS = (1 << 20) - 1
"""The highest resource ID that takes three bytes on the wire.

After `NARROW_ATTEMPTS` collisions, the node chooses another ID from the range up to this value.
"""
NARROW_ATTEMPTS = 4
"""Number of collisions after which a resource ID is picked from a larger range.

IDs in that range take three bytes on the wire instead of two.
"""


class Resource:
    """A resource ID, its definition and the nodes that defined it."""

    __slots__ = ("holders", "rid", "spec")

    def __init__(self, rid: int, spec: ResourceSpec) -> None:
        self.rid = rid
        self.spec = spec
        self.holders: dict[int, float] = {}
        """The nodes that have defined this resource ID, by peer index.

        Each maps to the time at which its definition stops being tentative and becomes final. For this node, that time
        is infinity until the peers have accepted its definition.
        """

    def tentative(self, now: float) -> bool:
        """Return whether this resource's definition is still provisional on every node that has defined it."""
        return all(until > now for until in self.holders.values())

    def agrees(self, spec: ResourceSpec) -> bool:
        """Return whether another definition is compatible with this one."""
        mine = self.spec
        return mine.uri == spec.uri and mine.unicast == spec.unicast and not qos_conflict(mine.qos, spec.qos)


class ResourceTable:
    """The known resources, indexed by ID and by URI."""

    def __init__(self) -> None:
        self._by_rid: dict[int, Resource] = {}
        self._by_uri: UriIndex[int] = UriIndex()

    def __len__(self) -> int:
        return len(self._by_rid)

    def __iter__(self) -> Iterator[Resource]:
        return iter(list(self._by_rid.values()))

    def get(self, rid: int) -> Resource | None:
        """Return the resource with this ID."""
        return self._by_rid.get(rid)

    def uri(self, rid: int) -> str:
        """Return the URI of an ID, or "" if it is undefined."""
        found = self._by_rid.get(rid)
        return found.spec.uri if found else ""

    def exactly(self, uri: str) -> list[int]:
        """Return the resource IDs that were defined for exactly this string. Wildcards are not expanded."""
        return self._by_uri.exactly(uri)

    def matching(self, uri: str) -> list[int]:
        """Return the IDs of the resources whose URI or pattern matches `uri`."""
        return self._by_uri.matching(uri)

    def durability(self, uri: str) -> Durability:
        """Return how long a URI's samples are kept for late subscribers (its durability).

        A durability that was declared for the URI itself takes precedence. Otherwise the highest one declared for a
        matching pattern applies.
        """
        for rids in (self.exactly(uri), self.matching(uri)):
            declared = [level for rid in rids if (level := self._by_rid[rid].spec.qos.durability) is not None]
            if declared:
                return max(declared)
        return Durability.VOLATILE

    def hold(self, owner: int, rid: int, spec: ResourceSpec, until: float = -inf) -> bool:
        """Record that the node `owner` has defined a resource, and return whether the ID was unknown before.

        The definition must be compatible with any existing one for that ID. It counts as provisional until the time
        `until`.
        """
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
        """Record that the node `owner` has withdrawn its definition of the resource ID `rid`.

        If it was the last node that defined the ID, remove the resource and return its definition. Otherwise return
        None.
        """
        resource = self._by_rid.get(rid)
        if resource is None or resource.holders.pop(owner, None) is None or resource.holders:
            return None
        del self._by_rid[rid]
        self._by_uri.remove(resource.spec.uri, rid)
        return resource.spec

    def choose(self, uri: str, rejected: Collection[int] = ()) -> int:
        """Return a numeric ID for a URI: one that it already has, or else an unused one.

        The IDs in `rejected` are avoided, because a peer uses them for other URIs. The search for an unused ID starts
        at a checksum of the URI. Nodes that define resources at the same time therefore usually pick the same ID for
        the same URI, and different IDs for different URIs.
        """
        known = [rid for rid in self._by_uri.exactly(uri) if rid not in rejected]
        if known:
            return min(known)
        if len(rejected) < NARROW_ATTEMPTS:
            rid = crc32(uri.encode()) % CHOSEN_RIDS + 1
        else:
            rid = crc32(uri.encode(), len(rejected)) % WIDE_RIDS + 1
        while rid <= RESERVED_RIDS or rid in self._by_rid or rid in rejected:
            rid += 1
        return rid


class IdResolver:
    """Translates the numeric IDs in messages to URIs or patterns.

    A resource ID normally means the same on all nodes. The ID of a selection (a pattern) or a binding (an alias) is
    valid only for the node that declared it, unless it was declared as global.
    """

    def __init__(self) -> None:
        self.resources = ResourceTable()
        self._globals: dict[int, list[str]] = {}

    def uri(self, rid: int, ids: Mapping[int, str]) -> str:
        """Return the URI or pattern that a numeric ID stands for, or "" if it is unknown.

        `ids` maps the IDs that are specific to the node which sent `rid`. It is searched before the IDs that all nodes
        share.
        """
        found = ids.get(rid)
        if found is None:
            everywhere = self._globals.get(rid)
            found = everywhere[0] if everywhere else self.resources.uri(rid)
        return found

    def share(self, rid: int, uri: str) -> None:
        """Record that an ID stands for a URI or pattern on all nodes.

        If the same ID is recorded with several URIs, it resolves to the oldest one that has not been removed.
        """
        self._globals.setdefault(rid, []).append(uri)

    def unshare(self, rid: int, uri: str) -> None:
        """Remove one registration of `uri` as the meaning of the global ID `rid`.

        A global ID is valid on all nodes, and may have been registered several times.
        """
        uris = self._globals[rid]
        uris.remove(uri)
        if not uris:
            del self._globals[rid]


class QosUser(NamedTuple):
    """Identifies a publisher or subscriber that has declared a quality of service for a resource ID."""

    owner: int
    """The node that has this publisher or subscriber.

    It is a peer's index in the peer table, or `OWN` for this node.
    """
    kind: DeclarationKind
    number: Hashable = 0
    """A value that tells apart several publishers, or several subscribers, on the same node."""


class QosUsage:
    """Records the quality of service (QoS) that publishers and subscribers declare for each resource ID.

    A later definition of the ID is checked against it. Those that declare no QoS are not recorded.
    """

    def __init__(self) -> None:
        self._qos: dict[int, dict[QosUser, DeclaredQos]] = {}

    def add(self, rid: int, use: QosUser, qos: DeclaredQos) -> None:
        """Record the QoS with which a publisher or subscriber uses a resource ID, if it has declared any."""
        if qos != UNSPECIFIED_QOS:
            self._qos.setdefault(rid, {})[use] = qos

    def remove(self, rid: int, use: QosUser) -> None:
        """Forget the quality of service that a publisher or subscriber has declared for a resource ID."""
        uses = self._qos.get(rid)
        if uses and uses.pop(use, None) and not uses:
            del self._qos[rid]

    def contradiction(self, rid: int, qos: DeclaredQos) -> DeclaredQos | None:
        """Check `qos` against what the publishers and subscribers of the resource `rid` have declared.

        Return the first declared quality of service that conflicts with it, or None.
        """
        uses = self._qos.get(rid, {})
        return next((used for used in uses.values() if qos_conflict(used, qos)), None)
