"""Writes and reads queues over AMQP."""

from collections.abc import Iterator
from contextlib import contextmanager

import pika
from pika.adapters.blocking_connection import BlockingChannel

from support.common.eventually import eventually
from support.store.server import StoreServer


@contextmanager
def amqp_channel(server: StoreServer, user: str = "guest", host: str = "%2F") -> Iterator[BlockingChannel]:
    """Open a channel with publisher confirms. The user's name is also its password."""
    url = f"amqp://{user}:{user}@127.0.0.1:{server.amqp_port}/{host}?heartbeat=0&socket_timeout=120&stack_timeout=120"
    with pika.BlockingConnection(pika.URLParameters(url)) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        yield channel


def publish(channel: BlockingChannel, key: str, *contents: bytes, exchange: str = "", **properties) -> None:
    """Publish persistent messages."""
    for body in contents:
        channel.basic_publish(exchange, key, body, pika.BasicProperties(delivery_mode=2, **properties))


def get_all(channel: BlockingChannel, queue: str) -> list[tuple[pika.BasicProperties, bytes]]:
    """Return the properties and body of each ready message, and acknowledge none."""
    found = []
    while (delivery := channel.basic_get(queue))[0]:
        found.append(delivery[1:])
    return found


def bodies(channel: BlockingChannel, queue: str) -> list[bytes]:
    return [body for _, body in get_all(channel, queue)]


async def wait_for_depth(channel: BlockingChannel, queue: str, count: int) -> None:
    await eventually(lambda: channel.queue_declare(queue, passive=True).method.message_count >= count)


async def wait_for_messages(channel: BlockingChannel, queue: str, count: int) -> list[bytes]:
    await wait_for_depth(channel, queue, count)
    return bodies(channel, queue)
