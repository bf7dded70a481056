"""Notices that calls arrive faster than a server accepts them, and finds the tenant that sends the most. No I/O."""

from collections import Counter, deque
from collections.abc import Callable

from forebay.runtime.errors import ResourceExhaustedError
from forebay.runtime.grpc.open_calls import RETRY_SECONDS

SAMPLE_CALLS = 128
"""Accepted calls between two looks at gRPC's count, which costs about as much as a call."""
WINDOW = 10
"""The backlog is measured over this many times its limit in accepted calls."""


class Overload:
    """The calls that wait inside gRPC are invisible, but the accepted ones are a sample of them.

    gRPC's count of arrived calls includes those that it has cancelled. So only the recent growth of the difference from
    the accepted calls says how many are waiting.
    """

    def __init__(self, limit: int, arrived: Callable[[], int]) -> None:
        """`limit` is the number of calls that may wait. `arrived` counts all that have reached gRPC."""
        self._limit = limit
        self._arrived = arrived
        self._accepted = 0
        self._differences = deque([0], maxlen=WINDOW * limit // SAMPLE_CALLS)
        self._tenants: Counter[str] = Counter()
        self._refused: str | None = None
        self._refused_until = 0

    def count_accepted(self) -> str:
        """Count any call. Returns a description for the administrator if an overload has just been noticed."""
        self._accepted += 1
        if self._accepted % SAMPLE_CALLS:
            return ""
        difference = self._arrived() - self._accepted
        is_noticed = difference - min(self._differences) > self._limit
        if is_noticed:
            self._differences.clear()
            self._refused_until = self._accepted + self._limit // 2
        self._differences.append(difference)
        self._refused = self._busiest() if self._accepted < self._refused_until else None
        self._tenants.clear()
        return self._problem() if is_noticed else ""

    def count_tenant(self, tenant: str) -> None:
        """Attribute an authorized call."""
        self._tenants[tenant] += 1

    def check(self, tenant: str) -> None:
        """Raise `ResourceExhaustedError` for the tenant that causes an overload."""
        if tenant == self._refused:
            raise ResourceExhaustedError(self._problem(), reason="TOO_MANY_CALLS", retry_after=RETRY_SECONDS)

    def _busiest(self) -> str | None:
        """Return the tenant with the most calls in the sample, or None if even more were not authorized."""
        unauthorized = SAMPLE_CALLS - self._tenants.total()
        return next((tenant for tenant, count in self._tenants.most_common(1) if count > unauthorized), None)

    def _problem(self) -> str:
        source = "callers that are not authorized" if self._refused is None else "callers without a user"
        if self._refused:
            source = f"virtual host {self._refused!r}"
        problem = f"more than {self._limit} calls wait for the service, most of them from {source}"
        return f"{problem}: make fewer at a time, or raise the service's memory limit"
