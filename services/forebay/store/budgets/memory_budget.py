"""One budget for the state that clients leave in a Store's memory, and the rule for who may add to it. No I/O."""

from collections.abc import Callable
from typing import NamedTuple

from forebay.store.budgets.quotas import RESERVED_SHARE, Quota, Quotas, Reserves

GUARANTEED_SHARE = 0.2
"""The part of its share that the budget keeps, however much the Store's other uses take."""
MARGIN_SHARE = 0.025
"""The part of the budget that a large owner leaves to smaller ones, and that a large kind leaves to the others."""
OWNER_BYTES = 250
"""Memory for counting what one owner holds."""


class Owner(NamedTuple):
    """A login. The user is empty for the publishers of other protocols than MQTT."""

    host: str
    user: str
    device: str


class MemoryBudget:
    """It has what the Store's other uses leave of `share`, in bytes."""

    def __init__(self, quotas: Quotas, share: Callable[[], int]) -> None:
        self.tenants = quotas.tenants
        self.pool = Quota(quotas.tenants, "bytes", self.size)
        """The sum of all kinds. A virtual host has one reserve for all of them."""
        self._share = share
        self._other_uses = quotas.memory_uses
        self._used_by_others = 0

    def measure(self) -> None:
        """Update what the other uses take."""
        self._used_by_others = sum(use() for use in self._other_uses)

    def size(self) -> int:
        """Return the size as of the last `measure`."""
        share = self._share()
        return max(share - self._used_by_others, int(share * GUARANTEED_SHARE))

    @property
    def free(self) -> int:
        """The bytes of the share that nothing uses. It can be negative."""
        return self._share() - self._used_by_others - self.pool.total_cost

    @property
    def margin(self) -> int:
        """See `MARGIN_SHARE`."""
        return int(self.size() * MARGIN_SHARE)

    def is_ample(self, cost: int) -> bool:
        """Return whether anybody may take this much, because it reaches neither the reserves nor the margins."""
        return self.pool.total_cost + cost <= self.size() * (1 - RESERVED_SHARE - 2 * MARGIN_SHARE)


class MemoryQuota(Quota):
    """One kind of state. It may grow until the budget is nearly used up; the rest goes to those who hold least."""

    def __init__(self, memory: MemoryBudget, subject: str, *, setting: str = "", item_cost: int = 1) -> None:
        super().__init__(memory.tenants, subject, memory.size, setting=setting, item_cost=item_cost)
        self._memory = memory
        self._held: dict[Owner, tuple[Owner, int]] = {}

    def add(self, host: str, count: int, cost: int) -> None:
        """See `Quota`."""
        super().add(host, count, cost)
        self._memory.pool.add(host, 0, cost)

    def clear(self) -> None:
        """See `Quota`."""
        for host, cost in self.costs.items():
            self._memory.pool.add(host, 0, -cost)
        self._held.clear()
        super().clear()

    def reserves(self) -> Reserves:
        """See `Quota`."""
        return self._memory.pool.reserves()

    def charge(self, owner: Owner, count: int, cost: int) -> Owner:
        """Like `add`. Returns an equal owner, which all of its items can refer to."""
        owner, before = self._held.get(owner) or (owner, 0)
        if after := before + cost:
            self._held[owner] = owner, after
        else:
            self._held.pop(owner, None)
        self.add(owner.host, count, cost + OWNER_BYTES * (bool(after) - bool(before)))
        return owner

    def room(self, host: str, reserves: Reserves) -> int:
        """Return what a virtual host may still take for this kind, after leaving a margin for the other kinds."""
        # A reserve holds even if the connections or queues of others have shrunk the budget below what is in use.
        room = max(reserves.room(host), reserves.unused(host))
        return room - min(self.costs[host], self._memory.margin)

    def check(self, owner: Owner, count: int, cost: int) -> str:
        """Return why an owner may not take more, with the remedy, and count that; empty if it may."""
        if problem := self.limit_problem(owner.host, count) or self._memory_problem(owner, cost):
            self.refusals[owner.host] += 1
        return problem

    def _memory_problem(self, owner: Owner, cost: int) -> str:
        if cost <= 0 or self._memory.is_ample(cost):
            return ""
        self._memory.measure()
        reserves = self.reserves()
        _, held = self._held.get(owner) or (owner, 0)
        if self.room(owner.host, reserves) - cost >= min(held, self._memory.margin):
            return ""
        login = f"{owner.user}/{owner.device}".removesuffix("/")
        holder = f"the login {login!r}" if login else "a publisher"
        cause = "used by or reserved for others" if reserves.is_shared_by(owner.host) else "used up"
        return (
            f"{holder} of the virtual host {owner.host!r} has {held} bytes of memory for {self.subject}, and the rest "
            f"is {cause}: delete some {self.subject}, or raise spec.memory.limit of the Store"
        )
