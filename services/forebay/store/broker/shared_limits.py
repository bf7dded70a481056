"""Applies the length limits of an MQTT session to the queue of each MQTT shared subscription."""

from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Protocol

from forebay.api.v1alpha1 import MqttSettings
from forebay.api.v1alpha1.store import UNLIMITED
from forebay.common.errors import UnavailableError
from forebay.store.broker.declared_queues import DeclaredQueues
from forebay.store.broker.queue import Queue
from forebay.store.broker.records import SHARE, Allowance
from forebay.store.broker.table import Table
from forebay.store.queueing.live_queue import LiveQueue, QueueListeners
from forebay.store.queueing.queue_process import QueueProcess

BURST_FACTOR = 10
"""Multiple of the MQTT session message limit that a shared subscription may queue during a burst.

It applies while the subscription has connected members, because a burst is queued before any member can consume it. The
factor never raises the limit above `MAX_BURST`.
"""
MAX_BURST = 100_000


class GroupOwner(Protocol):
    """The MQTT server, as seen by the code that limits the queues of shared subscriptions.

    It provides the MQTT settings, and counts dropped messages.
    """

    settings: MqttSettings

    def count_group_overflow(self, queue: str, count: int) -> None:
        """Count messages that were dropped because the queue of an MQTT shared subscription is full."""
        ...

    def count_group_offline(self) -> None:
        """Count a message that was dropped because no member of its MQTT shared subscription is connected."""
        ...


@dataclass(slots=True)
class _Group:
    queue: QueueProcess
    is_measured: bool = False
    dropped: int = 0


class SharedLimits:
    """Sets the length limits of the queues of MQTT shared subscriptions.

    Each queue gets the limits of one MQTT session, if any, plus an allowance. That is set to the queue's backlog when
    the queue starts and when a subscriber joins or leaves, so that these events drop no messages.

    The allowance never grows beyond the permitted burst size plus the unacknowledged messages. Otherwise a subscriber
    that keeps reconnecting could raise the limits without end. Only a queue's first allowance can be larger, which
    preserves a backlog left by a release that had no limits.
    """

    def __init__(self, owner: GroupOwner, queues: DeclaredQueues, table: Table, listeners: QueueListeners) -> None:
        self._owner = owner
        self._queues = queues
        self._table = table
        self._groups: dict[str, _Group] = {}
        self._changed: set[str] = set()
        """Names of the shared subscription queues that the next `update` must look at.

        They have started, dropped messages or got new settings.
        """
        listeners.started.append(self._note_change)
        listeners.overflowed.append(self._note_change)

    def watch(self, name: str) -> None:
        """Have the next `update` set the length limits of this shared subscription's queue, if it exists."""
        if declared := self._queues.by_name.get(name):
            self._changed.add(name)
            if name not in self._groups or self._groups[name].queue is not declared.process:
                self._groups[name] = _Group(declared.process)

    def _note_change(self, live: LiveQueue) -> None:
        if live.core.spec.name in self._groups:
            self._changed.add(live.core.spec.name)

    def forget(self, name: str) -> None:
        """Stop tracking the queue of a removed shared subscription, and delete its stored extra capacity."""
        self._groups.pop(name, None)
        SHARE.delete(self._table, name)

    def members_change(self, queue: Queue, difference: int) -> None:
        """Update the limits of a shared subscription's queue just before a subscriber joins or leaves.

        `difference` is 1 for a join and -1 for a leave. The new limits leave room for messages that are requeued.
        """
        group = self._groups.get(queue.spec.name)
        if group and group.queue is queue:
            group.is_measured = False
            self._apply(group, difference)

    def update(self) -> None:
        """Recompute the length limits of the shared subscription queues that have changed.

        Also report how many messages each of these queues has dropped since its last update.
        """
        for name in list(self._changed):
            self._changed.remove(name)
            if group := self._groups.get(name):
                self._apply(group)

    @property
    def _burst(self) -> int:
        limit, _ = self._owner.settings.session_limits
        return max(limit, min(BURST_FACTOR * limit, MAX_BURST))

    def _apply(self, group: _Group, joining: int = 0) -> None:
        queue = group.queue
        spec = queue.spec
        if not queue.live:
            self._changed.add(spec.name)
            return
        if not group.is_measured:
            self._measure(spec.name, queue.live)
            group.is_measured = True
        max_count, max_bytes = self._owner.settings.session_limits
        count, size = SHARE.read(self._table, spec.name)
        is_connected = len(queue.live.dispatcher.consumers) + joining > 0
        max_length = max(count + max_count, self._burst if is_connected else 0)
        spec = replace(
            spec,
            max_length=None if max_count == UNLIMITED else max_length,
            max_bytes=None if max_bytes == UNLIMITED else size + max_bytes,
        )
        if spec != queue.spec:
            with suppress(UnavailableError):
                queue.change(spec)
        if dropped := queue.counters.dropped - group.dropped:
            group.dropped += dropped
            self._owner.count_group_overflow(spec.name, dropped)

    def _measure(self, name: str, live: LiveQueue) -> None:
        depth = live.core.depth
        count = depth.ready + depth.unacked
        size = depth.ready_bytes + depth.unacked_bytes
        if last := SHARE.get(self._table, name):
            count = min(count, max(last.messages, self._burst + depth.unacked))
            size = min(size, max(last.size_bytes, self._owner.settings.session_limits[1] + depth.unacked_bytes))
        SHARE.put(self._table, name, Allowance(count, size))

    def admits_qos_0(self, name: str) -> bool:
        """Return whether a shared subscription's queue accepts a QoS 0 message.

        A member must be connected, and the queue less than half full. A refusal is counted as a drop, unless the queue
        does not exist.
        """
        if name not in self._queues.by_name:
            return False
        queue = self._queues.by_name[name].process
        if not (queue.live and len(queue.live.dispatcher.consumers)):
            self._owner.count_group_offline()
            return False
        spec = queue.spec
        backing = queue.live.core.backing
        max_count, max_bytes = self._owner.settings.qos_0_limits
        if 2 * len(backing) >= (spec.max_length or max_count) or 2 * backing.octets >= (spec.max_bytes or max_bytes):
            self._owner.count_group_overflow(spec.name, 1)
            return False
        return True
