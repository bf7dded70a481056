"""Keeps the broadcasts for slow threads in queues of their own, which overflow to the Spill.

The rest of their process is not delayed: it gets each broadcast at once, marked as not meant for these threads.
"""

from collections.abc import Callable

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.message import ENVELOPE_BYTES
from forebay.router.group_routes import GroupRoutes
from forebay.router.outlet import Outlet

MAX_NAME_BYTES = ENVELOPE_BYTES // 2
"""Limit on the names of one process's slow threads, which have to fit into a parcel's envelope."""
NAME_OVERHEAD = 4


class Backlog(Outlet):
    """The broadcasts that wait for one thread."""

    is_held = True
    messages = 0
    """Their number, including those in the Spill."""

    def end_spilling(self) -> None:
        """Also wake the process, so that an empty backlog ends."""
        super().end_spilling()
        self.wake()


class HeldBroadcasts:
    """The backlogs of all slow threads, by the outlet of their process and their name."""

    def __init__(self, groups: GroupRoutes, spill: Callable[[pb.Parcel, Outlet], bool]) -> None:
        """`spill` puts a parcel in a queue's overflow, and returns whether that was possible."""
        self.processes: dict[Outlet, dict[str, Backlog]] = {}
        self._groups = groups
        self._spill = spill

    def queues(self) -> set[Outlet]:
        """Return the queues of all backlogs."""
        return {backlog for threads in self.processes.values() for backlog in threads.values()}

    def set_held(self, process: Outlet, thread: str, *, held: bool) -> None:
        """Stop or resume sending broadcasts to a thread."""
        threads = self.processes.get(process, {})
        if thread in threads:
            threads[thread].is_held = held
            process.wake()
        elif held and sum(len(name.encode()) + NAME_OVERHEAD for name in threads) < MAX_NAME_BYTES:
            queue = Backlog(f"{process.name}/{thread}", process.limits)
            queue.wake = process.wake
            self.processes.setdefault(process, {})[thread] = queue

    def split(self, parcel: pb.Parcel, group: str, process: Outlet) -> tuple[list[Backlog], pb.Parcel | None]:
        """Return the queues of a process's slow members, and the parcel for its other members if it has any."""
        threads = self.processes[process]
        slow = [name for name in threads if self._groups.is_member(group, name)]
        queues = [threads[name] for name in slow]
        if len(slow) == self._groups.members_at(group, process):
            return queues, None
        shared = pb.Parcel(except_threads=slow)
        shared.MergeFrom(parcel)
        return queues, shared

    def put(self, parcel: pb.Parcel, queue: Backlog) -> bool:
        """Add a parcel to a backlog, and return whether there was room for it."""
        is_spilled = (queue.spilling or queue.full) and self._spill(parcel, queue)
        if not is_spilled:
            if queue.spilling or queue.at_limit:
                return False
            queue.parcel(parcel)
        queue.messages += parcel.count
        return True

    def forward(self, process: Outlet) -> None:
        """Pass on the next broadcasts for threads that want them, and end the backlogs that are empty."""
        if process.spilling or process.full:
            return
        for thread, backlog in list(self.processes[process].items()):
            if backlog.is_held:
                continue
            if freight := backlog.take():
                for parcel in freight.parcels:
                    backlog.messages -= parcel.count
                    parcel.held_for = thread
                    process.parcel(parcel)
            if backlog.is_empty and not backlog.spilling:
                self.remove(process, thread)

    def remove(self, process: Outlet, thread: str) -> int:
        """Discard a thread's backlog, if it has one, and return the number of messages in it."""
        threads = self.processes.get(process, {})
        if thread not in threads:
            return 0
        backlog = threads.pop(thread)
        backlog.close()
        if not threads:
            del self.processes[process]
        return backlog.messages
