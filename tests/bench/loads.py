"""A load on queues, the same for a Store and its rivals, and the samples that a load generator reports."""

import statistics
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple


@dataclass(frozen=True)
class Load:
    """The work of the publisher and the consumers. Specify exactly one of `seconds` and `messages`."""

    size: int = 1024
    """Bytes per body, at least 12."""
    queues: int = 1
    """Number of queues that receive each message. Each has its own consumer."""
    produces: bool = True
    consumes: bool = True
    window: int = 1000
    """Maximum number of unconfirmed messages."""
    virtual_host: str = ""
    """The one that a Store's clients choose."""
    has_ids: bool = False
    """Whether each message for a Store has an ID and names its exchange, so that the Store has to parse it."""
    rate: int = 0
    """Messages published per second; 0 for as many as the window allows."""
    seconds: float = 0
    messages: int = 0
    """Stop after this many messages were received, or confirmed if nothing consumes."""


PREFETCH = 1000
"""Maximum number of unacknowledged messages per consumer."""
ACK_EVERY = 100
"""Messages per cumulative acknowledgement of a rival's consumer. Forebay's client batches them itself."""


class Sample(NamedTuple):
    """The measurements of about one second."""

    until: float
    """End of the interval, in seconds since the start."""
    rate: float
    """Messages received per second, or confirmed if nothing consumes."""
    p99: float
    """99th percentile of the time from publication to receipt, in milliseconds; 0 if unknown."""


def after_warm_up(samples: Sequence[Sample], warm_up: float) -> Iterator[tuple[float, Sample]]:
    """Yield the duration and the sample of each interval whose midpoint is after the warm-up."""
    start = 0.0
    for sample in samples:
        if (start + sample.until) / 2 >= warm_up:
            yield sample.until - start, sample
        start = sample.until


def steady_rate(samples: Sequence[Sample], warm_up: float) -> float:
    """Return the messages per second after the warm-up."""
    intervals = list(after_warm_up(samples, warm_up))
    count = sum(duration * sample.rate for duration, sample in intervals)
    assert count, f"nothing was measured after the warm-up of {warm_up} s: {samples}"
    return count / sum(duration for duration, _ in intervals)


def steady_p99(samples: Sequence[Sample], warm_up: float) -> float:
    """Return the median of the samples' latencies after the warm-up, in milliseconds."""
    return statistics.median(sample.p99 for _, sample in after_warm_up(samples, warm_up))
