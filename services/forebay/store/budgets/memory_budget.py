"""Tracks the memory for all state that a Store cannot page out, and decides who may add more. No I/O.

Such state includes queues, connections and sessions. `MemoryBudget` measures the remaining room in two ways:

- `free` decides whether a client may add state. It multiplies the bytes of each kind of state by a weight.
- `below_ceiling` counts unweighted bytes against a hard limit. It caps the guaranteed minimums, which are granted even
  when the budget is full.

As the budget fills, `MemoryShares.within` shrinks the Store's other memory limits, such as that of the cache.
"""

from collections import Counter
from collections.abc import Callable, Iterable
from typing import NamedTuple

from forebay.store.budgets.alarms import HYSTERESIS
from forebay.store.budgets.fractions import ALLOWANCE_SHARE, CEILING, MARGIN_SHARE
from forebay.store.budgets.memory_shares import MemoryShares
from forebay.store.budgets.quotas import RESERVED_SHARE, Quota, Reserves, Tenants

ALLOWANCE_BYTES = 64 << 10
"""Lower bound on the bytes that each user may still use per kind of state when the memory budget is full.

Queues and connections are examples of such kinds. See `ALLOWANCE_SHARE`.
"""
OWNER_BYTES = 250
"""Bytes of overhead for tracking the memory use of one login."""


class Owner(NamedTuple):
    """The virtual host, user and device that memory is charged to.

    `user` is empty for clients without a user, and for retained MQTT messages that were published over another
    protocol.

    `host` is empty if this pod does not see the connection's login, for example because it only relays the connection
    to the primary.
    """

    host: str
    user: str
    device: str


class MemoryBudget:
    """The memory that all kinds of state share: queues, definitions, streams, connections and sessions."""

    def __init__(self, tenants: Tenants, shares: Callable[[], MemoryShares]) -> None:
        self.tenants = tenants
        self.shares = shares
        self.kinds: list[MemoryQuota] = []
        self.other_uses: list[Callable[[], int]] = []
        """Functions that return bytes which count against the budget, but are not charged to any login."""
        self.overdraft: Callable[[float], float] = lambda _: 0
        """Function that takes the bytes in use, and returns how many of them may exceed the budget.

        The excess is allowed for data that can be dropped again, such as undelivered MQTT messages.
        """

    @property
    def size(self) -> int:
        """The size of the budget in bytes."""
        return self.shares().budget

    @property
    def used(self) -> float:
        """The bytes of the budget that are in use.

        This adds up the bytes of each `MemoryQuota`, multiplied by that quota's weight, and the results of
        `other_uses`.
        """
        used = 0.0
        for use in self.other_uses:
            used += use()
        for kind in self.kinds:
            if kind.total_cost:
                used += kind.total_cost * kind.weight()
        return used

    @property
    def free(self) -> int:
        """The unused bytes of the memory budget; negative if the budget is exceeded.

        The undelivered messages of MQTT sessions may exceed the budget by a limited amount, which does not count as
        used.
        """
        used = self.used
        return self.size - int(used - self.overdraft(used))

    @property
    def below_ceiling(self) -> float:
        """The bytes that remain below the hard limit, which is `CEILING` times the budget.

        Memory that is reserved for a virtual host counts as used. Unlike `free`, this counts actual bytes, and does not
        multiply them by each quota's weight.
        """
        used = sum(use() for use in self.other_uses) + sum(kind.total_cost for kind in self.kinds)
        return self.size * CEILING - used - sum(self.unused_reserves(self.kinds).values())

    def reserves(self, weight: float = 1) -> Reserves:
        """Return the free part of the budget, and how much of the part reserved for each virtual host is unused.

        All amounts are bytes divided by `weight`. A virtual host has one reserve for all its state, such as queues and
        connections.
        """
        unused = self.unused_reserves(self.kinds)
        return Reserves(int(self.free / weight), {host: int(left / weight) for host, left in unused.items()})

    def unused_reserves(self, kinds: Iterable[MemoryQuota]) -> dict[str, float]:
        """Return, by virtual host, how many bytes of the memory reserved for it are unused.

        Only the memory that the quotas in `kinds` track counts as used.
        """
        hosts = self.tenants.with_users
        unused = dict.fromkeys(hosts, self.size * RESERVED_SHARE / max(1, len(hosts)))
        for kind in kinds:
            factor = kind.weight()
            for host in hosts & kind.costs.keys():
                unused[host] = max(0, unused[host] - kind.costs[host] * factor)
        return unused


