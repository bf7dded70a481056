"""Multicast group membership, and the members' filters on message names."""

import re
from collections.abc import Iterable
from functools import lru_cache

from forebay.protocols.router.errors import BadNameError

MAX_PATTERN_LENGTH = 500


@lru_cache(maxsize=4096)
def compiled(pattern: str) -> re.Pattern[str]:
    """Compile a message name filter. Raises `BadNameError` if it is invalid."""
    if len(pattern) > MAX_PATTERN_LENGTH:
        raise BadNameError(f"the filter has {len(pattern)} characters: use at most {MAX_PATTERN_LENGTH}")
    try:
        return re.compile(pattern)
    except re.error as error:
        raise BadNameError(f"the filter {pattern!r} is not a valid regular expression: {error}") from error


class GroupMembership:
    """Records which members belong to which groups, with lookup by group and by member."""

    def __init__(self) -> None:
        self._members: dict[str, set[str]] = {}
        self._groups: dict[str, set[str]] = {}

    def join(self, group: str, member: str) -> bool:
        """Add a member to a group, and return whether the group had no members before."""
        members = self._members.setdefault(group, set())
        first = not members
        members.add(member)
        self._groups.setdefault(member, set()).add(group)
        return first

    def leave(self, group: str, member: str) -> bool:
        """Remove a member from a group, and return whether that has left the group empty."""
        members = self._members.get(group)
        if members is None or member not in members:
            return False
        members.discard(member)
        groups = self._groups[member]
        groups.discard(group)
        if not groups:
            del self._groups[member]
        if not members:
            del self._members[group]
        return not members

    def drop(self, member: str) -> list[str]:
        """Remove a member from all groups, and return the groups that became empty."""
        return [group for group in list(self._groups.get(member, ())) if self.leave(group, member)]

    def members(self, group: str) -> Iterable[str]:
        """Return the members of a group."""
        return self._members.get(group, ())

    def of(self, member: str) -> Iterable[str]:
        """Return the groups of a member."""
        return self._groups.get(member, ())

    def all(self) -> Iterable[str]:
        """Return the groups that have members."""
        return self._members


class GroupFilters:
    """The group memberships of one process's endpoints, with their patterns for message names.

    An endpoint can have several patterns for one group. It receives a message to that group if any of them matches the
    message's name.
    """

    def __init__(self) -> None:
        self._filters: dict[str, dict[str, dict[str, re.Pattern[str]]]] = {}
        """The compiled message name filters, by group name, then by Router thread name, then by pattern text."""

    def join(self, group: str, thread: str, pattern: str) -> bool:
        """Add a filter, and return whether the thread is new to the group.

        The pattern must match the entire message name; an empty one matches all. Raises `BadNameError` if it is
        invalid.
        """
        filter_ = compiled(pattern)
        filters = self._filters.setdefault(group, {}).setdefault(thread, {})
        first = not filters
        filters[pattern] = filter_
        return first

    def leave(self, group: str, thread: str) -> bool:
        """Remove a thread's filters for a group, and return whether it was a member."""
        threads = self._filters.get(group, {})
        known = threads.pop(thread, None)
        if not threads:
            self._filters.pop(group, None)
        return known is not None

    def drop(self, thread: str) -> list[str]:
        """Remove a Router thread from all its groups, and return the names of those groups."""
        return [group for group in list(self._filters) if self.leave(group, thread)]

    def memberships(self) -> list[tuple[str, str]]:
        """Return all (thread, group) pairs."""
        return [(thread, group) for group, threads in self._filters.items() for thread in threads]

    def is_member(self, group: str, thread: str) -> bool:
        """Return whether a thread has joined a group."""
        return thread in self._filters.get(group, ())

    def threads(self, group: str) -> Iterable[str]:
        """Return the members of a group."""
        return self._filters.get(group, ())

    def matching_threads(self, group: str, name: str) -> list[str]:
        """Return the members of a group that accept a message name."""
        threads = self._filters.get(group, {})
        return [thread for thread, filters in threads.items() if _matches(filters, name)]


def _matches(filters: dict[str, re.Pattern[str]], name: str) -> bool:
    return "" in filters or any(pattern.fullmatch(name) for pattern in filters.values())
