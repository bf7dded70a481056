"""Stores the wills of connections, and publishes them when they are due."""

import asyncio
import secrets
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from forebay.api.v1alpha1 import MqttSettings
from forebay.common.errors import ServiceError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.shared_publisher import OnConfirm, SharedPublisher
from forebay.store.mqtt.context import Context
from forebay.store.mqtt.records import WILL, WILL_INTERRUPTED, WILL_KEEP_ALIVE, StoredWill
from forebay.store.mqtt.wire.errors import MqttError
from forebay.store.mqtt.wire.messages import ClientKey, sender_of

DEFAULT_GRACE_SECONDS = MqttSettings().reconnect_grace_period.total_seconds()
WILL_BYTES = 1500
"""Estimated bytes of memory for a will, without its message."""
ALWAYS_ALLOWED_BYTES = 512
"""A will message of up to this many bytes is accepted even if the memory quota is used up.

Otherwise, a device with a will could not reconnect to its session while the Store is full.
"""


@dataclass(slots=True)
class _Will:
    key: str
    delay: int
    due_ms: int = 0
    timer: asyncio.TimerHandle | None = None


class Wills:
    """Stores the will messages of all MQTT clients, and publishes them when they are due.

    The callback `check` is given a will before it is published. It raises `ServiceError` or `MqttError` if publishing
    it is no longer allowed.
    """

    def __init__(
        self,
        context: Context,
        publisher: SharedPublisher,
        check: Callable[[pb.Message], None],
        changed_since: Callable[[pb.Message, int], bool],
    ) -> None:
        """Create an empty registry of will messages.

        `changed_since(will, position)` must return whether the will's topic has a retained message that was stored at
        or after that position in the message log.
        """
        self._changed_since = changed_since
        self._context = context
        self._publisher = publisher
        self._table = context.table
        self._check = check
        self._wills: dict[ClientKey, _Will] = {}

    def last_position(self) -> int:
        """Return the highest message log position at which a client with a retained will was interrupted, or 0.

        The positions come from the stored `WILL_INTERRUPTED` records.
        """
        return max((position for _, position in WILL_INTERRUPTED.items(self._table)), default=0)

    def resume(self, position: int) -> None:
        """Restore the stored will messages at startup.

        A will whose publication had already begun is published at once. The clients of the other wills get a grace
        period to reconnect.
        """
        context = self._context
        for key, stored in WILL.items(self._table):
            client, will = sender_of(stored.message), _Will(key, stored.delay, stored.due_ms)
            context.charge(client, _size(stored))
            self._publish(client)  # Publishes the will of an earlier connection, whose publication was interrupted.
            self._wills[client] = will
            if will.due_ms and not will.delay:
                self._publish(client)
            else:
                self.connection_interrupted(client, position)
        for kind in WILL_INTERRUPTED, WILL_KEEP_ALIVE:
            for key in kind.keys(self._table):
                if not WILL.has(self._table, key):
                    kind.delete(self._table, key)

    def connection_interrupted(self, client: ClientKey, position: int) -> None:
        """Schedule a client's will message, but first give the client a grace period to reconnect.

        A will with the retain flag must not overwrite newer data. So it is skipped if its topic has received a retained
        message at the message log position `position` or later.
        """
        context = self._context
        if will := self._wills.get(client):
            if not WILL_INTERRUPTED.has(self._table, will.key) and WILL.read(self._table, will.key).message.mqtt.retain:
                WILL_INTERRUPTED.put(self._table, will.key, position)
            left = (will.due_ms - context.now_ms) / 1000 if will.due_ms else will.delay
            if not will.due_ms and context.grace_seconds >= DEFAULT_GRACE_SECONDS:
                # A sleeping client notices only when it wakes. A shortened grace period asks for quick wills instead.
                left = max(left, 1.5 * (WILL_KEEP_ALIVE.get(self._table, will.key) or 0))
            will.timer = asyncio.get_running_loop().call_later(max(left, context.grace_seconds), self._publish, client)

    def replace(self, client: ClientKey, message: pb.Message | None, delay: int, keep_alive: int) -> None:
        """Store the will message of a client's new connection, and cancel its earlier will, if any.

        Raises `MqttError` at the memory limit, but only for a will that is larger than both `ALWAYS_ALLOWED_BYTES` and
        the earlier will.
        """
        value = StoredWill(delay, 0, message.SerializeToString()) if message else None
        previous = WILL.read(self._table, self._wills[client].key) if client in self._wills else None
        is_large = value and len(value.content) > ALWAYS_ALLOWED_BYTES
        if value and is_large and (not previous or _size(value) > _size(previous)):
            self._context.check_memory(client, _size(value))
        key = self._wills[client].key if previous else secrets.token_hex(8)
        self.cancel(client)
        if value:
            self._wills[client] = _Will(key, delay)
            self._context.charge(client, _size(value))
            WILL.put(self._table, key, value)
            if 1.5 * keep_alive > DEFAULT_GRACE_SECONDS:
                WILL_KEEP_ALIVE.put(self._table, key, keep_alive)

    def cancel(self, client: ClientKey) -> None:
        """Discard a client's will message without publishing it."""
        if will := self._take(client):
            self._delete(client, will)

    def connection_ended(self, client: ClientKey) -> None:
        """Publish a client's will message now that its connection has ended, after the will delay, if any."""
        will = self._wills.get(client)
        if will and not will.delay:
            self._publish(client)
        elif will:
            self._set_due(will, will.delay)
            will.timer = asyncio.get_running_loop().call_later(will.delay, self._publish, client)

    def session_ended(self, client: ClientKey) -> None:
        """If a client's will message is waiting for its delay, publish it now, because the session has ended."""
        if client in self._wills and self._wills[client].due_ms:
            self._publish(client)

    def _set_due(self, will: _Will, delay: int) -> None:
        will.due_ms = self._context.now_ms + delay * 1000
        WILL.put(self._table, will.key, StoredWill(delay, will.due_ms, WILL.read(self._table, will.key).content))

    def _take(self, client: ClientKey) -> _Will | None:
        if (will := self._wills.pop(client, None)) and will.timer:
            will.timer.cancel()
        return will

    def _publish(self, client: ClientKey) -> None:
        if not self._context.stopping and (will := self._take(client)):
            self._set_due(will, 0)
            # This also puts it behind the client's last messages, and ahead of those of its next connection.
            self._table.when_durable(partial(self._send, client, will))

    def _send(self, client: ClientKey, will: _Will) -> None:
        context = self._context
        message = WILL.read(self._table, will.key).message
        position = WILL_INTERRUPTED.get(self._table, will.key)
        if position is not None and self._changed_since(message, position):
            context.count_drops(client, "superseded")
            self._delete(client, will)
            return
        try:
            self._check(message)
        except (ServiceError, MqttError) as error:
            context.count_drops(client, "refused" if isinstance(error, MqttError) else "not-authorized")
            self._delete(client, will)
        else:
            sender = OnConfirm(partial(self._delete, client, will))
            targets = context.route(message, message.mqtt.retain)
            self._publisher.publish(sender, message, message.SerializeToString(), targets)

    def _delete(self, client: ClientKey, will: _Will, refusal: str | None = None) -> None:
        self._context.count_drops(client, "refused", refusal is not None)
        self._context.charge(client, -_size(WILL.read(self._table, will.key)))
        WILL.delete(self._table, will.key)
        WILL_INTERRUPTED.delete(self._table, will.key)
        WILL_KEEP_ALIVE.delete(self._table, will.key)


def _size(will: StoredWill) -> int:
    return WILL_BYTES + 2 * len(will.content)
