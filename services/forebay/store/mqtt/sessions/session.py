"""The state of one MQTT client, which can outlast its connections."""

from itertools import count
from typing import TYPE_CHECKING, NamedTuple, Protocol

from forebay.store.mqtt.records import Grant
from forebay.store.mqtt.wire.errors import MqttError
from forebay.store.mqtt.wire.messages import ClientKey
from forebay.store.mqtt.wire.packets import Options
from forebay.store.mqtt.wire.topics import Filter

if TYPE_CHECKING:
    import asyncio

    from forebay.store.mqtt.backlogs.feed import Reader
    from forebay.store.mqtt.backlogs.outbox import Outbox

_serials = count()


class TopicSubscription(NamedTuple):
    """A session's subscription to one filter."""

    filter: Filter
    options: Options
    since: int
    """The first position of the message log to which it applies."""
    grants: tuple[Grant, ...] = ()
    """Empty for a shared subscription."""
    readers: "tuple[Reader[ClientSession], ...]" = ()
    """One for each grant that lasts."""

    @property
    def identifiers(self) -> tuple[int, ...]:
        """Its subscription identifier, if it has one."""
        return (self.options.identifier,) if self.options.identifier else ()


class SessionConnection(Protocol):
    """The connection that uses a session."""

    def send_messages(self) -> None:
        """Send as much of the outbox as the client accepts."""
        ...

    def fail(self, error: MqttError) -> None:
        """Leave the session at once, and close."""
        ...


class ClientSession:
    """`id` is the prefix of a persistent session's records, and empty for any other."""

    __slots__ = (
        "connection",
        "dropped",
        "ends_ms",
        "expected_until_ms",
        "expiry",
        "id",
        "key",
        "outbox",
        "serial",
        "subscriptions",
        "timer",
    )

    def __init__(self, key: ClientKey, id: str, expiry: int, ends_ms: int = 0) -> None:
        self.key = key
        self.id = id
        self.serial = next(_serials)
        """Orders the sessions of this process by age."""
        self.expiry = expiry
        """Seconds for which it outlasts a connection."""
        self.ends_ms = ends_ms
        """0 while it is connected."""
        self.expected_until_ms = 0
        """The end of the grace period, if the Store itself has ended its connection."""
        self.subscriptions: dict[str, TopicSubscription] = {}
        self.outbox: Outbox
        self.connection: SessionConnection | None = None
        self.timer: asyncio.TimerHandle | None = None
        self.dropped = 0

    @property
    def left_ms(self) -> int:
        """The time at which its last connection ended. It is valid only with `ends_ms`."""
        return self.ends_ms - 1000 * self.expiry

    def is_absent(self, now_ms: int) -> bool:
        """Return whether its client is offline, and is not expected back after an interruption."""
        return bool(self.ends_ms) and now_ms >= self.expected_until_ms
