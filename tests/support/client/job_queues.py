"""Fills a queue with numbered jobs, and reads what remains in it."""

from forebay.client import make_message
from support.common.eventually import eventually


async def fill(store, count, queue="jobs", size=0):
    async with store.publisher() as publisher:
        await publisher.send(make_message(queue, (b"%d" % number).ljust(size)) for number in range(count))


async def remaining(store, queue="jobs"):
    """Return the body and the number of deliveries of each message in a queue."""
    return [(int(each.message.body), each.deliveries) async for each in store.browse(queue)]


async def until_empty(store, queue="jobs"):
    async def is_empty():
        return not [each async for each in store.browse(queue)]

    await eventually(is_empty)
