"""The multicast routing table: the processes and links that lead to the members of each group."""

from collections.abc import Iterable

from forebay.protocols.router.groups import GroupMembership
from forebay.router.output_queue import OutputQueue


class GroupRoutes:
    """Maps each multicast group to the client processes and peer routers through which its members are reached.

    Each such process or router is sent one copy of a message, however many members it has.
    """

    def __init__(self) -> None:
        self._threads = GroupMembership()
        self._output_queues: dict[str, dict[OutputQueue, int]] = {}
        """The number of members, by group and by the output queue that leads to them.

        A peer router counts as one member.
        """

    def join(self, group: str, thread: str, output_queue: OutputQueue) -> bool:
        """Add a Router thread that is connected to this router to a group.

        Return whether it is the group's first member at this router.
        """
        if thread in self._threads.members(group):
            return False
        self.add(group, output_queue)
        return self._threads.join(group, thread)

    def leave(self, group: str, thread: str, output_queue: OutputQueue) -> bool:
        """Remove a Router thread that is connected to this router from a group.

        Return whether it was the group's last member at this router.
        """
        if thread not in self._threads.members(group):
            return False
        self.remove(group, output_queue)
        return self._threads.leave(group, thread)

    def drop(self, thread: str, output_queue: OutputQueue) -> list[str]:
        """Remove a Router thread from all its groups, and return the groups that now have no member at this router."""
        return [group for group in list(self._threads.of(thread)) if self.leave(group, thread, output_queue)]

    def add(self, group: str, output_queue: OutputQueue) -> None:
        """Count one more member of a group that is reached through an output queue."""
        output_queues = self._output_queues.setdefault(group, {})
        output_queues[output_queue] = output_queues.get(output_queue, 0) + 1

    def remove(self, group: str, output_queue: OutputQueue) -> None:
        """Count one fewer member of a group that is reached through an output queue."""
        output_queues = self._output_queues.get(group, {})
        if output_queues.get(output_queue, 0) > 1:
            output_queues[output_queue] -= 1
            return
        output_queues.pop(output_queue, None)
        if not output_queues:
            self._output_queues.pop(group, None)

    def remove_all(self, output_queue: OutputQueue) -> None:
        """Remove a peer router's output queue from all groups."""
        for group in [group for group, output_queues in self._output_queues.items() if output_queue in output_queues]:
            self._output_queues[group][output_queue] = 1
            self.remove(group, output_queue)

    def output_queues(self, group: str) -> Iterable[OutputQueue]:
        """Return the output queues that receive a group's messages."""
        return self._output_queues.get(group, ())

    def is_member(self, group: str, thread: str) -> bool:
        """Return whether a local thread is in a group."""
        return thread in self._threads.members(group)

    def members_at(self, group: str, output_queue: OutputQueue) -> int:
        """Return how many members of a group are in the client process whose output queue is `output_queue`."""
        return self._output_queues.get(group, {}).get(output_queue, 0)

    def of(self, thread: str) -> list[str]:
        """Return the sorted groups of a local thread."""
        return sorted(self._threads.of(thread))

    def here(self) -> list[str]:
        """Return the groups that have local members."""
        return list(self._threads.all())
