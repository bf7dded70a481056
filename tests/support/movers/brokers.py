"""The movers between brokers: both migrations, the Shovel and the replay of dead letters."""

import asyncio
import math
from collections.abc import Awaitable
from contextlib import closing
from unittest.mock import patch

from forebay.cli.errors import IncompleteError
from forebay.cli.migrate import mosquitto, rabbitmq
from forebay.cli.options import Output
from forebay.cli.store.login import logged_in
from forebay.cli.store.selected import replay_messages
from forebay.client import NotStoredError
from forebay.client.store.target import PublishTarget
from forebay.migration.mosquitto.database import Database, Message, Queued, Session
from forebay.migration.rabbitmq.endpoint import read_endpoint
from forebay.migration.rabbitmq.survey import Selection
from integration.store_mqtt.clients import Paho
from support.common.eventually import eventually
from support.movers.base import ROOM, Mover
from support.shovel.server import ShovelServer

RETRY_SECONDS = 120


async def completes(command: Awaitable[None]) -> bool:
    try:
        await command
    except IncompleteError, NotStoredError:
        return False
    return True


class RabbitMqMigration(Mover):
    """The RabbitMQ is a fake: the AMQP listener and the management API of a Store."""

    code = "services/forebay/migration"

    async def fill_source(self):
        """Use transient messages, whose only copy must be durable all the same."""
        await self.source.configure(self.queue)
        await self.source.publish(self.queue, self.bodies, transient=True)

    async def refuse(self):
        await super().refuse()
        self._retry_seconds = 0

    async def accept(self):
        await super().accept()
        self._retry_seconds = RETRY_SECONDS

    async def run(self):
        endpoint = read_endpoint(f"http://guest:guest@127.0.0.1:{self.source.listeners['management']}", "", None)
        job = rabbitmq.Job(
            dry_run=False,
            directory=None,
            store_name="main",
            protect=False,
            moves=True,
            follows=False,
            idle_seconds=math.inf,
            retry_seconds=self._retry_seconds,
            selection=Selection(patterns=[self.queue]),
            duplicates=self.directory / "duplicates",
            output=Output.JSON,
        )
        return await completes(rabbitmq.migrate_rabbitmq(endpoint, self.target.address, None, job))


class MosquittoMigration(Mover):
    """Moves the backlog of one session. The file is a fake, already parsed; its reader has tests of its own."""

    code = "services/forebay/migration/mosquitto"
    removes = False

    async def fill_source(self):
        self._received = []
        self.session = Session(self.name, f"{self.host}:guest", expiry=3600)
        for number, body in enumerate(self.bodies, 1):
            message = Message(number, "commands", memoryview(body), 1, False, 0, "", "", b"")
            self.session.queued[number] = Queued(message, 1, False, (), 0)

    async def refuse(self):
        self.target.spec["mqtt"]["maxSessionMessages"] = ROOM
        await self.target.applied()

    async def accept(self):
        if self.target.spec["mqtt"].pop("maxSessionMessages", None):
            await self.target.applied()

    async def run(self):
        database = Database(is_final=True, sessions=[self.session])
        job = mosquitto.Job(self.directory, False, False, RETRY_SECONDS, Output.JSON)
        with patch.object(mosquitto, "read_database", return_value=database), logged_in("", self.host):
            return await completes(mosquitto.migrate_mosquitto(self.target.address, None, job))

    async def arrived(self):
        self._received += await asyncio.to_thread(self._receive)
        return self._received

    def _receive(self):
        login = self.session.username, "guest"
        with closing(Paho(self.target.mqtt_port, self.name, persistent=True, login=login)) as device:
            return [each.payload for each in device.drain()]


class Shovel(Mover):
    code = "services/forebay/shovel"

    async def refuse(self):
        await super().refuse()
        self._is_refused = True

    async def accept(self):
        await super().accept()
        self._is_refused = False

    async def run(self):
        """It never ends by itself, so stop it when the source is empty, or when it reports the refusal."""
        ends = {"source": self.source, "destination": self.target}
        shovel = ShovelServer(
            self.directory, ends, **{end: {"store": {"name": end, "queue": self.queue}} for end in ends}
        )

        async def is_done():
            return not await self.waiting() or (self._is_refused and (await shovel.view()).destination.problem)

        await shovel.start()
        try:
            await eventually(is_done, every=0.05)
        finally:
            await shovel.close()
        return not await self.waiting()


class DeadLetterReplay(Mover):
    """Moves within one Store. The clients, the command and the console share it."""

    code = "services/forebay/client/store/selection.py"
    may_repeat = True

    async def fill_source(self):
        self.source = self.target
        self._dead = f"{self.queue}-dead"
        await self.source.configure(self._dead)
        await self.source.configure(self.queue, ttl="0s", deadLetter={"address": f"{self.name}-dead"})
        await self.source.publish(self.queue, self.bodies)

        async def all_are_dead():
            return len(await self.source.bodies(self._dead)) == len(self.bodies)

        await eventually(all_are_dead)

    async def waiting(self):
        return await self.source.depth(self._dead)

    async def run(self):
        address = self.source.address
        return await completes(
            replay_messages(self._dead, None, PublishTarget(), False, None, address, None, Output.JSON)
        )
