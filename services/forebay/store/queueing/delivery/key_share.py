"""Decides how many ordering keys one consumer may hold. No I/O.

A key in the buffer of a busy consumer waits although other consumers are idle. A prefetch does not tell a buffer from
handlers, so the bound starts low and follows what the consumer does:

| The consumer | Its bound |
|---|---|
| Settles slowly, one by one | Stays low, since more would only wait. It gets one more after an unusually short job. |
| Settles several together | Rises with their number, for good. If long jobs end at once, it is also lifted. |
| Settles out of order | Ends. A slow message evidently holds up no other. |
| Settles nothing while messages wait | Is lifted until it settles, because it may need more before it can. |
| Settles nothing while others take all messages | Rises in steps until it settles. It may be gathering a batch. |
| Settles only after such a lift, twice in a row | Ends. It looks ahead, and would wait for each message. |

One that settles nothing may also be stuck in a slow job, and keys cannot be taken back. Once it has shown that it can
go on at its bound, it therefore gets more only if the other consumers stand still too; see `KeyShare.lift_at`.
"""

from math import inf

FIRST_BOUND = 2
"""One message in progress, and one that hides the round trip."""
GROWTH = 4
"""Deliveries that a consumer earns with each further one that it settles together."""
TOGETHER_SECONDS = 0.005
"""Settlements within this time count as together, however quick the consumer's jobs are."""
TOGETHER_FRACTION = 0.75
"""So do those within this part of its quickest job, which one handler cannot achieve."""
STANDSTILL_SECONDS = 0.5
"""Time after which a bound is lifted if no consumer settles anything."""
WAIT_SECONDS = 5.0
"""The same while others settle, for a consumer that has not gone on at its bound."""
PACE_FACTOR = 2
"""After a lift, it gets this many times its pace instead, so that equally long jobs earn no second one."""
LONG_FACTOR = 4
"""A job is unusually long after this many times the usual."""
MAX_STANDSTILL_SECONDS = 60.0


class KeyShare:
    """The bound of one consumer that has only settled in order. Times are monotonic."""

    __slots__ = (
        "_active_at",
        "_earned",
        "_fewest",
        "_has_new",
        "_lifted_at",
        "_pace",
        "_quickest",
        "_timed",
        "_together",
        "_together_at",
        "_was_lifted",
        "bound",
        "has_ended",
        "is_late",
        "is_lifted",
    )

    def __init__(self) -> None:
        self.bound = FIRST_BOUND
        self.has_ended = False
        self.is_lifted = False
        """Whether the bound does not apply until the next settlement."""
        self.is_late = False
        """Whether `becomes_late` has found the present job unusually long."""
        self._earned = FIRST_BOUND
        """The bound to which a settlement returns."""
        self._lifted_at: float | None = None
        """When silence has lifted the bound, if it has since the last settlement."""
        self._was_lifted = False
        """Whether it had before that settlement."""
        self._fewest = inf
        """The fewest deliveries with which it has begun to settle. With fewer, it may be gathering a batch."""
        self._has_new = False
        """Whether it has got a delivery since its last settlement."""
        self._active_at = 0.0
        """When it last settled, began to hold deliveries, or got a higher bound."""
        self._pace: float | None = None
        """The average time between its settlements at this bound; None until there has been one."""
        self._timed: tuple[int, float] | None = None
        """The number and time of the delivery that is being timed."""
        self._quickest = inf
        self._together = 0
        self._together_at = -inf

    def note_delivery(self, number: int, held: int, now: float) -> None:
        """Note a batch that begins with this delivery number. The consumer `held` others before."""
        self._has_new = True
        if not held:
            self._active_at = now
        if self._timed is None or not held:
            self._timed = number, now

    def note_settlement(self, numbers: range, held: int, now: float) -> None:
        """Note that the consumer has settled the oldest of the deliveries that it `held`."""
        self._count_together(numbers, held, now)
        if self._was_lifted and self._lifted_at is not None:
            # A slow job does not end because more messages have arrived.
            self.has_ended |= now - self._lifted_at <= (self._pace or inf)
        self._was_lifted = self._lifted_at is not None
        self._lifted_at = None
        self.is_lifted = self.is_late = self._has_new = False
        self.bound = self._earned
        if (earned := GROWTH * (self._together - 1)) > self._earned:
            self.bound = self._earned = earned
            self._pace = None
            # Step by step, a consumer with long jobs would take many of them to earn its prefetch.
            self.is_lifted = self._quickest >= STANDSTILL_SECONDS and now - self._together_at <= TOGETHER_SECONDS
        elif held >= self._earned:
            self._note_pace(now - self._active_at)
        self._active_at = now

    def _count_together(self, numbers: range, held: int, now: float) -> None:
        if self._timed and self._timed[0] < numbers.stop:
            self._quickest = min(self._quickest, now - self._timed[1])
            self._timed = None
        if now - self._together_at > max(TOGETHER_SECONDS, TOGETHER_FRACTION * self._quickest):
            self._together_at = now
            self._together = 0
            if self._has_new:
                self._fewest = min(self._fewest, held)
        self._together += len(numbers)

    def _note_pace(self, seconds: float) -> None:
        pace = seconds if self._pace is None else self._pace
        if seconds < TOGETHER_FRACTION * pace:
            # Staggered handlers look like this. Given two messages at once, they settle together or out of order.
            self.bound += 1
        self._pace = (pace + seconds) / 2

    def becomes_late(self, held: int, now: float) -> bool:
        """Set `is_late` if a consumer that has enough to work on is silent unusually long. Returns whether it did."""
        if self.is_late or held < self._fewest:
            return False
        self.is_late = self._is_silent(now)
        return self.is_late

    def missing(self, held: int, now: float) -> int:
        """Return how many deliveries a silent consumer may still need for a batch, before it `becomes_late`."""
        return int(self._fewest) - held if 0 < held < self._fewest < inf and self._is_silent(now) else 0

    def _is_silent(self, now: float) -> bool:
        return now - self._active_at >= max(STANDSTILL_SECONDS, LONG_FACTOR * self._quickest)

    def lift(self, *, is_waiting: bool, now: float) -> None:
        """Lift the bound until the next settlement: entirely if messages wait, and otherwise by one step."""
        if is_waiting:
            self.is_lifted = True
            self._lifted_at = now
        else:
            self.bound *= GROWTH
            self._active_at = now

    def lift_at(self, waiting_since: float | None, progress_at: float) -> float:
        """Return when to lift the bound that the consumer has reached.

        Messages have waited since `waiting_since`, if any do. `progress_at` is the last settlement of any consumer.
        """
        if waiting_since is None:
            return self._active_at + WAIT_SECONDS if self._pace is None else inf
        since = max(self._active_at, waiting_since)
        pace = self._pace or 0
        standstill = min(max(STANDSTILL_SECONDS, LONG_FACTOR * pace), MAX_STANDSTILL_SECONDS)
        has_gone_on = self._pace is not None and not self._was_lifted
        wait = inf if has_gone_on else max(WAIT_SECONDS, PACE_FACTOR * pace)
        return min(since + wait, max(since, progress_at) + standstill)
