"""What each virtual host and login may take of the budgets of MQTT."""

from collections.abc import Callable
from functools import partial

from forebay.store.budgets.memory_budget import MARGIN_SHARE, MemoryBudget, MemoryQuota
from forebay.store.budgets.quotas import Quota, Quotas
from forebay.store.mqtt.messages import ClientKey

# The measured memory of each, with its records but without its names.
SESSION_BYTES = 1850
SUBSCRIPTION_BYTES = 750
FILTER_BYTES = 850
"""That of a feed, which equal subscriptions share."""
LEVEL_BYTES = 300
"""That of a level of a filter, which filters with the same beginning share."""
TOPIC_BYTES = 230
"""That of a retained message."""


class MqttQuotas:
    """The kinds of MQTT state in the memory budget, and the size of the retained messages."""

    def __init__(self, quotas: Quotas, memory: MemoryBudget, max_retained_bytes: Callable[[], int]) -> None:
        self.tenants = quotas.tenants
        self.memory = memory
        kind = partial(MemoryQuota, memory, weight=lambda: memory.shares().mqtt_weight, is_mqtt=True)
        self.sessions = kind("sessions", setting="max_sessions", item_cost=SESSION_BYTES, guaranteed=MARGIN_SHARE)
        self.retained = kind("retained messages", setting="max_retained_messages", item_cost=TOPIC_BYTES)
        self.backlogs = kind("backlogs", is_trimmed=True)
        self.retained_bytes = Quota(
            self.tenants, "retained bytes", max_retained_bytes, enlarge="raise spec.mqtt.maxRetainedBytes"
        )
        for quota in self.sessions, self.retained, self.retained_bytes:
            quotas.add(quota)


def session_bytes(key: ClientKey) -> int:
    """Return the memory of a session. Its record repeats its names."""
    return SESSION_BYTES + 2 * text_bytes(key.client_id + key.device) + text_bytes(key.host + key.user)


def text_bytes(text: str) -> int:
    """Return an upper bound on the memory of a string's characters, also as JSON."""
    return len(text) if text.isascii() else 6 * len(text) + 32
