"""Publishes presence messages, which tell subscribers when an MQTT client connects or disconnects.

The message about a disconnection includes its reason.
"""

import json
import re
import secrets
from datetime import UTC, datetime
from functools import partial
from typing import Any

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.shared_publisher import OnConfirm, SharedPublisher
from forebay.store.mqtt.context import Context
from forebay.store.mqtt.records import PRESENCE
from forebay.store.mqtt.wire.errors import MqttError, Reason
from forebay.store.mqtt.wire.fields import P
from forebay.store.mqtt.wire.messages import ClientKey, stored_message
from forebay.store.mqtt.wire.packets import Publish

TOPIC = "$presence"
RECORD_BYTES = 1000
"""Estimated bytes of memory to remember a connection's last presence (connect or disconnect) message."""
MAX_UNCONFIRMED = 20_000
"""Maximum number of unconfirmed presence messages while publishing is congested. Later ones are dropped."""
MAX_LEVEL_BYTES, MAX_DETAIL_LENGTH = 120, 300
_IDENTITY = ("virtual_host", "user", "device", "client_id")
_SPECIAL = re.compile(r"[%/+#\x00-\x1f\x7f-\x9f]")


class Presence:
    """Publishes presence messages, which tell subscribers when an MQTT client connects or disconnects.

    Each connection is recorded on disk before its "connected" message is published. After a crash, the Store can thus
    still publish the matching "disconnected" message.
    """

    def __init__(self, context: Context, publisher: SharedPublisher) -> None:
        self._context = context
        self._table = context.table
        self._publisher = publisher
        self._connections: dict[ClientKey, str] = {}
        """The ID of each client's connection for which a "connected" presence message was published."""
        self._unconfirmed = 0

    def resume(self) -> None:
        """At startup, publish a "disconnected" presence message for each connection that is still recorded on disk.

        If the connection had not ended before, the message gives a restart or failover as the reason.
        """
        for _, event in PRESENCE.items(self._table):
            if event["event"] == "connected":
                event.update(self._ending("STORE_RESTARTED", "the Store has restarted or failed over"))
            self._announce(event)

    def connected(self, client: ClientKey, details: dict[str, Any]) -> None:
        """Publish a presence message that a client has connected, if the Store's settings enable that."""
        if self._context.settings.publish_presence:
            connection = secrets.token_hex(8)
            self._connections[client] = connection
            self._context.charge(client, RECORD_BYTES)
            event = {"event": "connected", "time": self._now(), "connection": connection}
            self._announce(event | dict(zip(_IDENTITY, client, strict=True)) | details | {"reason": "", "detail": ""})

    def disconnected(self, client: ClientKey, reason: str, detail: str) -> None:
        """Publish a presence message that a client has disconnected, if one was published when it connected."""
        if connection := self._connections.pop(client, None):
            self._context.charge(client, -RECORD_BYTES)
            self._announce(PRESENCE.read(self._table, connection) | self._ending(reason, detail))

    def _ending(self, reason: str, detail: str) -> dict[str, str]:
        return {"event": "disconnected", "time": self._now(), "reason": reason, "detail": detail[:MAX_DETAIL_LENGTH]}

    def _now(self) -> str:
        return datetime.fromtimestamp(self._context.clock.wall(), UTC).isoformat(timespec="milliseconds")

    def _announce(self, event: dict[str, Any]) -> None:
        connection = event["connection"]
        client = ClientKey(*(event[name] for name in _IDENTITY))
        body = json.dumps(event).encode()
        PRESENCE.put(self._table, connection, event)
        self._table.when_durable(partial(self._publish, client, body, connection if event["reason"] else ""))

    def _publish(self, client: ClientKey, body: bytes, ended_connection: str) -> None:
        def confirm(refusal: str | None) -> None:
            self._unconfirmed -= 1
            self._context.count_drops(client, "refused", refusal is not None)
            if ended_connection:
                PRESENCE.delete(self._table, ended_connection)

        self._unconfirmed += 1
        if self._unconfirmed > MAX_UNCONFIRMED and self._publisher.congested:
            confirm("too many are waiting")
            return
        topic = f"{TOPIC}/{_level(client.user)}/{_level(client.device or client.client_id)}"
        try:
            message = stored_message(Publish(topic, 1, False, {P.CONTENT_TYPE: "application/json"}), client)
        except MqttError as error:
            confirm(str(error))
            return
        message.body = body
        targets = self._context.targets(message, retain=False)
        self._publisher.publish(OnConfirm(confirm), message, message.SerializeToString(), targets)


def check_not_reserved(context: Context, message: pb.Message) -> None:
    """Raise `MqttError` if a client publishes below `$presence` while the Store publishes presence messages there."""
    if context.settings.publish_presence and message.address.partition(".")[0] == TOPIC:
        problem = f"only the Store publishes below {TOPIC}: use another topic"
        raise MqttError(Reason.NOT_AUTHORIZED, problem, "ACCESS_DENIED")


def _level(name: str) -> str:
    escaped = _SPECIAL.sub(lambda match: f"%{ord(match[0]):02X}", name)
    return escaped.encode()[:MAX_LEVEL_BYTES].decode(errors="ignore")
