"""The MQTT server of a Store, which starts, runs and stops the handling of sessions and their messages."""

import asyncio
from collections.abc import Callable, Mapping
from contextlib import suppress
from itertools import count

from forebay.api.v1alpha1 import MqttSettings
from forebay.common.clock import Clock
from forebay.common.errors import UnavailableError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.tasks import Supervisor
from forebay.store.access.principal import Principal
from forebay.store.broker.broker import CLOSE_SECONDS, Broker
from forebay.store.broker.internal_queue import RunningQueue
from forebay.store.broker.mqtt_log import MQTT_LOG
from forebay.store.broker.session import Session
from forebay.store.mqtt.backlogs.backlog_space import BacklogSpace
from forebay.store.mqtt.backlogs.dispatcher import Dispatcher
from forebay.store.mqtt.backlogs.feeds import Feeds
from forebay.store.mqtt.backlogs.log_admission import LogAdmission
from forebay.store.mqtt.backlogs.trimmer import SESSIONS_PER_TURN
from forebay.store.mqtt.connections.acknowledger import Acknowledger
from forebay.store.mqtt.connections.presence import Presence, check_not_reserved
from forebay.store.mqtt.connections.refused import RefusedMessages
from forebay.store.mqtt.connections.routes import Routes
from forebay.store.mqtt.context import Context
from forebay.store.mqtt.sessions.receipts import Receipts
from forebay.store.mqtt.sessions.session import ClientSession
from forebay.store.mqtt.sessions.sessions import Sessions
from forebay.store.mqtt.sessions.shared_groups import SharedGroups
from forebay.store.mqtt.sessions.subscriptions import Subscriptions
from forebay.store.mqtt.sessions.wills import Wills
from forebay.store.mqtt.wire.errors import MqttError, Reason
from forebay.store.mqtt.wire.messages import ClientKey, sender_of
from forebay.store.mqtt.wire.topics import swap_separators
from forebay.store.queueing.publishing.topology import Subscribers

SAVE_SECONDS, SAVES_PER_SWEEP = 0.5, 120
"""The intervals for saving the MQTT sessions' delivery progress and for removing expired messages.

The progress, such as QoS 1 acknowledgements, is saved every `SAVE_SECONDS`. Expired messages are removed once every
`SAVES_PER_SWEEP` saves.
"""
OPEN_SECONDS = 8.0
"""Maximum seconds that a client waits for the Store to restore its MQTT state from disk."""


