"""Starts, runs and stops the MQTT state of a Store."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from itertools import count

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import UnavailableError
from forebay.runtime.tasks import Supervisor
from forebay.store.access.principal import Principal
from forebay.store.backing.positions import get_levels
from forebay.store.broker.broker import CLOSE_SECONDS
from forebay.store.broker.session import Session
from forebay.store.mqtt.context import Context
from forebay.store.mqtt.dispatcher import Dispatcher
from forebay.store.mqtt.errors import MqttError, Reason
from forebay.store.mqtt.messages import sender_of
from forebay.store.mqtt.sessions import Sessions
from forebay.store.mqtt.topics import swap_separators
from forebay.store.mqtt.wills import Wills
from forebay.store.queueing.live_queue import LiveQueue
from forebay.util.qualified_names import split

SAVE_SECONDS, SAVES_PER_SWEEP = 0.5, 120
"""Interval at which the acknowledgements of QoS 1 are stored."""
OPEN_SECONDS = 8.0
"""Time for which a client waits for the recovery."""


class MqttServer:
    """It creates its queues for the first client. `find_user` returns a user or device, or raises `ServiceError`."""

    def __init__(self, context: Context, find_user: Callable[[str, str], Principal]) -> None:
        self.context = context
        self.sessions = Sessions(context, Wills(context, self._check_will))
        self.in_use = asyncio.Event()
        self.ready = asyncio.Event()
        self._find_user = find_user
        self._queue = context.broker.mqtt_log
        self._first_unused = 0
        self._resumed = False
        self._running: list[asyncio.Task[None]] = []

    async def load(self) -> None:
        """Recover the subscriptions. That must precede the first publish, which would otherwise miss them."""
        await self.context.table.load()
        self._first_unused = self.sessions.load()
        await self._queue.recover()
        if self._queue.process or self.context.table.values:
            self._use()
        if self._queue.process and self._queue.process.live:
            self._skip_used(self._queue.process.live)

    def _skip_used(self, live: LiveQueue) -> None:
        """Reuse no position that sessions know, even if the log has lost its newest messages."""
        get_levels(live.core.backing)[0].skip_to(self._first_unused)

    def _use(self) -> None:
        if not self.in_use.is_set():
            self.in_use.set()
            self.context.broker.topology.subscribers = self.sessions.subscriptions.targets
            self.context.broker.topology.changed()

    def start(self, tasks: Supervisor) -> None:
        """Start serving, once all queues are bound."""
        jobs = {"MQTT state": self.context.table.run, "MQTT messages": self._run, "MQTT progress": self._save}
        self._running = [tasks.spawn(name, job) for name, job in jobs.items()]

    async def open(self) -> None:
        """Wait until clients can be served. Raises `UnavailableError`."""
        self._use()
        if not self.ready.is_set():
            with suppress(TimeoutError):
                await asyncio.wait_for(self.ready.wait(), OPEN_SECONDS)
        if not self.ready.is_set():
            problem = "the MQTT sessions are not available yet: try again, and check the Store's status"
            raise UnavailableError(problem, reason="QUEUE_RECOVERING", retry_after=1.0)

    async def _run(self) -> None:
        await self.in_use.wait()
        process = await self._queue.open()
        while not self.context.stopping:
            with suppress(UnavailableError), process.running() as live:
                await self._serve(live)
            self._suspend(MqttError(Reason.UNSPECIFIED_ERROR, f"{process.spec.name} is restarting", "QUEUE_CRASHED"))
            await self.context.clock.sleep(SAVE_SECONDS)

    async def _serve(self, live: LiveQueue) -> None:
        sessions = self.sessions
        self._skip_used(live)
        sessions.dispatcher = Dispatcher(self.context, live, sessions.subscriptions, sessions.by_key.values())
        await sessions.dispatcher.recover()
        if self.context.stopping:
            return
        sessions.start_timers()
        if not self._resumed:
            self._resumed = True
            sessions.receipts.resume()
            sessions.wills.resume()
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
                dispatcher.save_all()
                dispatcher.log.work.set()  # It then notices a crash of its queue.

    def check_retained(self, message: pb.Message, size: int) -> None:
        """Raise `MqttError` unless there is room to retain a message of this stored size."""
        limits = self.context.settings.max_retained_bytes, self.context.broker.hub.memory.shares.mqtt_messages
        self.sessions.dispatcher.retained.reserve(
            split(message.exchange)[0], swap_separators(message.address), size, *limits
        )

    def _check_will(self, message: pb.Message) -> None:
        sender = sender_of(message)
        Session(self.context.broker, self._find_user(sender.user, sender.device)).check_publish(
            sender.exchange, message.address
        )
        if message.mqtt.retain and message.body:
            self.check_retained(message, message.ByteSize())

    def stop(self) -> None:
        """Disconnect the clients, without publishing their wills."""
        self.context.stopping = True
        self._suspend(MqttError(Reason.SHUTTING_DOWN, "the Store is shutting down"))

    async def close(self) -> None:
        """Store the last changes."""
        self.stop()
        with suppress(TimeoutError):
            await asyncio.wait_for(self.context.table.flush(), CLOSE_SECONDS if self._running else 0)
        for task in self._running:
            task.cancel()
        await asyncio.gather(*self._running, return_exceptions=True)
