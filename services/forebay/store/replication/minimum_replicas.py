"""Enforces `spec.minInSyncReplicas`.

While too few replicas are in sync, publishers are blocked, and the confirms for their stored messages are delayed.
Commits continue, because consumers depend on them.

A mirror counts as in sync only once it has all earlier commits. When the minimum is reached again, the messages are
therefore on enough replicas, and the delayed confirms can be sent.
"""

from collections.abc import Callable

import structlog

from forebay.common.clock import Clock
from forebay.pb.store.v1 import store_pb2 as pb

log = structlog.stdlib.get_logger(__name__)

KIND = "REPLICAS"


class MinimumReplicas:
    """Blocks publishers and raises an alarm while fewer than `minInSyncReplicas` replicas are in sync."""

    def __init__(self, clock: Clock, on_change: Callable[[], None] = lambda: None) -> None:
        """Start with a required minimum of one in-sync replica.

        `on_change` is called whenever the attribute `problem` or `ended` changes.
        """
        self.problem = ""
        """The text of the alarm about too few in-sync replicas. It is empty while there are enough."""
        self.ended = False
        """Whether the Store is shutting down.

        If so, the publisher confirms that wait for more in-sync replicas will never be sent.
        """
        self._clock = clock
        self._on_change = on_change
        self._stated: int | None = None
        self._default = 1
        self._in_sync = 0
        """Number of in-sync replicas, including the primary; 0 until this pod serves clients."""
        self._raised_at = (0.0, 0.0)
        """The wall-clock and monotonic times at which the alarm about too few in-sync replicas was raised."""

    @property
    def required(self) -> int:
        """The number of in-sync replicas below which publishers are blocked."""
        return self._stated or self._default

    def require(self, minimum: int | None) -> None:
        """Apply `spec.minInSyncReplicas`, which is None if it is omitted."""
        self._stated = minimum
        self._evaluate()

    def end(self) -> None:
        """Signal a shutdown, which ends the publish streams whose confirms are waiting for more in-sync replicas."""
        self.ended = True
        self._on_change()

    def count(self, in_sync: int, mirrored: bool = False) -> None:
        """Set the number of replicas that hold every commit, including the primary.

        `mirrored` is `LeaseState.mirrored`. Until it is true, the default minimum is 1, so that publishers do not wait
        for the first copy to a new mirror.
        """
        default = 2 if mirrored else 1
        if (in_sync, default) != (self._in_sync, self._default):
            self._in_sync, self._default = in_sync, default
            self._evaluate()

    def _evaluate(self) -> None:
        before, self.problem = self.problem, ""
        if 0 < self._in_sync < self.required:
            self.problem = (
                f"only {self._in_sync} of the {self.required} required replicas are in sync: bring the mirrors back, "
                "or set a lower spec.minInSyncReplicas in the Store"
            )
        if self.problem and not before:
            self._raised_at = self._clock.wall(), self._clock.monotonic()
            log.warning("alarm raised; publishers are blocked", kind=KIND, problem=self.problem)
        elif before and not self.problem:
            log.info("alarm cleared", kind=KIND, seconds=round(self._clock.monotonic() - self._raised_at[1], 3))
        if self.problem != before:
            self._on_change()

    @property
    def blocked(self) -> str:
        """The reason why publishers are blocked; empty if they are not."""
        return self.problem and f"{KIND}: {self.problem}"

    def raised(self) -> list[pb.Alarm]:
        """Return a list with the alarm about too few in-sync replicas, or an empty list if it is not raised."""
        if not self.problem:
            return []
        alarm = pb.Alarm(kind=KIND, message=self.problem)
        alarm.since.FromMilliseconds(int(self._raised_at[0] * 1000))
        alarm.age.FromMilliseconds(int((self._clock.monotonic() - self._raised_at[1]) * 1000))
        return [alarm]
