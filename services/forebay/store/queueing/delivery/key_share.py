"""Adapts the limit on one consumer's unsettled deliveries in a queue with an ordering key. No I/O.

Each unsettled delivery blocks its ordering key. If it only sits in a busy consumer's buffer, the key waits although
other consumers may be idle. A prefetch count does not show whether the consumer processes its messages in parallel or
buffers them. So the limit (bound) starts low, and adapts to how the consumer settles (acks or rejects) messages:

- If it settles them slowly, one by one, the limit stays low, because further messages would only wait. It gets one
  extra message after it has finished one unusually quickly.
- If it settles several at once, the limit rises permanently with their number. If those messages took long, the limit
  is also suspended until the next settlement.
- If it settles them out of order, the limit is removed, because a slow message evidently does not hold up others.
- If it settles nothing while messages wait, the limit is suspended until it settles, because it may need more messages
  before it can.
- If it settles nothing while other consumers take all messages, the limit rises in steps until it settles, because it
  may be collecting a batch.
- If it settles only after the limit was suspended, twice in a row, the limit is removed. Such a consumer needs later
  messages to finish earlier ones, and would otherwise be delayed for every message.

A consumer that settles nothing may instead be stuck on a slow message, and deliveries cannot be taken back. So once a
consumer has made progress within its limit, the limit is suspended only if the other consumers settle nothing either;
see `KeyShare.lift_at`.
"""

from math import inf

FIRST_BOUND = 2
"""Initial limit on a consumer's unsettled deliveries.

It allows one message in progress, and a second one so that the consumer need not wait for a network round trip.
"""
GROWTH = 4
"""Factor by which a consumer's limit on unsettled deliveries grows.

A consumer that settles n messages at once gets a limit of at least `GROWTH * (n - 1)`. For a consumer that settles
nothing, each step of relaxing the limit multiplies it by `GROWTH`.
"""
TOGETHER_SECONDS = 0.005
"""Minimum length, in seconds, of the time window that groups a consumer's acknowledgements.

Acknowledgements in one window count as simultaneous. Their number is used to estimate how many messages the consumer
processes in parallel. `TOGETHER_FRACTION` can make the window longer.
"""
TOGETHER_FRACTION = 0.75
"""Fraction of a consumer's shortest processing time within which its acks count as simultaneous.

One handler could not finish two messages in such a short time, so the consumer must process several at once.
"""
STANDSTILL_SECONDS = 0.5
"""Minimum seconds without an ack or rejection before a consumer, or a whole queue, counts as stalled.

If all consumers are stalled while messages wait, their adaptive limits on unsettled deliveries are suspended.
"""
WAIT_SECONDS = 5.0
"""Seconds that a consumer may go without an ack before its limit on unsettled deliveries is relaxed.

The acks of other consumers do not restart this timeout. The timeout applies only if the consumer has not yet shown that
it can make progress within its limit.
"""
PACE_FACTOR = 2
"""Multiple of a consumer's usual time between acks to wait before suspending its delivery limit again.

It applies if the consumer's last ack came only after the limit was suspended. The wait is never shorter than
`WAIT_SECONDS`. A consumer that takes equally long for every message therefore does not have its limit suspended a
second time.
"""
LONG_FACTOR = 4
"""Factor that sets how long a consumer may settle nothing before it counts as unusually slow.

It multiplies the consumer's shortest processing time in `becomes_late` and `missing`, and its average time between
settlements in `lift_at`.
"""
MAX_STANDSTILL_SECONDS = 60.0


