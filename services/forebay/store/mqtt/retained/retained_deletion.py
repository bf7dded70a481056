"""Deletes retained MQTT messages by publishing an empty retained message to each topic.

Unlike a client's empty message, it is not routed to the queues that are bound to the topic.
"""

import asyncio
from collections.abc import Sequence

from forebay.common.errors import UnavailableError
from forebay.common.qualified_names import qualify
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.mqtt_log import MQTT_LOG
from forebay.store.broker.session import Session
from forebay.store.broker.shared_publisher import OnConfirm, SharedPublisher
from forebay.store.mqtt.wire.topics import swap_separators
from forebay.store.queueing.publishing.topology import TOPIC_EXCHANGE

BATCH = 1000


async def delete_topics(session: Session, request: pb.DeleteRetainedRequest, topics: Sequence[str]) -> None:
    """Delete the retained messages of these topics.

    If the caller may not publish to one of the topics, nothing is deleted. Raises `ServiceError`.
    """
    exchange = qualify(request.virtual_host, TOPIC_EXCHANGE)
    addresses = list(map(swap_separators, topics))
    for address in addresses:
        session.check_publish(exchange, address)
    session.record(
        "retained messages deleted", virtual_host=request.virtual_host, filter=request.filter, messages=len(topics)
    )
    origin = pb.MqttOrigin(user=session.principal.name, retain=True)
    for start in range(0, len(addresses), BATCH):
        messages = [pb.Message(address=key, exchange=exchange, mqtt=origin) for key in addresses[start : start + BATCH]]
        await _publish(session.broker.publisher, messages)


async def _publish(publisher: SharedPublisher, messages: Sequence[pb.Message]) -> None:
    outcomes: asyncio.Queue[str | None] = asyncio.Queue()
    for message in messages:
        publisher.publish(OnConfirm(outcomes.put_nowait), message, message.SerializeToString(), (MQTT_LOG,))
    for _ in messages:
        if (refusal := await outcomes.get()) is not None:
            raise UnavailableError(f"some retained messages were not deleted: {refusal}", retry_after=1.0)
