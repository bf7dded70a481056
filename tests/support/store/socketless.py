"""A whole Store with real users and protocols. Its sockets, gRPC certificates, clock and disk are fakes."""

import asyncio
from contextlib import asynccontextmanager
from itertools import count
from types import SimpleNamespace
from unittest.mock import patch

from forebay.common.network.address import Address
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.security.secret import Secret
from forebay.runtime.tasks import Supervisor
from forebay.store.access.grpc_callers import GrpcCallers
from forebay.store.access.principal import UNRESTRICTED
from forebay.store.broker.session import Session
from forebay.store.listeners.connections import Connection
from forebay.store.listeners.server import Listeners
from forebay.store.management.api import management_api
from forebay.store.management.server import ManagementServer
from forebay.store.queueing.publishing.messages import read_batch
from forebay.store.service import StoreService
from forebay.store.storage import Storage
from support.common.fake_clock import FakeClock, settle
from support.common.manifests import NAMESPACE, manifest
from support.common.power_loss import PowerLossDisk
from support.store.broker import FakeTransport
from support.store.calls import once
from support.store.hub import SECONDS

PASSWORD = "secret"
EVERYTHING = dict.fromkeys(("configure", "write", "read"), ".*")


class FakeSocket(FakeTransport):
    """A transport whose reader notices when the Store closes it."""

    def set_protocol(self, protocol):
        self.protocol = protocol

    def close(self):
        super().close()
        self._written.set()

    abort = close

    async def read(self, size):
        await self._wait(lambda: len(self.unread) >= size or self.is_closing())
        if len(self.unread) < size:
            raise ConnectionError("the Store has closed the connection")
        return await super().read(size)

    async def read_to_end(self):
        await self._wait(self.is_closing)
        return bytes(self.unread)

    async def _wait(self, condition):
        async with asyncio.timeout(SECONDS):
            while not condition():
                self._written.clear()
                await self._written.wait()


class FakeListeners(Listeners):
    """Opens no ports."""

    def configure(self, store, document, tasks):
        return []


class FakeCallers(GrpcCallers):
    """Takes a caller's identity from its fake context, instead of a certificate."""

    def principal(self, context):
        return context.principal


class SocketlessStore:
    """Only this class knows the parts of the service. A `user` of None is an unrestricted caller."""

    def __init__(self, directory, *, management=False):
        """The management API is optional, because building its routes takes most of a start."""
        self.clock = FakeClock()
        self.spec = {}
        self.resources = {}
        """Specs by kind and name."""
        self._directory = directory
        self._management_api = management_api if management else lambda *_: ManagementServer(None, [])
        self._disk = PowerLossDisk()
        self._numbers = count(1)
        self._secrets = {}
        self._sockets = []

    def add(self, kind, name, **spec):
        """Add or replace a resource. It takes effect with `apply`."""
        self.resources[kind, name] = {"storeRef": {"name": "main"}, **spec}

    def user(self, name, *permissions, passwords=(PASSWORD,), **spec):
        """Like `add`, for a StoreUser."""
        keys = dict(zip(("passwordFrom", "secondPasswordFrom"), map(Secret, passwords), strict=False))
        self._secrets[f"{NAMESPACE}/{name}"] = keys
        sources = {key: {"secretRef": {"name": name, "key": key}} for key in keys}
        self.add("StoreUser", name, permissions=list(permissions), **sources, **spec)

    async def apply(self, *, valid=True):
        """Apply the resources, and return their results, that of the Store first."""
        results = await self.service.apply(self._document())
        assert any(each.violations for each in results) != valid, results
        return results

    async def plan(self):
        """Like `apply`, as a dry run."""
        return (await self.service.plan(self._document())).results

    def _document(self):
        children = (manifest(*key, spec) for key, spec in self.resources.items())
        manifests = manifest("Store", "main", self.spec), *children
        return ConfigDocument(next(self._numbers), manifests, dict(self._secrets))

    @asynccontextmanager
    async def running(self, *, valid=True):
        """Start the service, with the data of its previous run."""
        with patch.multiple("forebay.store.service", Listeners=FakeListeners, GrpcCallers=FakeCallers):
            self.service = StoreService((NAMESPACE, "main"), self._directory, self.clock)
        tasks = Supervisor(self.clock)
        await self.service.start(tasks)
        try:
            with (
                patch.object(Storage, "open", lambda *_: Storage.open_on(self._disk, self.clock)),
                patch("forebay.store.serving.management_api", self._management_api),
            ):
                await self.apply(valid=valid)
            yield self
        finally:
            while self._sockets:
                self._sockets.pop().close()
            await settle()
            self.service.quiesce()
            await self.service.drain()
            await tasks.close()

    async def flush(self):
        """Wait until all input so far has had its effect."""
        await settle()
        await self.service._serving.flush()

    def connect(self, listener):
        """Return a new connection to `amqp`, `mqtt` or `management`."""
        connections = self.service._connections
        connection = Connection(connections, listener, Address("127.0.0.1", next(self._numbers)))
        connections.pending[connection] = None
        connection.protocol = self.service._listeners.protocols[listener](connection)
        self._sockets.append(FakeSocket(connection))
        return self._sockets[-1]

    def session(self, user=None):
        return Session(self.service._serving.broker, self._principal(user))

    def handle(self, rpc, request, user=None):
        """Call a gRPC handler with a request, or a stream of them."""
        context = SimpleNamespace(principal=self._principal(user), auth_context=dict, peer=lambda: "test")
        return getattr(self.service._servicer, rpc)(request, context)

    async def call(self, rpc, user=None, /, **fields):
        """Make a unary gRPC call."""
        return await self.handle(rpc, getattr(pb, f"{rpc}Request")(**fields), user)

    async def publish(self, *messages, user=None, publisher=""):
        """Publish with gRPC, and return the outcomes."""
        request = pb.PublishRequest(publisher=publisher, first=1, messages=messages)
        responses = self.handle("Publish", once(read_batch(request.SerializeToString())), user)
        return [each.outcome async for response in responses for each in response.confirms for _ in range(each.count)]

    async def send(self, *messages, user=None, **fields):
        """Call Send, and return the results."""
        request = pb.SendRequest(messages=messages, **fields)
        return (await self.handle("Send", once(read_batch(request.SerializeToString())), user)).results

    async def bodies(self, queue):
        """Return the bodies in a queue, without removing them."""
        return [each.message.body for each in (await self.call("Browse", queue=queue)).deliveries]

    def _principal(self, user):
        return self.service._authenticator.users.by_name[user] if user else UNRESTRICTED
