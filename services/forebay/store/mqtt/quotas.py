"""Divides the memory budget for MQTT among virtual hosts and logins. No I/O.

New sessions and retained messages are refused when their quota is used up.

A virtual host's backlogs are the undelivered messages of its sessions. These rules limit them:

- Backlogs may grow while there is room in the Store's memory budget, or in the memory reserved for their host.
- In computing that room, the memory used by anything other than MQTT is ignored, up to `OVERDRAFT_SHARE` of the budget.
  Release 0.5.0 did not count that memory, and the backlogs that it stored must not be trimmed when they are opened.
  The part of the budget that a large program takes away is ignored too, so that the program's size trims no backlog.
- When there is no room, the backlogs are full. Their oldest messages are then dropped if the settings allow it.
- Small backlogs are an exception: they keep their messages even if something else has used up the memory. They only
  stop growing when memory use reaches `CEILING` times the budget.

Unsent QoS 0 messages may use half of the free budget that remains after subtracting the cache.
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
"""Bytes of memory for one topic filter's list of pending messages (feed), which equal subscriptions share."""
LEVEL_BYTES = 300
"""Bytes of memory for one level of an MQTT topic filter in the routing tree.

Filters that begin with the same levels share this memory.
"""
TOPIC_BYTES = 230
"""Bytes of memory for the index entry of a retained message."""


class BacklogVerdict(Enum):
    """What to do with a virtual host's undelivered MQTT messages, given the available memory.

    `GROW` lets backlogs grow. `STOP` limits their growth, but still accepts messages for QoS 0 subscriptions and for
    subscribers that keep up. `TRIM` also allows existing messages to be dropped.
    """

    GROW = auto()
    STOP = auto()
    TRIM = auto()


class BacklogLimits(NamedTuple):
    """A snapshot of the Store's memory budget, used to compute the limits on undelivered MQTT messages.

    Sizes are in bytes.
    """

    reserves: Reserves
    mqtt_reserves: Mapping[str, float]
    """For each virtual host, its reserved bytes of memory minus those that its MQTT state uses.

    Memory that the host uses for anything other than MQTT is not subtracted.
    """
    margin: int
    total: int
    """The bytes of memory that the backlogs of all virtual hosts use."""
    safe: float
    """Bytes of memory that all undelivered MQTT messages together may use without any being dropped.

    This holds even if the Store exceeds its memory budget.
    """
    below_ceiling: float

    def room(self, host: str, used: int) -> int:
        """Return how many more bytes of memory a virtual host may use for undelivered MQTT messages.

        `used` is what they use now. The result leaves a margin free for the Store's other state.
        """
        # A reserve holds even if the Store is above its budget.
        return max(self.reserves.room(host), self.reserves.unused(host)) - min(used, self.margin)

    def judge(self, host: str, used: int, spare: float, *, is_stopped: bool) -> BacklogVerdict:
        """Decide whether a virtual host's undelivered MQTT messages may grow, must stop, or may be dropped.

        `used` is their memory in bytes. `spare` is extra room that must be free before a host that was full accepts
        messages again. `is_stopped` means that the previous decision was `STOP`. In that case, no messages are dropped
        just to free the `spare` room.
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
    """The quotas for MQTT state.

    They limit the memory for sessions, retained messages and undelivered messages, and the total size of the retained
    messages.
    """

    def __init__(
        self,
        quotas: Quotas,
        memory: MemoryBudget,
        max_retained_bytes: Callable[[], int],
        trims_backlogs: Callable[[], bool],
    ) -> None:
        """Create the quotas.

        `trims_backlogs` returns whether the Store drops undelivered messages when their space is full. If not, it only
        stops accepting new ones.
        """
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
        """Return a snapshot of the memory budget, for computing the limits on undelivered MQTT messages."""
        memory = self._memory
        weight = self.backlogs.weight()
        state = (self.sessions.total_cost + self.retained.total_cost) * weight
        overdraft = self._allowed_overdraft(self._others(memory.used))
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
        """Return the bytes of memory that unsent QoS 0 messages may use.

        MQTT is allowed to exceed the Store's memory budget by a limited amount. The part of that allowance which stored
        messages do not use counts as free memory here.
        """
        shares = self._memory.shares()
        used = self._memory.used
        free = shares.budget - int(used - self._allowed_overdraft(self._others(used)))
        return max(shares.deliveries, (free / shares.mqtt_weight - shares.cache) / 2)

    def _overdraft(self, used: float) -> float:
        if not self.backlogs.total_cost:
            return 0
        return self._allowed_overdraft(min(self.backlogs.total_cost * self.backlogs.weight(), self._others(used)))

    def _others(self, used: float) -> float:
        """Return how many of the `used` bytes in the Store's memory budget are not used for MQTT state."""
        return used - sum(kind.total_cost for kind in self.kinds) * self.backlogs.weight()

    def _allowed_overdraft(self, wanted: float) -> float:
        """Return by how many bytes undelivered MQTT messages may exceed the memory budget, at most `wanted`."""
        memory = self._memory
        limit = memory.size * OVERDRAFT_SHARE + memory.shares().shortfall
        if wanted > limit and self._trims_backlogs():
            # They borrow the unused reserves, and are trimmed when the owner of one needs it.
            limit += sum(memory.unused_reserves(memory.kinds).values())
        return min(wanted, limit)


def session_bytes(key: ClientKey) -> int:
    """Estimate the bytes of memory of an MQTT session, including the names in its stored record."""
    return SESSION_BYTES + 2 * text_bytes(key.client_id + key.device) + text_bytes(key.host + key.user)


def text_bytes(text: str) -> int:
    """Estimate the bytes that a string's characters take, in memory or encoded as JSON."""
    return len(text) if text.isascii() else 6 * len(text) + 32
