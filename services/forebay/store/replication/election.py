"""Decides which replicas may become the primary without losing a confirmed message. No I/O.

Only an in-sync replica has every confirmed message, and the Kubernetes Lease lists those replicas. The special cases
are:

- The Lease is missing or outdated. Every pod must then answer, because any of them could have the latest messages. The
  list of in-sync replicas is taken from the replica that has stored the most recent change.
- The replicas have different cluster IDs, so their data has no common history. Only those with the Lease's cluster ID
  count. Without a valid Lease, no replica is elected.
- The replicas' histories have forked; see `history`. Only those that continue the Lease's floor count. Without a valid
  Lease, no replica is elected.
- An in-sync replica may have lost its latest writes, because its write-ahead log ends in a torn write, or it rebooted
  with a relaxed `fsync.mode`. It is elected only if all in-sync replicas answer, and none of them is intact or catching
  up. Such a replica could still have the lost writes.
- All in-sync replicas answer, and all are damaged. The one with the most messages is elected.
"""

from collections.abc import Collection, Iterable, Sequence
from typing import NamedTuple

from forebay.common.plurals import Count
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.store.replication.history import Point, history_of, lacks, last_confirmed
from forebay.store.replication.lease import LeaseState, Position
from forebay.store.replication.primary.disk_monitor import FAILING_SECONDS, FASTER


class Decision(NamedTuple):
    """The outcome of an election."""

    eligible: tuple[str, ...] = ()
    """The replicas that may be elected, the best first. Unless `damaged` is set, they hold every confirmed message."""
    floor: Position = Position()
    """A position in the replication stream up to which every eligible replica has stored all changes."""
    by_lease: bool = False
    """Whether the in-sync replicas were determined from the Kubernetes Lease.

    If the Lease is missing or outdated, they are determined by comparing all replicas instead.
    """
    problem: str = ""
    """The reason why no replica can be elected as the primary.

    It is empty if a replica is eligible, or if there already is a primary.
    """
    damaged: bool = False
    """Whether all in-sync replicas are damaged, so that one is elected despite its lost messages."""


def decide(lease: LeaseState, replicas: Sequence[pb.ReplicaStatus], pods: Collection[str]) -> Decision:
    """Decide which replicas may become the primary, from the Lease and the statuses that pods reported.

    `pods` are the names of all configured pods.
    """
    if any(replica.primary for replica in replicas):
        return Decision()
    listed = [r for r in replicas if (r.state.cluster == lease.cluster if lease.cluster else r.has_data)]
    current = [replica for replica in listed if not _is_abandoned(replica, lease)]
    if lease.members and listed and all(r.state.position.epoch <= lease.epoch for r in current):
        # A checkpoint may know of a removal that a restored Lease does not.
        latest = _latest(current).state if current else pb.ReplicaState()
        known = latest.in_sync.members if Position.of(latest.position) > lease.floor else ()
        members = [name for name in lease.members if name in known or not known]
        return _choose(current, members or lease.members, lease.floor, replicas)._replace(by_lease=True)
    return _compare(replicas, {*pods, *lease.members})


def _is_abandoned(replica: pb.ReplicaStatus, lease: LeaseState) -> bool:
    """Return whether a replica of the Lease's cluster is from another history than the Lease."""
    if lease.floor_term and not replica.state.history and replica.state.position.epoch > lease.epoch:
        return True  # Its primary was of a release before the Lease's, so it has not succeeded the Lease's holder.
    return _bypasses(replica, Point(lease.floor, lease.floor_term))


def _bypasses(replica: pb.ReplicaStatus, floor: Point) -> bool:
    """Return whether a replica's position is above the floor, but in a history that does not include the floor."""
    return _position(replica) >= floor.position and lacks(history_of(replica.state), floor)


def _has_forked(replica: pb.ReplicaStatus, other: pb.ReplicaStatus) -> bool:
    """Return whether `replica` has confirmed changes that are not in the history of `other`."""
    return lacks(history_of(other.state), last_confirmed(replica.name, replica.state))


def _compare(replicas: Sequence[pb.ReplicaStatus], pods: set[str]) -> Decision:
    """Choose the replicas that may become the primary when the Lease is missing or outdated.

    The choice is made by comparing their states. Every pod must have answered, because a pod that has not could be the
    only one with the latest messages.
    """
    used = [replica for replica in replicas if replica.state.cluster or replica.has_data]
    latest = _latest(used or replicas)
    # A volume that was restored under another name lists pods that no longer exist.
    record = latest.state.in_sync if latest.name in latest.state.in_sync.members else pb.ReplicaSetRecord()
    if absent := _absent(pods.union(record.members), replicas):
        return Decision(problem=f"without a valid Lease all replicas must be compared, and {absent} did not answer")
    if not used:
        return Decision((min(replicas, key=lambda replica: (not replica.available, replica.name)).name,))
    identified = [replica for replica in used if replica.state.cluster or not replica.state.damaged]
    if len({replica.state.cluster or replica.name for replica in identified}) > 1:
        names = _names(replica.name for replica in identified)
        return Decision(problem=f"the data of {names} is not known to be of one cluster")
    if forked := _names(replica.name for replica in used if _has_forked(replica, latest)):
        return Decision(problem=f"the histories of {forked} and of {latest.name} have forked")
    floor = Point.within(latest.state.history, Position.of(record.floor))
    current = [replica for replica in used if not _bypasses(replica, floor)]
    return _choose(current, record.members or [latest.name], floor.position, replicas)


