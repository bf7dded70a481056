"""The multicast routing table: the processes and links that lead to the members of each group."""

from collections.abc import Iterable

from forebay.protocols.router.groups import GroupMembership
from forebay.router.outlet import Outlet


class GroupRoutes:
    """Maps each multicast group to the client processes and peer routers through which its members are reached.

    Each such process or router is sent one copy of a message, however many members it has.
    """

    def __init__(self) -> None:
        self._threads = GroupMembership()
        self._outlets: dict[str, dict[Outlet, int]] = {}
        """The number of members, by group and by the output queue that leads to them.

        A peer router counts as one member.
        """

    def join(self, group: str, thread: str, outlet: Outlet) -> bool:
        """Add a Router thread that is connected to this router to a group.

        Return whether it is the group's first member at this router.
        """
        if thread in self._threads.members(group):
            return False
        self.add(group, outlet)
        return self._threads.join(group, thread)

    def leave(self, group: str, thread: str, outlet: Outlet) -> bool:
        """Remove a Router thread that is connected to this router from a group.

        Return whether it was the group's last member at this router.
        """
        if thread not in self._threads.members(group):
            return False
        self.remove(group, outlet)
        return self._threads.leave(group, thread)

    def drop(self, thread: str, outlet: Outlet) -> list[str]:
        """Remove a Router thread from all its groups, and return the groups that now have no member at this router."""
        return [group for group in list(self._threads.of(thread)) if self.leave(group, thread, outlet)]

    def add(self, group: str, outlet: Outlet) -> None:
        """Count one more member of a group that is reached through an output queue."""
        outlets = self._outlets.setdefault(group, {})
        outlets[outlet] = outlets.get(outlet, 0) + 1

    def remove(self, group: str, outlet: Outlet) -> None:
        """Count one fewer member of a group that is reached through an output queue."""
        outlets = self._outlets.get(group, {})
        if outlets.get(outlet, 0) > 1:
            outlets[outlet] -= 1
            return
        outlets.pop(outlet, None)
        if not outlets:
            self._outlets.pop(group, None)

    def remove_all(self, outlet: Outlet) -> None:
        """Remove a peer router's output queue from all groups."""
        for group in [group for group, outlets in self._outlets.items() if outlet in outlets]:
            self._outlets[group][outlet] = 1
            self.remove(group, outlet)

    def outlets(self, group: str) -> Iterable[Outlet]:
        """Return the output queues that receive a group's messages."""
        return self._outlets.get(group, ())

    def is_member(self, group: str, thread: str) -> bool:
        """Return whether a local thread is in a group."""
        return thread in self._threads.members(group)

    def members_at(self, group: str, outlet: Outlet) -> int:
        """Return how many members of a group are in the client process whose output queue is `outlet`."""
        return self._outlets.get(group, {}).get(outlet, 0)

    def of(self, thread: str) -> list[str]:
        """Return the sorted groups of a local thread."""
        return sorted(self._threads.of(thread))

    def here(self) -> list[str]:
        """Return the groups that have local members."""
        return list(self._threads.all())
