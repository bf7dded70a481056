"""Settings for forwarding: queue size, workers, load limits and the failure policy."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class ForwardingSettings:
    """Forwarding parameters. Times are in seconds; fill thresholds are percentages of `queue_size`."""

    queue_size: int = 10_000
    """Maximum number of jobs waiting for a worker."""
    workers: int = 10
    """Minimum number of workers."""
    max_workers: int | None = None
    """Maximum number of workers; None means twice `workers`."""
    scale_threshold: int = 60
    """Fill level of the job queue, in percent, at which workers are added. They are removed below `SCALE_DOWN`."""
    rate_limit_threshold: int = 80
    """Fill level of the job queue, in percent, at which clients' first announces are rate limited."""
    rate_limit_per_second: float = 100
    """Clients' first announces of a torrent allowed per second once the queue reaches `rate_limit_threshold`."""
    rate_limit_burst: int = 200
    """Size of the rate limiter's token bucket."""
    throttle_threshold: int = 60
    """Queue fill in percent at which throttling starts."""
    throttle_top: int = 20
    """Maximum upstream trackers that receive an announce once the queue reaches `throttle_threshold`.

    0 disables this throttling.
    """
    max_forwarders: int = 100
    """Maximum number of upstream trackers to which one announce is forwarded, even without throttling."""
    retry_period: float = 300
    """Seconds that a client is asked to wait before retrying, if its announce is refused because of overload."""
    suspension: float = 300
    """Maximum seconds for which an upstream tracker is suspended because its requests keep failing.

    A tracker that answers HTTP 429 without a Retry-After header is also suspended for this long.
    """
    attempts: int = 5
    """Number of attempts to send an announce to an upstream tracker before the request counts as failed."""
    retry_base: float = 0.5
    """Base of the retry delay in seconds. Retry n waits `retry_base * 2**n`."""
    fail_threshold: int = 0
    """Consecutive failed requests that disable a forwarder; 0 means never."""

    @property
    def worker_limit(self) -> int:
        """The effective maximum number of workers, never less than `workers`."""
        return 2 * self.workers if self.max_workers is None else max(self.workers, self.max_workers)

    @property
    def schedule_size(self) -> int:
        """Maximum number of jobs in the retry schedule."""
        return 10 * self.queue_size

    def held_limit(self, forwarders: int) -> int:
        """Return how many jobs may wait outside the queue for each slow or suspended tracker.

        `forwarders` is the number of upstream trackers.
        """
        return max(1, min(self.queue_size, self.schedule_size // forwarders))
