"""The features that move enough bytes to make a Store trim its log and free space."""

import asyncio
from functools import partial

from support.workload.system import volumes
from support.workload.system.clients import GrpcClient, MqttClient
from support.workload.system.feature import Feature
from support.workload.system.installation import until


class Flood(Feature):
    """A pipelining publisher fills the log before the first crash, and goes on beside the trim that this starts."""

    destinations = ("flood",)
    WINDOW = 250
    """Messages that wait for their confirms together."""
    SIZE = 3600
    """Small enough that the bodies are in the log."""
    MAX_WINDOWS = 100
    _step = 0

    async def install(self) -> None:
        self.site.define_queue(self.tenant, "flood")
        self._connect = partial(GrpcClient, self.site, self.tenant)

    async def prepare(self) -> None:
        if self._step or not self.traffic.meets_crash:
            return
        self._step = self.ledger.step
        self._filled = [volumes.current_log(each) for each in self.site.volumes("main")]
        async with self._connect() as client:
            for _ in range(self.MAX_WINDOWS):
                await self._publish_window(client)
                if not set(self._filled) & set(map(volumes.current_log, self.site.volumes("main"))):
                    return
        raise AssertionError("the write-ahead log grows without a trim")

    async def send(self) -> None:
        for _ in range(4 if self._step == self.ledger.step else 0):
            await self.reconnecting(self._connect, self._publish_window)

    async def consume(self) -> None:
        await self.receive(self._connect, "flood", "flood")

    async def finish(self) -> None:
        async def is_trimmed() -> None:
            assert not any(each.exists() for each in self._filled), "a full file of the write-ahead log stays"

        if self._step == self.ledger.step:
            await until(is_trimmed)

    async def _publish_window(self, client: GrpcClient) -> None:
        await asyncio.gather(*(self.publish_one(client, "flood", self.SIZE) for _ in range(self.WINDOW)))


class Camera(Feature):
    """A persistent MQTT session receives more than a volume may keep as garbage.

    That follows the action, because a mirror that restarts would discard what it has wrongly kept.
    """

    destinations = ("pictures",)
    COUNT = 12
    SIZE = volumes.SLACK_BYTES // 8

    async def prepare(self) -> None:
        if self.ledger.step == 1:
            async with self._viewer() as viewer:
                await viewer.subscribe("pictures")

    async def consume(self) -> None:
        await self.receive(self._viewer, "pictures", "pictures")

    async def finish(self) -> None:
        await self.publish(partial(MqttClient, self.site, self.tenant), "pictures", count=self.COUNT, size=self.SIZE)

    def _viewer(self) -> MqttClient:
        return MqttClient(self.site, self.tenant, session="viewer")
