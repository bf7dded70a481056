"""The state of one MQTT client, which can outlast its connections."""

import asyncio
from itertools import count
from typing import TYPE_CHECKING, NamedTuple, Protocol

from forebay.store.mqtt.records import Grant
from forebay.store.mqtt.wire.errors import MqttError
from forebay.store.mqtt.wire.messages import ClientKey
from forebay.store.mqtt.wire.packets import Options
from forebay.store.mqtt.wire.topics import Filter

if TYPE_CHECKING:
    from forebay.store.mqtt.backlogs.feed import Reader
    from forebay.store.mqtt.backlogs.outbox import Outbox

_serials = count()


class TopicSubscription(NamedTuple):
    """A session's subscription to one filter."""

    filter: Filter
    options: Options
    since: int
    """The position in the MQTT message log from which this subscription receives messages."""
    grants: tuple[Grant, ...] = ()
    """The topics of this subscription that the client is permitted to read, or was permitted earlier.

    The tuple is empty for a shared subscription.
    """
    readers: tuple[Reader[ClientSession], ...] = ()
    """The subscription's read cursors: one for each part of the filter that the client may still read."""

    @property
    def identifiers(self) -> tuple[int, ...]:
        """The subscription identifier as a tuple, which is empty if there is none."""
        return (self.options.identifier,) if self.options.identifier else ()


class SessionConnection(Protocol):
    """The interface through which an MQTT session uses its client's current connection."""

    def send_messages(self) -> None:
        """Send as many of the session's unsent messages as the client accepts."""
        ...

    def fail(self, error: MqttError) -> None:
        """Close the connection with an MQTT error, and detach it from its session at once."""
        ...


class ClientSession:
    """The session of one MQTT client, with its subscriptions and its undelivered messages.

    For a persistent session, `id` identifies its records on disk. For other sessions, `id` is empty.
    """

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
        """Serial number that orders the sessions of this process by age."""
        self.expiry = expiry
        """The session expiry interval: seconds for which the session is kept after its client disconnects."""
        self.ends_ms = ends_ms
        """Unix time in milliseconds at which the session expires, or 0 while its client is connected."""
        self.expected_until_ms = 0
        """End of the client's grace period for reconnecting, in Unix milliseconds, or 0 if it was given none.

        A client gets one if its connection is interrupted through no fault of its own, or if it was connected shortly
        before a restart.
        """
        self.subscriptions: dict[str, TopicSubscription] = {}
        self.outbox: Outbox
        self.connection: SessionConnection | None = None
        self.timer: asyncio.TimerHandle | None = None
        self.dropped = 0

    @property
    def left_ms(self) -> int:
        """Unix time in milliseconds at which the session's client last disconnected.

        It is valid only while the session has an expiry time in `ends_ms`.
        """
        return self.ends_ms - 1000 * self.expiry

    def is_absent(self, now_ms: int) -> bool:
        """Return whether the client is recorded as disconnected, and no grace period for reconnecting is running."""
        return bool(self.ends_ms) and now_ms >= self.expected_until_ms
