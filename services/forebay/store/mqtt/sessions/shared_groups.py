"""Implements MQTT shared subscriptions.

Each pair of group name and topic filter has its own queue. After its last subscriber has left, the queue is kept for a
short time if it has messages, or if that subscriber's session has ended.
"""

import asyncio
from collections import Counter
from contextlib import suppress

from forebay.common.qualified_names import qualify, split
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.broker import Broker
from forebay.store.broker.queue import Queue
from forebay.store.mqtt.context import Context
from forebay.store.mqtt.wire.errors import MqttError
from forebay.store.mqtt.wire.topics import SHARE, Filter, TopicTree

PREFIX = "amq.share."


def queue_name(host: str, shared: Filter) -> str:
    """Return the name of a shared subscription's queue."""
    return qualify(host, f"{PREFIX}{shared.group}/{shared.pattern}")


class SharedGroups:
    """Routes messages to the queues of MQTT shared subscriptions, and counts the subscribers of each."""

    def __init__(self, context: Context, broker: Broker) -> None:
        self.names: set[str] = set()
        """The queue names of the active shared subscriptions.

        A shared subscription is active while it has subscribers, or is kept for a grace period in case one returns.
        """
        self.limits = broker.shared_limits(context)
        self.queue = broker.queue
        self._context = context
        self._broker = broker
        self._queues = broker.queues
        self._routes_changed = broker.topology.changed
        self._tree: TopicTree[Counter[str]] = TopicTree()
        self._recovered: list[tuple[str, Filter]] = []
        self._grace_timers: dict[str, asyncio.TimerHandle] = {}
        """Timers that keep a shared subscription's queue while its clients may reconnect, by queue name.

        A running timer counts as one subscriber, so the queue is not deleted.
        """

    def hold(self) -> None:
        """After a restart, keep the queues of shared subscriptions until their clients can reconnect.

        The Store forgets non-persistent sessions at a restart, so such a queue may seem to have no subscribers.
        """
        for host, name in map(split, self._queues.by_name):
            if name.startswith(PREFIX):
                with suppress(MqttError):
                    self._recovered.append((host, Filter.parse(SHARE + name.removeprefix(PREFIX))))
                    self.join(*self._recovered[-1])

    def start(self) -> None:
        """Start the grace period in which clients can reconnect to the shared subscriptions recovered at startup.

        Each subscription's queue is kept during that period. An update of the queues' length limits is scheduled too.
        """
        self.reconfigure()
        while self._recovered:
            host, shared = self._recovered.pop()
            self.keep(host, shared)
            self._release(host, shared)

    def keep(self, host: str, shared: Filter) -> None:
        """Keep a shared subscription's queue for `grace_seconds` from now, in case a subscriber returns."""
        name = queue_name(host, shared)
        if timer := self._grace_timers.get(name):
            timer.cancel()
        else:
            self.join(host, shared)
        loop = asyncio.get_running_loop()
        self._grace_timers[name] = loop.call_later(self._context.grace_seconds, self._end_grace, host, shared)

    def _end_grace(self, host: str, shared: Filter) -> None:
        del self._grace_timers[queue_name(host, shared)]
        self._release(host, shared)

    def reconfigure(self) -> None:
        """Schedule an update of the length limits of all shared subscription queues, after new settings."""
        for name in self.names:
            self.limits.watch(name)

    def queues(self) -> list[Queue]:
        """Return the queues of the active shared subscriptions."""
        return [self.queue(name) for name in self.names if name in self._queues.by_name]

    def matching(self, host: str, topic: str) -> list[str]:
        """Return the names of the queues of the shared subscriptions whose filters match a topic."""
        groups = self._tree.filters_matching(host, topic) if self._tree.children else ()
        return [name for members in groups for name in members if name in self._queues.by_name]

    def join(self, host: str, shared: Filter) -> None:
        """Count one more member of a shared subscription, and route matching messages to its queue."""
        self._tree.setdefault(host, shared.pattern, Counter())[queue_name(host, shared)] += 1
        self.names.add(queue_name(host, shared))
        self._routes_changed()

    def leave(self, host: str, shared: Filter) -> None:
        """Record that a subscriber has left a shared subscription.

        If the subscription's queue has messages, it is kept for the reconnection grace period, because some clients
        unsubscribe before they restart.
        """
        if self._backlog(queue_name(host, shared)):
            self.keep(host, shared)
        self._release(host, shared)

    def _backlog(self, name: str) -> int:
        return self._broker.queue(name).total_messages if name in self._queues.by_name else 0

    def _release(self, host: str, shared: Filter) -> None:
        """Count one subscriber fewer for a shared subscription, and delete its queue if none is left.

        A running grace period for reconnecting counts as a subscriber. No queue is deleted while the Store shuts down.
        """
        members = self._tree.setdefault(host, shared.pattern, Counter())
        name = queue_name(host, shared)
        members[name] -= 1
        if not members[name]:
            del members[name]
            self.names.remove(name)
            if not members:
                self._tree.remove(host, shared.pattern)
            if not self._context.stopping:
                self._context.drops["session-ended"] += self._backlog(name)
                self.limits.forget(name)
                if queue := self._queues.by_name.get(name):
                    self._queues.delete(queue, "auto-delete")

    async def open(self, host: str, shared: Filter) -> Queue:
        """Return the queue of a shared subscription, creating it if necessary. Raises `ServiceError`."""
        name = queue_name(host, shared)
        self.join(host, shared)  # If the session ends meanwhile, this removes the new queue.
        try:
            await self._queues.idle(name)
            if name not in self._queues.by_name:
                await self._queues.create(pb.QueueDeclaration(name=name, durable=True))
            self.limits.watch(name)
            return self._broker.queue(name)
        finally:
            self._release(host, shared)
