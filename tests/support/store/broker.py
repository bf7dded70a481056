"""The real broker and protocols on a simulated disk, with fake transports in place of sockets."""

import asyncio
import json
from math import inf

from forebay.common.clock import SystemClock
from forebay.lifecycle.report import DetachedDataReport
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store import upgrades
from forebay.store.access.principal import UNRESTRICTED, Principal
from forebay.store.amqp.routes import Routes
from forebay.store.broker.broker import Broker
from forebay.store.broker.session import Session
from forebay.store.budgets.memory_budget import MemoryBudget
from forebay.store.budgets.quotas import Quotas
from forebay.store.mqtt.server import MqttServer
from support.common.power_loss import PowerLossDisk
from support.store.hub import SECONDS, HubHarness


class FakeLifecycle:
    """Has no catalog, and only records the queues that it is asked to retain."""

    def __init__(self):
        self.report = DetachedDataReport("StoreQueue", SystemClock())
        self.report.retention = inf
        self.retained = []

    def has_entry(self, data_id):
        return False

    async def retain(self, entry):
        self.retained.append(entry.name)


class FakeUser(Principal):
    """May do everything, except with names that start with `secret`."""

    name = "guest"
    restricted = True

    def may(self, permission, resource):
        return not resource.startswith("secret")


class FakeClient:
    """The listener's side of a connection, on which every login succeeds."""

    peer = "test"
    listener = "mqtt"
    has_certificate = False
    is_current = True
    relay_works = None

    def __init__(self, user=None):
        self.user = user or FakeUser()
        self.refusals = []

    async def login(self, name, password):
        return self.user

    def refused(self, reason, problem):
        self.refusals.append(reason)

    def check_relay(self):
        return self.relay_works

    def count_channels(self, count):
        pass

    def add_consumers(self, change):
        pass

    def opened(self, virtual_host):
        pass

    def note(self, reason, problem):
        pass

    def closed(self):
        pass


class FakeTransport(asyncio.Transport):
    """Collects the output of a protocol, to which it connects itself."""

    def __init__(self, protocol):
        super().__init__()
        self.protocol = protocol
        self.unread = bytearray()
        self.writes = 0
        self.reading = True
        self._closed = False
        self._written = asyncio.Event()
        protocol.connection_made(self)

    async def read(self, size):
        """Wait for output, and remove it."""
        async with asyncio.timeout(SECONDS):
            while len(self.unread) < size:
                self._written.clear()
                await self._written.wait()
        data = bytes(self.unread[:size])
        del self.unread[:size]
        return data

    def write(self, data):
        self.unread += data
        self.writes += bool(data)
        self._written.set()

    def close(self):
        if not self._closed:
            self._closed = True
            asyncio.get_running_loop().call_soon(self.protocol.connection_lost, None)

    def is_closing(self):
        return self._closed

    def can_write_eof(self):
        return False

    def get_write_buffer_size(self):
        return 0

    def pause_reading(self):
        self.reading = False

    def resume_reading(self):
        self.reading = True


class BrokerHarness(HubHarness):
    """A hub with its broker and MQTT server, which restart with it."""

    def __init__(self, clock=None):
        super().__init__(PowerLossDisk(), clock)
        self.lifecycle = FakeLifecycle()

    async def open(self, *specs):
        hub = await super().open(*specs)
        quotas = Quotas()
        memory = MemoryBudget(quotas.tenants, lambda: hub.memory.shares)
        self.broker = Broker(hub, self.lifecycle, self.clock, quotas, memory)
        self.routes = Routes(self.broker.topology)
        self.mqtt = MqttServer(self.broker, self.clock, lambda *_: FakeUser(), lambda *_: None)
        hub.router.rules.append(self.mqtt.admission)
        await self.broker.load(self.tasks, upgrades.convert_declared_queues)
        await self.mqtt.load()
        hub.letters.loading = False
        self.mqtt.start(self.tasks)
        return hub

    async def close(self):
        if self.is_open:
            await self.mqtt.close()
            await self.broker.close()
        await super().close()

    def retained(self):
        """Return the names of the undo copies, and of the other queues whose data was kept."""
        return [*(each.name for each in self.broker.undo_copies.by_id.values()), *self.lifecycle.retained]

    def session(self, principal=UNRESTRICTED):
        return Session(self.broker, principal)

    async def declare(self, name, arguments=None):
        """Declare a durable queue."""
        declaration = pb.QueueDeclaration(name=name, durable=True, arguments=json.dumps(arguments or {}))
        return await self.session().declare_queue(declaration)
