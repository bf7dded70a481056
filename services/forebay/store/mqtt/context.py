"""What all MQTT components share: the table of session records, the settings, the memory quota and the drop counts."""

from collections import Counter
from collections.abc import Callable
from typing import Literal

from forebay.api.v1alpha1 import BacklogOverflow, MqttSettings
from forebay.common.clock import Clock, wall_ms
from forebay.common.qualified_names import split
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.mqtt_log import with_log
from forebay.store.broker.table import Table
from forebay.store.broker.unrouted import UnroutedMessages
from forebay.store.budgets.memory_budget import MemoryBudget
from forebay.store.budgets.memory_shares import MemoryShares
from forebay.store.budgets.quotas import Quotas
from forebay.store.mqtt.quotas import MqttQuotas
from forebay.store.mqtt.wire.errors import MqttError, Reason
from forebay.store.mqtt.wire.messages import ClientKey

Drop = Literal[
    "session-limit", "backlog-limit", "session-ended", "expired", "too-large", "not-authorized", "offline", "unrouted",
    "refused", "damaged", "superseded", "offline-limit",
]  # fmt: skip
_REMEDIES: dict[Drop, str] = {
    "session-limit": "its backlog is full: raise spec.mqtt.maxSessionMessages or maxSessionBytes",
    "backlog-limit": "the space for unsent ones is full: raise spec.mqtt.maxBacklogBytes or spec.memory.limit",
    "offline-limit": "it is offline and has one of the largest backlogs, whose space is full: delete abandoned "
    "sessions, or raise spec.mqtt.maxBacklogBytes, spec.memory.limit, maxStoredBytes or the size of the volume",
    "too-large": "they exceed its Maximum Packet Size",
    "not-authorized": "its StoreUser does not allow their topic",
}
"""The explanation and remedy to log when messages are dropped, by the reason for the drop.

Drops for reasons that are not listed here are only counted.
"""


class Context:
    """The state that all MQTT components share: settings, stored sessions, quotas and drop counters.

    The `report` callback is called when dropped messages or full backlogs need an operator's attention. It receives a
    reason code, a description of the problem, and the affected client ID, queue or virtual host.
    """

    def __init__(
        self,
        table: Table,
        route: Callable[[pb.Message], tuple[str, ...]],
        memory: MemoryBudget,
        clock: Clock,
        report: Callable[[str, str, str], None],
        quotas: Quotas,
        unrouted: UnroutedMessages,
    ) -> None:
        self.quotas = MqttQuotas(quotas, memory, lambda: self.settings.max_retained_bytes, self.trims_offline)
        self.table = table
        self._memory = memory
        self.clock = clock
        self.settings = MqttSettings()
        self.drops: Counter[Drop] = Counter()
        self.limit_drops: Counter[str] = Counter()
        """The number of messages dropped from MQTT sessions because a backlog limit was reached, by virtual host."""
        self.stopping = False
        """Whether the Store is shutting down.

        Clients that are disconnected during a shutdown are expected to reconnect afterwards.
        """
        self._route = route
        self._unrouted = unrouted
        self.report = report

    def trims_offline(self) -> bool:
        """Return whether the backlogs of offline sessions may lose their oldest messages to make room."""
        return self.settings.backlog_overflow == BacklogOverflow.TRIM_OFFLINE

    def shares(self) -> MemoryShares:
        """Return how the Store's memory limit is currently divided among its uses."""
        return self._memory.shares()

    @property
    def now_ms(self) -> int:
        """The current time in Unix milliseconds."""
        return wall_ms(self.clock)

    @property
    def grace_seconds(self) -> float:
        """Seconds that MQTT clients are given to reconnect, for example after a restart or the loss of a mirror pod."""
        return self.settings.reconnect_grace_period.total_seconds()

    def targets(self, message: pb.Message, retain: bool) -> tuple[str, ...]:
        """Return the names of the queues to which a published MQTT message is routed.

        With `retain`, they include the MQTT message log, which stores retained messages.
        """
        targets = self._route(message)
        return with_log(targets) if retain else targets

    def route(self, message: pb.Message, retain: bool) -> tuple[str, ...]:
        """Return the names of the queues that an MQTT message is routed to.

        If there are none, count the message as unrouted.
        """
        if not (targets := self.targets(message, retain)):
            self.count_unrouted(message)
        return targets

    def count_unrouted(self, message: pb.Message) -> None:
        """Count a published message that matches no MQTT subscription and no queue binding."""
        self.drops["unrouted"] += 1
        self._unrouted.add("MQTT", message)

    def count_drops(self, client: ClientKey, cause: Drop, count: int = 1) -> None:
        """Count `count` dropped messages that were either published by a client or meant for it.

        For some causes, also report the problem and its remedy.
        """
        self.drops[cause] += count
        if count and cause in _REMEDIES:
            if is_limit := cause.endswith("limit"):
                self.limit_drops[client.host] += count
            owner = f"{client.user}/{client.device}".removesuffix("/")
            problem = (
                f"messages of the client {client.client_id!r} of {owner!r} were dropped, because {_REMEDIES[cause]}"
            )
            self.report("BACKLOG_FULL" if is_limit else "MESSAGES_DROPPED", problem, client.client_id)

    def count_group_overflow(self, queue: str, count: int) -> None:
        """Count and report the messages that were dropped because a shared subscription's queue is full."""
        self.drops["session-limit"] += count
        problem = f"messages of the shared subscription {split(queue)[1]!r} were dropped, because its backlog is full"
        self.report("BACKLOG_FULL", f"{problem}: raise spec.mqtt.maxSessionMessages or maxSessionBytes", queue)

    def count_group_offline(self) -> None:
        """Count a message that was dropped because no subscriber of its shared subscription is connected."""
        self.drops["offline"] += 1

    def check_memory(self, client: ClientKey, size: int, sessions: int = 0) -> None:
        """Raise `MqttError` unless the client's quota has room for `size` more bytes and `sessions` sessions."""
        if problem := self.quotas.sessions.check(client.owner, sessions, size):
            raise MqttError(Reason.QUOTA_EXCEEDED, problem, "TOO_MANY_SESSIONS")

    def charge(self, client: ClientKey, size: int, sessions: int = 0) -> None:
        """Add `size` bytes of memory and `sessions` sessions to the quota usage of a client's login.

        Pass negative numbers to give the quota back.
        """
        self.quotas.sessions.charge(client.owner, sessions, size)
