"""What all parts of the MQTT state share: the table, the settings, the memory quota and the drop counts."""

from collections import Counter
from collections.abc import Callable
from typing import Literal

from forebay.api.v1alpha1 import BacklogOverflow, MqttSettings
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.clock import Clock, wall_ms
from forebay.runtime.monitoring.throttled_log import NoticeLog
from forebay.store.broker.mqtt_log import with_log
from forebay.store.broker.table import Table
from forebay.store.budgets.memory_budget import MemoryBudget
from forebay.store.budgets.memory_shares import MemoryShares
from forebay.store.budgets.quotas import Quotas
from forebay.store.mqtt.quotas import MqttQuotas
from forebay.store.mqtt.wire.errors import MqttError, Reason
from forebay.store.mqtt.wire.messages import ClientKey
from forebay.util.qualified_names import split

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
"""The drops that are logged as well as counted."""


class Context:
    """`report` receives the reason, the problem and the client ID of a notable drop."""

    def __init__(
        self,
        table: Table,
        route: Callable[[pb.Message], tuple[str, ...]],
        memory: MemoryBudget,
        clock: Clock,
        report: Callable[[str, str, str], None],
        quotas: Quotas,
    ) -> None:
        self.quotas = MqttQuotas(quotas, memory, lambda: self.settings.max_retained_bytes, self.trims_offline)
        self.table = table
        self._memory = memory
        self.clock = clock
        self.settings = MqttSettings()
        self.drops: Counter[Drop] = Counter()
        self.limit_drops: Counter[str] = Counter()
        """By virtual host, those that sessions have dropped for lack of room."""
        self.stopping = False
        """Set when connections end because the Store stops, so that their clients are expected back."""
        self._route = route
        self._unrouted = NoticeLog(
            "MQTT messages are dropped because no subscriber or queue takes them", clock.monotonic
        )
        self.report = report

    def trims_offline(self) -> bool:
        """Return whether the backlogs of offline sessions may lose their oldest messages to make room."""
        return self.settings.backlog_overflow == BacklogOverflow.TRIM_OFFLINE

    def shares(self) -> MemoryShares:
        """Return the present division of the memory limit."""
        return self._memory.shares()

    @property
    def now_ms(self) -> int:
        """The current time in Unix milliseconds."""
        return wall_ms(self.clock)

    @property
    def grace_seconds(self) -> float:
        """Time that clients have to return after a start."""
        return self.settings.reconnect_grace_period.total_seconds()

    def targets(self, message: pb.Message, retain: bool) -> tuple[str, ...]:
        """Return the queues that take an MQTT message."""
        targets = self._route(message)
        return with_log(targets) if retain else targets

    def route(self, message: pb.Message, retain: bool) -> tuple[str, ...]:
        """Like `targets`, and count a message that has none."""
        if not (targets := self.targets(message, retain)):
            self.count_unrouted(message)
        return targets

    def count_unrouted(self, message: pb.Message) -> None:
        """Count a message that neither a subscriber nor a queue takes."""
        self.drops["unrouted"] += 1
        if self._unrouted.is_due(message.exchange):
            remedy = "to keep them, bind a queue to their routing key"
            host, _ = split(message.exchange)
            self._unrouted.warn(message.exchange, virtual_host=host, routing_key=message.address, remedy=remedy)

    def count_drops(self, client: ClientKey, cause: Drop, count: int = 1) -> None:
        """Count messages that a client has sent or should have received."""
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
        """See `GroupOwner`."""
        self.drops["session-limit"] += count
        problem = f"messages of the shared subscription {split(queue)[1]!r} were dropped, because its backlog is full"
        self.report("BACKLOG_FULL", f"{problem}: raise spec.mqtt.maxSessionMessages or maxSessionBytes", queue)

    def count_group_offline(self) -> None:
        """See `GroupOwner`."""
        self.drops["offline"] += 1

    def check_memory(self, client: ClientKey, size: int, sessions: int = 0) -> None:
        """Raise `MqttError` unless a client's state may grow by this many bytes and sessions."""
        if problem := self.quotas.sessions.check(client.owner, sessions, size):
            raise MqttError(Reason.QUOTA_EXCEEDED, problem, "TOO_MANY_SESSIONS")

    def charge(self, client: ClientKey, size: int, sessions: int = 0) -> None:
        """Count the memory of a client's state. A negative size returns it."""
        self.quotas.sessions.charge(client.owner, sessions, size)
