"""Outcomes of published batches, and their aggregation into responses."""

from typing import NamedTuple

from forebay.pb.conduit.v1 import conduit_pb2 as pb


class BatchOutcome(NamedTuple):
    """The result of publishing one batch: how many of its samples were accepted, dropped or refused.

    If only some samples were accepted, they are always the first samples of the batch.
    """

    accepted: int = 0
    spilled: int = 0
    """Number of accepted samples that went to the publisher's overflow queue in Redis."""
    dropped: int = 0
    expired: int = 0
    refused: int = 0
    reason: str = ""
    """Machine-readable reason for the refusal."""
    problem: str = ""
    """A human-readable reason why the node refused samples of the batch; empty if it refused none."""
    unmatched: int = 0
    """Accepted samples that had no subscriber."""
    position: int = 0
    """The index of the batch's first accepted sample among all samples of its publisher."""

    @property
    def all_accepted(self) -> bool:
        """Whether all samples were accepted without spilling."""
        return not (self.spilled or self.dropped or self.expired or self.refused)


class OutcomeBuffer:
    """Outcomes waiting to be sent. Consecutive fully accepted batches are merged into one result."""

    def __init__(self) -> None:
        self._number = 0
        """The number to give to the next batch whose outcome is added.

        The batches of a Publish stream are numbered from 0.
        """
        self._results: list[pb.BatchResult] = []
        self._open = False
        """Whether the last buffered result says that its batches were fully accepted.

        If the next batch is fully accepted too, it is merged into that result.
        """

    def __len__(self) -> int:
        return len(self._results)

    def add(self, outcome: BatchOutcome) -> None:
        """Add the outcome of the next batch."""
        if outcome.all_accepted and self._open:
            last = self._results[-1]
            if not last.accepted:
                last.position = outcome.position
            last.count += 1
            last.accepted += outcome.accepted
            last.unmatched += outcome.unmatched
        else:
            self._results.append(pb.BatchResult(first=self._number, count=1, **outcome._asdict()))
        self._open = outcome.all_accepted
        self._number += 1

    def take(self) -> list[pb.BatchResult]:
        """Remove and return the buffered results of published batches, oldest first."""
        taken, self._results, self._open = self._results, [], False
        return taken
