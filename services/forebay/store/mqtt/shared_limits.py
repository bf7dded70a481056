"""Gives the queue of a shared subscription the limits of a session."""

from contextlib import suppress
from dataclasses import dataclass, replace
from math import inf
from typing import TYPE_CHECKING

from forebay.runtime.errors import UnavailableError
from forebay.store.mqtt.context import Context
from forebay.store.queueing.queue_process import QueueProcess
from forebay.util.qualified_names import split

if TYPE_CHECKING:
    from forebay.store.queueing.live_queue import LiveQueue

PREFIX = "share/"
"""A key continues with the name of the queue. Its value is the number and size of the messages in the allowance."""
BURST_FACTOR = 10
"""A connected group may exceed a low limit by this factor, since a burst is queued before any member has its turn."""
MAX_BURST = 100_000


@dataclass(slots=True)
class _Group:
    queue: QueueProcess
    is_measured: bool = False
    dropped: int = 0


class SharedLimits:
    """A queue may hold its allowance, and as much as a session in addition.

    The allowance is the backlog at the last start, join or leave, so that none of these drops a message. It never grows
    beyond a burst and the messages in flight, or a member that keeps reconnecting would lift the limit. Only the first
    one can be larger, which keeps the backlog of a release without limits.
    """

    def __init__(self, context: Context) -> None:
        self._context = context
        self._groups: dict[str, _Group] = {}
        self._changed: set[str] = set()
        """The queues that have started, dropped messages or got new settings."""

    def watch(self, queue: QueueProcess) -> None:
        """Limit a queue from the next `update` on."""
        name = queue.spec.name
        self._changed.add(name)
        if name in self._groups and self._groups[name].queue is queue:
            return
        self._groups[name] = _Group(queue)
        on_started = queue.on_started

        def watch_drops(live: "LiveQueue") -> None:
            live.core.on_overflow = lambda _: self._changed.add(name)

        def started(live: "LiveQueue") -> None:
            on_started(live)
            watch_drops(live)
            self._changed.add(name)

        queue.on_started = started
        if queue.live:
            watch_drops(queue.live)

    def forget(self, name: str) -> None:
        """Handle the removal of a queue."""
        self._groups.pop(name, None)
        self._context.table.delete(PREFIX + name)

    def members_change(self, queue: QueueProcess, difference: int) -> None:
        """Call it before a member joins (1) or leaves (-1), because the messages that it returns need room."""
        group = self._groups.get(queue.spec.name)
        if group and group.queue is queue:
            group.is_measured = False
            self._apply(group, difference)

    def update(self) -> None:
        """Set the limits of the queues that have changed, and count their drops."""
        for name in list(self._changed):
            self._changed.remove(name)
            if group := self._groups.get(name):
                self._apply(group)

    @property
    def _burst(self) -> int:
        limit = self._context.settings.max_session_messages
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
        settings = self._context.settings
        count, size = self._allowance(spec.name)
        is_connected = len(queue.live.dispatcher.consumers) + joining > 0
        max_length = max(count + settings.max_session_messages, self._burst if is_connected else 0)
        spec = replace(spec, max_length=max_length, max_bytes=size + settings.max_session_bytes)
        if spec != queue.spec:
            with suppress(UnavailableError):
                queue.change(spec)
        if dropped := queue.counters.dropped - group.dropped:
            group.dropped += dropped
            self._count_drops(spec.name, dropped)

    def _measure(self, name: str, live: "LiveQueue") -> None:
        depth = live.core.depth
        count = depth.ready + depth.unacked
        size = depth.ready_bytes + depth.unacked_bytes
        if PREFIX + name in self._context.table.values:
            last_count, last_size = self._allowance(name)
            count = min(count, max(last_count, self._burst + depth.unacked))
            size = min(size, max(last_size, self._context.settings.max_session_bytes + depth.unacked_bytes))
        self._context.table.put(PREFIX + name, b"%d %d" % (count, size))

    def _allowance(self, name: str) -> list[int]:
        return [int(each) for each in self._context.table.values[PREFIX + name].split()]

    def admits_qos_0(self, queue: QueueProcess) -> bool:
        """Return whether a member is connected and the queue is less than half full. Otherwise count a drop."""
        if not (queue.live and len(queue.live.dispatcher.consumers)):
            self._context.drops["offline"] += 1
            return False
        spec = queue.spec
        backing = queue.live.core.backing
        if 2 * len(backing) >= (spec.max_length or inf) or 2 * backing.octets >= (spec.max_bytes or inf):
            self._count_drops(spec.name, 1)
            return False
        return True

    def _count_drops(self, name: str, count: int) -> None:
        self._context.drops["session-limit"] += count
        problem = f"messages of the shared subscription {split(name)[1]!r} were dropped, because its backlog is full"
        self._context.report("BACKLOG_FULL", f"{problem}: raise spec.mqtt.maxSessionMessages or maxSessionBytes", name)
