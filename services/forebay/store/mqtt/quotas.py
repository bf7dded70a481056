"""What each virtual host and login may take of the budgets of MQTT."""

from collections.abc import Callable

from forebay.store.budgets.memory_budget import MemoryBudget, MemoryQuota
from forebay.store.budgets.quotas import Quota, Quotas

SESSION_BYTES = 2500
"""Memory of a session, without its client ID."""
TOPIC_BYTES = 250
"""Memory of a retained message, without its topic."""


class MqttQuotas:
    """It adds its quotas to those of the Store. `share` returns the memory that clients may occupy."""

    def __init__(self, quotas: Quotas, share: Callable[[], int], max_retained_bytes: Callable[[], int]) -> None:
        self.tenants = quotas.tenants
        self.memory = memory = MemoryBudget(quotas, share)
        self.sessions = MemoryQuota(memory, "sessions", setting="max_sessions", item_cost=SESSION_BYTES)
        self.retained = MemoryQuota(memory, "retained messages", setting="max_retained_messages", item_cost=TOPIC_BYTES)
        self.backlogs = MemoryQuota(memory, "backlogs")
        self.retained_bytes = Quota(
            self.tenants, "retained bytes", max_retained_bytes, enlarge="raise spec.mqtt.maxRetainedBytes"
        )
        for quota in self.sessions, self.retained, self.retained_bytes:
            quotas.add(quota)


def text_bytes(text: str) -> int:
    """Return an upper bound on the memory of a string's characters."""
    return len(text) if text.isascii() else 4 * len(text) + 32
