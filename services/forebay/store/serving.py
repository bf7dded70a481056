"""The parts of a Store that exist only while its pod serves clients: queues, broker and protocol servers."""

import asyncio
from collections.abc import Callable, Iterator
from functools import partial

from prometheus_client.metrics_core import Metric

from forebay.api.anonymous_listeners import anonymous_listeners
from forebay.api.v1alpha1 import StoreSpec
from forebay.common.clock import Clock
from forebay.lifecycle.manager import LifecycleManager
from forebay.runtime.service import Degradation
from forebay.runtime.tasks import Supervisor
from forebay.store import upgrades
from forebay.store.access.principal import UNRESTRICTED
from forebay.store.amqp.connection import AmqpConnection
from forebay.store.amqp.routes import Routes
from forebay.store.broker.broker import Broker
from forebay.store.broker.imports import Imports
from forebay.store.broker.route_owners import Access
from forebay.store.listeners.client import Client, ClientProtocol
from forebay.store.listeners.connections import Connections
from forebay.store.management.api import management_api
from forebay.store.management.node import Node
from forebay.store.mqtt import administration
from forebay.store.mqtt.backlogs.offline_backlogs import OfflineBacklogs
from forebay.store.mqtt.connections.connection import MqttConnection
from forebay.store.mqtt.gateway import Gateway
from forebay.store.mqtt.loading.loader import StateLoader
from forebay.store.mqtt.server import MqttServer
from forebay.store.queueing.hub import QueueHub
from forebay.store.service_metrics import service_metrics
from forebay.store.tenancy.claims import RevokedClaims
from forebay.store.tenancy.disk_relief import DiskRelief
from forebay.store.tenancy.disk_shares import DiskShares
from forebay.store.tenancy.expendable_jobs import ExpendableJobs
from forebay.store.tenancy.undo_space import UndoSpace
from forebay.store.tenancy.usage import collect_usage


