"""Detects that gRPC calls arrive faster than a server accepts them, and finds the busiest tenant.

A tenant is a group of callers, such as a virtual host. This module does no I/O.
"""

import time
from collections import Counter, deque
from collections.abc import Callable
from math import inf
from typing import Protocol

from forebay.common.errors import ResourceExhaustedError
from forebay.runtime.grpc.open_calls import RETRY_SECONDS

SAMPLE_CALLS = 128
"""Number of accepted gRPC calls between two checks for overload.

A check may measure how many calls are waiting to be accepted. During an overload, it also finds the group of callers,
such as a virtual host, that made the most calls since the previous check.
"""
WINDOW = 10
"""Length of the history used to detect overload, as a multiple of the limit on waiting gRPC calls.

For example, if 1,000 calls may wait, a value of 10 looks for growth in the number of waiting calls over the last 10,000
accepted calls.
"""
CPU_SHARE, OVERLOADED_CPU_SHARE = 0.005, 0.1
"""Largest fraction of the event loop's CPU time spent on counting the gRPC calls that wait to be accepted.

The first value applies normally, and the second soon after an overload.
"""


class CountingServer(Protocol):
    """A gRPC server that can tell how many calls have reached it."""

    def take_saturation(self, calls: int) -> bool:
        """Return whether the server may have fallen behind in accepting the last `calls` calls.

        This also resets the measurement, so that the next result covers only later calls.
        """
        ...

    def count_arrived(self) -> int:
        """Return the total number of calls that have reached the gRPC server, accepted or not.

        Counting takes longer the more connections are open.
        """
        ...


class Overload:
    """Detects that too many calls are waiting inside gRPC for the server to accept them.

    gRPC only reports how many calls have arrived, including calls that it has since cancelled. The difference between
    arrived and accepted calls is thus too high, so only its recent growth is taken as the number of waiting calls. gRPC
    is not asked for its count while the server keeps up.

    The server cannot see who made the waiting calls. It blames the tenant, such as a virtual host, that made most of
    the recently accepted calls.
    """

    def __init__(self, limit: int, server: CountingServer, cpu_time: Callable[[], float] = time.thread_time) -> None:
        """Create a detector that reports an overload when more than `limit` calls wait to be accepted."""
        self._limit = limit
        self._server = server
        self._cpu_time = cpu_time
        self._accepted = 0
        self._differences = deque([0], maxlen=WINDOW * limit // SAMPLE_CALLS)
        self._has_been_saturated = False
        """Whether the server may have fallen behind in accepting calls since the waiting calls were last counted.

        If so, they should be counted again.
        """
        self._next_measurement = -inf
        """Earliest reading of the CPU-time clock at which the waiting calls may be counted again."""
        self._tenants: Counter[str] = Counter()
        self._refused: str | None = None
        self._noticed_at = -inf
        """The total number of accepted calls at the moment when an overload was last detected."""

    def count_accepted(self) -> str:
        """Count a call that the server has accepted, whether or not it is authorized, and check for overload.

        Returns a message for the administrator if an overload has just been detected, and otherwise an empty string.
        """
        self._accepted += 1
        if self._accepted % SAMPLE_CALLS:
            return ""
        is_saturated = self._server.take_saturation(SAMPLE_CALLS)
        self._has_been_saturated |= is_saturated
        if self._has_been_saturated and self._cpu_time() >= self._next_measurement:
            self._measure(is_saturated=is_saturated)
        self._refused = self._busiest() if self._accepted < self._noticed_at + self._limit // 2 else None
        self._tenants.clear()
        return self._problem() if self._noticed_at == self._accepted else ""

    def _measure(self, *, is_saturated: bool) -> None:
        """Estimate how many gRPC calls wait to be accepted, and record an overload if they exceed the limit.

        The estimate is the recent growth of the difference between arrived and accepted calls. If the server is keeping
        up (`is_saturated` is false), the current difference just becomes the new baseline. That excludes the calls that
        gRPC has cancelled from later estimates.
        """
        began = self._cpu_time()
        difference = self._server.count_arrived() - self._accepted
        self._has_been_saturated = is_saturated
        if not is_saturated:
            self._differences.clear()
        elif difference - min(self._differences) > self._limit:
            self._differences.clear()
            self._noticed_at = self._accepted
        self._differences.append(difference)
        is_overloaded = self._accepted < self._noticed_at + WINDOW * self._limit
        share = OVERLOADED_CPU_SHARE if is_overloaded else CPU_SHARE
        self._next_measurement = began + (self._cpu_time() - began) / share

    def count_tenant(self, tenant: str) -> None:
        """Count an authorized call for its tenant, such as a virtual host, so that the busiest tenant can be found."""
        self._tenants[tenant] += 1

    def check(self, tenant: str) -> None:
        """Raise `ResourceExhaustedError` if the server is overloaded and this tenant makes the most calls."""
        if tenant == self._refused:
            raise ResourceExhaustedError(self._problem(), reason="TOO_MANY_CALLS", retry_after=RETRY_SECONDS)

    def _busiest(self) -> str | None:
        """Return the tenant, such as a virtual host, that made the most of the last `SAMPLE_CALLS` calls.

        Returns None unless that tenant's calls outnumber the unauthorized calls among them.
        """
        unauthorized = SAMPLE_CALLS - self._tenants.total()
        return next((tenant for tenant, count in self._tenants.most_common(1) if count > unauthorized), None)

    def _problem(self) -> str:
        source = "callers that are not authorized" if self._refused is None else "callers without a user"
        if self._refused:
            source = f"virtual host {self._refused!r}"
        problem = f"more than {self._limit} calls wait for the service, most of them from {source}"
        return f"{problem}: make fewer at a time, or raise the service's memory limit"
