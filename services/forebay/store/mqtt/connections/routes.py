"""Finds where the messages of a connection go, once for all that have the same topic and options."""

from dataclasses import dataclass

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.mqtt_log import MQTT_LOG, with_log
from forebay.store.mqtt.context import Context
from forebay.store.mqtt.sessions.shared_groups import SharedGroups
from forebay.store.mqtt.wire.errors import MqttError
from forebay.store.queueing.publishing.resends import AllOrNone, AllOrNoneIfItFits
from forebay.store.queueing.publishing.topology import TOPIC_EXCHANGE, Topology

MAX_RECENT_ROUTES = 16


@dataclass(slots=True)
class Envelope:
    """A PUBLISH packet without its identifier and payload. Consecutive messages often share one."""

    head: int
    before_id: bytes
    place_of_id: slice
    after_id: bytes
    size: int
    qos: int
    retain: bool
    message: pb.Message
    serialized: bytes
    denial: MqttError | None
    version: int = -1
    """That of the topology for which the following fields hold."""
    targets: tuple[str, ...] = ()
    groups: tuple[str, ...] = ()
    """With QoS 0, the queues of shared subscriptions, which are then not among the `targets`."""
    skips_log: bool = False
    """Whether it has subscribers that get it from memory."""
    is_plain: bool = False
    """Whether it has QoS 1 and targets, and needs no check for each message."""


class RecentRoutes(dict[str, tuple[str, ...]]):
    """The queues for a connection's first few addresses. Those of a whole fleet do not fit in the topology's cache."""

    __slots__ = ("version",)

    def __init__(self) -> None:
        self.version = -1


class Routes:
    """Each connection keeps its own result, so the cost does not depend on the number of topics in the fleet."""

    def __init__(self, context: Context, topology: Topology, groups: SharedGroups) -> None:
        self.topology = topology
        self.groups = groups
        self._context = context

    def update(self, envelope: Envelope, protocol_version: int, recent: RecentRoutes) -> None:
        """Set the destinations of an envelope."""
        targets = self._targets(envelope, recent)
        if not envelope.qos:
            envelope.skips_log = MQTT_LOG in targets and not envelope.retain
            envelope.groups = tuple(self.groups.names.intersection(targets))
            if envelope.skips_log or envelope.groups:
                targets = tuple(
                    each for each in targets if each not in envelope.groups and (envelope.retain or each != MQTT_LOG)
                )
        elif protocol_version < 5:
            targets = (AllOrNoneIfItFits if self._context.settings.acknowledges_refused else AllOrNone)(targets)
        envelope.message.transient = bool(envelope.groups) and not targets
        envelope.is_plain = envelope.qos == 1 and bool(targets) and not envelope.retain
        envelope.targets = targets
        envelope.version = self.topology.version

    def _targets(self, envelope: Envelope, recent: RecentRoutes) -> tuple[str, ...]:
        message = envelope.message
        if recent.version != self.topology.version:
            recent.version = self.topology.version
            recent.clear()
        if (targets := recent.get(message.address)) is None:
            targets = self.topology.fixed_route(message.exchange or TOPIC_EXCHANGE, message.address)
            if targets is None:
                return self._context.targets(message, envelope.retain)
            if len(recent) < MAX_RECENT_ROUTES:
                recent[message.address] = targets
        return with_log(targets) if envelope.retain else targets
