"""Decides how many ordering keys one consumer may hold. No I/O.

A key in the buffer of a busy consumer waits although other consumers are idle. A prefetch does not tell a buffer from
handlers, so the bound starts low and follows what the consumer does:

| The consumer | Its bound |
|---|---|
| Settles slowly, one by one | Stays low. More would only wait in its buffer. |
| Settles several together | Rises with their number, for good. After long jobs, it is also lifted until it settles. |
| Settles out of order | Ends. A slow message evidently holds up no other. |
| Settles nothing while messages wait | Is lifted until it settles, because it may need more before it can. |
| Settles nothing while others take all messages | Rises in steps until it settles. It may be gathering a batch. |
| Settles only after such a lift, twice in a row | Ends. It looks ahead, and would wait for each message. |

One that settles nothing may also be stuck in a slow job, so the other consumers come first; see `KeyShare.lift_at`.
"""

from collections import OrderedDict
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
"""The same whatever the other consumers do."""
PACE_FACTOR = 2
"""A consumer that has settled one by one gets this many times its pace instead, if that is longer."""
MAX_WAIT_SECONDS = 60.0
"""The limit of that time. A consumer with one handler always gets it, because it has no idle capacity."""
SERIAL_SETTLEMENTS = 3
"""A consumer has one handler if it settles this many deliveries in a row one by one, while it holds others."""
LONG_FACTOR = 4
"""A job is unusually long after this many times the usual."""
MAX_CONNECTIONS = 1000
"""Number of connections for which a queue remembers the bounds of former consumers."""


class KeyShare:
    """The bound of one consumer that has only settled in order. Times are monotonic."""

    __slots__ = (
        "_active_at",
        "_earned",
        "_fewest",
        "_has_new",
        "_has_waited",
        "_one_by_one",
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
        self._has_waited = False
        """Whether silence has lifted the bound since the last settlement."""
        self._was_lifted = False
        """The same before that settlement."""
        self._fewest = inf
        """The fewest deliveries with which it has begun to settle. With fewer, it may be gathering a batch."""
        self._has_new = False
        """Whether it has got a delivery since its last settlement."""
        self._active_at = 0.0
        """When it last settled, began to hold deliveries, or got a higher bound."""
        self._pace: float | None = None
        """The average time between its settlements at this bound; None until there has been one."""
        self._timed: tuple[int, float, bool] | None = None
        """The number and time of the delivery that is being timed, and whether it found the consumer idle."""
        self._quickest = inf
        """The duration of its quickest job since it was last idle, or of all its jobs if it has one handler."""
        self._one_by_one = 0
        self._together = 0
        self._together_at = -inf

    @property
    def _has_one_handler(self) -> bool:
        return self._one_by_one >= SERIAL_SETTLEMENTS

    def note_delivery(self, number: int, held: int, now: float) -> None:
        """Note a batch that begins with this delivery number. The consumer `held` others before."""
        self._has_new = True
        if not held:
            self._active_at = now
        if self._timed is None or not held:
            self._timed = number, now, not held

    def note_settlement(self, numbers: range, held: int, now: float) -> None:
        """Note that the consumer has settled the oldest of the deliveries that it `held`."""
        if self._timed and self._timed[0] < numbers.stop:
            _, delivered_at, was_idle = self._timed
            if was_idle and not self._has_one_handler:
                self._quickest = inf
            self._quickest = min(self._quickest, now - delivered_at)
            self._timed = None
        if now - self._together_at > max(TOGETHER_SECONDS, TOGETHER_FRACTION * self._quickest):
            self._together_at = now
            self._together = 0
            if self._has_new:
                self._fewest = min(self._fewest, held)
        self._together += len(numbers)
        if self._together > 1:
            self._one_by_one = 0
        elif held > 1:
            self._one_by_one += 1
        earned = GROWTH * (self._together - 1)
        # Step by step, a consumer with long jobs would take many of them to earn its prefetch.
        self.is_lifted = earned > self._earned and self._quickest >= STANDSTILL_SECONDS
        if earned > self._earned:
            self._earned = earned
            self._pace = None
        elif held >= self._earned:
            seconds = now - self._active_at
            self._pace = seconds if self._pace is None else (self._pace + seconds) / 2
        self._active_at = now
        self.has_ended |= self._has_waited and self._was_lifted
        self._was_lifted = self._has_waited
        self.bound = self._earned
        self._has_waited = self.is_late = self._has_new = False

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
            self.is_lifted = self._has_waited = True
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
        wait = inf if self._has_one_handler else max(WAIT_SECONDS, PACE_FACTOR * pace)
        standstill = max(STANDSTILL_SECONDS, LONG_FACTOR * pace)
        return min(since + min(wait, MAX_WAIT_SECONDS), max(since, progress_at) + standstill)


class FormerShares:
    """The bounds of a queue's former consumers, for the next ones on their connections. None stands for no bound.

    A cancelled AMQP consumer can still settle, so its bound is passed on and not copied.
    """

    def __init__(self) -> None:
        self._by_peer: OrderedDict[str, list[KeyShare | None]] = OrderedDict()

    def keep(self, peer: str, share: KeyShare | None) -> None:
        """Remember the bound of a consumer that leaves."""
        self._by_peer.setdefault(peer, []).append(share)
        self._by_peer.move_to_end(peer)
        if len(self._by_peer) > MAX_CONNECTIONS:
            self._by_peer.popitem(last=False)

    def take(self, peer: str) -> KeyShare | None:
        """Return the bound for a new consumer."""
        shares = self._by_peer.get(peer)
        share = shares.pop() if shares else KeyShare()
        return None if share and share.has_ended else share