class MemoryQuota(Quota):
    """Tracks how much of the Store's memory budget one kind of state, such as connections, uses.

    Amounts are in bytes, and are multiplied by `weight` when they are charged to the budget.

    For state that belongs to a login, call `check` to see whether more is allowed, and `charge` to record it. For state
    that belongs to a virtual host, call `refusal` and `add` instead.

    Args:
        guaranteed: The fraction of the budget that this kind of state may use even if other kinds have filled the
            budget, as long as the total stays below `CEILING`.
        is_trimmed: Whether data of this kind is dropped when the budget runs out.
    """

    def __init__(
        self,
        memory: MemoryBudget,
        subject: str,
        *,
        setting: str = "",
        item_cost: int = 1,
        weight: Callable[[], float] = lambda: 1,
        guaranteed: float = 0,
        is_trimmed: bool = False,
    ) -> None:
        super().__init__(
            memory.tenants, subject, lambda: int(memory.size / weight()), setting=setting, item_cost=item_cost
        )
        self.weight = weight
        self.is_trimmed = is_trimmed
        self._guaranteed = guaranteed
        self._memory = memory
        self._by_login: dict[Owner, tuple[Owner, int]] = {}
        self._by_user: Counter[tuple[str, str]] = Counter()
        memory.kinds.append(self)

    @property
    def free(self) -> int:
        """How many more bytes of this quota's kind of state fit in the memory budget.

        That is the budget's free bytes divided by this quota's `weight`. It can be negative.
        """
        return int(self._memory.free / self.weight())

    @property
    def margin(self) -> int:
        """The bytes of the memory budget that a heavy user of memory must leave free for other clients.

        See `MARGIN_SHARE`.
        """
        return int(self.budget() * MARGIN_SHARE)

    def is_ample(self, cost: int) -> bool:
        """Return whether the memory budget would still have plenty of room after `cost` more bytes.

        Plenty means enough for the shares that are reserved for virtual hosts, and for the margins that heavy users
        must leave free.
        """
        return self.free - cost >= self.budget() * (RESERVED_SHARE + 2 * MARGIN_SHARE + HYSTERESIS)

    def clear(self) -> None:
        """Reset the recorded usage to zero, before it is counted again."""
        self._by_login.clear()
        self._by_user.clear()
        super().clear()

    def reserves(self) -> Reserves:
        """Return the free part of the memory budget, and the unused part of what is reserved for each virtual host."""
        return self._memory.reserves(self.weight())

    def capacity(self, host: str, reserves: Reserves) -> int:
        """Estimate the total number of items, such as connections, that a virtual host could have within the budget.

        The estimate is cautious. It assumes a login that uses so much memory that it must leave a margin free for
        others. Any limit that is configured for the virtual host is ignored.
        """
        held = max(self.costs[host], self.margin)
        return self.counts[host] + self._available(host, held, held, reserves) // self.item_cost

    def most_available(self) -> int:
        """Return an upper bound on the bytes that any login may still allocate."""
        if self.is_ample(0):
            return self.free
        return max(self.free, self.reserves().total_unused, self._unused_guarantee(), self._allowance())

    def charge(self, owner: Owner, count: int, cost: int) -> Owner:
        """Charge a login for `count` items that take `cost` bytes. Negative numbers release them.

        Returns the `Owner` instance that the quota keeps for this login. The login's items can all refer to it, instead
        of keeping equal copies.
        """
        owner, before = self._by_login.get(owner) or (owner, 0)
        if after := before + cost:
            self._by_login[owner] = owner, after
        else:
            self._by_login.pop(owner, None)
        self._by_user[owner.host, owner.user] += cost
        self.add(owner.host, count, cost + OWNER_BYTES * (bool(after) - bool(before)))
        return owner

    def check(self, owner: Owner, count: int, cost: int) -> str:
        """Return why a login may not allocate more, and count that refusal; empty if it may."""
        if problem := self.login_problem(owner, count, cost):
            self.refusals[owner.host] += 1
        return problem

    def login_problem(self, owner: Owner, count: int, cost: int) -> str:
        """Return why a login may not allocate more, with the remedy; empty if it may."""
        if problem := self.limit_problem(owner.host, count):
            return problem
        _, held = self._by_login.get(owner) or (owner, 0)
        if self._fits(owner.host, held, self._by_user[owner.host, owner.user], cost):
            return ""
        login = f"{owner.user}/{owner.device}".removesuffix("/")
        return self._describe(owner.host, f"the login {login!r}" if login else "clients without a login", held)

    def problem(self, host: str, count: int, cost: int) -> str:
        """Return why a virtual host may not add `count` items that take `cost` bytes, or "" if it may.

        The text also tells the user how to fix the problem.
        """
        if problem := self.limit_problem(host, count):
            return problem
        held = self.costs[host]
        return "" if self._fits(host, held, held, cost) else self._describe(host, "", held)

    def _fits(self, host: str, by_login: int, by_user: int, cost: int) -> bool:
        return cost <= 0 or self.is_ample(cost) or cost <= self._available(host, by_login, by_user, self.reserves())

    def _available(self, host: str, by_login: int, by_user: int, reserves: Reserves) -> int:
        """Return how many more bytes a login may allocate in this quota.

        `by_login` is the bytes that the login already uses, and `by_user` is the bytes of all logins of its user.
        """
        room = reserves.room(host) if host else self.free
        left_free = min(by_login, self.margin) + min(by_user, self.margin) + self._room_for_smaller_state(by_user)
        always = max(0, reserves.unused(host), self._unused_guarantee(), self._allowance() - by_user)
        return int(max(always, room - left_free))

    def _allowance(self) -> int:
        return max(ALLOWANCE_BYTES, int(self.budget() * ALLOWANCE_SHARE / max(1, self._memory.tenants.users)))

    def _room_for_smaller_state(self, held: int) -> float:
        """Return the bytes that a user who already uses `held` bytes must leave free for droppable data.

        Such data, for example undelivered MQTT messages, is dropped when the memory budget runs out. It then needs free
        memory before it may grow again. Room is left only for kinds of data that use less memory than this user does.
        """
        sizes = (kind.total_cost * kind.weight() / self.weight() for kind in self._memory.kinds if kind.is_trimmed)
        return sum(2 * HYSTERESIS * size for size in sizes if size < held)

    def _unused_guarantee(self) -> int:
        unused = int(self.budget() * self._guaranteed) - self.total_cost
        return min(unused, int(self._memory.below_ceiling)) if unused > 0 else 0

    def _describe(self, host: str, login: str, held: int) -> str:
        where = f"virtual host {host!r}" if host else "the Store"
        part = f", with {held} bytes for {login}" if login else ""
        cause = "used by or reserved for others" if self.reserves().is_shared_by(host) else "used up"
        return (
            f"{where} has {self.counts[host]} {self.subject}{part}, and the rest of the memory budget is {cause}: "
            f"free some, or raise spec.memory.limit of the Store"
        )
