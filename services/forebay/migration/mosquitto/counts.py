"""Accounts for everything in mosquitto.db."""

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
    """The account of one kind of state: `in_file == moved + moved_before + superseded + expired + left`."""

    moved_before: int = 0
    superseded: int = 0
    expired: int = 0
    reasons: Counter[str] = field(default_factory=Counter)
    """The first causes for which items are left, with their numbers."""
    undeliverable: Counter[str] = field(default_factory=Counter)
    """Likewise, the causes for which moved items will not reach their clients."""

    @property
    def in_file(self) -> int:
        """The same as `before`, since the file does not change."""
        return self.before

    def add(self, outcome: pb.LoadOutcome, reason: str, count: int = 1) -> None:
        """Count items."""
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
    """The counts of each kind."""

    retained: StateCounts
    sessions: StateCounts
    subscriptions: StateCounts
    queued: StateCounts
    unreleased: StateCounts

    @classmethod
    def of(cls, database: Database) -> "Account":
        """Return the counts before anything is loaded."""
        sessions = database.sessions
        totals = {
            "retained messages": len(database.retained),
            "sessions": len(sessions),
            "subscriptions": sum(len(each.subscriptions) for each in sessions),
            "queued messages": sum(len(each.queued) for each in sessions),
            "unreleased messages": sum(len(each.unreleased) for each in sessions),
        }
        return cls(*(StateCounts(kind, before=count, left=count) for kind, count in totals.items()))
