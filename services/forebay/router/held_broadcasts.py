"""Buffers broadcasts separately for each Router thread that is too slow to keep up.

The other endpoints of the same client process are not delayed. The process still receives each broadcast immediately,
with a list of the slow endpoints that must skip it. The buffered broadcasts are kept if the client reconnects.
Urgent broadcasts to a connected endpoint are not buffered.
"""

from collections.abc import Callable, Collection
from typing import NamedTuple

from forebay.common.clock import Clock
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.flags import MULTICAST
from forebay.protocols.router.message import ENVELOPE_BYTES
from forebay.router.backlog import BroadcastBacklog, Fate, ThreadId
from forebay.router.group_routes import GroupRoutes
from forebay.router.output_queue import OutputQueue
from forebay.router.registry import ThreadRegistry
from forebay.router.settings import OutputQueueLimits

MAX_NAME_BYTES = ENVELOPE_BYTES // 2
"""Limit on the total bytes of the names of one client process's slow Router threads.

The router buffers broadcasts separately for such threads, and each broadcast to the process lists their names so that
they skip it. Once the limit is reached, no further thread of that process gets a buffer (backlog).
"""
NAME_OVERHEAD = 4
RETURN_SECONDS = 120.0
"""Seconds for which the router keeps a disconnected Router thread's buffered broadcasts, in case it reconnects."""


class _Detached(NamedTuple):
    backlog: BroadcastBacklog
    groups: Collection[str]
    since: float


