"""Tells a replica that is merely behind from one whose history has forked. No I/O.

A history forks when the Store continues from an earlier state: after a snapshot is restored, or after the Lease and all
in-sync volumes are lost. Both branches then have the same cluster ID, and count their epochs from the same number.
Each primary therefore gives its term a random ID. A history lists the latest terms that led to a replica's data, each
with the step from which the next primary continued.

An ordinary failover also leaves steps behind, but only unconfirmed ones. A replica has thus forked from a history only
if that history lacks a position which the replica knows to be confirmed.

Releases up to 0.11.0 record no terms. A term without an ID matches any term of the same epoch.
"""

from collections.abc import Sequence
from secrets import token_hex
from typing import NamedTuple

from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.store.replication.lease import Position

MAX_TERMS = 32
"""Number of terms that a history keeps. They must fit in a slot of the state file."""
ID_BYTES = 8

History = Sequence[pb.ReplicaTerm]


class Point(NamedTuple):
    """A position in the replication stream, with the ID of its term, which is empty if it is unknown."""

    position: Position
    term_id: str

    @classmethod
    def within(cls, history: History, position: Position) -> Point:
        """Return the point that a position has in this history."""
        return cls(position, next((term.id for term in history if term.epoch == position.epoch), ""))


def history_of(state: pb.ReplicaState) -> History:
    """Return the history of a replica, which ends at the replica's position."""
    position, term_id = Point.within(state.history, Position.of(state.position))
    if not position.epoch:
        return []
    earlier = [term for term in state.history if term.epoch < position.epoch]
    return [*earlier, pb.ReplicaTerm(epoch=position.epoch, id=term_id, last_step=position.step)]


def begin_term(state: pb.ReplicaState, epoch: int) -> History:
    """Return the history of a primary that has been elected in `epoch`, and continues from the replica `state`."""
    return [*history_of(state), pb.ReplicaTerm(epoch=epoch, id=token_hex(ID_BYTES))][-MAX_TERMS:]


def last_confirmed(name: str, state: pb.ReplicaState) -> Point:
    """Return the latest point that the replica of the pod `name` knows to be stored on all in-sync replicas."""
    is_alone = list(state.in_sync.members) == [name]
    return Point.within(state.history, Position.of(state.position if is_alone else state.in_sync.floor))


def lacks(history: History, point: Point) -> bool:
    """Return whether a history certainly does not pass through a point. Nothing is known before its first term."""
    epoch, step = point.position
    if not history or epoch < history[0].epoch:
        return False
    term = next((term for term in history if term.epoch == epoch), None)
    return term is None or len({term.id, point.term_id} - {""}) > 1 or 0 < term.last_step < step


def may_have_forked(name: str, state: pb.ReplicaState, history: History) -> bool:
    """Return whether the replica of the pod `name` may hold confirmed changes that a primary's `history` lacks.

    That includes a replica which has missed more terms than a history keeps.
    """
    confirmed = last_confirmed(name, state)
    is_too_old = len(history) >= MAX_TERMS and 0 < confirmed.position.epoch < history[0].epoch
    return is_too_old or lacks(history, confirmed)
