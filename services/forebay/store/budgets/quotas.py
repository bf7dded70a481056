"""Tracks each virtual host's use of the Store's shared resources, and how much more it may use. No I/O."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from forebay.api.v1alpha1.store import VirtualHost, VirtualHostLimits
from forebay.common.plurals import Count

RESERVED_SHARE = 0.25
"""Fraction of each budget that is reserved, in equal parts, for the virtual hosts that have users."""


@dataclass
class Tenants:
    """The virtual hosts' configured limits and the number of users, which all quotas of a Store share."""

    with_users: frozenset[str] = frozenset()
    limits: Mapping[str, VirtualHostLimits] = field(default_factory=dict)
    users: int = 0
    """The total number of user accounts in the Store, across all virtual hosts."""

    def set_limits(self, hosts: Iterable[VirtualHost]) -> None:
        """Replace the limits of all virtual hosts with those in `hosts`, from the Store's spec."""
        self.limits = {host.name: host.limits for host in hosts}


class Quota:
    """Tracks each virtual host's use of one resource, as a number of items and their total cost.

    A virtual host's configured limit applies to the number of items. The part of the budget that is reserved for it
    applies to their cost, such as bytes of memory.
    """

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
        """Create a quota, which tracks how much of one shared resource each virtual host uses.

        `budget` returns the total amount available. `setting` names the field of `VirtualHostLimits` that limits a
        virtual host, if there is one. `enlarge` is the advice to users on how to raise the budget.
        """
        self.subject = subject
        self.budget = budget
        """Function that returns how much of the resource all virtual hosts may use together.

        That total is enforced by the component that manages the resource.
        """
        self.item_cost = item_cost
        """How much of the budget a typical item takes. It is used to estimate how many more items fit."""
        self.counts: Counter[str] = Counter()
        self.costs: Counter[str] = Counter()
        self.total_cost = 0
        self.refusals: Counter[str] = Counter()
        self._tenants = tenants
        self._setting = setting
        self._enlarge = enlarge

    def add(self, host: str, count: int, cost: int) -> None:
        """Add `count` objects, such as queues, to a virtual host's usage of this quota.

        `cost` is how much of the budget they take together. Negative numbers reduce the usage.
        """
        self.counts[host] += count
        self.costs[host] += cost
        self.total_cost += cost

    def clear(self) -> None:
        """Reset the recorded usage to zero, before it is counted again."""
        self.counts.clear()
        self.costs.clear()
        self.total_cost = 0

    def limit(self, host: str) -> int | None:
        """Return the configured limit of a virtual host."""
        return getattr(self._tenants.limits.get(host), self._setting, None)

    def reserves(self) -> Reserves:
        """Return a snapshot of how much of this quota's budget is free.

        Part of the budget is reserved for each virtual host that has users. The snapshot also says how much of each
        such part is unused.
        """
        budget = self.budget()
        hosts = self._tenants.with_users
        share = int(budget * RESERVED_SHARE / max(1, len(hosts)))
        return Reserves(budget - self.total_cost, {host: max(0, share - self.costs[host]) for host in hosts})

    def capacity(self, host: str, reserves: Reserves) -> int:
        """Estimate how many objects, such as queues, a virtual host could have in total within the budget.

        Any limit that is configured for the virtual host is ignored.
        """
        return self.counts[host] + reserves.room(host) // self.item_cost

    def refusal(self, host: str, count: int, cost: int) -> str:
        """Return why a virtual host may not add `count` objects that take `cost` of the budget, or "" if it may.

        A refusal is counted in `refusals`.
        """
        if problem := self.problem(host, count, cost):
            self.refusals[host] += 1
        return problem

    def problem(self, host: str, count: int, cost: int) -> str:
        """Return why a virtual host may not add `count` items with a total `cost`, or "" if it may.

        The text also tells the user how to fix the problem.
        """
        if problem := self.limit_problem(host, count):
            return problem
        if cost <= 0 or self.total_cost + cost <= self.budget() * (1 - RESERVED_SHARE):
            return ""
        return self.reserve_problem(host, cost, self.reserves())

    def limit_problem(self, host: str, count: int) -> str:
        """Return why `count` more items would exceed a virtual host's configured limit; empty if they would not."""
        limit = self.limit(host)
        if count <= 0 or limit is None or self.counts[host] + count <= limit:
            return ""
        name = VirtualHostLimits.model_fields[self._setting].alias
        remedy = f"free some, or raise its limits.{name} in the Store's spec.virtualHosts"
        allowed = Count(limit, self.subject.removesuffix("s"), self.subject)
        return f"virtual host {host!r} has reached its limit of {allowed}: {remedy}"

    def reserve_problem(self, host: str, cost: int, reserves: Reserves) -> str:
        """Return why a virtual host has no room for `cost` in a budget that it shares with others, or "" if it has.

        The result is always empty if no other virtual host has a reserve in the budget.
        """
        if not reserves.is_shared_by(host) or cost <= reserves.room(host):
            return ""
        cause = "the rest of the Store's capacity is used by or reserved for others"
        return (
            f"virtual host {host!r} has {self.counts[host]} {self.subject}, and {cause}: free some, or {self._enlarge}"
        )


class Reserves:
    """A snapshot of a budget: its free part, and the unused part of the share reserved for each virtual host."""

    def __init__(self, free: int, unused: Mapping[str, int]) -> None:
        self.holders = len(unused)
        self.total_unused = sum(unused.values())
        self._free = max(0, free)
        self._unused = unused

    def unused(self, host: str) -> int:
        """Return the unused part of the budget that is reserved for a virtual host."""
        return self._unused.get(host, 0)

    def is_shared_by(self, host: str) -> bool:
        """Return whether part of the budget is reserved for any virtual host besides `host`."""
        return self.holders > (host in self._unused)

    def room(self, host: str) -> int:
        """Return how much of the budget a virtual host may still use.

        That is its own unused reserve, plus the free part that no virtual host has reserved. It never exceeds the free
        part of the budget.
        """
        return min(self._free, self.unused(host) + max(0, self._free - self.total_unused))


class Quotas:
    """The collection of all quotas whose usage a Store reports.

    Each component that manages a limited resource adds its quota here.
    """

    def __init__(self) -> None:
        self.tenants = Tenants()
        self._quotas: list[Quota] = []

    def add(self, quota: Quota) -> Quota:
        """Add a quota to those whose usage the Store reports, and return it."""
        self._quotas.append(quota)
        return quota

    def __iter__(self) -> Iterator[Quota]:
        return iter(self._quotas)