class KeyShare:
    """An adaptive limit (`bound`) on one consumer's unsettled deliveries in a queue with an ordering key.

    It keeps a busy consumer from holding keys that idle consumers could process. It applies only for as long as the
    consumer acknowledges its messages in order. All times are monotonic.
    """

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
        """Whether the consumer may exceed its adaptive limit on unsettled deliveries until it next settles one."""
        self.is_late = False
        """Whether the consumer has not acked or rejected a message for unusually long; see `becomes_late`."""
        self._earned = FIRST_BOUND
        """The consumer's normal limit on unsettled deliveries. It grows if the consumer settles several at once.

        The limit in effect, `bound`, can differ for a while. It is reset to this value after each settlement.
        """
        self._lifted_at: float | None = None
        """The monotonic time at which the consumer's delivery limit was suspended because it had settled nothing.

        It is None if that has not happened since the consumer's last settlement.
        """
        self._was_lifted = False
        """Whether the consumer's last ack or rejection came only after its delivery limit had been suspended."""
        self._fewest = inf
        """An estimate of how many messages the consumer collects before it starts to acknowledge them.

        It is the fewest unsettled deliveries that the consumer has had when it began to settle after receiving new
        messages. While the consumer has fewer than this, it may be waiting to fill a batch.
        """
        self._has_new = False
        """Whether the consumer has received a new message since it last acknowledged, rejected or requeued one."""
        self._active_at = 0.0
        """The monotonic time of the consumer's last activity, from which its inactivity is measured.

        Activity is settling a delivery, receiving one while it has none, or getting a higher delivery limit.
        """
        self._pace: float | None = None
        """The average seconds between two settlements (such as acknowledgements) of this consumer.

        It covers only the current delivery limit, and is None until the first measurement.
        """
        self._timed: tuple[int, float] | None = None
        """The delivery number and start time of the delivery used to measure the consumer's processing time."""
        self._quickest = inf
        self._together = 0
        self._together_at = -inf

    def note_delivery(self, number: int, held: int, now: float) -> None:
        """Record that the consumer is getting a batch of messages whose first delivery number is `number`.

        `held` is the number of unsettled deliveries that the consumer had before this batch.
        """
        self._has_new = True
        if not held:
            self._active_at = now
        if self._timed is None or not held:
            self._timed = number, now

    def note_settlement(self, numbers: range, held: int, now: float) -> None:
        """Adjust the consumer's delivery limit after it has acked or rejected the deliveries in `numbers`.

        `held` is the number of unsettled deliveries that it had before.
        """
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
        """Set `is_late` if the consumer has not acked or rejected a message for unusually long.

        A consumer is not late if it has so few unsettled deliveries (`held`) that it may be waiting to fill a batch.
        Returns True only if this call has set the flag.
        """
        if self.is_late or held < self._fewest:
            return False
        self.is_late = self._is_silent(now)
        return self.is_late

    def missing(self, held: int, now: float) -> int:
        """Return how many more messages the consumer may be waiting for to fill a batch.

        `held` is its number of unsettled deliveries. The result is 0 unless it has acknowledged nothing for unusually
        long.
        """
        return int(self._fewest) - held if 0 < held < self._fewest < inf and self._is_silent(now) else 0

    def _is_silent(self, now: float) -> bool:
        return now - self._active_at >= max(STANDSTILL_SECONDS, LONG_FACTOR * self._quickest)

    def lift(self, *, is_waiting: bool, now: float) -> None:
        """Relax the consumer's delivery limit until it next acks or rejects a message.

        If messages are waiting for a consumer (`is_waiting`), the limit is suspended. Otherwise it is multiplied by
        `GROWTH`.
        """
        if is_waiting:
            self.is_lifted = True
            self._lifted_at = now
        else:
            self.bound *= GROWTH
            self._active_at = now

    def lift_at(self, waiting_since: float | None, progress_at: float) -> float:
        """Return the time at which to relax the delivery limit of a consumer that has reached it.

        `waiting_since` is the time since which messages have been waiting for a consumer, or None if none are.
        `progress_at` is the time at which any consumer last acked or rejected a message.
        """
        if waiting_since is None:
            return self._active_at + WAIT_SECONDS if self._pace is None else inf
        since = max(self._active_at, waiting_since)
        pace = self._pace or 0
        standstill = min(max(STANDSTILL_SECONDS, LONG_FACTOR * pace), MAX_STANDSTILL_SECONDS)
        has_gone_on = self._pace is not None and not self._was_lifted
        wait = inf if has_gone_on else max(WAIT_SECONDS, PACE_FACTOR * pace)
        return min(since + wait, max(since, progress_at) + standstill)
