"""Tells the user once that a broker is down, however many calls fail meanwhile."""

import math
from collections.abc import Callable

from forebay.common.clock import Clock
from forebay.common.errors import ServiceError

QUIET_SECONDS = 60.0
"""Seconds without a failure after which the next failure counts as a new outage."""


class OutageReporter:
    """Warns the user once for each outage of a broker, with the outage's first error.

    Later errors are not shown, because a restarting broker causes many different ones.
    """

    def __init__(self, clock: Clock, warn: Callable[[str], None]) -> None:
        self._clock = clock
        self._warn = warn
        self._failed_at: dict[bool, float] = {}
        """The time of the most recent failure, for each of two kinds of connection.

        The key True stands for the Store's gRPC API, and False for all other connections.
        """

    def report(self, error: Exception) -> None:
        """Record a failure that will be retried, and warn if it is the first of an outage."""
        now = self._clock.monotonic()
        is_grpc = isinstance(error, ServiceError)
        if now - self._failed_at.get(is_grpc, -math.inf) >= QUIET_SECONDS:
            self._warn(f"Waiting: {error}")
        self._failed_at[is_grpc] = now
