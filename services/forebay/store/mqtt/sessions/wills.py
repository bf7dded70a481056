"""Stores the wills of connections, and publishes them when they are due."""

import asyncio
import secrets
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from forebay.api.v1alpha1 import MqttSettings
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import ServiceError
from forebay.store.broker.shared_publisher import OnConfirm, SharedPublisher
from forebay.store.mqtt.context import Context
from forebay.store.mqtt.records import WILL, WILL_INTERRUPTED, WILL_KEEP_ALIVE, StoredWill
from forebay.store.mqtt.wire.errors import MqttError
from forebay.store.mqtt.wire.messages import ClientKey, sender_of

DEFAULT_GRACE_SECONDS = MqttSettings().reconnect_grace_period.total_seconds()
WILL_BYTES = 1500
"""Estimated memory, without the message."""
ALWAYS_ALLOWED_BYTES = 512
"""A will up to this size is charged but never refused, so that a device can resume its session in a full Store."""


@dataclass(slots=True)
class _Will:
    key: str
    delay: int
    due_ms: int = 0
    timer: asyncio.TimerHandle | None = None


class Wills:
    """`check` raises `ServiceError` or `MqttError` if a will may not be published any more."""

    def __init__(
        self,
        context: Context,
        publisher: SharedPublisher,
        check: Callable[[pb.Message], None],
        changed_since: Callable[[pb.Message, int], bool],
    ) -> None:
        """`changed_since` returns whether the topic of a message has a retained one from a position on."""
        self._changed_since = changed_since
        self._context = context
        self._publisher = publisher
        self._table = context.table
        self._check = check
        self._wills: dict[ClientKey, _Will] = {}

    def last_position(self) -> int:
        """Return the highest position of the log that a stored will refers to."""
        return max((position for _, position in WILL_INTERRUPTED.items(self._table)), default=0)

    def resume(self, position: int) -> None:
        """Restore the stored wills. Clients that were connected, or could still have returned, get the grace period."""
        context = self._context
        for key, stored in WILL.items(self._table):
            client, will = sender_of(stored.message), _Will(key, stored.delay, stored.due_ms)
            context.charge(client, _size(stored))
            self._publish(client)  # That of an earlier connection, which was being published.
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
        """Publish a will after the grace period, unless it would replace a retained message from this position on."""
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
        """Set the will of a new connection, and cancel a delayed one. Raises `MqttError` at the memory limit."""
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
        """Discard a will."""
        if will := self._take(client):
            self._delete(client, will)

    def connection_ended(self, client: ClientKey) -> None:
        """Publish a will after its delay."""
        will = self._wills.get(client)
        if will and not will.delay:
            self._publish(client)
        elif will:
            self._set_due(will, will.delay)
            will.timer = asyncio.get_running_loop().call_later(will.delay, self._publish, client)

    def session_ended(self, client: ClientKey) -> None:
        """Publish a delayed will now."""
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
