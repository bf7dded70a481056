"""Stores the wills of connections, and publishes them when they are due."""

import asyncio
import secrets
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from struct import Struct

from forebay.api.v1alpha1 import MqttSettings
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import ServiceError
from forebay.store.broker.shared_publisher import OnConfirm, SharedPublisher
from forebay.store.mqtt.context import Context
from forebay.store.mqtt.errors import MqttError
from forebay.store.mqtt.messages import ClientKey, sender_of

PREFIX = "will/"
"""A key continues with a random ID."""
_RECORD = Struct(">IQ")
"""The delay in seconds, and the time at which it is due or 0 while connected. The message follows."""
INTERRUPTED = "interrupted/"
"""A key continues with that of a will. Its value is the position of the log from which messages are newer."""
KEEP_ALIVE = "keep-alive/"
"""The same keys, for the keep-alive of a client that may sleep for longer than the default grace period."""
DEFAULT_GRACE_SECONDS = MqttSettings().reconnect_grace_period.total_seconds()
WILL_BYTES = 1500
"""Estimated memory, without the message."""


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
        return max((int(value) for _, value in self._context.records(INTERRUPTED)), default=0)

    def resume(self, position: int) -> None:
        """Restore the stored wills. Clients that were connected, or could still have returned, get the grace period."""
        context = self._context
        for key, value in context.records(PREFIX):
            client, will = sender_of(_message(value)), _Will(PREFIX + key, *_RECORD.unpack_from(value))
            context.charge(client, _size(value))
            self._publish(client)  # That of an earlier connection, which was being published.
            self._wills[client] = will
            if will.due_ms and not will.delay:
                self._publish(client)
            else:
                self.connection_interrupted(client, position)
        for prefix in INTERRUPTED, KEEP_ALIVE:
            for key, _ in context.records(prefix):
                if key not in self._table.values:
                    self._table.delete(prefix + key)

    def connection_interrupted(self, client: ClientKey, position: int) -> None:
        """Publish a will after the grace period, unless it would replace a retained message from this position on."""
        context = self._context
        if will := self._wills.get(client):
            if INTERRUPTED + will.key not in self._table.values and _message(self._table.values[will.key]).mqtt.retain:
                self._table.put(INTERRUPTED + will.key, b"%d" % position)
            left = (will.due_ms - context.now_ms) / 1000 if will.due_ms else will.delay
            if not will.due_ms and context.grace_seconds >= DEFAULT_GRACE_SECONDS:
                # A sleeping client notices only when it wakes. A shortened grace period asks for quick wills instead.
                left = max(left, 1.5 * int(self._table.values.get(KEEP_ALIVE + will.key, 0)))
            will.timer = asyncio.get_running_loop().call_later(max(left, context.grace_seconds), self._publish, client)

    def replace(self, client: ClientKey, message: pb.Message | None, delay: int, keep_alive: int) -> None:
        """Set the will of a new connection, and cancel a delayed one. Raises `MqttError` at the memory limit."""
        value = _RECORD.pack(delay, 0) + message.SerializeToString() if message else b""
        previous = self._table.values[self._wills[client].key] if client in self._wills else b""
        if len(value) > len(previous):
            self._context.check_memory(client, _size(value))
        key = self._wills[client].key if previous else PREFIX + secrets.token_hex(8)
        self.cancel(client)
        if value:
            self._wills[client] = _Will(key, delay)
            self._context.charge(client, _size(value))
            self._table.put(key, value)
            if 1.5 * keep_alive > DEFAULT_GRACE_SECONDS:
                self._table.put(KEEP_ALIVE + key, b"%d" % keep_alive)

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
        self._table.put(will.key, _RECORD.pack(delay, will.due_ms) + self._table.values[will.key][_RECORD.size :])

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
        message = _message(self._table.values[will.key])
        position = self._table.values.get(INTERRUPTED + will.key)
        if position and self._changed_since(message, int(position)):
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
        self._context.charge(client, -_size(self._table.values[will.key]))
        self._table.delete(will.key)
        self._table.delete(INTERRUPTED + will.key)
        self._table.delete(KEEP_ALIVE + will.key)


def _message(record: bytes) -> pb.Message:
    return pb.Message.FromString(record[_RECORD.size :])


def _size(record: bytes) -> int:
    return WILL_BYTES + 2 * len(record)
