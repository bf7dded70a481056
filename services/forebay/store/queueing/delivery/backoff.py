"""Keeps the retries of consumers with `backoff` from taking the turns of later messages. No I/O.

- After a retry has failed, the ready messages are served for as long as that retry took. Otherwise slow failures,
  which return to the front, would take all of the consumers' time.
- A message whose consumer ends is delivered again at once `SPARED_ENDS` times, so that a restart keeps the order.
  After that it is delayed, because it may be what ends them.
"""

from math import inf

from forebay.store.backing.run import Span

FIRST_SECONDS, MAX_SECONDS = 1.0, 300.0
"""The delay doubles with each delivery, from the first to the maximum."""
MAX_DOUBLINGS = 32
SPARED_ENDS = 2
"""Deliveries of a message that may end with their consumer before it is delayed. A restart then keeps the order."""
MAX_SUSPECTS = 1000


def backoff_seconds(earlier_failures: int) -> float:
    """Return the delay after a failed delivery."""
    return min(FIRST_SECONDS * (1 << min(earlier_failures, MAX_DOUBLINGS)), MAX_SECONDS)


class Backoff:
    """What a delay alone does not cover, because a message that is due returns to the front of its queue."""

    def __init__(self) -> None:
        self.suspects: dict[tuple[int, int], float] = {}
        """The delays of ready messages that keep ending their consumers, by priority level and sequence number.

        Each begins when its message is due for a consumer again. Otherwise it would pass while that one restarts.
        """
        self._yields_until = -inf
        self._released_at = inf
        self._turn_end = -1
        """The queue's number of deliveries once the retries that were last released have been delivered."""

    def suspect(self, span: Span, earlier_deliveries: int) -> None:
        """Note messages whose consumer has ended while it held them."""
        if earlier_deliveries < SPARED_ENDS:
            return
        for seq in range(span.first, span.first + min(span.count, MAX_SUSPECTS)):
            self.suspects[span.level, seq] = backoff_seconds(earlier_deliveries - SPARED_ENDS)
        while len(self.suspects) > MAX_SUSPECTS:
            del self.suspects[next(iter(self.suspects))]

    def yields(self, now: float, delivered: int) -> bool:
        """Return whether it is the turn of the ready messages. `delivered` counts the queue's deliveries."""
        return now < self._yields_until or delivered <= self._turn_end

    def note_released(self, count: int, now: float, delivered: int) -> None:
        """Note that retries have become ready."""
        self._released_at = now
        self._turn_end = delivered + count

    def note_failed_retry(self, now: float) -> None:
        """Give the other messages as much time as the retries have taken, or slow failures would take it all."""
        self._yields_until = max(self._yields_until, now + min(now - self._released_at, MAX_SECONDS))
