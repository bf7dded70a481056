"""Keeps the broadcasts for slow threads in backlogs of their own, which outlast a connection.

The rest of their process is not delayed: it gets each broadcast at once, marked as not meant for these threads.
"""

from collections.abc import Callable, Collection
from typing import NamedTuple

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.flags import MULTICAST
from forebay.protocols.router.message import ENVELOPE_BYTES
from forebay.router.backlog import Backlog, Fate, ThreadId
from forebay.router.group_routes import GroupRoutes
from forebay.router.outlet import Outlet
from forebay.router.registry import ThreadRegistry
from forebay.router.settings import OutletLimits
from forebay.runtime.clock import Clock

MAX_NAME_BYTES = ENVELOPE_BYTES // 2
"""Limit on the names of one process's slow threads, which have to fit into a parcel's envelope."""
NAME_OVERHEAD = 4
RETURN_SECONDS = 120.0
"""Time for which a backlog waits for a thread that is disconnected."""


class _Detached(NamedTuple):
    backlog: Backlog
    groups: Collection[str]
    since: float


class HeldBroadcasts:
    """The backlogs of all slow threads."""

    def __init__(
        self, groups: GroupRoutes, registry: ThreadRegistry, router: str, clock: Clock, on_loss: Callable[[int], None]
    ) -> None:
        """`on_loss` is called with the number of messages in a backlog that is discarded."""
        self.processes: dict[Outlet, dict[str, Backlog]] = {}
        """Those of connected threads, by the outlet of their process and their name."""
        self.detached: dict[ThreadId, _Detached] = {}
        """Those of threads that may return."""
        self.on_created: Callable[[Backlog], None] = lambda _: None
        self._absent: dict[str, dict[ThreadId, Backlog]] = {}
        """The detached backlogs by group."""
        self._groups = groups
        self._registry = registry
        self._router = router
        self._clock = clock
        self._on_loss = on_loss

    def queues(self) -> set[Backlog]:
        """Return all backlogs."""
        connected = {backlog for threads in self.processes.values() for backlog in threads.values()}
        return connected | {each.backlog for each in self.detached.values()}

    def set_held(self, process: Outlet, thread: ThreadId, *, held: bool) -> None:
        """Stop or resume sending broadcasts to a thread."""
        if held:
            self._connect(process, thread, is_adopted=False)
        if backlog := self.processes.get(process, {}).get(thread.name):
            backlog.is_held = held
            backlog.wake()
            process.wake()

    def resume(self, process: Outlet, thread: ThreadId, *, had_backlog: bool) -> None:
        """Give a thread that has registered the backlog that it had at this router or at an earlier one."""
        if had_backlog or thread in self.detached:
            self._connect(process, thread, is_adopted=True)

    def _connect(self, process: Outlet, thread: ThreadId, *, is_adopted: bool) -> None:
        names = self.processes.get(process, {})
        if thread.name in names or sum(len(name.encode()) + NAME_OVERHEAD for name in names) >= MAX_NAME_BYTES:
            return
        if thread in self.detached:
            backlog = self._take_detached(thread)
        else:
            backlog = Backlog(thread, process.limits, is_adopted=is_adopted)
            self.on_created(backlog)
        backlog.process = process
        backlog.wake()
        self.processes.setdefault(process, {})[thread.name] = backlog

    def adopt(self, thread: ThreadId) -> None:
        """Take charge of a backlog that was found in the Spill, unless its thread is at another router."""
        if not self._has_moved(thread):
            backlog = Backlog(thread, OutletLimits(), is_adopted=True)
            self.on_created(backlog)
            self._keep(backlog, ())

    def confirm(self, process: Outlet, thread: str, ticket: int) -> None:
        """Record how much of its backlog a thread has received."""
        if backlog := self.processes.get(process, {}).get(thread):
            backlog.confirm(ticket)
            process.wake()

    def split(self, parcel: pb.Parcel, group: str, process: Outlet) -> tuple[list[Backlog], pb.Parcel | None]:
        """Return the backlogs of a process's slow members, and the parcel for its other members if it has any."""
        threads = self.processes[process]
        slow = [name for name in threads if self._groups.is_member(group, name)]
        backlogs = [threads[name] for name in slow]
        if len(slow) == self._groups.members_at(group, process):
            return backlogs, None
        shared = pb.Parcel(except_threads=slow)
        shared.MergeFrom(parcel)
        return backlogs, shared

    def absent_members(self, group: str) -> list[Backlog]:
        """Return the backlogs of a group's members that are disconnected."""
        return list(self._absent.get(group, {}).values())

    def is_congested(self, group: str) -> bool:
        """Return whether a group's broadcasts arrive faster than the Spill takes them for a connected member."""
        return any(
            backlog.is_congested and self._groups.is_member(group, name)
            for process in self._groups.outlets(group)
            for name, backlog in self.processes.get(process, {}).items()
        )

    def forward(self, process: Outlet) -> None:
        """Pass on the next broadcasts for threads that want them, and end the backlogs that are empty."""
        for thread, backlog in list(self.processes[process].items()):
            if backlog.forward(process):
                process.parcel(pb.Parcel(flags=MULTICAST, held_for=thread))
                self._disconnect(process, thread)
                self._end(backlog, Fate.DELIVERED)

    def detach(self, process: Outlet, thread: str) -> None:
        """Keep the backlog of a thread that may return, if it has one. Call this while it is still in its groups."""
        if backlog := self._disconnect(process, thread):
            self._keep(backlog, frozenset(self._groups.of(thread)))

    def discard(self, process: Outlet, thread: str) -> None:
        """Discard the backlog of a thread that has ended, if it has one."""
        if backlog := self._disconnect(process, thread):
            self._end(backlog, Fate.DISCARDED)

    def tick(self) -> None:
        """End the backlogs of threads that have moved, were replaced or have not returned."""
        for thread, detached in list(self.detached.items()):
            if self._has_moved(thread):
                self._end(detached.backlog, Fate.HANDED_OVER)
            elif thread.name in self._registry.entries or self._clock.monotonic() >= detached.since + RETURN_SECONDS:
                self._end(detached.backlog, Fate.DISCARDED)

    def hand_over(self) -> None:
        """Leave all backlogs to the next router."""
        for backlog in self.queues():
            backlog.disconnect()
            self._end(backlog, Fate.HANDED_OVER)
        self.processes.clear()

    def _has_moved(self, thread: ThreadId) -> bool:
        entry = self._registry.entries.get(thread.name)
        return entry is not None and entry.incarnation == thread.incarnation and entry.router != self._router

    def _keep(self, backlog: Backlog, groups: Collection[str]) -> None:
        if backlog.thread in self.detached:
            self._take_detached(backlog.thread)
        self.detached[backlog.thread] = _Detached(backlog, groups, self._clock.monotonic())
        for group in groups:
            self._absent.setdefault(group, {})[backlog.thread] = backlog

    def _take_detached(self, thread: ThreadId) -> Backlog:
        detached = self.detached.pop(thread)
        for group in detached.groups:
            del self._absent[group][thread]
            if not self._absent[group]:
                del self._absent[group]
        return detached.backlog

    def _disconnect(self, process: Outlet, thread: str) -> Backlog | None:
        threads = self.processes.get(process, {})
        if backlog := threads.pop(thread, None):
            backlog.disconnect()
            if not threads:
                del self.processes[process]
        return backlog

    def _end(self, backlog: Backlog, fate: Fate) -> None:
        if backlog.thread in self.detached:
            self._take_detached(backlog.thread)
        backlog.fate = fate
        backlog.wake()
        if fate is Fate.DISCARDED:
            self._on_loss(backlog.messages)