class HeldBroadcasts:
    """Buffers broadcasts for Router threads that cannot keep up.

    Each such thread has its own queue, called its backlog.
    """

    def __init__(
        self, groups: GroupRoutes, registry: ThreadRegistry, router: str, clock: Clock, on_loss: Callable[[int], None]
    ) -> None:
        """Create an empty table. `on_loss` is called with the number of messages in a backlog that is discarded."""
        self.processes: dict[OutputQueue, dict[str, BroadcastBacklog]] = {}
        """The broadcast backlogs of connected threads, by their process's output queue and their name."""
        self.detached: dict[ThreadId, _Detached] = {}
        """The buffered broadcasts of each slow Router thread that has disconnected, kept in case it reconnects."""
        self.on_created: Callable[[BroadcastBacklog], None] = lambda _: None
        self._absent: dict[str, dict[ThreadId, BroadcastBacklog]] = {}
        """The buffered broadcasts (backlogs) of disconnected Router threads, by group name and then by thread.

        A thread is listed under each group that it had joined.
        """
        self._groups = groups
        self._registry = registry
        self._router = router
        self._clock = clock
        self._on_loss = on_loss

    def queues(self) -> set[BroadcastBacklog]:
        """Return the broadcast queues (backlogs) of all slow Router threads, connected or disconnected."""
        connected = {backlog for threads in self.processes.values() for backlog in threads.values()}
        return connected | {kept.backlog for kept in self.detached.values()}

    def set_held(self, process: OutputQueue, thread: ThreadId, *, held: bool) -> None:
        """Start buffering the broadcasts for a slow Router thread or, if `held` is False, resume delivering them."""
        if held:
            self._connect(process, thread, is_adopted=False)
        if backlog := self.processes.get(process, {}).get(thread.name):
            backlog.is_held = held
            backlog.wake()
            process.wake()

    def resume(self, process: OutputQueue, thread: ThreadId, *, had_backlog: bool) -> None:
        """Resume sending an endpoint the broadcasts that were buffered for it before it reconnected.

        They may have been buffered by this router or, if `had_backlog` is set, by the endpoint's previous router.
        """
        if had_backlog or thread in self.detached:
            self._connect(process, thread, is_adopted=True)

    def _connect(self, process: OutputQueue, thread: ThreadId, *, is_adopted: bool) -> None:
        names = self.processes.get(process, {})
        if thread.name in names or sum(len(name.encode()) + NAME_OVERHEAD for name in names) >= MAX_NAME_BYTES:
            return
        if thread in self.detached:
            backlog = self._take_detached(thread)
        else:
            backlog = BroadcastBacklog(thread, process.limits, is_adopted=is_adopted)
            self.on_created(backlog)
        backlog.process = process
        backlog.wake()
        self.processes.setdefault(process, {})[thread.name] = backlog

    def adopt(self, thread: ThreadId) -> None:
        """Take responsibility for the broadcasts that an earlier router left in Redis for a slow endpoint.

        This does nothing if the endpoint is now connected to another router.
        """
        if not self._has_moved(thread):
            backlog = BroadcastBacklog(thread, OutputQueueLimits(), is_adopted=True)
            self.on_created(backlog)
            self._keep(backlog, ())

    def confirm(self, process: OutputQueue, thread: str, ticket: int) -> None:
        """Record that a slow Router thread has received its buffered broadcasts, up to the batch number `ticket`."""
        if backlog := self.processes.get(process, {}).get(thread):
            backlog.confirm(ticket)
            process.wake()

    def split(
        self, parcel: pb.Parcel, group: str, process: OutputQueue
    ) -> tuple[list[BroadcastBacklog], pb.Parcel | None]:
        """Divide a broadcast between a process's slow group members and its other members.

        Return the slow members' backlogs, and a copy of the broadcast for the others, or None if there are no others.
        """
        threads = self.processes[process]
        slow = [name for name in threads if self._groups.is_member(group, name)]
        backlogs = [threads[name] for name in slow]
        if len(slow) == self._groups.members_at(group, process):
            return backlogs, None
        shared = pb.Parcel(except_threads=slow)
        shared.MergeFrom(parcel)
        return backlogs, shared

    def absent_members(self, group: str) -> list[BroadcastBacklog]:
        """Return the backlogs of a group's members that are disconnected."""
        return list(self._absent.get(group, {}).values())

    def is_congested(self, group: str) -> bool:
        """Return whether a group's broadcasts arrive faster than they can be written to Redis.

        Only the buffers of the slow members that are currently connected are checked.
        """
        return any(
            backlog.is_congested and self._groups.is_member(group, name)
            for process in self._groups.output_queues(group)
            for name, backlog in self.processes.get(process, {}).items()
        )

    def forward(self, process: OutputQueue) -> None:
        """Move the buffered broadcasts of a process's slow Router threads to its output queue, as room allows.

        For a thread that has caught up, stop buffering, and send an empty batch to tell it so.
        """
        for thread, backlog in list(self.processes[process].items()):
            if backlog.forward(process):
                process.parcel(pb.Parcel(flags=MULTICAST, held_for=thread))
                self._disconnect(process, thread)
                self._end(backlog, Fate.DELIVERED)

    def detach(self, process: OutputQueue, thread: str) -> None:
        """Keep the buffered broadcasts, if any, of an endpoint that has disconnected and may reconnect.

        Call this before the endpoint is removed from its groups, because it records those groups in order to keep
        buffering their broadcasts.
        """
        if backlog := self._disconnect(process, thread):
            self._keep(backlog, frozenset(self._groups.of(thread)))

    def discard(self, process: OutputQueue, thread: str) -> None:
        """Discard any broadcasts that are buffered for a Router thread, because the thread has ended."""
        if backlog := self._disconnect(process, thread):
            self._end(backlog, Fate.DISCARDED)

    def tick(self) -> None:
        """Clean up the buffered broadcasts of disconnected endpoints.

        If an endpoint has connected to another router, its broadcasts are left in Redis for that router. They are
        discarded if a different endpoint has taken its name, or if it has not reconnected within `RETURN_SECONDS`.
        """
        for thread, detached in list(self.detached.items()):
            if self._has_moved(thread):
                self._end(detached.backlog, Fate.HANDED_OVER)
            elif thread.name in self._registry.entries or self._clock.monotonic() >= detached.since + RETURN_SECONDS:
                self._end(detached.backlog, Fate.DISCARDED)

    def hand_over(self) -> None:
        """Stop serving all buffered broadcasts, and leave them in Redis.

        The router to which each slow endpoint connects next takes them over.
        """
        for backlog in self.queues():
            backlog.disconnect()
            self._end(backlog, Fate.HANDED_OVER)
        self.processes.clear()

    def _has_moved(self, thread: ThreadId) -> bool:
        entry = self._registry.entries.get(thread.name)
        return entry is not None and entry.incarnation == thread.incarnation and entry.router != self._router

    def _keep(self, backlog: BroadcastBacklog, groups: Collection[str]) -> None:
        if backlog.thread in self.detached:
            self._take_detached(backlog.thread)
        self.detached[backlog.thread] = _Detached(backlog, groups, self._clock.monotonic())
        for group in groups:
            self._absent.setdefault(group, {})[backlog.thread] = backlog

    def _take_detached(self, thread: ThreadId) -> BroadcastBacklog:
        detached = self.detached.pop(thread)
        for group in detached.groups:
            del self._absent[group][thread]
            if not self._absent[group]:
                del self._absent[group]
        return detached.backlog

    def _disconnect(self, process: OutputQueue, thread: str) -> BroadcastBacklog | None:
        threads = self.processes.get(process, {})
        if backlog := threads.pop(thread, None):
            backlog.disconnect()
            if not threads:
                del self.processes[process]
        return backlog

    def _end(self, backlog: BroadcastBacklog, fate: Fate) -> None:
        if backlog.thread in self.detached:
            self._take_detached(backlog.thread)
        backlog.fate = fate
        backlog.wake()
        if fate is Fate.DISCARDED:
            self._on_loss(backlog.messages)
