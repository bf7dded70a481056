"""What each virtual host uses of the Store's shared budgets, and how much more it may take. No I/O."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from forebay.api.v1alpha1.store import VirtualHost, VirtualHostLimits
from forebay.util.plurals import Count

RESERVED_SHARE = 0.25
"""Fraction of each budget that is reserved, in equal parts, for the virtual hosts that have users."""


@dataclass
class Tenants:
    """The configuration that all quotas share."""

    with_users: frozenset[str] = frozenset()
    limits: Mapping[str, VirtualHostLimits] = field(default_factory=dict)
    users: int = 0
    """The number of users in all virtual hosts."""

    def set_limits(self, hosts: Iterable[VirtualHost]) -> None:
        """Use the limits in a Store's spec."""
        self.limits = {host.name: host.limits for host in hosts}


class Quota:
    """One resource. A limit applies to the count of its items, and a reserve to their cost in the budget."""

    def __init__(
        self,
        tenants: Tenants,
        subject: str,
        budget: Callable[[], int],
        *,
        setting: str = "",
        item_cost: int = 1,
        enlarge: str = "raise spec.memory.limit",
    ) -> None:
        """`setting` is an attribute of `VirtualHostLimits`, or empty. `enlarge` says how the budget grows."""
        self.subject = subject
        self.budget = budget
        """The owner of the resource enforces it for the Store as a whole."""
        self.item_cost = item_cost
        """The usual cost of an item, for estimates."""
        self.counts: Counter[str] = Counter()
        self.costs: Counter[str] = Counter()
        self.total_cost = 0
        self.refusals: Counter[str] = Counter()
        self._tenants = tenants
        self._setting = setting
        self._enlarge = enlarge

    def add(self, host: str, count: int, cost: int) -> None:
        """Charge a virtual host. Negative numbers return what it has used."""
        self.counts[host] += count
        self.costs[host] += cost
        self.total_cost += cost

    def clear(self) -> None:
        """Forget all use, before it is counted again."""
        self.counts.clear()
        self.costs.clear()
        self.total_cost = 0

    def limit(self, host: str) -> int | None:
        """Return the configured limit of a virtual host."""
        return getattr(self._tenants.limits.get(host), self._setting, None)

    def reserves(self) -> "Reserves":
        """Return the present division of the budget."""
        budget = self.budget()
        hosts = self._tenants.with_users
        each = int(budget * RESERVED_SHARE / max(1, len(hosts)))
        return Reserves(budget - self.total_cost, {host: max(0, each - self.costs[host]) for host in hosts})

    def capacity(self, host: str, reserves: "Reserves") -> int:
        """Estimate how many items a virtual host could have now without a configured limit."""
        return self.counts[host] + reserves.room(host) // self.item_cost

    def refusal(self, host: str, count: int, cost: int) -> str:
        """Like `problem`, and count it."""
        if problem := self.problem(host, count, cost):
            self.refusals[host] += 1
        return problem

    def problem(self, host: str, count: int, cost: int) -> str:
        """Return why a virtual host may not take more, with the remedy; empty if it may."""
        if problem := self.limit_problem(host, count):
            return problem
        if cost <= 0 or self.total_cost + cost <= self.budget() * (1 - RESERVED_SHARE):
            return ""
        return self.reserve_problem(host, cost, self.reserves())

    def limit_problem(self, host: str, count: int) -> str:
        """Like `problem`, for the configured limit alone."""
        limit = self.limit(host)
        if count <= 0 or limit is None or self.counts[host] + count <= limit:
            return ""
        name = VirtualHostLimits.model_fields[self._setting].alias
        remedy = f"free some, or raise its limits.{name} in the Store's spec.virtualHosts"
        allowed = Count(limit, self.subject.removesuffix("s"), self.subject)
        return f"virtual host {host!r} has reached its limit of {allowed}: {remedy}"

    def reserve_problem(self, host: str, cost: int, reserves: "Reserves") -> str:
        """Like `problem`, for the reserves of the other virtual hosts alone."""
        if not reserves.is_shared_by(host) or cost <= reserves.room(host):
            return ""
        cause = "the rest of the Store's capacity is used by or reserved for others"
        return (
            f"virtual host {host!r} has {self.counts[host]} {self.subject}, and {cause}: free some, or {self._enlarge}"
        )


class Reserves:
    """The `free` part of a budget, and the `unused` part of each virtual host's reserve."""

    def __init__(self, free: int, unused: Mapping[str, int]) -> None:
        self.holders = len(unused)
        self.total_unused = sum(unused.values())
        self._free = max(0, free)
        self._unused = unused

    def unused(self, host: str) -> int:
        """Return what is left of a virtual host's reserve."""
        return self._unused.get(host, 0)

    def is_shared_by(self, host: str) -> bool:
        """Return whether another virtual host than this one has a reserve."""
        return self.holders > (host in self._unused)

    def room(self, host: str) -> int:
        """Return what a virtual host may still take: its own reserve, and what is reserved for nobody."""
        return min(self._free, self.unused(host) + max(0, self._free - self.total_unused))


class Quotas:
    """The quotas that a Store reports. The owner of each resource adds its own."""

    def __init__(self) -> None:
        self.tenants = Tenants()
        self._quotas: list[Quota] = []

    def add(self, quota: Quota) -> Quota:
        """Report a quota from now on, and return it."""
        self._quotas.append(quota)
        return quota

    def __iter__(self) -> Iterator[Quota]:
        return iter(self._quotas)
