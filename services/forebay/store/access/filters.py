"""Permissions that are written as MQTT filters. No I/O."""

import re
from collections.abc import Iterable, Mapping
from sys import intern
from typing import NamedTuple

from forebay.api.v1alpha1.storeuser import MqttRule
from forebay.store.access.principal import Permission
from forebay.store.access.scope import Scope
from forebay.util.topic_filters import Levels, covers, intersection
from forebay.util.topics import is_plain_name, swap_separators

_PLACEHOLDER = re.compile(r"\{(username|clientId)\}")


def filter_of_binding(key: str) -> Levels:
    """Return a filter that matches at least the topics of a binding key."""
    levels = ["+" if each == "*" else each for each in swap_separators(key).split("/")]
    return levels[: levels.index("#") + 1] if "#" in levels else levels


class Rules(NamedTuple):
    """The filters of one or more `MqttRule`s."""

    publish: tuple[str, ...] = ()
    subscribe: tuple[str, ...] = ()
    deny: tuple[str, ...] = ()

    def plus(self, rule: MqttRule) -> "Rules":
        """Return these filters and those of another rule."""
        return Rules(self.publish + rule.publish, self.subscribe + rule.subscribe, self.deny + rule.deny)

    def includes(self, other: "Rules") -> bool:
        """Return whether these rules allow at least what the others do, and deny no more."""
        pairs = (self.publish, other.publish), (self.subscribe, other.subscribe), (other.deny, self.deny)
        return all(
            any(covers(each.split("/"), wanted.split("/")) for each in wide)
            for wide, narrow in pairs
            for wanted in set(narrow).difference(wide)
        )


class _Entry(NamedTuple):
    levels: Levels
    allows: bool


class TopicFilters:
    """The topics that one client may use in a virtual host."""

    __slots__ = ("_read", "_write")

    def __init__(self, ranks: Iterable[Rules], username: str, client_id: str) -> None:
        """The first of `ranks` that has a matching filter decides. Within each, `deny` comes first."""
        names = {"username": username, "clientId": client_id}
        self._write: list[_Entry] = []
        self._read: list[_Entry] = []
        for rules in ranks:
            denied = _entries(rules.deny, names, allows=False)
            self._write += denied + _entries(rules.publish, names, allows=True)
            self._read += denied + _entries(rules.subscribe, names, allows=True)

    def allows(self, permission: Permission, address: str) -> bool:
        """Return whether it may publish (write) or receive (read) a message."""
        topic = swap_separators(address).split("/")
        for levels, allows in self._write if permission is Permission.WRITE else self._read:
            if covers(levels, topic) or (not allows and "#" in topic and intersection(levels, topic)):
                return allows
        return False

    def allows_all(self, permission: Permission, wanted: Levels) -> bool:
        """Like `allows`, for every topic of a filter. One filter of the rules must cover them all."""
        for levels, allows in self._write if permission is Permission.WRITE else self._read:
            if (covers if allows else intersection)(levels, wanted):
                return allows
        return False

    def readable_parts(self, pattern: str) -> list[Scope]:
        """See `Principal`."""
        wanted = pattern.split("/")
        denied: list[Levels] = []
        found: dict[str, Scope] = {}
        for levels, allows in self._read:
            if not allows:
                denied.append(levels)
            elif (part := intersection(levels, wanted)) and covers(wanted, part):
                scope = Scope("/".join(part), tuple("/".join(each) for each in denied if intersection(each, part)))
                if scope == Scope(pattern):
                    return [scope]
                found.setdefault(scope.pattern, scope)
        return list(found.values())


def _entries(filters: Iterable[str], names: Mapping[str, str], *, allows: bool) -> list[_Entry]:
    """Put names into filters. With a name that is not plain, a filter allows nothing, or denies for every name."""
    entries = []
    for text in filters:
        levels = [_with_names(level, names) for level in text.split("/")]
        if not allows or None not in levels:
            entries.append(_Entry(tuple("+" if each is None else each for each in levels), allows))
    return entries


def _with_names(level: str, names: Mapping[str, str]) -> str | None:
    if "{" not in level:
        return intern(level)  # All devices share it.
    if all(is_plain_name(names[each]) for each in _PLACEHOLDER.findall(level)):
        return _PLACEHOLDER.sub(lambda match: names[match[1]], level)
    return None
