"""Converts an ACL file to the MQTT rules of a StoreUser."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from forebay.api.v1alpha1.storeuser import MAX_FILTERS, MQTT_FILTER
from forebay.common.command_errors import InputError
from forebay.migration.mosquitto.files import Notes, Setting
from forebay.protocols.store.topics import BRIDGE_STATES, is_plain_name

USERNAME = "{username}"
FIELDS = {"read": ("subscribe",), "write": ("publish",), "readwrite": ("publish", "subscribe"), "deny": ("deny",)}


class Entry(NamedTuple):
    """One permission from a Mosquitto ACL file, as an MQTT topic filter and a field of a StoreUser's rule.

    The field is `publish`, `subscribe` or `deny`.
    """

    field: str
    filter: str


class Acl:
    """The content of an ACL file. The constructor raises `InputError`."""

    def __init__(self, lines: Iterable[Setting], notes: Notes) -> None:
        self._patterns: list[Entry] = []
        self._anonymous: list[Entry] = []
        self._users: dict[str, list[Entry]] = {}
        section = self._anonymous
        for line in lines:
            if line.name == "user" and line.value:
                section = self._users.setdefault(line.value, [])
            elif line.name == "topic" and line.value:
                section += _entries(line, {}, notes)
            elif line.name == "pattern" and line.value:
                self._patterns += _entries(line, {"%u": USERNAME, "%c": "{clientId}"}, notes)
            else:
                raise InputError(f"{line.file}:{line.line} is invalid", "Expected user, topic or pattern, and a value.")

    def device_rules(self) -> list[dict[str, Any]]:
        """Convert the Mosquitto ACL file to the Store's MQTT access rules for clients that have a user name.

        Several users share one rule if their topics are the same apart from the user name, such as `devices/alice` for
        alice and `devices/bob` for bob.
        """
        groups = defaultdict(list)
        for name, entries in self._users.items():
            groups[tuple(_generalized(entry, name) for entry in entries)].append(name)
        named = (rule for entries, names in groups.items() for rule in _rules(entries, names))
        return [*_rules(self._patterns), *named] or [{}]

    def anonymous_rules(self, user: str) -> list[dict[str, Any]]:
        """Return the MQTT access rules for `user`, the account that represents clients without a user name."""
        patterns = [entry for entry in self._patterns if USERNAME not in entry.filter]
        return [*_rules(patterns), *_rules(self._anonymous, [user])] or [{}]


def _entries(line: Setting, placeholders: dict[str, str], notes: Notes) -> list[Entry]:
    *stated, topic = line.value.split(maxsplit=1)
    access = line.word if stated else "readwrite"
    if access not in FIELDS:
        raise line.invalid("read, write, readwrite or deny, and then a topic")
    if "{" in topic and access != "deny":
        notes.append(line.note("dropped: a filter cannot contain {"))
        return []
    if topic.startswith("$SYS/") and not topic.startswith(BRIDGE_STATES):
        notes.append(line.note("there is no $SYS tree, apart from the states that bridges publish"))
    for old, new in placeholders.items():
        topic = topic.replace(old, new)
    try:
        return [Entry(field, MQTT_FILTER.read(topic)) for field in FIELDS[access]]
    except ValueError:
        raise line.invalid("a filter of at most 255 characters, with + and a final # as whole levels") from None


def _generalized(entry: Entry, name: str) -> Entry:
    general = "/".join(USERNAME if level == name else level for level in entry.filter.split("/"))
    return Entry(entry.field, general) if is_plain_name(name) and len(general) <= MQTT_FILTER.max_length else entry


def _rules(entries: Sequence[Entry], names: Sequence[str] = ()) -> list[dict[str, Any]]:
    rules = []
    for start in range(0, len(entries), MAX_FILTERS):
        rule = {"usernames": list(names)} if names else {}
        for entry in dict.fromkeys(entries[start : start + MAX_FILTERS]):
            rule.setdefault(entry.field, []).append(entry.filter)
        rules.append(rule)
    return rules
