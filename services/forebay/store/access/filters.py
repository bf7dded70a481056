"""Checks which topics a client may use, when its permissions are given as MQTT topic filters. No I/O."""

import re
from collections.abc import Iterable, Mapping
from sys import intern
from typing import NamedTuple

from forebay.api.narrowing.topic_filters import Levels, covers, intersection
from forebay.api.v1alpha1.storeuser import MqttRule
from forebay.protocols.store.topics import is_plain_name, swap_separators
from forebay.store.access.principal import Permission
from forebay.store.access.scope import Scope

_PLACEHOLDER = re.compile(r"\{(username|clientId)\}")


def filter_of_binding(key: str) -> Levels:
    """Convert an AMQP binding key to an MQTT topic filter that matches the same topics, and possibly more."""
    levels = ["+" if level == "*" else level for level in swap_separators(key).split("/")]
    return levels[: levels.index("#") + 1] if "#" in levels else levels


class Rules(NamedTuple):
    """The MQTT topic filters that a client may publish to, may subscribe to, or is denied.

    They are collected from one or more `MqttRule`s.
    """

    publish: tuple[str, ...] = ()
    subscribe: tuple[str, ...] = ()
    deny: tuple[str, ...] = ()

    def plus(self, rule: MqttRule) -> Rules:
        """Return a copy of this rule set, extended by the publish, subscribe and deny filters of `rule`."""
        return Rules(self.publish + rule.publish, self.subscribe + rule.subscribe, self.deny + rule.deny)

    def includes(self, other: Rules) -> bool:
        """Return whether these rules allow at least what `other` allows, and deny no more than it denies.

        Filters are compared one by one, so the result is False if several filters only cover another one together.
        """
        pairs = (self.publish, other.publish), (self.subscribe, other.subscribe), (other.deny, self.deny)
        return all(
            any(covers(broad.split("/"), wanted.split("/")) for broad in wide)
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
        """Build one client's topic permissions from `ranks`, which are MQTT rule sets in order of precedence.

        For each topic, the first set with a matching filter decides. Within a set, `deny` filters take precedence.
        """
        names = {"username": username, "clientId": client_id}
        self._write: list[_Entry] = []
        self._read: list[_Entry] = []
        for rules in ranks:
            denied = _entries(rules.deny, names, allows=False)
            self._write += denied + _entries(rules.publish, names, allows=True)
            self._read += denied + _entries(rules.subscribe, names, allows=True)

    def allows(self, permission: Permission, address: str) -> bool:
        """Return whether the client may publish (write) or receive (read) a message with this address."""
        topic = swap_separators(address).split("/")
        for levels, allows in self._write if permission is Permission.WRITE else self._read:
            if covers(levels, topic) or (not allows and "#" in topic and intersection(levels, topic)):
                return allows
        return False

    def allows_all(self, permission: Permission, wanted: Levels) -> bool:
        """Return whether the client has a permission for every topic that the MQTT filter `wanted` matches.

        One of the client's allowed filters must cover all of these topics. Several filters that only cover them
        together are not enough.
        """
        for levels, allows in self._write if permission is Permission.WRITE else self._read:
            if (covers if allows else intersection)(levels, wanted):
                return allows
        return False

    def readable_parts(self, pattern: str) -> list[Scope]:
        """Narrow the MQTT topic filter `pattern` to the topics that the client may read.

        Each result is the overlap of `pattern` with one allowed filter. It also lists the deny filters that exclude
        topics from that overlap.
        """
        wanted = pattern.split("/")
        denied: list[Levels] = []
        found: dict[str, Scope] = {}
        for levels, allows in self._read:
            if not allows:
                denied.append(levels)
            elif (part := intersection(levels, wanted)) and covers(wanted, part):
                scope = Scope("/".join(part), tuple("/".join(deny) for deny in denied if intersection(deny, part)))
                if scope == Scope(pattern):
                    return [scope]
                found.setdefault(scope.pattern, scope)
        return list(found.values())


def _entries(filters: Iterable[str], names: Mapping[str, str], *, allows: bool) -> list[_Entry]:
    """Build allow or deny entries from MQTT topic filters, filling in `{username}` and `{clientId}`.

    Some names are unsafe in a filter; see `is_plain_name`. For such a name, an allowing filter is dropped, and a
    denying filter gets the wildcard `+` in that level.
    """
    entries = []
    for text in filters:
        levels = [_with_names(level, names) for level in text.split("/")]
        if not allows or None not in levels:
            entries.append(_Entry(tuple("+" if level is None else level for level in levels), allows))
    return entries


def _with_names(level: str, names: Mapping[str, str]) -> str | None:
    if "{" not in level:
        return intern(level)  # Interned, so that all devices share the string.
    if all(is_plain_name(names[key]) for key in _PLACEHOLDER.findall(level)):
        return _PLACEHOLDER.sub(lambda match: names[match[1]], level)
    return None
