"""A consumer can put a delivery back, as if the application had never received it."""

import asyncio

from forebay.client import Store


async def test_unread_delivery_is_the_next_to_be_received(broker, shared_store):
    async with Store.connect(shared_store.address) as store:
        await store.publish("jobs", "first", exchange="")
        await store.publish("jobs", "second", exchange="")
        async with store.consume("jobs") as consumer, asyncio.timeout(30):
            deliveries = aiter(consumer)
            consumer.unread(await anext(deliveries))
            again = await anext(deliveries)
    assert again.message.body == b"first"
