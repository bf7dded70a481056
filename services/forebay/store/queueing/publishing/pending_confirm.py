"""Collects the target queues' results for published batches, and confirms the batches in publish order.

- If one target queue refuses a message, the message counts as refused, because the publisher must send it again.
- If a queue crashes before its commit, its new messages count as refused, because they may be lost.
- A batch is confirmed only after all earlier batches. A confirm therefore implies that every earlier message has a
  result too.
"""

from collections import deque
from collections.abc import Callable, Collection, Container, Iterable, Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import NamedTuple

UNROUTED, FORWARDED, DUPLICATE, TRANSIENT, CONFIRMED, REFUSED, TOO_LARGE = range(7)
"""The possible results of publishing a message, in ascending order of precedence.

If its target queues report different results, the highest applies. `TRANSIENT` means that the message is confirmed, but
not stored durably.
"""


class TooLarge(str):
    """The text that explains why a message was refused as too large. Publishing it again cannot succeed."""

    __slots__ = ()


class Full(str):
    """The reason for refusing a message only for lack of room. Its publisher may wait, and send it again."""

    __slots__ = ()


class Fault(str):
    """The reason for refusing a message that is invalid or not allowed."""

    __slots__ = ("code",)
    code: int
    """The gRPC status code."""


class OutcomeRange(NamedTuple):
    """Consecutive messages with the same outcome."""

    first: int
    """The publisher's sequence number for the first message in this range of messages."""
    count: int  # type: ignore[assignment]  # shadows tuple.count, which is not needed
    outcome: int
    reason: str = ""
    """Reason for a refusal."""
    may_arrive: bool = False
    """Whether the messages are refused, although a queue may have them."""


