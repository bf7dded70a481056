"""Counters of article verdicts and publish outcomes."""

from dataclasses import dataclass

from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from forebay.pb.store.v1 import store_pb2


@dataclass
class OfferCounts:
    """Number of offered articles by verdict."""

    offered: int = 0
    """Sent at least once."""
    accepted: int = 0
    duplicate: int = 0
    """Already in the history. This includes resent articles whose first verdict was lost with the connection."""
    no_peer: int = 0
    rejected: int = 0

    @property
    def judged(self) -> int:
        """Number of articles that have a verdict."""
        return self.accepted + self.duplicate + self.no_peer + self.rejected

    def count(self, verdict: pb.Verdict) -> None:
        """Add a run of verdicts."""
        name = _FIELDS[verdict.outcome]
        setattr(self, name, getattr(self, name) + verdict.count)


_FIELDS = {
    pb.OUTCOME_ACCEPTED: "accepted",
    pb.OUTCOME_DUPLICATE: "duplicate",
    pb.OUTCOME_NO_PEER: "no_peer",
    pb.OUTCOME_REJECTED: "rejected",
}


@dataclass
class PublishCounts:
    """Number of published messages by outcome."""

    confirmed: int = 0
    unrouted: int = 0
    """No queue is bound to their routing key."""
    refused: int = 0
    duplicate: int = 0
    """Already stored. This includes resent messages whose first confirm was lost with the connection."""

    def count(self, confirm: store_pb2.Confirm) -> None:
        """Add a run of outcomes."""
        name = _OUTCOMES[confirm.outcome]
        setattr(self, name, getattr(self, name) + confirm.count)


_OUTCOMES = {
    store_pb2.OUTCOME_CONFIRMED: "confirmed",
    store_pb2.OUTCOME_UNROUTED: "unrouted",
    store_pb2.OUTCOME_REFUSED: "refused",
    store_pb2.OUTCOME_DUPLICATE: "duplicate",
}


Tally = OfferCounts
"""Former name of `OfferCounts`."""
PublishTally = PublishCounts
"""Former name of `PublishCounts`."""
