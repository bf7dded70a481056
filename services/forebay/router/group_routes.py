"""Where the members of the domain's groups are."""

from collections.abc import Iterable

from forebay.router.core.groups import GroupMembership
from forebay.router.outlet import Outlet


class GroupRoutes:
    """Ways to members: processes of this router, and other routers of the domain. Each gets a message once."""

    def __init__(self) -> None:
        self._threads = GroupMembership()
        self._outlets: dict[str, dict[Outlet, int]] = {}
        """Outlets of each group, with their members."""

    def join(self, group: str, thread: str, outlet: Outlet) -> bool:
        """A thread of this router joins; whether it is the group's first here."""
        if thread in self._threads.members(group):
            return False
        self.add(group, outlet)
        return self._threads.join(group, thread)

    def leave(self, group: str, thread: str, outlet: Outlet) -> bool:
        """A thread of this router leaves; whether it was the group's last here."""
        if thread not in self._threads.members(group):
            return False
        self.remove(group, outlet)
        return self._threads.leave(group, thread)

    def drop(self, thread: str, outlet: Outlet) -> list[str]:
        """A thread of this router has ended; the groups that have no other here."""
        return [group for group in list(self._threads.of(thread)) if self.leave(group, thread, outlet)]

    def add(self, group: str, outlet: Outlet) -> None:
        """One more member that way."""
        outlets = self._outlets.setdefault(group, {})
        outlets[outlet] = outlets.get(outlet, 0) + 1

    def remove(self, group: str, outlet: Outlet) -> None:
        """One member less that way."""
        outlets = self._outlets.get(group, {})
        if outlets.get(outlet, 0) > 1:
            outlets[outlet] -= 1
            return
        outlets.pop(outlet, None)
        if not outlets:
            self._outlets.pop(group, None)

    def remove_all(self, outlet: Outlet) -> None:
        """A router of the domain is gone."""
        for group in [group for group, outlets in self._outlets.items() if outlet in outlets]:
            self._outlets[group][outlet] = 1
            self.remove(group, outlet)

    def outlets(self, group: str) -> Iterable[Outlet]:
        """Where messages of a group have to go."""
        return self._outlets.get(group, ())

    def of(self, thread: str) -> list[str]:
        """The groups of a thread of this router, by name."""
        return sorted(self._threads.of(thread))

    def here(self) -> list[str]:
        """The groups that have members at this router."""
        return list(self._threads.all())
