"""Counts and logs the samples that a node discards because a subscriber left or was too slow."""

from forebay.common.clock import Clock
from forebay.conduit.streams.sample_counters import SampleCounters
from forebay.conduit.streams.subscriber_queue import STALL_SECONDS, Slow
from forebay.protocols.conduit.unmatched import DISCARD_REMEDY, DISCARDED, UNREAD, UNREAD_REMEDY
from forebay.runtime.monitoring.throttled_log import DETAILED, ThrottledLog

OVERFLOW_REMEDY = "read faster, raise queued_samples, or choose another slow policy"
STALL_REMEDY = f"read from a full queue at least every {STALL_SECONDS:g} s, or choose SLOW_HOLD or SLOW_DROP"
UNCONFIRMED = "the node is stopping, and a subscriber may not have received its last samples"
UNCONFIRMED_REMEDY = "read faster and cancel the call at the response with `last`, or use a durable subscription"


class DiscardReport:
    """Counts and logs the samples that a node discards because a subscriber left or was too slow.

    These samples do not mark the node as degraded, since subscribers leave all the time.
    """

    def __init__(self, counters: SampleCounters, clock: Clock) -> None:
        self._counters = counters
        self._discarded = 0
        self._discard_log = ThrottledLog(DISCARDED, clock.monotonic)
        self._unread_log = ThrottledLog(UNREAD, clock.monotonic, DETAILED)
        self._unconfirmed_log = ThrottledLog(UNCONFIRMED, clock.monotonic, DETAILED)
        self._overflow_log = ThrottledLog(
            "a subscriber was ended, because its queue overflowed", clock.monotonic, DETAILED
        )

    def record_unmatched(self, uri: str, samples: int) -> None:
        """Count the samples that the node accepted from a publisher, but that no subscriber received."""
        self._counters.unmatched += samples
        self._discarded += samples
        self._discard_log.warn(uri=uri, samples=samples, total=self._discarded, remedy=DISCARD_REMEDY)

    def record_unread(self, uri: str, samples: int) -> None:
        """Count and log the samples that are discarded because their subscriber left without reading them."""
        self._counters.missed += samples
        self._unread_log.warn(uri=uri, samples=samples, remedy=UNREAD_REMEDY)

    def record_unconfirmed(self, uri: str, samples: int) -> None:
        """Log the samples that may still be in transit when the node closes a subscriber's connection."""
        self._unconfirmed_log.warn(uri=uri, samples=samples, remedy=UNCONFIRMED_REMEDY)

    def record_overflow(self, uri: str, slow: Slow) -> None:
        """Log that a subscriber was ended because its queue overflowed."""
        self._overflow_log.warn(uri=uri, remedy=overflow_remedy(slow))


def overflow_remedy(slow: Slow) -> str:
    """Return the remedy for a subscriber that was ended under the policy `slow`."""
    return STALL_REMEDY if slow is Slow.PACE else OVERFLOW_REMEDY
