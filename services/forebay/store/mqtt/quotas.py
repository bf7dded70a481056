"""What each virtual host and login may take of the budgets of MQTT, and when messages give way for memory. No I/O.

Sessions and retained messages are refused like any other state. The backlogs of a virtual host:

- Grow while the budget or the host's reserve has room. Uses other than MQTT take none of that room, up to
  `OVERDRAFT_SHARE`, because an earlier release did not count them.
- Are full beyond that, and trimmed if the settings allow it.
- Are never trimmed for what other kinds hold, while they are small. They then only stop growing, at the `CEILING`.

Unsent messages with QoS 0 may use half of what the budget and the cache leave.
"""

from collections.abc import Callable, Mapping
from enum import Enum, auto
from functools import partial
from typing import NamedTuple

from forebay.store.budgets.fractions import MARGIN_SHARE, MQTT_SHARE, OVERDRAFT_SHARE
from forebay.store.budgets.memory_budget import MemoryBudget, MemoryQuota
from forebay.store.budgets.quotas import Quota, Quotas, Reserves
from forebay.store.mqtt.wire.messages import ClientKey

# The measured memory of each, with its records but without its names.
SESSION_BYTES = 1850
SUBSCRIPTION_BYTES = 750
FILTER_BYTES = 850
"""That of a feed, which equal subscriptions share."""
LEVEL_BYTES = 300
"""That of a level of a filter, which filters with the same beginning share."""
TOPIC_BYTES = 230
"""That of a retained message."""


class BacklogVerdict(Enum):
    """What the memory allows the backlogs of a virtual host."""

    GROW = auto()
    STOP = auto()
    TRIM = auto()


class BacklogLimits(NamedTuple):
    """A snapshot of the budget, in bytes of backlog."""

    reserves: Reserves
    mqtt_reserves: Mapping[str, float]
    """What MQTT state leaves of each reserve, whatever else its virtual host holds."""
    margin: int
    total: int
    """The backlogs of all virtual hosts."""
    safe: float
    """The `total` up to which none is trimmed, even in a Store above its budget."""
    below_ceiling: float

    def room(self, host: str, used: int) -> int:
        """Return what a virtual host may add to `used`, until only the margin for other kinds of state is left."""
        # A reserve holds even if the Store is above its budget.
        return max(self.reserves.room(host), self.reserves.unused(host)) - min(used, self.margin)

    def judge(self, host: str, used: int, spare: float, *, is_stopped: bool) -> BacklogVerdict:
        """Decide about the backlogs of a virtual host. `spare` is the further room that full ones need to recover.

        With `is_stopped`, their last verdict was `STOP`, so they are not trimmed for that room.
        """
        margin = min(used, self.margin)
        if self.room(host, used) >= margin + spare:
            return BacklogVerdict.GROW
        to_trim = 0 if is_stopped else spare
        total = self.total + to_trim
        is_small = total <= self.safe or self.mqtt_reserves.get(host, 0) >= 2 * margin + to_trim
        if not is_small:
            return BacklogVerdict.TRIM
        return BacklogVerdict.STOP if total > self.margin and self.below_ceiling < spare else BacklogVerdict.GROW


class MqttQuotas:
    """The kinds of MQTT state in the memory budget, and the size of the retained messages."""

    def __init__(
        self,
        quotas: Quotas,
        memory: MemoryBudget,
        max_retained_bytes: Callable[[], int],
        trims_backlogs: Callable[[], bool],
    ) -> None:
        """`trims_backlogs` returns whether full backlogs give memory back, instead of only ceasing to grow."""
        self.tenants = quotas.tenants
        self._memory = memory
        self._trims_backlogs = trims_backlogs
        kind = partial(MemoryQuota, memory, weight=lambda: memory.shares().mqtt_weight)
        self.sessions = kind("sessions", setting="max_sessions", item_cost=SESSION_BYTES, guaranteed=MARGIN_SHARE)
        self.retained = kind("retained messages", setting="max_retained_messages", item_cost=TOPIC_BYTES)
        self.backlogs = kind("backlogs", is_trimmed=True)
        self.kinds = self.sessions, self.retained, self.backlogs
        memory.overdraft = self._overdraft
        self.retained_bytes = Quota(
            self.tenants, "retained bytes", max_retained_bytes, enlarge="raise spec.mqtt.maxRetainedBytes"
        )
        for quota in self.sessions, self.retained, self.retained_bytes:
            quotas.add(quota)

    def backlog_limits(self) -> BacklogLimits:
        """Return the present limits of the backlogs."""
        memory = self._memory
        weight = self.backlogs.weight()
        state = (self.sessions.total_cost + self.retained.total_cost) * weight
        overdraft = self._lendable(self._others(memory.used))
        safe = max(memory.size * MARGIN_SHARE, overdraft, memory.size * MQTT_SHARE - state)
        return BacklogLimits(
            reserves=self.backlogs.reserves(),
            mqtt_reserves={host: left / weight for host, left in memory.unused_reserves(self.kinds).items()},
            margin=self.backlogs.margin,
            total=self.backlogs.total_cost,
            safe=safe / weight,
            below_ceiling=memory.below_ceiling,
        )

    def unsent_limit(self) -> float:
        """Return the bytes that unsent messages with QoS 0 may use. They get what backlogs leave of the overdraft."""
        shares = self._memory.shares()
        used = self._memory.used
        free = shares.budget - int(used - self._lendable(self._others(used)))
        return max(shares.deliveries, (free / shares.mqtt_weight - shares.cache) / 2)

    def _overdraft(self, used: float) -> float:
        if not self.backlogs.total_cost:
            return 0
        return self._lendable(min(self.backlogs.total_cost * self.backlogs.weight(), self._others(used)))

    def _others(self, used: float) -> float:
        """Return the part of the budget's `used` bytes that is not MQTT state."""
        return used - sum(kind.total_cost for kind in self.kinds) * self.backlogs.weight()

    def _lendable(self, wanted: float) -> float:
        """Return how much of this the backlogs may hold beyond the budget."""
        memory = self._memory
        limit = memory.size * OVERDRAFT_SHARE
        if wanted > limit and self._trims_backlogs():
            # They borrow the unused reserves, and are trimmed when the owner of one needs it.
            limit += sum(memory.unused_reserves(memory.kinds).values())
        return min(wanted, limit)


def session_bytes(key: ClientKey) -> int:
    """Return the memory of a session. Its record repeats its names."""
    return SESSION_BYTES + 2 * text_bytes(key.client_id + key.device) + text_bytes(key.host + key.user)


def text_bytes(text: str) -> int:
    """Return an upper bound on the memory of a string's characters, also as JSON."""
    return len(text) if text.isascii() else 6 * len(text) + 32