class ServingStore:
    """Owns the open queues, the broker and the protocol servers, and starts and stops them in order."""

    def __init__(
        self,
        name: str,
        hub: QueueHub,
        lifecycle: LifecycleManager,
        connections: Connections,
        node: Node,
        tasks: Supervisor,
        clock: Clock,
    ) -> None:
        self.hub = hub
        self.broker = Broker(hub, lifecycle, clock, connections.quotas, connections.memory)
        self.mqtt = MqttServer(self.broker, clock, connections.authenticator.principal, connections.refusals.record)
        hub.memory.unused = lambda: connections.memory.free
        self.broker.mqtt = Gateway(self.mqtt)
        loader = StateLoader(self.broker, self.mqtt, connections.authenticator)
        self.mqtt_administration = administration.MqttAdministration(self.mqtt, lambda: self.broker.hosts, loader)
        self.imports = Imports(self.broker)
        self.claims = RevokedClaims(hub, connections.authenticator)
        self.started = False
        """Whether the Store has started serving clients."""
        self._management = management_api(name, self.broker, connections, node)
        self._amqp_routes = Routes(self.broker.topology)
        self._lifecycle = lifecycle
        self._tasks = tasks
        self._connections = connections
        self._undo_space = UndoSpace(self.broker.undo_copies, lifecycle, hub.inspect, clock)
        self._relief = DiskRelief(
            self._undo_space,
            clock,
            failed=ExpendableJobs(hub),
            refused=self.mqtt.refused,
            set_aside=self.broker.set_aside,
            backlogs=OfflineBacklogs(self.mqtt),
        )
        self._disk = DiskShares(
            hub,
            self.broker.table,
            connections.quotas,
            self.broker.gates,
            self.mqtt.stored_bytes,
            self._undo_space,
            self._relief,
            clock,
        )
        # What a full virtual host may not store must not count against the limits of MQTT.
        hub.router.rules += [self._disk, self.mqtt.admission]
        self._running: list[asyncio.Task[None]] = []

    async def load(self) -> None:
        """Recover the clients' durable state: declared queues, exchanges, bindings and MQTT subscriptions."""
        await self.broker.load(self._tasks, upgrades.convert_declared_queues)
        self.imports.load()
        upgrades.convert_binding_owners(self.broker.exchanges, self.imports.has_declared)
        self._disk.load()
        await self.mqtt.load()
        upgrades.record_mqtt_hosts(self.mqtt, self._connections.authenticator.principal)
        await self._management.open()

    def serve(self, spec: StoreSpec, *, in_cluster: bool) -> None:
        """Apply the Store's settings and, on the first call, start the background tasks that serve clients.

        All queues must already have their bindings.
        """
        self.broker.charge_configured_queues()
        listeners = anonymous_listeners(spec, in_cluster=in_cluster)
        self.mqtt.reconfigure(spec.mqtt.model_copy(update={"anonymous_listeners": listeners}))
        self.claims.release()
        self.review_routes(spec)
        self._disk.free_limit = spec.storage.free_limit
        self._disk.check()
        if not self.started:
            self.started = True
            self.mqtt.start(self._tasks)
            self.hub.memory.check_listeners.append(self._disk.check)
            self.broker.set_aside.on_growth = self._disk.check
            self._running.append(self._tasks.spawn("disk shares", self._disk.run))
            self._running.append(self._tasks.spawn("undo copies", self._undo_space.run))

    def review_routes(self, spec: StoreSpec) -> None:
        """Check that the user who created each binding or forwarding route still has the permissions for it.

        Suspend the bindings and routes that are no longer permitted, and resume those that are permitted again.
        """
        users = self._connections.authenticator.users
        self.broker.route_owners.review(Access(users.by_name, spec.grants, users.configured))

    def degradations(self) -> Iterator[Degradation]:
        """Yield the problems that affect only some of the Store's users.

        These are virtual hosts that are out of disk space, and dead letters that cannot be delivered. They also include
        bindings and forwarding routes whose creators have lost access or no longer exist.
        """
        yield from (Degradation("VirtualHostFull", problem) for problem in self._disk.full.values())
        yield from self.broker.set_aside.degradations()
        yield from self.broker.route_owners.problems()

    def warnings(self) -> Iterator[Degradation]:
        """Yield the warnings about unrouted messages, and about MQTT backlogs that have used half of their space."""
        yield from self.broker.unrouted.warnings()
        yield from (Degradation("BacklogSpaceFilling", problem) for problem in self.mqtt.space.filling.values())

    def protocols(self) -> dict[str, Callable[[Client], ClientProtocol]]:
        """Return the factory that creates a connection's protocol handler, for each listener name."""
        amqp = partial(AmqpConnection, self.broker, self._amqp_routes)
        mqtt = partial(MqttConnection, self.broker, self.mqtt)
        return {"amqp": amqp, "amqps": amqp, "mqtt": mqtt, "mqtts": mqtt, "management": self._management.connection}

    def quiesce(self) -> None:
        """Begin a shutdown: disconnect the MQTT clients without publishing their wills.

        From now on, consumers that leave do not trigger the auto-deletion of queues.
        """
        self.broker.queues.stopping = True
        self.mqtt.stop()

    async def flush(self) -> None:
        """Wait until all changes made so far to the queues and the MQTT state are committed."""
        if self.started:
            await self.broker.mqtt_state.flush()
        await self.hub.flush()

    async def close(self) -> None:
        """Close the protocol servers, the broker and then the queues.

        Each component closes before the ones that it writes to.
        """
        for task in self._running:
            task.cancel()
        await asyncio.gather(*self._running, return_exceptions=True)
        await self._relief.close()
        if self.started:
            self._disk.save()
        await self._management.close()
        await self.mqtt.close()
        await self.broker.close()
        await self._lifecycle.close()
        await self.hub.close()

    def collect(self) -> Iterator[Metric]:
        """Yield the Prometheus metrics of the queues, the broker, the quotas and MQTT."""
        if self.started:
            queues = self.broker.list_queues(UNRESTRICTED)
            yield from service_metrics(self.hub.snapshot(), list(map(queues.describe, queues.entries)))
            yield from self.broker.collect()
            yield from self._undo_space.collect()
            yield from collect_usage(self._connections)
        yield from administration.collect(self.mqtt)
