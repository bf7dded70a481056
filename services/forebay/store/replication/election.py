"""Decides which replicas may become the primary without losing a confirmed message. No I/O.

Only a member of the in-sync set has every confirmed message. The cases:

- If the Lease is missing or outdated, every pod must answer, because a silent pod could have the latest messages. The
  replica with the highest position then supplies the in-sync set.
- If the replicas belong to different clusters, only those of the Lease's cluster count. Without it, none is elected.
- A member is suspect if its write-ahead log ends in a torn write, or after a reboot with a relaxed `fsync.mode`. It is
  elected only if all members answer, and none is intact or catching up, because those may hold what it has lost.
- If all members answer and all are damaged, the one with the most messages goes on with what it has.
"""

from collections.abc import Collection, Iterable, Sequence
from typing import NamedTuple

from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.store.replication.lease import LeaseState, Position
from forebay.store.replication.primary.disk_monitor import FAILING_SECONDS, FASTER
from forebay.util.plurals import Count


class Decision(NamedTuple):
    """The outcome of an election."""

    eligible: tuple[str, ...] = ()
    """The replicas that hold every confirmed message, the best first."""
    floor: Position = Position()
    """A position that all of them have stored."""
    by_lease: bool = False
    """The Lease was used. Otherwise it is missing or outdated, and all replicas were compared."""
    problem: str = ""
    """Reason why none is eligible; empty if there already is a primary."""
    damaged: bool = False
    """No replica is intact. The eligible one goes on with what it has."""


def decide(lease: LeaseState, replicas: Sequence[pb.ReplicaStatus], pods: Collection[str]) -> Decision:
    """Decide from the Lease and the replicas that answered. `pods` are the names of all configured pods."""
    if any(replica.primary for replica in replicas):
        return Decision()
    listed = [each for each in replicas if (each.state.cluster == lease.cluster if lease.cluster else each.has_data)]
    if lease.members and listed and all(each.state.position.epoch <= lease.epoch for each in listed):
        # A checkpoint may know of a removal that a restored Lease does not.
        latest = _latest(listed).state
        known = latest.in_sync.members if Position.of(latest.position) > lease.floor else ()
        members = [name for name in lease.members if name in known or not known]
        return _choose(listed, members or lease.members, lease.floor, replicas)._replace(by_lease=True)
    return _compare(replicas, {*pods, *lease.members})


def _compare(replicas: Sequence[pb.ReplicaStatus], pods: set[str]) -> Decision:
    """Decide without the Lease. Any pod that does not answer could be the only one with the latest messages."""
    used = [each for each in replicas if each.state.cluster or each.has_data]
    latest = _latest(used or replicas)
    # A volume that was restored under another name lists pods that no longer exist.
    record = latest.state.in_sync if latest.name in latest.state.in_sync.members else pb.ReplicaSetRecord()
    if absent := _absent(pods.union(record.members), replicas):
        return Decision(problem=f"without a valid Lease all replicas must be compared, and {absent} did not answer")
    if not used:
        return Decision((min(replicas, key=lambda each: (not each.available, each.name)).name,))
    identified = [each for each in used if each.state.cluster or not each.state.damaged]
    if len({each.state.cluster or each.name for each in identified}) > 1:
        names = _names(each.name for each in identified)
        return Decision(problem=f"the data of {names} is not known to be of one cluster")
    return _choose(used, record.members or [latest.name], Position.of(record.floor), replicas)


def _choose(
    cluster: Sequence[pb.ReplicaStatus], members: Sequence[str], floor: Position, answered: Sequence[pb.ReplicaStatus]
) -> Decision:
    """Rank the in-sync replicas that are intact."""
    intact = [each for each in cluster if each.name in members and not _defect(each, floor)]
    if certain := [each for each in intact if not each.state.suspect]:
        intact = certain
    elif intact:
        # A member that was being repaired cannot be elected, but still holds what these may have lost.
        repairing = [each.name for each in cluster if each.name in members and each.state.incomplete]
        if others := _absent(members, answered) or _names(repairing):
            names = _names(each.name for each in intact)
            return Decision(problem=f"{names} may have lost data that {others} may still hold")
    if not intact:
        copies = sorted((each for each in cluster if each.name in members), key=lambda each: each.name)
        if copies and all(_is_only_damaged(each, floor) for each in copies) and not _absent(members, answered):
            best = max(copies, key=lambda each: (each.messages, _position(each)))
            return Decision((best.name,), floor, damaged=True)
        defects = {each.name: "has an empty or unrelated volume" for each in answered}
        defects |= {each.name: _defect(each, floor) for each in cluster}
        reasons = ", ".join(f"{name} {defects.get(name, 'did not answer')}" for name in members)
        return Decision(problem=f"no in-sync replica is usable: {reasons}")
    by_name = sorted(intact, key=lambda each: each.name)
    ranked = sorted(by_name, key=lambda each: (_position(each), each.verified, each.available), reverse=True)
    # Each of them has every confirmed message, so a working disk counts for more than the position.
    too_slow = max(FAILING_SECONDS, FASTER * min(each.sync_seconds for each in intact))
    ranked.sort(key=lambda each: each.sync_seconds >= too_slow)
    return Decision(tuple(each.name for each in ranked), floor)


def has_faster_successor(lease: LeaseState, mirrors: Sequence[pb.ReplicaStatus], sync_seconds: float) -> bool:
    """Return whether one of these mirrors could be elected, and has a much faster disk than the primary's."""
    if not (mirrors and lease.members):
        return False
    decision = decide(lease, mirrors, lease.members)
    eligible = () if decision.damaged else decision.eligible
    return any(
        each.name in eligible and each.available and each.sync_seconds * FASTER <= sync_seconds for each in mirrors
    )


def risks(own: pb.ReplicaStatus, replicas: Sequence[pb.ReplicaStatus], pods: Collection[str]) -> list[str]:
    """Describe what may be lost if a replica is promoted although it is not eligible."""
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
    return max(replicas, key=lambda each: (_position(each), not _defect(each, Position()), each.name))


def _absent(names: Iterable[str], answered: Sequence[pb.ReplicaStatus]) -> str:
    return _names(set(names).difference(each.name for each in answered))


def _names(names: Iterable[str]) -> str:
    return ", ".join(sorted(names))
