"""What each virtual host may take of the budgets of MQTT."""

from collections.abc import Callable

from forebay.store.budgets.memory_shares import MemoryShares
from forebay.store.budgets.quotas import Quota, Quotas

SESSION_BYTES = 4000
"""Estimated memory of a session."""
TOPIC_BYTES, LEVEL_BYTES = 1800, 200
"""Estimated memory of a retained message, and of each level of its topic."""


class MqttQuotas:
    """It adds its quotas to those of the Store."""

    def __init__(
        self, quotas: Quotas, shares: Callable[[], MemoryShares], max_retained_bytes: Callable[[], int]
    ) -> None:
        self.tenants = tenants = quotas.tenants
        self.sessions = Quota(
            tenants, "sessions", lambda: shares().mqtt_sessions, setting="max_sessions", item_cost=SESSION_BYTES
        )
        self.retained = Quota(
            tenants,
            "retained messages",
            lambda: shares().mqtt_messages,
            setting="max_retained_messages",
            item_cost=TOPIC_BYTES,
        )
        self.retained_bytes = Quota(
            tenants, "retained bytes", max_retained_bytes, enlarge="raise spec.mqtt.maxRetainedBytes"
        )
        for quota in self.sessions, self.retained, self.retained_bytes:
            quotas.add(quota)
