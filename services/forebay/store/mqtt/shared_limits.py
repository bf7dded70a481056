"""Gives the queue of a shared subscription the limits of a session, unless a policy sets others."""

from contextlib import suppress
from dataclasses import dataclass, replace
from math import inf

from forebay.runtime.errors import UnavailableError
from forebay.store.mqtt.context import Context
from forebay.store.queueing.queue_process import QueueProcess
from forebay.util.qualified_names import split

PREFIX = "share/"
"""A key continues with the name of the queue. Its value is the number and size of the messages allowed in addition."""
BURST_MESSAGES = 100_000
"""The lowest limit while a member is connected, since a burst enters the queue before any member has its turn."""


@dataclass(slots=True)
class _Applied:
    max_length: int | None = None
    max_bytes: int | None = None
    dropped: int = 0
    offline_burst: int | None = None
    """The limit that a burst has left when the last member went; None while one is connected."""


class SharedLimits:
    """A longer backlog from a release without these limits is allowed in addition, until it has been consumed."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._applied: dict[str, _Applied] = {}

    def apply(self, queue: QueueProcess, *, joining: bool = False) -> None:
        """Update the limits of a queue, and count what it has dropped."""
        if not queue.live:
            return
        context = self._context
        spec = queue.spec
        core = queue.live.core
        applied = self._applied.setdefault(spec.name, _Applied())
        depth = core.depth
        count, size = self._allowance(spec.name, depth.ready + depth.unacked, depth.ready_bytes + depth.unacked_bytes)
        max_length = spec.max_length
        max_bytes = spec.max_bytes
        if max_length in (None, applied.max_length):
            connected = joining or len(queue.live.dispatcher.consumers) > 0
            burst = self._burst_limit(applied, depth.ready + depth.unacked, connected=connected)
            max_length = applied.max_length = max(context.settings.max_session_messages + count, burst)
        if max_bytes in (None, applied.max_bytes):
            max_bytes = applied.max_bytes = context.settings.max_session_bytes + size
        if (max_length, max_bytes) != (spec.max_length, spec.max_bytes):
            with suppress(UnavailableError):
                queue.change(replace(spec, max_length=max_length, max_bytes=max_bytes))
        if core.counters.dropped > applied.dropped:
            self._count_drops(spec.name, core.counters.dropped - applied.dropped)
        applied.dropped = core.counters.dropped

    def _burst_limit(self, applied: _Applied, count: int, *, connected: bool) -> int:
        """Return the lowest limit. A burst outlasts a reconnect or a restart, with room for what arrives meanwhile."""
        if connected:
            applied.offline_burst = None
            return BURST_MESSAGES
        if applied.offline_burst is None:
            limit = self._context.settings.max_session_messages
            applied.offline_burst = min(count + limit, BURST_MESSAGES) if count > limit else 0
        return applied.offline_burst

    def _allowance(self, name: str, count: int, size: int) -> list[int]:
        table = self._context.table
        settings = self._context.settings
        if 2 * count <= settings.max_session_messages and 2 * size <= settings.max_session_bytes:
            table.put(PREFIX + name, b"0 0")
        elif PREFIX + name not in table.values:
            table.put(PREFIX + name, b"%d %d" % (count, size))
        return [int(each) for each in table.values[PREFIX + name].split()]

    def forget(self, name: str) -> None:
        """Handle the removal of a queue."""
        self._applied.pop(name, None)
        self._context.table.delete(PREFIX + name)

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
