"""The feature of a queue with a deduplication window."""

from functools import partial
from typing import Any

from support.workload.system.clients import Client
from support.workload.system.feature import Feature
from support.workload.system.ledger import number_of, properties_of


class Resends(Feature):
    """A publisher sends each message again with the next one, also after a lost connection."""

    destinations = ("payments",)
    deduplicated = destinations

    async def install(self) -> None:
        self._unrepeated: list[bytes] = []
        self.site.add_to_store("StoreQueue", "payments", deduplicationWindow="1h", alwaysPersistent=True)

    async def send(self) -> None:
        # MQTT has no message IDs.
        await self.publish(partial(self.consumer, self.site), "payments")

    async def publish_one(self, client: Client, address: str, size: int, **_: Any) -> None:
        self._unrepeated.append(self.ledger.issue(self.destinations, size, self.kept_properties))
        for body in self._unrepeated:
            if not await client.publish(address, body, **properties_of(number_of(body))):
                assert self.traffic.may_disconnect, f"a message to {address} was refused"
                return
            self.ledger.confirm(self.destinations, body)
        del self._unrepeated[:-1]

    async def prepare(self) -> None:
        self._unrepeated.clear()  # The ledger checks each step by itself.

    async def consume(self) -> None:
        await self.receive(partial(self.consumer, self.site), "payments", "payments")
