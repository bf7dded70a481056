"""Reads and writes the Kubernetes Lease of a replicated Store.

The Lease records the primary, its election term (epoch) and the in-sync replicas. It is updated by compare-and-swap.
"""

from math import inf
from typing import Any, NamedTuple

from forebay.common.clock import Clock
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.runtime.leases.kube_lease import MISSING, NOTE, KubeLease, Requests, transitions

CLUSTER = "forebay.dev/cluster"
FLOOR = "forebay.dev/floor"
FLOOR_TERM = "forebay.dev/floor-term"
MIRRORED = "forebay.dev/mirrored"


class Position(NamedTuple):
    """A point in the replication stream: a primary's term (epoch) and the number of a batch of changes.

    Unlike the protobuf `ReplicaPosition`, it can be ordered.
    """

    epoch: int = 0
    step: int = 0

    @classmethod
    def of(cls, message: pb.ReplicaPosition) -> Position:
        """Build a replication position from its protobuf form."""
        return cls(message.epoch, message.step)

    def message(self) -> pb.ReplicaPosition:
        """Convert to a protocol message."""
        return pb.ReplicaPosition(epoch=self.epoch, step=self.step)


class LeaseState(NamedTuple):
    """The content of the Store's Kubernetes Lease. The default values mean that the Lease does not exist."""

    holder: str = ""
    epoch: int = 0
    cluster: str = ""
    """The ID that the in-sync replicas share, which shows that their data has a common history.

    It is empty if the Lease was written by a release that has no such IDs.
    """
    members: tuple[str, ...] = ()
    """The in-sync replicas, the primary first. Empty if they are unknown."""
    floor: Position = Position()
    """A position in the replication stream that all in-sync replicas have stored."""
    mirrored: bool = False
    """Whether a mirror has been in sync since the Store has had two or more. `minInSyncReplicas` then defaults to 2."""
    floor_term: str = ""
    """The ID of the term to which `floor` belongs; empty if it is unknown."""


class StoreLease(KubeLease):
    """Reads and writes the Lease. Each write succeeds only if the Lease is unchanged since it was last seen.

    Methods raise `LeaseError` if the API server does not answer; a write may have taken effect even so.
    """

    def __init__(
        self,
        api: Requests,
        namespace: str,
        name: str,
        clock: Clock,
        seconds: float,
        owner: dict[str, str] | None = None,
    ) -> None:
        """Create a handle to the Lease, with a duration of `seconds`.

        `owner` refers to the Store, whose deletion removes the Lease.
        """
        super().__init__(api, namespace, name, clock)
        self.namespace = namespace
        self.seconds = seconds
        self.record = LeaseState()
        """The content of the Lease as last read or written."""
        self.written_at = -inf
        """The monotonic time at which this pod began its last successful write."""
        self._owners = [owner] if owner else []
        self._body: dict[str, Any] | None = None
        self._changed_at = clock.monotonic()

    @property
    def renewal(self) -> object:
        """A value that changes whenever the holder renews the Lease."""
        return self.record.epoch, self.record.holder, self._field("renewTime")

    @property
    def duration(self) -> float:
        """The Lease's duration in seconds, as its holder has set it."""
        return float(self._field("leaseDurationSeconds") or self.seconds)

    @property
    def free(self) -> bool:
        """Whether the Lease has no holder, or has been seen without a renewal for its whole duration."""
        unchanged = self._clock.monotonic() - self._changed_at
        return not self.record.holder or unchanged > self.duration

    async def read(self) -> LeaseState:
        """Fetch the Lease."""
        self._remember(await self._read())
        return self.record

    async def peek(self) -> LeaseState:
        """Fetch the Lease, without updating the remembered version that the next write is conditional on."""
        return _parse(await self._read() or {})

    async def write(self, record: LeaseState) -> bool:
        """Write `record` to the Kubernetes Lease, creating the Lease if it does not exist yet.

        Return False if someone else has changed or deleted the Lease since this object last saw it.
        """
        body = self._body or {"metadata": {**self._metadata, "ownerReferences": self._owners}}
        spec = self._spec(record.holder, self.seconds, record.epoch)
        if self._body and record.epoch == self.record.epoch:
            spec["acquireTime"] = self._field("acquireTime") or spec["acquireTime"]
        ours = {NOTE: ",".join(record.members), CLUSTER: record.cluster, FLOOR: "{}.{}".format(*record.floor)}
        ours[FLOOR_TERM] = f"{record.floor.epoch}.{record.floor_term}"
        ours[MIRRORED] = "true" if record.mirrored else "false"
        metadata = {**body["metadata"], "annotations": {**(body["metadata"].get("annotations") or {}), **ours}}
        method, path = ("PUT", self._path) if self._body else ("POST", self._collection)
        began = self._clock.monotonic()
        answer = await self._api.request(method, path, {**body, "metadata": metadata, "spec": spec})
        if (self._body and answer.status == MISSING) or self._epoch(answer) is None:
            return False
        self._remember(answer.body)
        self.written_at = began
        return True

    def _field(self, name: str) -> Any:
        return (self._body or {}).get("spec", {}).get(name)

    def _remember(self, body: dict[str, Any] | None) -> None:
        before = self.renewal
        self._body, self.record = body, _parse(body or {})
        if self.renewal != before:
            self._changed_at = self._clock.monotonic()


def _parse(body: dict[str, Any]) -> LeaseState:
    annotations = body.get("metadata", {}).get("annotations") or {}
    epoch, _, step = annotations.get(FLOOR, "").partition(".")
    # The annotation repeats the epoch, because a pod of 0.11.0 may have moved the floor without updating it.
    term_epoch, _, term_id = annotations.get(FLOOR_TERM, "").partition(".")
    return LeaseState(
        str(body.get("spec", {}).get("holderIdentity") or ""),
        transitions(body),
        annotations.get(CLUSTER, ""),
        tuple(filter(None, annotations.get(NOTE, "").split(","))),
        Position(int(epoch), int(step)) if epoch.isdecimal() and step.isdecimal() else Position(),
        annotations.get(MIRRORED) == "true",
        term_id if term_epoch == epoch else "",
    )