class PendingConfirm:
    """Collects the result for each message of a published batch from its target queues.

    It counts pending operations. The count starts at 1 for the creator, `wait` raises it, and `close` lowers it. The
    `done` callback is called when the count reaches 0.
    """

    __slots__ = (
        "_codes",
        "_done",
        "_highest",
        "_partial",
        "_reasons",
        "_waiting",
        "broken",
        "count",
        "finished",
        "first",
        "size_bytes",
    )

    def __init__(self, first: int, count: int, size_bytes: int, done: Callable[[PendingConfirm], None]) -> None:
        self.first = first
        self.count = count
        self.size_bytes = size_bytes
        self.finished = False
        """Whether all outcomes are known."""
        self.broken: set[int] = set()
        """Positions in the batch of the messages whose refusal is a temporary failure, so that a retry may succeed.

        A queue was not running, stopped before committing them, or failed to dead-letter them.
        """
        self._codes = bytearray(count)
        self._reasons: dict[int, str] = {}
        self._partial: set[int] = set()
        """Positions of the refused messages that a queue has accepted too."""
        self._highest = UNROUTED
        self._waiting = 1
        self._done = done

    @property
    def has_refusals(self) -> bool:
        """Whether a queue has refused any message so far."""
        return self._highest >= REFUSED

    @property
    def is_confirmed(self) -> bool:
        """Whether all messages have the outcome `CONFIRMED`."""
        return self._codes.count(CONFIRMED) == self.count

    def unrouted(self) -> Sequence[int]:
        """Return the positions in the batch of the messages that no queue has accepted or refused so far."""
        codes = self._codes
        return [at for at, code in enumerate(codes) if code == UNROUTED] if UNROUTED in codes else ()

    def note(self, positions: Sequence[int], outcome: int, reason: str = "") -> None:
        """Record one queue's result, such as confirmed or refused, for the messages at these indexes in the batch.

        If several queues report on a message, the highest outcome code counts.
        """
        codes = self._codes
        if outcome >= REFUSED:
            self._partial.update(at for at in positions if DUPLICATE <= codes[at] < REFUSED)
        elif self._highest >= REFUSED and outcome >= DUPLICATE:
            self._partial.update(at for at in positions if codes[at] >= REFUSED)
        if outcome < self._highest:
            for position in positions:
                codes[position] = max(codes[position], outcome)
        else:
            self._highest = outcome
            if len(positions) == self.count:
                codes[:] = outcome.to_bytes() * self.count
            else:
                for position in positions:
                    codes[position] = outcome
        if reason:
            for position in positions:
                # A publisher must not wait for room if something else refuses the message too.
                if type(self._reasons.setdefault(position, reason)) is Full and type(reason) is not Full:
                    self._reasons[position] = reason

    def note_unrouted(self, positions: Iterable[int], forwarded: Container[int] = ()) -> None:
        """Mark confirmed messages as unrouted, because no queue stores them after all.

        Those at the positions in `forwarded` are marked as forwarded instead, because MQTT subscribers get them.
        """
        for position in positions:
            if self._codes[position] in (CONFIRMED, DUPLICATE):
                self._codes[position] = FORWARDED if position in forwarded else UNROUTED

    def note_transient(self, durable: Collection[int]) -> None:
        """Change the result of each confirmed message to `TRANSIENT`, unless its position is in `durable`."""
        codes = self._codes
        if not durable:
            codes[:] = codes.replace(CONFIRMED.to_bytes(), TRANSIENT.to_bytes())
            return
        for position, code in enumerate(codes):
            if code == CONFIRMED and position not in durable:
                codes[position] = TRANSIENT

    def adopt(self, start: int, batch: PendingConfirm) -> None:
        """Complete this request's confirm with the results from the larger batch that it was merged into.

        `batch` must be finished. The request's messages begin at index `start` in it.
        """
        self._codes = batch._codes[start : start + self.count]
        self._highest = max(self._codes)
        if reasons := batch._reasons:
            self._reasons = {at: reasons[start + at] for at in range(self.count) if start + at in reasons}
            self._partial = {at for at in range(self.count) if start + at in batch._partial}
        self.finished = True
        self._done(self)

    def wait(self) -> None:
        """Hold back this confirm until a matching call of `close`, for example while a queue commits."""
        self._waiting += 1

    def close(self) -> None:
        """Record that one step that this confirm waits for is done, such as routing the batch or one queue's commit.

        After the last step, the confirm is finished and its callback is called.
        """
        self._waiting -= 1
        if not self._waiting:
            self.finished = True
            self._done(self)

    def refusals(self, start: int, count: int) -> list[tuple[int, str | None]]:
        """Summarize the outcomes of `count` messages from position `start`, as (length, reason) pairs.

        Each pair covers consecutive messages with the same reason for refusal, which is None if they were not refused.
        """
        if self._highest < REFUSED:
            return [(count, None)]
        runs = groupby(map(self._refusal, range(start, start + count)), lambda reason: (reason, type(reason)))
        return [(len(list(group)), reason) for (reason, _), group in runs]

    def _refusal(self, position: int) -> str | None:
        if self._codes[position] < REFUSED:
            return None
        reason = self._reasons.get(position, "")
        return TooLarge(reason) if self._codes[position] == TOO_LARGE else reason

    def outcomes(self) -> list[OutcomeRange]:
        """Return all outcomes, in order."""
        codes = self._codes
        if codes.count(codes[0]) == self.count and not self._reasons:
            return [OutcomeRange(self.first, self.count, codes[0])]
        runs = []
        number = self.first
        results = ((code, self._reasons.get(at, ""), at in self._partial) for at, code in enumerate(codes))
        for result, group in groupby(results):
            count = sum(1 for _ in group)
            runs.append(OutcomeRange(number, count, *result))
            number += count
        return runs


@dataclass(slots=True)
class ConfirmWaiter:
    """Waits for one queue to commit its messages of a published batch, and reports that to the batch's confirm."""

    confirm: PendingConfirm
    positions: Sequence[int]

    def committed(self) -> None:
        """Tell the batch's confirm that this queue has committed its messages."""
        self.confirm.close()

    def failed(self, reason: str) -> None:
        """Mark the messages as refused, because the queue may have lost them."""
        self.confirm.note(self.positions, REFUSED, reason)
        self.confirm.broken.update(self.positions)
        self.confirm.close()


class ConfirmWindow:
    """One publisher's batches whose outcomes have not been reported to it yet, in publish order."""

    def __init__(self) -> None:
        self._confirms: deque[PendingConfirm] = deque()
        self.count = 0
        """The number of published messages whose outcomes have not been reported to the publisher yet."""

    def add(self, confirm: PendingConfirm) -> None:
        """Add the pending confirm of a newly published batch to the end of the publisher's unreported confirms."""
        self._confirms.append(confirm)
        self.count += confirm.count

    def take(self) -> list[OutcomeRange]:
        """Remove and return the publish results that can be reported, up to the first unfinished batch.

        Consecutive messages with the same result are merged into one range.
        """
        runs: list[OutcomeRange] = []
        while self._confirms and self._confirms[0].finished:
            confirm = self._confirms.popleft()
            self.count -= confirm.count
            for run in confirm.outcomes():
                last = runs[-1] if runs else None
                if last and last[2:] == run[2:]:
                    runs[-1] = last._replace(count=last.count + run.count)
                else:
                    runs.append(run)
        return runs
