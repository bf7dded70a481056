"""The features that remove things, which no action may bring back."""

import asyncio
from contextlib import AsyncExitStack, suppress
from functools import partial

from forebay.client import NotFoundError, Store
from support.workload.system.clients import AmqpClient, GrpcClient, MqttClient, qualified
from support.workload.system.feature import SUSTAINED_PACE_SECONDS, Feature
from support.workload.system.installation import until

KINDS = ("exchange", "queue", "binding", "session", "subscription", "retained value")
PREFIX = "lot-"
STANDING = "standing"
"""The queue that has the bindings, and the session that has the subscriptions."""


class Removals(Feature):
    """A lot is one object of each of the `KINDS`, all with the same name. Each step creates two lots.

    Their clients remove the first before the action. The second must survive it, and is removed during the next burst.
    """

    async def install(self) -> None:
        self.site.define_queue(self.tenant, STANDING)
        self._kept: list[str] = []
        self._removed: list[str] = []

    async def prepare(self) -> None:
        brief, lasting = (f"{PREFIX}{self.ledger.step}{letter}" for letter in "ab")
        async with AmqpClient(self.site, self.tenant) as application, self._device(STANDING) as device:
            await self._create(brief, application, device)
            await self._create(lasting, application, device)
            await self._assert_listed()
            await self._remove_as_clients(brief, application, device)

    async def send(self) -> None:
        for lot in self._kept[:-1]:
            await self._remove_as_administrator(lot)

    async def finish(self) -> None:
        await self._assert_listed()
        async with GrpcClient(self.site, self.tenant) as client:
            for lot in self._removed:
                assert not await client.publish(f"{lot}.news", b"probe"), f"messages for {lot} are still routed"

    async def _create(self, lot: str, application: AmqpClient, device: MqttClient) -> None:
        await application.invoke("exchange_declare", lot, durable=True)
        await application.invoke("queue_declare", lot, durable=True)
        await application.invoke("queue_bind", lot, "amq.topic", f"{lot}.*")
        await application.invoke("queue_bind", STANDING, "amq.topic", f"{lot}.news")
        async with self._device(lot) as owner:
            await owner.subscribe(f"{lot}.+")
        await device.subscribe(f"{lot}.news")
        await device.publish(lot, b"on", retain=True)
        self._kept.append(lot)

    async def _remove_as_clients(self, lot: str, application: AmqpClient, device: MqttClient) -> None:
        await device.publish(f"{lot}.backlog", b"for the queue and the session")
        await application.invoke("exchange_delete", lot)
        await application.invoke("queue_delete", lot)
        await application.invoke("queue_unbind", STANDING, "amq.topic", f"{lot}.news")
        async with MqttClient(self.site, self.tenant, session=lot, clean=True):
            pass
        await device.unsubscribe(f"{lot}.news")
        await device.publish(lot, b"", retain=True)
        self._note_removed(lot)

    async def _remove_as_administrator(self, lot: str) -> None:
        name = partial(qualified, self.tenant)
        async with Store.connect(self.site.address()) as store:
            removals = [
                partial(store.delete_exchange, name(lot)),
                partial(store.delete_queue, name(lot)),
                partial(store.unbind, name("amq.topic"), name(STANDING), f"{lot}.news"),
                partial(_delete_session, store, lot),
                partial(store.delete_retained, lot, virtual_host=self.tenant),
                partial(self._unsubscribe, lot),
            ]
            self.random.shuffle(removals)
            for remove in removals:
                await asyncio.sleep(SUSTAINED_PACE_SECONDS if self.traffic.paced else 0)
                await until(remove)
        self._note_removed(lot)

    async def _unsubscribe(self, lot: str) -> None:
        await self.reconnecting(partial(self._device, STANDING), lambda device: device.unsubscribe(f"{lot}.news"))

    def _note_removed(self, lot: str) -> None:
        self._kept.remove(lot)
        self._removed.append(lot)

    async def _assert_listed(self) -> None:
        listed = await until(self._list)
        expected = {(kind, lot) for kind in KINDS for lot in self._kept}
        assert listed <= expected, f"removed objects are back: {sorted(listed - expected)}"
        assert listed == expected, f"objects are lost: {sorted(expected - listed)}"

    async def _list(self) -> set[tuple[str, str]]:
        """Return the kind and the lot of each object in the Store."""
        async with Store.connect(self.site.address()) as store:
            bindings = store.bindings(qualified(self.tenant, STANDING))
            filters = [name async for each in store.sessions(STANDING) for name in each.filters]
            names = {
                "exchange": [each.name.rpartition("::")[2] async for each in store.exchanges()],
                "queue": [each.name.rpartition("::")[2] for each in await store.queues()],
                "binding": [each.routing_key.removesuffix(".news") async for each in bindings],
                "session": [each.client_id async for each in store.sessions() if each.persistent],
                "subscription": [each.removesuffix("/news") for each in filters],
                "retained value": [each.topic async for each in store.retained()],
            }
        return {(kind, name) for kind in KINDS for name in names[kind] if name.startswith(PREFIX)}

    def _device(self, session: str) -> MqttClient:
        return MqttClient(self.site, self.tenant, session=session)


class Wills(Feature):
    """One device withdraws its will by disconnecting before the action, and another vanishes after it.

    The second will is owed, so the step lasts until the first would have been published too.
    """

    destinations = ("wills",)

    async def install(self) -> None:
        self.site.define_queue(self.tenant, "wills")
        self._connections = AsyncExitStack()

    async def prepare(self) -> None:
        name = f"leaving-{self.ledger.step}"
        async with MqttClient(self.site, self.tenant, session=name, clean=True, will=b"a will that was withdrawn"):
            pass
        await until(partial(self._assert_disconnected, name))  # MQTT does not acknowledge a DISCONNECT.
        will = self.ledger.issue(self.destinations, 0)
        self._vanishing = await self._connections.enter_async_context(MqttClient(self.site, self.tenant, will=will))
        self.ledger.confirm(self.destinations, will)

    async def consume(self) -> None:
        await self.receive(partial(self.consumer, self.site, self.tenant), "wills", "wills")

    async def finish(self) -> None:
        async with self._connections:
            self._vanishing.vanish()

    async def _assert_disconnected(self, name: str) -> None:
        async with Store.connect(self.site.address()) as store:
            assert not [each async for each in store.sessions(name)], f"the session {name} outlasts its connection"


async def _delete_session(store: Store, client_id: str) -> None:
    with suppress(NotFoundError):  # An interrupted attempt may have succeeded.
        await store.delete_session(client_id)
