"""Keeps the messages whose refusal an MQTT 3 client would take for an acknowledgement."""

import asyncio
import json
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import ServiceError, UnavailableError
from forebay.store.broker.broker import Broker
from forebay.store.broker.shared_publisher import OnConfirm
from forebay.store.mqtt.messages import ClientKey
from forebay.store.mqtt.routes import Envelope
from forebay.store.queueing.dead_letters.set_aside import HostSpace, size_limit
from forebay.util.qualified_names import DEFAULT_HOST, qualify

QUEUE = "amq.mqtt.refused"
MAX_MESSAGES = 100_000
MAX_BYTES = 128 << 20
LIMITS = {"x-max-length": MAX_MESSAGES, "x-max-length-bytes": MAX_BYTES}
"""A client needs no permission to add to the queue, so that drops its oldest messages beyond these."""


class RefusedMessages:
    """Each virtual host gets its queue with its first refused message."""

    def __init__(self, broker: Broker) -> None:
        self._broker = broker

    async def keep(self, sender: ClientKey, envelope: Envelope, payload: bytes) -> str | None:
        """Store the message of a denied MQTT 3 envelope. Returns None once it is durable, or else why it is not."""
        broker = self._broker
        name = qualify(sender.host, QUEUE)
        try:
            await broker.queues.idle(name)
            if name not in broker.queues.by_name:
                await broker.queues.create(pb.QueueDeclaration(name=name, durable=True, arguments=json.dumps(LIMITS)))
        except ServiceError as error:
            return error.message
        letter = _letter(sender, envelope, payload)
        outcomes: asyncio.Queue[str | None] = asyncio.Queue()
        broker.publisher.publish(OnConfirm(outcomes.put_nowait), letter, letter.SerializeToString(), (name,))
        return await outcomes.get()

    def limit(self, space_of: Callable[[str], HostSpace]) -> None:
        """Drop the oldest messages before they would stop publishers. Unlike `LIMITS`, this counts their headers."""
        declared = self._broker.queues.by_name
        holders = {host: each.process for host in self._broker.hosts if (each := declared.get(qualify(host, QUEUE)))}
        for host, process in holders.items():
            if not process.live:
                continue
            backing = process.live.core.backing
            allowed = min(MAX_BYTES, size_limit(backing.octets, space_of(host), len(holders)))
            length = len(backing) * allowed // backing.octets if backing.octets > allowed else MAX_MESSAGES
            if length != process.spec.max_length:
                with suppress(UnavailableError):  # It restarts with the new limit.
                    process.change(replace(process.spec, max_length=length))


def _letter(sender: ClientKey, envelope: Envelope, payload: bytes) -> pb.Message:
    headers = {"x-mqtt-topic": envelope.before_id[2:].decode(), "x-refusal": str(envelope.denial)}
    origin = pb.MqttOrigin(
        user=sender.user, device=sender.device, client_id=sender.client_id, qos=envelope.qos, retain=envelope.retain
    )
    letter = pb.Message(address=envelope.message.address, body=payload, headers=headers, mqtt=origin)
    if sender.host != DEFAULT_HOST:
        letter.exchange = sender.exchange
    return letter
