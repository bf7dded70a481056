"""Counters of the samples that clients have published and received since startup."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from forebay.conduit.streams.outcomes import BatchOutcome


@dataclass
class SampleCounters:
    """Sample counts by outcome."""

    accepted: int = 0
    spilled: int = 0
    """Number of accepted samples that went to a publisher's overflow queue in Redis."""
    unmatched: int = 0
    """Accepted samples that had no subscriber."""
    dropped: int = 0
    expired: int = 0
    refused: int = 0
    delivered: int = 0
    """Samples delivered, counted once per subscriber."""
    missed: int = 0
    """Samples dropped because a subscriber read too slowly, or left before it had read them."""

    @property
    def undelivered(self) -> int:
        """Published samples that had subscribers but were dropped or expired."""
        return self.dropped + self.expired

    def add(self, outcome: BatchOutcome) -> None:
        """Count the outcome of a batch."""
        self.accepted += outcome.accepted
        self.spilled += outcome.spilled
        self.unmatched += outcome.unmatched
        self.dropped += outcome.dropped
        self.expired += outcome.expired
        self.refused += outcome.refused
