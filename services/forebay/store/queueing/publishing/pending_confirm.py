"""Collects the outcomes of published batches from their target queues, and releases them in publish order.

- If queues report different outcomes for a message, a refusal wins, because the publisher must send it again.
- A queue that crashes before its commit refuses its messages, because it may have lost them.
- A finished batch waits for all earlier ones, so that a confirm also says that every earlier message has an outcome.
"""

from collections import deque
from collections.abc import Callable, Collection, Container, Iterable, Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import NamedTuple

UNROUTED, FORWARDED, DUPLICATE, TRANSIENT, CONFIRMED, REFUSED, TOO_LARGE = range(7)
"""Message outcomes. If queues report different ones, the highest wins. `TRANSIENT` is confirmed, but not durable."""


class TooLarge(str):
    """The reason for a refusal that no retry can overcome."""

    __slots__ = ()


class Fault(str):
    """The reason for refusing a message that is invalid or not allowed."""

    __slots__ = ("code",)
    code: int
    """The gRPC status code."""


class OutcomeRange(NamedTuple):
    """Consecutive messages with the same outcome."""

    first: int
    """Sequence number of the first message."""
    count: int  # type: ignore[assignment]  # shadows tuple.count, which is not needed
    outcome: int
    reason: str = ""
    """Reason for a refusal."""


class PendingConfirm:
    """The outcomes of one batch. `done` is called once the creator and every `wait` have called `close`."""

    __slots__ = (
        "_codes",
        "_done",
        "_highest",
        "_reasons",
        "_waiting",
        "broken",
        "count",
        "finished",
        "first",
        "size_bytes",
    )

    def __init__(self, first: int, count: int, size_bytes: int, done: "Callable[[PendingConfirm], None]") -> None:
        self.first = first
        self.count = count
        self.size_bytes = size_bytes
        self.finished = False
        """Whether all outcomes are known."""
        self.broken: set[int] = set()
        """Positions that a queue lost in a crash or could not dead-letter. A retry may succeed."""
        self._codes = bytearray(count)
        self._reasons: dict[int, str] = {}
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
        """Return the positions of the messages that no queue has taken or refused so far."""
        codes = self._codes
        return [at for at, code in enumerate(codes) if code == UNROUTED] if UNROUTED in codes else ()

    def note(self, positions: Sequence[int], outcome: int, reason: str = "") -> None:
        """Record one queue's outcome for the messages at these positions."""
        codes = self._codes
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
                self._reasons.setdefault(position, reason)

    def note_unrouted(self, positions: Iterable[int], forwarded: Container[int] = ()) -> None:
        """Withdraw the confirmation of messages that no queue keeps after all. Subscribers get those in `forwarded`."""
        for position in positions:
            if self._codes[position] == CONFIRMED:
                self._codes[position] = FORWARDED if position in forwarded else UNROUTED

    def note_transient(self, durable: Collection[int]) -> None:
        """Note that of the confirmed messages, only those at these positions are stored durably."""
        codes = self._codes
        if not durable:
            codes[:] = codes.replace(CONFIRMED.to_bytes(), TRANSIENT.to_bytes())
            return
        for position, code in enumerate(codes):
            if code == CONFIRMED and position not in durable:
                codes[position] = TRANSIENT

    def adopt(self, start: int, batch: "PendingConfirm") -> None:
        """Take the outcomes from a finished batch that has these messages from position `start` on, and finish."""
        self._codes = batch._codes[start : start + self.count]
        self._highest = max(self._codes)
        if reasons := batch._reasons:
            self._reasons = {at: reasons[start + at] for at in range(self.count) if start + at in reasons}
        self.finished = True
        self._done(self)

    def wait(self) -> None:
        """Add a pending operation, to be completed with `close`."""
        self._waiting += 1

    def close(self) -> None:
        """Complete one pending operation: the routing of the batch, or one queue's commit."""
        self._waiting -= 1
        if not self._waiting:
            self.finished = True
            self._done(self)

    def refusals(self, start: int, count: int) -> list[tuple[int, str | None]]:
        """Return some messages as runs, each with its length and the reason for its refusal, if any."""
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
        for (code, reason), group in groupby(range(self.count), lambda at: (codes[at], self._reasons.get(at, ""))):
            count = sum(1 for _ in group)
            runs.append(OutcomeRange(number, count, code, reason))
            number += count
        return runs


@dataclass(slots=True)
class ConfirmWaiter:
    """A `CommitWaiter` for one queue's part of a batch."""

    confirm: PendingConfirm
    positions: Sequence[int]

    def committed(self) -> None:
        """Complete this part of the confirm."""
        self.confirm.close()

    def failed(self, reason: str) -> None:
        """Mark the messages as refused, because the queue may have lost them."""
        self.confirm.note(self.positions, REFUSED, reason)
        self.confirm.broken.update(self.positions)
        self.confirm.close()


class ConfirmWindow:
    """One publisher's unreported batches, in sequence order."""

    def __init__(self) -> None:
        self._confirms: deque[PendingConfirm] = deque()
        self.count = 0
        """Number of messages in the window."""

    def add(self, confirm: PendingConfirm) -> None:
        """Append a batch."""
        self._confirms.append(confirm)
        self.count += confirm.count

    def take(self) -> list[OutcomeRange]:
        """Remove the leading finished batches and return their outcomes, merging equal adjacent ranges."""
        runs: list[OutcomeRange] = []
        while self._confirms and self._confirms[0].finished:
            confirm = self._confirms.popleft()
            self.count -= confirm.count
            for run in confirm.outcomes():
                last = runs[-1] if runs else None
                if last and (last.outcome, last.reason) == (run.outcome, run.reason):
                    runs[-1] = last._replace(count=last.count + run.count)
                else:
                    runs.append(run)
        return runs
