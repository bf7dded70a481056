"""Finds the destination queues of the messages that an MQTT connection publishes.

The result is reused for further messages that have the same topic and options.
"""

from dataclasses import dataclass

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.mqtt_log import MQTT_LOG, with_log
from forebay.store.mqtt.context import Context
from forebay.store.mqtt.sessions.shared_groups import SharedGroups
from forebay.store.mqtt.wire.errors import MqttError
from forebay.store.queueing.publishing.resends import AllOrNone, AllOrNoneIfItFits, Wait
from forebay.store.queueing.publishing.topology import TOPIC_EXCHANGE, Topology

MAX_RECENT_ROUTES = 16


@dataclass(slots=True)
class Envelope:
    """The topic, flags and properties of a PUBLISH packet, together with its cached routing result.

    It omits the packet identifier and the payload, so consecutive messages can often reuse the same object.
    """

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
    """The version of the Store's exchanges and bindings from which this message's routing was computed.

    If the current version differs, cached fields such as `targets` must be computed again.
    """
    targets: tuple[str, ...] = ()
    groups: tuple[str, ...] = ()
    """The queues of the shared subscriptions that match this message, if it has QoS 0.

    These queues are left out of `targets`, which lists the message's other destinations.
    """
    skips_log: bool = False
    """Whether this QoS 0 message goes to its subscribers from memory, bypassing the stored message log."""
    is_plain: bool = False
    """Whether further messages with the same topic and options may take the fast path for publishing.

    That requires QoS 1, at least one destination queue, and no retain flag.
    """


class RecentRoutes(dict[str, tuple[str, ...]]):
    """One connection's cache of the destination queues for the first few topics that it publishes to.

    The Store also has a routing cache for all connections, but that is too small for the topics of many devices.
    """

    __slots__ = ("version",)

    def __init__(self) -> None:
        self.version = -1


class Routes:
    """Finds the destination queues of published MQTT messages.

    Each connection caches its own results. Routing thus does not get slower as the number of topics across all devices
    grows.
    """

    def __init__(self, context: Context, topology: Topology, groups: SharedGroups) -> None:
        self.topology = topology
        self.groups = groups
        self._context = context

    def update(self, envelope: Envelope, protocol_version: int, recent: RecentRoutes, wait: Wait) -> None:
        """Set the destination queues in `envelope`, which holds the topic and options of a PUBLISH packet."""
        targets = self._targets(envelope, recent)
        if not envelope.qos:
            envelope.skips_log = MQTT_LOG in targets and not envelope.retain
            envelope.groups = tuple(self.groups.names.intersection(targets))
            if envelope.skips_log or envelope.groups:
                targets = tuple(
                    name for name in targets if name not in envelope.groups and (envelope.retain or name != MQTT_LOG)
                )
        elif protocol_version < 5:
            is_acknowledged = self._context.settings.acknowledges_refused(protocol_version)
            targets = (AllOrNoneIfItFits if is_acknowledged else AllOrNone)(targets).of(wait)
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
