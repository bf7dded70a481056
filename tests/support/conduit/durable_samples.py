"""Reads the samples of a durable subscription."""

from support.common.eventually import eventually


async def take(consumer, count):
    """Return the next deliveries that hold at least `count` samples."""
    found = []
    while sum(len(each.samples) for each in found) < count:
        found += await consumer.read()
    return found


def by_position(deliveries):
    return [pair for each in deliveries for pair in enumerate(each.samples, each.position)]


async def peek(client, count):
    """Return positions and samples without acknowledging them."""

    async def free():
        return not (await client.subscription("archive")).consumed

    await eventually(free)
    async with client.consume("archive") as consumer:
        return by_position(await take(consumer, count))
