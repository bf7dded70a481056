"""What became of batches, gathered to be told."""

from __future__ import annotations

from typing import NamedTuple

from forebay.pb.conduit.v1 import conduit_pb2 as pb


class BatchOutcome(NamedTuple):
    """What became of one batch: the first samples were accepted, the others were not."""

    accepted: int = 0
    spilled: int = 0
    """Of the accepted ones."""
    dropped: int = 0
    expired: int = 0
    refused: int = 0
    reason: str = ""
    """For programs."""
    problem: str = ""
    """For people."""

    @property
    def all_accepted(self) -> bool:
        """Whether all samples were accepted, and none of them waits in the Spill."""
        return not (self.spilled or self.dropped or self.expired or self.refused)


class OutcomeBuffer:
    """Consecutive batches of which there is nothing else to tell than that all was accepted are told as one."""

    def __init__(self) -> None:
        self._number = 0
        """Of the next batch."""
        self._results: list[pb.BatchResult] = []
        self._open = False
        """Whether the last one may be continued."""

    def __len__(self) -> int:
        return len(self._results)

    def add(self, outcome: BatchOutcome) -> None:
        """The next batch is settled."""
        if outcome.all_accepted and self._open:
            last = self._results[-1]
            last.count += 1
            last.accepted += outcome.accepted
        else:
            self._results.append(pb.BatchResult(first=self._number, count=1, **outcome._asdict()))
        self._open = outcome.all_accepted
        self._number += 1

    def take(self) -> list[pb.BatchResult]:
        """All that was not told yet, in order."""
        taken, self._results, self._open = self._results, [], False
        return taken
