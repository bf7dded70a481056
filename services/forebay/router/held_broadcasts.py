"""Keeps the broadcasts for slow threads in queues of their own, which overflow to the Spill.

The rest of their process is not delayed: it gets each broadcast at once, marked as not meant for these threads.
"""

from collections.abc import Callable
from dataclasses import dataclass

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.message import ENVELOPE_BYTES
from forebay.router.group_routes import GroupRoutes
from forebay.router.outlet import Outlet

MAX_NAME_BYTES = ENVELOPE_BYTES // 2
"""Limit on the names of one process's slow threads, which have to fit into a parcel's envelope."""
NAME_OVERHEAD = 4


@dataclass(slots=True)
class _Backlog:
    queue: Outlet
    is_held: bool = True


class HeldBroadcasts:
    """The backlogs of all slow threads, by the outlet of their process and their name."""

    def __init__(self, groups: GroupRoutes, spill: Callable[[pb.Parcel, Outlet], bool]) -> None:
        """`spill` puts a parcel in a queue's overflow, and returns whether that was possible."""
        self.processes: dict[Outlet, dict[str, _Backlog]] = {}
        self._groups = groups
        self._spill = spill

    def queues(self) -> set[Outlet]:
        """Return the queues of all backlogs."""
        return {backlog.queue for threads in self.processes.values() for backlog in threads.values()}

    def set_held(self, process: Outlet, thread: str, *, held: bool) -> None:
        """Stop or resume sending broadcasts to a thread."""
        threads = self.processes.get(process, {})
        if thread in threads:
            threads[thread].is_held = held
            process.wake()
        elif held and sum(len(name.encode()) + NAME_OVERHEAD for name in threads) < MAX_NAME_BYTES:
            queue = Outlet(f"{process.name}/{thread}", process.limits)
            queue.wake = process.wake
            self.processes.setdefault(process, {})[thread] = _Backlog(queue)

    def split(self, parcel: pb.Parcel, group: str, process: Outlet) -> tuple[list[Outlet], pb.Parcel | None]:
        """Return the queues of a process's slow members, and the parcel for its other members if it has any."""
        threads = self.processes[process]
        slow = [name for name in threads if self._groups.is_member(group, name)]
        queues = [threads[name].queue for name in slow]
        if len(slow) == self._groups.members_at(group, process):
            return queues, None
        shared = pb.Parcel(except_threads=slow)
        shared.MergeFrom(parcel)
        return queues, shared

    def put(self, parcel: pb.Parcel, queue: Outlet) -> bool:
        """Add a parcel to a backlog, and return whether there was room for it."""
        if (queue.spilling or queue.full) and self._spill(parcel, queue):
            return True
        if queue.spilling or queue.at_limit:
            return False
        queue.parcel(parcel)
        return True

    def forward(self, process: Outlet) -> None:
        """Pass on the next broadcasts for threads that want them, and end the backlogs that are empty."""
        if process.spilling or process.full:
            return
        for thread, backlog in list(self.processes[process].items()):
            if backlog.is_held:
                continue
            if freight := backlog.queue.take():
                for parcel in freight.parcels:
                    parcel.held_for = thread
                    process.parcel(parcel)
            if backlog.queue.is_empty and not backlog.queue.spilling:
                self.remove(process, thread)

    def remove(self, process: Outlet, thread: str) -> None:
        """Discard a thread's backlog, if it has one."""
        threads = self.processes.get(process, {})
        if thread in threads:
            threads.pop(thread).queue.close()
            if not threads:
                del self.processes[process]
