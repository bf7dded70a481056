"""Counts what a migration has done with each item in mosquitto.db."""

from collections import Counter
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from forebay.migration.counts import QueueCounts
from forebay.migration.mosquitto.database import Database
from forebay.pb.store.v1 import store_pb2 as pb

COLUMNS = ("in_file", "moved", "moved_before", "superseded", "expired", "left", "in_store")
MAX_REASONS = 20


@dataclass
class StateCounts(QueueCounts):
    """Counts what a migration did with one kind of item in mosquitto.db, such as sessions.

    The counts satisfy `in_file == moved + moved_before + superseded + expired + left`.
    """

    moved_before: int = 0
    superseded: int = 0
    expired: int = 0
    reasons: Counter[str] = field(default_factory=Counter)
    """Counts, by reason, of the mosquitto.db items (such as sessions) that the Store refused to load.

    At most `MAX_REASONS` different reasons are recorded.
    """
    undeliverable: Counter[str] = field(default_factory=Counter)
    """Counts, by reason, the items that were loaded into the Store but will not be delivered to their clients.

    Only the first `MAX_REASONS` different reasons are listed.
    """

    @property
    def in_file(self) -> int:
        """Number of items of this kind in mosquitto.db.

        This is the same as the count taken before the migration, because the file does not change.
        """
        return self.before

    def add(self, outcome: pb.LoadOutcome, reason: str, count: int = 1) -> None:
        """Update the counts with the outcome that the Store has reported for `count` items from mosquitto.db."""
        if outcome == pb.LOAD_OUTCOME_LOADED:
            self.moved += count
            if reason:
                _note(self.undeliverable, reason, count)
        elif outcome == pb.LOAD_OUTCOME_LOADED_BEFORE:
            self.moved_before += count
        elif outcome == pb.LOAD_OUTCOME_SUPERSEDED:
            self.superseded += count
        elif outcome == pb.LOAD_OUTCOME_EXPIRED:
            self.expired += count
        else:
            _note(self.reasons, reason, count)
            return
        self.left -= count

    def as_json(self) -> dict[str, Any]:
        """Return all counts by name."""
        return {"kind": self.queue, **{name: getattr(self, name) for name in COLUMNS}, "reasons": dict(self.reasons)}


def _note(reasons: Counter[str], reason: str, count: int) -> None:
    if count and (reason in reasons or len(reasons) < MAX_REASONS):
        reasons[reason] += count


class Account(NamedTuple):
    """The counts of a Mosquitto migration, kept separately for sessions, retained messages and so on."""

    retained: StateCounts
    sessions: StateCounts
    subscriptions: StateCounts
    queued: StateCounts
    unreleased: StateCounts

    @classmethod
    def of(cls, database: Database) -> Account:
        """Return the initial counts of a migration, in which everything in mosquitto.db is still to be moved."""
        sessions = database.sessions
        totals = {
            "retained messages": len(database.retained),
            "sessions": len(sessions),
            "subscriptions": sum(len(session.subscriptions) for session in sessions),
            "queued messages": sum(len(session.queued) for session in sessions),
            "unreleased messages": sum(len(session.unreleased) for session in sessions),
        }
        return cls(*(StateCounts(kind, before=count, left=count) for kind, count in totals.items()))
