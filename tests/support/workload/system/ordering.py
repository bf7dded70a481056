"""The feature of a queue with an ordering key."""

import asyncio
from functools import partial
from typing import Any

from forebay.client import Delivery
from support.workload.system.clients import Client, grpc_arrival, log_in
from support.workload.system.feature import Feature
from support.workload.system.ledger import Arrival, number_of

KEYS = 3


class OrderingKeys(Feature):
    """A worker that fails some jobs once shares a queue with a consumer of any protocol."""

    destinations = ("accounts",)
    unordered = destinations

    async def install(self) -> None:
        self._keys: dict[int, int] = {}
        self._failed: set[int] = set()
        self.site.add_to_store(
            "StoreQueue",
            "accounts",
            bindings=["accounts.*"],
            orderingKey="address",
            alwaysPersistent=True,
            redelivery={"delay": "100ms", "maxDelay": "100ms"},
        )

    async def send(self) -> None:
        await self.publish(partial(self.publisher, self.site), "accounts")

    async def publish_one(self, client: Client, address: str, size: int, **options: Any) -> None:
        key = self.random.randrange(KEYS)

        def note_key(body: bytes) -> bytes:
            self._keys[number_of(body)] = key
            return body

        await super().publish_one(client, f"{address}.{key}", size, wrap=note_key, **options)

    async def consume(self) -> None:
        async with log_in(self.site, retry_timeout=3600) as store:
            handled = asyncio.Queue[Arrival]()
            worker = store.worker("accounts", partial(self._handle, handled), concurrency=KEYS)
            async with worker, asyncio.TaskGroup() as tasks:
                tasks.create_task(self.receive(partial(self.consumer, self.site), "accounts", "accounts"))
                # Outside the handler, whose exceptions would only cause a retry.
                while True:
                    self.ledger.receive("accounts", await handled.get())

    async def finish(self) -> None:
        await self.until_arrived()
        self.ledger.assert_ordered_by_key("accounts", self._keys.__getitem__)

    async def _handle(self, handled: asyncio.Queue[Arrival], job: Delivery) -> None:
        number = number_of(job.body)
        if number % 2 or number in self._failed:
            handled.put_nowait(grpc_arrival(job))
        else:
            self._failed.add(number)
            job.requeue()
