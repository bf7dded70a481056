"""Keeps the retries of failing messages from starving a queue's other messages. No I/O.

It applies to consumers that have set `backoff`:

- After a retry has failed, further retries pause for as long as that retry took, and other messages are delivered.
  Retries go to the front of the queue, so messages that fail slowly would otherwise take all of the consumers' time.
- If a consumer disconnects while it has a message, the message is redelivered at once for the first `SPARED_ENDS`
  times. Restarting a consumer therefore keeps the message order. After that, the message is delayed, because it may be
  what crashes the consumers.
"""

from math import inf

from forebay.store.backing.run import Span

FIRST_SECONDS, MAX_SECONDS = 1.0, 300.0
"""The first and the maximum retry delay in seconds. The delay doubles with each failed delivery."""
MAX_DOUBLINGS = 32
SPARED_ENDS = 2
"""Number of deliveries of a message that may end in a consumer's disconnection without causing a delay.

These are the message's first deliveries. Redelivering it at once keeps the message order when a consumer merely
restarts. Later redeliveries are delayed.
"""
MAX_SUSPECTS = 1000


def backoff_seconds(earlier_failures: int) -> float:
    """Return the seconds to wait before a failed message is redelivered.

    The delay doubles with each earlier failure, up to `MAX_SECONDS`.
    """
    return min(FIRST_SECONDS * (1 << min(earlier_failures, MAX_DOUBLINGS)), MAX_SECONDS)


class Backoff:
    """Decides when a queue's retries must wait so that its other messages are delivered too.

    A retry whose delay has ended returns to the front of the queue. Without this class, messages that keep failing
    could starve all others.
    """

    def __init__(self) -> None:
        self.suspects: dict[tuple[int, int], float] = {}
        """The delay in seconds for each requeued message that may be crashing its consumers.

        The key is the message's priority level and sequence number. A delay starts only when the message is about to be
        delivered again. If it started at the crash, it could run out while the consumer is still restarting.
        """
        self._yields_until = -inf
        self._released_at = inf
        self._turn_end = -1
        """The value that the queue's delivery counter will reach when the last requeued retries have been delivered.

        Further retries wait until the counter exceeds this value, so that another message is delivered in between.
        """

    def suspect(self, span: Span, earlier_deliveries: int) -> None:
        """Give messages a retry delay, because they may be crashing their consumers.

        Call it for the messages that a consumer left unacknowledged when it disconnected. Messages with fewer than
        `SPARED_ENDS` earlier deliveries get no delay.
        """
        if earlier_deliveries < SPARED_ENDS:
            return
        for seq in range(span.first, span.first + min(span.count, MAX_SUSPECTS)):
            self.suspects[span.level, seq] = backoff_seconds(earlier_deliveries - SPARED_ENDS)
        while len(self.suspects) > MAX_SUSPECTS:
            del self.suspects[next(iter(self.suspects))]

    def yields(self, now: float, delivered: int) -> bool:
        """Return whether retries whose delay has ended must still wait, so that other messages are delivered.

        `delivered` is the queue's total number of deliveries so far.
        """
        return now < self._yields_until or delivered <= self._turn_end

    def note_released(self, count: int, now: float, delivered: int) -> None:
        """Record that `count` delayed retries have returned to the front of the queue at the time `now`.

        `delivered` is the number of deliveries that the queue has made so far.
        """
        self._released_at = now
        self._turn_end = delivered + count

    def note_failed_retry(self, now: float) -> None:
        """Pause retries after one has failed, for as long as has passed since the last retries were requeued.

        Otherwise messages that fail slowly would take all of the consumers' time. The pause is at most `MAX_SECONDS`.
        """
        self._yields_until = max(self._yields_until, now + min(now - self._released_at, MAX_SECONDS))
