"""Tells the user once that a broker is down, however many calls fail meanwhile."""

import math
from collections.abc import Callable

from forebay.runtime.clock import Clock
from forebay.runtime.errors import ServiceError

QUIET_SECONDS = 60.0
"""After this long without a failure, the next one belongs to another outage."""


class OutageReporter:
    """A reporter of the first error of each outage. A broker that restarts gives many different errors."""

    def __init__(self, clock: Clock, warn: Callable[[str], None]) -> None:
        self._clock = clock
        self._warn = warn
        self._failed_at: dict[bool, float] = {}
        """The last failure of the Store's gRPC API, and that of the other connections."""

    def report(self, error: Exception) -> None:
        """Note a failure after which the call is repeated."""
        now = self._clock.monotonic()
        is_grpc = isinstance(error, ServiceError)
        if now - self._failed_at.get(is_grpc, -math.inf) >= QUIET_SECONDS:
            self._warn(f"Waiting: {error}")
        self._failed_at[is_grpc] = now
