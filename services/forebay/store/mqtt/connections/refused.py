"""Saves the QoS 1 and 2 messages that MQTT 3 clients are not allowed to publish, so that they are not lost.

MQTT 3 has no negative acknowledgement, so the client cannot learn that its message was refused. The setting
`spec.mqtt.keepRefusedMessages` can turn this off.
"""

import asyncio
import json
from collections.abc import Callable
from contextlib import suppress

from forebay.common.errors import ServiceError, UnavailableError
from forebay.common.qualified_names import DEFAULT_HOST, qualify
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.broker import Broker
from forebay.store.broker.declared_queues import REFUSED_QUEUE
from forebay.store.broker.queue import Queue
from forebay.store.broker.shared_publisher import OnConfirm
from forebay.store.mqtt.connections.routes import Envelope
from forebay.store.mqtt.wire.messages import ClientKey

MAX_MESSAGES = 100_000
MAX_BYTES = 128 << 20
LIMITS = {"x-max-length": MAX_MESSAGES, "x-max-length-bytes": MAX_BYTES}
"""Queue arguments that limit the number and total size of the saved refused MQTT messages.

Any client can add to that queue, without needing a permission. The queue therefore drops its oldest messages when it
exceeds these limits.
"""
MAX_SOURCE_LENGTH = 256
"""Maximum length of the name that identifies a refused MQTT message's sender when disk space is freed.

The senders with the most saved data lose messages first, so the names of all senders are in memory at once. Truncating
the names limits that memory.
"""


class RefusedMessages:
    """Manages the queues that save the messages of MQTT 3 clients that the Store has refused.

    Each virtual host gets such a queue when its first message is saved. The class implements `Holder`, so the Store can
    ask it to drop messages when disk space runs short.
    """

    def __init__(self, broker: Broker) -> None:
        self._broker = broker

    async def keep(self, sender: ClientKey, envelope: Envelope, payload: bytes) -> str | None:
        """Save a message in the queue of refused messages, because its MQTT 3 client was not allowed to publish it.

        Return None once the message is safely on disk, or the reason why it could not be saved.
        """
        broker = self._broker
        name = qualify(sender.host, REFUSED_QUEUE)
        try:
            await broker.queues.idle(name)
            if name not in broker.queues.by_name:
                await broker.queues.create(pb.QueueDeclaration(name=name, durable=True, arguments=json.dumps(LIMITS)))
        except ServiceError as error:
            return error.message
        letter = _letter(sender, envelope, payload)
        outcomes: asyncio.Queue[str | None] = asyncio.Queue()
        broker.publisher.publish(OnConfirm(outcomes.put_nowait), letter, letter.SerializeToString(), (name,))
        problem = await outcomes.get()
        if (queue := self._queue(sender.host)) and queue.ready_bytes > MAX_BYTES:
            with suppress(UnavailableError):
                await queue.truncate(MAX_BYTES)  # `LIMITS` leaves out the headers, which a long topic makes large.
        return problem

    def sizes(self) -> dict[str, int]:
        """Return, by virtual host, the bytes in the queue that saves the refused messages of MQTT 3 clients."""
        return {host: queue.ready_bytes for host in self._broker.hosts if (queue := self._queue(host))}

    def may_drop(self, host: str) -> bool:
        """Return whether a virtual host has a queue of refused MQTT 3 messages, which can be dropped for space."""
        return self._queue(host) is not None

    async def free(self, host: str, size: Callable[[], int]) -> None:
        """Free about `size()` bytes of disk space by dropping saved messages that the Store had refused.

        The clients with the most such data lose their oldest messages.
        """
        if queue := self._queue(host):
            await queue.shed(size, _client_of)

    def _queue(self, host: str) -> Queue | None:
        name = qualify(host, REFUSED_QUEUE)
        return self._broker.queue(name) if name in self._broker.queues.by_name else None


def _client_of(letter: pb.Message) -> str:
    return f"{letter.mqtt.user}/{letter.mqtt.client_id}"[:MAX_SOURCE_LENGTH]


def _letter(sender: ClientKey, envelope: Envelope, payload: bytes) -> pb.Message:
    headers = {"x-mqtt-topic": envelope.before_id[2:].decode(), "x-refusal": str(envelope.denial)}
    origin = pb.MqttOrigin(
        user=sender.user, device=sender.device, client_id=sender.client_id, qos=envelope.qos, retain=envelope.retain
    )
    letter = pb.Message(address=envelope.message.address, body=payload, headers=headers, mqtt=origin)
    if sender.host != DEFAULT_HOST:
        letter.exchange = sender.exchange
    return letter