def _choose(
    cluster: Sequence[pb.ReplicaStatus], members: Sequence[str], floor: Position, answered: Sequence[pb.ReplicaStatus]
) -> Decision:
    """Return the election's decision: the eligible in-sync replicas, best first, or why there are none."""
    intact = [replica for replica in cluster if replica.name in members and not _defect(replica, floor)]
    if certain := [replica for replica in intact if not replica.state.suspect]:
        intact = certain
    elif intact:
        # A member that was being repaired cannot be elected, but still holds what these may have lost.
        repairing = [r.name for r in cluster if r.name in members and r.state.incomplete]
        if others := _absent(members, answered) or _names(repairing):
            names = _names(replica.name for replica in intact)
            return Decision(problem=f"{names} may have lost data that {others} may still hold")
    if not intact:
        copies = sorted((r for r in cluster if r.name in members), key=lambda replica: replica.name)
        if copies and all(_is_only_damaged(r, floor) for r in copies) and not _absent(members, answered):
            best = max(copies, key=lambda replica: (replica.messages, _position(replica)))
            return Decision((best.name,), floor, damaged=True)
        defects = {replica.name: "has an empty or unrelated volume" for replica in answered}
        defects |= {replica.name: _defect(replica, floor) for replica in cluster}
        reasons = ", ".join(f"{name} {defects.get(name, 'did not answer')}" for name in members)
        return Decision(problem=f"no in-sync replica is usable: {reasons}")
    by_name = sorted(intact, key=lambda replica: replica.name)
    ranked = sorted(
        by_name, key=lambda replica: (_position(replica), replica.verified, replica.available), reverse=True
    )
    # Each of them has every confirmed message, so a working disk counts for more than the position.
    if any(replica.space.has_room and replica.available for replica in intact):
        ranked.sort(key=lambda replica: not replica.space.has_room)
    too_slow = max(FAILING_SECONDS, FASTER * min(replica.sync_seconds for replica in intact))
    ranked.sort(key=lambda replica: replica.sync_seconds >= too_slow)
    return Decision(tuple(replica.name for replica in ranked), floor)


def has_faster_successor(lease: LeaseState, mirrors: Sequence[pb.ReplicaStatus], sync_seconds: float) -> bool:
    """Return whether one of these mirrors could become the primary, and has a much faster disk.

    `sync_seconds` is the time that the current primary's disk takes to sync.
    """
    return any(mirror.sync_seconds * FASTER <= sync_seconds for mirror in _successors(lease, mirrors))


def has_roomier_successor(lease: LeaseState, mirrors: Sequence[pb.ReplicaStatus], capacity_bytes: int) -> bool:
    """Return whether an election among these mirrors would choose one with room, and more than this capacity.

    Each such handover leads to a larger volume, so the role cannot move back and forth.
    """
    successors = _successors(lease, mirrors)
    roomy = [mirror for mirror in successors if mirror.space.has_room]
    has_working_disk = any(mirror.sync_seconds < FAILING_SECONDS for mirror in roomy)
    return has_working_disk and all(mirror.space.capacity_bytes > capacity_bytes for mirror in roomy)


def _successors(lease: LeaseState, mirrors: Sequence[pb.ReplicaStatus]) -> list[pb.ReplicaStatus]:
    """Return the mirrors that could take over from the primary without a loss."""
    if not (mirrors and lease.members):
        return []
    decision = decide(lease, mirrors, lease.members)
    return [m for m in mirrors if m.name in decision.eligible and m.available and not decision.damaged]


def risks(own: pb.ReplicaStatus, replicas: Sequence[pb.ReplicaStatus], pods: Collection[str]) -> list[str]:
    """Return warnings about the data that may be lost if the replica `own` is forced to become primary."""
    found = []
    if defect := _defect(own, Position()):
        found.append(f"{own.name} {defect}: it may lack any message.")
    elif not own.has_data:
        found.append(f"{own.name} holds no data: the Store starts empty.")
    else:
        found.append(f"Messages confirmed after {own.name} was last in sync are lost, and settled ones may return.")
    if absent := _absent(pods, replicas):
        found.append(f"{absent} did not answer, and may hold later messages.")
    for other in replicas:
        if other.name != own.name and other.has_data and (other.state.cluster or other.name) != own.state.cluster:
            content = Count(other.messages, "message that is", "messages that are")
            found.append(f"{other.name} holds {content} not known to be of this cluster.")
        elif _has_forked(other, own) and _has_forked(own, other):
            found.append(f"{other.name} has another history, and holds {Count(other.messages, 'message')}.")
        elif _position(other) > _position(own):
            found.append(f"{other.name} has a later position, and holds {Count(other.messages, 'message')}.")
    return found


def _defect(replica: pb.ReplicaStatus, floor: Position) -> str:
    if replica.state.damaged:
        return "is damaged"
    if replica.state.incomplete:
        return "has not finished catching up"
    return "has an outdated volume" if _position(replica) < floor else ""


def _is_only_damaged(replica: pb.ReplicaStatus, floor: Position) -> bool:
    return replica.state.damaged and not replica.state.incomplete and _position(replica) >= floor


def _position(replica: pb.ReplicaStatus) -> Position:
    return Position.of(replica.state.position)


def _latest(replicas: Sequence[pb.ReplicaStatus]) -> pb.ReplicaStatus:
    return max(replicas, key=lambda replica: (_position(replica), not _defect(replica, Position()), replica.name))


def _absent(names: Iterable[str], answered: Sequence[pb.ReplicaStatus]) -> str:
    return _names(set(names).difference(replica.name for replica in answered))


def _names(names: Iterable[str]) -> str:
    return ", ".join(sorted(names))
