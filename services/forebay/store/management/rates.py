"""Computes the queues' message rates for the management API.

A rate is the average since an earlier API request. No background sampling is needed, so queues that nobody asks about
cost nothing.
"""

import time
from collections import OrderedDict
from collections.abc import Callable, Iterable, Sequence

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.management.routes import Json

RATE_SECONDS = 5.0
"""Minimum interval between the two samples of a rate."""
MAX_SAMPLES = 20_000
COUNTERS: dict[str, Callable[[pb.QueueCounters], int]] = {
    "publish": lambda counters: counters.published,
    "deliver_get": lambda counters: counters.delivered,
    "deliver": lambda counters: counters.delivered - counters.auto_acked - counters.polled,
    "get": lambda counters: counters.polled,
    "ack": lambda counters: counters.acked - counters.auto_acked,
    "redeliver": lambda counters: counters.redelivered,
}
"""Maps each of RabbitMQ's `message_stats` names to a function that computes it from a queue's counters.

As in RabbitMQ, `deliver`, `get` and `ack` leave out the messages that need no acknowledgement.
"""


class Rates:
    """Computes each queue's message rates by comparing its counters with an earlier sample of them."""

    def __init__(self, now: Callable[[], float] = time.monotonic) -> None:
        self._now = now
        self._samples: OrderedDict[str, tuple[float, Sequence[int], Sequence[float]]] = OrderedDict()

    def message_stats(self, queue: pb.QueueStatus) -> Json:
        """Return the counts and rates of a queue."""
        counts = [count(queue.counters) for count in COUNTERS.values()]
        now = self._now()
        then, previous, rates = self._samples.setdefault(queue.name, (now, counts, [0.0] * len(counts)))
        if now - then >= RATE_SECONDS:
            rates = [max(0, new - old) / (now - then) for new, old in zip(counts, previous, strict=True)]
            self._samples[queue.name] = now, counts, rates
        self._samples.move_to_end(queue.name)
        if len(self._samples) > MAX_SAMPLES:
            self._samples.popitem(last=False)
        return _stats(counts, rates)


def total_stats(stats: Sequence[Json]) -> Json:
    """Add up several results of `message_stats`."""
    counts = (sum(item[key] for item in stats) for key in COUNTERS)
    return _stats(counts, (sum(item[f"{key}_details"]["rate"] for item in stats) for key in COUNTERS))


def _stats(counts: Iterable[int], rates: Iterable[float]) -> Json:
    details = {f"{key}_details": {"rate": rate} for key, rate in zip(COUNTERS, rates, strict=True)}
    return {**dict(zip(COUNTERS, counts, strict=True)), **details}