class MqttServer:
    """The MQTT broker inside a Store, which owns the sessions, subscriptions and retained messages.

    Its internal queues are not created until the first client needs them. The callback `find_user` returns the
    permissions of a user or device, or raises `ServiceError`.
    """

    def __init__(
        self,
        broker: Broker,
        clock: Clock,
        find_user: Callable[[str, str], Principal],
        report: Callable[[str, str, str], None],
    ) -> None:
        """Create the MQTT server's components.

        `report` is called about dropped messages and full backlogs. It receives a reason code, a description, and the
        affected client ID, queue or virtual host.
        """
        context = Context(broker.mqtt_state, broker.route, broker.memory, clock, report, broker.quotas, broker.unrouted)
        groups = SharedGroups(context, broker)
        feeds = Feeds(broker.topology.changed, self._find_session, context.quotas.sessions)
        self.context = context
        self.space = BacklogSpace(context, feeds, groups)
        self.admission = LogAdmission(self.space, self._check_retained)
        self.acknowledger = Acknowledger()
        self.read_ahead = 0
        """Bytes of the received packets that wait, in all connections whose messages wait for room."""
        self.refused = RefusedMessages(broker)
        self.routes = Routes(context, broker.topology, groups)
        self._users_changed = True
        self.sessions = Sessions(
            context,
            Subscriptions(context, groups, feeds, self._permissions),
            Receipts(context, broker.publisher),
            Wills(context, broker.publisher, self._check_will, self._changed_since),
            Presence(context, broker.publisher),
        )
        self.in_use = asyncio.Event()
        self.ready = asyncio.Event()
        self._find_user = find_user
        self._broker = broker
        self._queue = broker.mqtt_log
        self._first_unused = 0
        """The lowest position that a new message in the MQTT message log may get.

        It is beyond every message that a stored session refers to. The positions of those messages are thus not reused,
        even if the log has lost its newest messages.
        """
        self._started_at = 0
        """The position that the MQTT message log had reached when this process opened it."""
        self._resumed = False
        self._running: list[asyncio.Task[None]] = []

    async def load(self) -> None:
        """Restore the persistent MQTT sessions and their subscriptions from disk.

        Call it before anything is published, or the messages would not be routed to those subscriptions.
        """
        await self.context.table.load()
        self._first_unused = max(self.sessions.load(), self.sessions.wills.last_position())
        await self._queue.recover()
        if self._queue.process or self.context.table.values:
            self._use()
        if self._queue.is_running:
            with self._queue.running() as queue:
                queue.skip_to(self._first_unused)
                self._started_at = queue.end

    def _find_session(self, key: ClientKey) -> ClientSession | None:
        return self.sessions.by_key.get(key)

    def _use(self) -> None:
        if not self.in_use.is_set():
            self.in_use.set()
            self.admission.active = True
            self._broker.topology.set_subscribers(Subscribers(self.sessions.subscriptions.targets, MQTT_LOG))

    def _check_retained(self, message: pb.Message, size: int) -> None:
        self.sessions.dispatcher.check_retained(message, size)

    def start(self, tasks: Supervisor) -> None:
        """Start the MQTT server's background tasks. Call it once all queues have their bindings."""
        jobs = {"MQTT state": self.context.table.run, "MQTT messages": self._run, "MQTT progress": self._save}
        self._running = [tasks.spawn(name, job) for name, job in jobs.items()]

    def reconfigure(self, settings: MqttSettings) -> None:
        """Apply new MQTT settings, and schedule a check of the sessions against the users' permissions."""
        self.context.settings = settings
        self.routes.groups.reconfigure()
        self._users_changed = True
        self._broker.topology.changed()

    async def open(self) -> None:
        """Wait until the MQTT sessions are recovered and clients can connect.

        Raises `UnavailableError` if that takes longer than `OPEN_SECONDS`.
        """
        self._use()
        if not self.ready.is_set():
            with suppress(TimeoutError):
                async with asyncio.timeout(OPEN_SECONDS):
                    await self.ready.wait()
        if not self.ready.is_set():
            problem = "the MQTT sessions are not available yet: try again, and check the Store's status"
            raise UnavailableError(problem, reason="QUEUE_RECOVERING", retry_after=1.0)

    async def _run(self) -> None:
        await self.in_use.wait()
        process = await self._queue.open()
        while not self.context.stopping:
            with suppress(UnavailableError), self._queue.running() as queue:
                await self._serve(queue)
            self._suspend(MqttError(Reason.UNSPECIFIED_ERROR, f"{process.spec.name} is restarting", "QUEUE_CRASHED"))
            await self.context.clock.sleep(SAVE_SECONDS)

    async def _serve(self, queue: RunningQueue) -> None:
        sessions = self.sessions
        queue.skip_to(self._first_unused)
        sessions.dispatcher = Dispatcher(
            self.context, queue, sessions.subscriptions.feeds, self.space, self._broker.intake, sessions.by_key.values()
        )
        await sessions.dispatcher.recover()
        if self.context.stopping:
            return
        sessions.start_timers()
        if not self._resumed:
            self._resumed = True
            sessions.receipts.resume()
            sessions.presence.resume()
            sessions.wills.resume(self._started_at)
        sessions.subscriptions.groups.start()
        self.ready.set()
        await sessions.dispatcher.run()

    def _suspend(self, error: MqttError) -> None:
        if self.ready.is_set():
            self.ready.clear()
            self.sessions.suspend(error)
            self._first_unused = self.sessions.dispatcher.log.next

    async def _save(self) -> None:
        for turn in count():
            await self.ready.wait()
            await self.context.clock.sleep(SAVE_SECONDS)
            if self.ready.is_set():
                dispatcher = self.sessions.dispatcher
                if not turn % SAVES_PER_SWEEP:
                    dispatcher.retained.sweep(self.context.now_ms)
                    dispatcher.retained_lists.sweep()
                dispatcher.save_all()
                dispatcher.log.work.set()  # It then notices a crash of its queue.
                self.sessions.subscriptions.groups.limits.update()
                self.space.count_groups()
                await dispatcher.trimmer.run(everywhere=not turn % SAVES_PER_SWEEP)
                for host, problem in self.space.full.items():
                    self.context.report("BACKLOG_SPACE_FULL", problem, host)
                if self._users_changed:
                    await self._review_subscriptions()

    async def _review_subscriptions(self) -> None:
        self._users_changed = False
        for number, session in enumerate(list(self.sessions.by_key.values())):
            if not number % SESSIONS_PER_TURN:
                await asyncio.sleep(0)
            while not self.ready.is_set():
                await self.ready.wait()
            self.sessions.subscriptions.review(session)

    def _permissions(self, client: ClientKey) -> Principal:
        return self._find_user(client.user, client.device).for_client(client.client_id)

    def _changed_since(self, message: pb.Message, position: int) -> bool:
        topic = swap_separators(message.address)
        return self.sessions.dispatcher.retained.changed_since(sender_of(message).host, topic, position)

    def _check_will(self, message: pb.Message) -> None:
        sender = sender_of(message)
        Session(self._broker, self._permissions(sender)).check_publish(sender.exchange, message.address)
        check_not_reserved(self.context, message)
        if message.mqtt.retain and message.body:
            self._check_retained(message, message.ByteSize())

    def stored_bytes(self) -> Mapping[str, int]:
        """Return the size of the stored MQTT messages, by virtual host."""
        return self.sessions.dispatcher.log.sizes if self.ready.is_set() else {}

    def stop(self) -> None:
        """Disconnect all MQTT clients for a shutdown of the Store, without publishing their will messages."""
        self.context.stopping = True
        self._suspend(MqttError(Reason.SHUTTING_DOWN, "the Store is shutting down"))

    async def close(self) -> None:
        """Shut down the MQTT server: disconnect its clients, and stop its background tasks.

        It first waits, for a limited time, until the pending changes to sessions are durable.
        """
        self.stop()
        with suppress(TimeoutError):
            async with asyncio.timeout(CLOSE_SECONDS if self._running else 0):
                await self.context.table.flush()
        for task in self._running:
            task.cancel()
        await asyncio.gather(*self._running, return_exceptions=True)
