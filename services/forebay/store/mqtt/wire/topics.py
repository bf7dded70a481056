"""Validates and matches topics and filters, and converts them to the Store's addresses. No I/O."""

from typing import Any, NamedTuple

from forebay.protocols.store.topics import BRIDGE_STATES, binding_key
from forebay.protocols.store.topics import swap_separators as swap_separators
from forebay.store.mqtt.wire.errors import MqttError, Reason
from forebay.store.mqtt.wire.fields import is_valid_text

MAX_BYTES, MAX_LEVELS = 255, 32
"""Maximum bytes and levels of a topic or filter. The size limit is that of an AMQP routing key."""
SHARE = "$share/"
_LIMITS = f"1 to {MAX_BYTES} bytes in at most {MAX_LEVELS} levels"

_NO_CHILDREN: dict[str, Any] = {}
"""An empty dictionary that the leaves of all topic trees share, to save memory."""


def _within_limits(text: str) -> bool:
    return 0 < len(text.encode()) <= MAX_BYTES and text.count("/") < MAX_LEVELS


def is_topic(text: str) -> bool:
    """Return whether a message can have this topic."""
    return "+" not in text and "#" not in text and _within_limits(text) and is_valid_text(text)


def is_bridge_state(topic: str) -> bool:
    """Return whether this is a topic on which a Mosquitto bridge publishes its connection state."""
    return topic.startswith(BRIDGE_STATES) and topic.endswith("/state")


def check_topic(text: str) -> None:
    """Raise `MqttError` unless `text` is a valid topic for publishing a message."""
    if not is_topic(text):
        raise MqttError(Reason.INVALID_TOPIC, f"the topic {text!r:.80} is invalid: use {_LIMITS}, without + and #")


class Filter(NamedTuple):
    """A parsed MQTT topic filter, with the group name if it is a shared subscription."""

    pattern: str
    group: str = ""
    """The group name of a shared subscription; empty for an ordinary one."""

    @classmethod
    def parse(cls, text: str) -> Filter:
        """Parse and validate a filter, which may begin with `$share/GROUP/`. Raises `MqttError`."""
        group, pattern, valid = "", text, _within_limits(text)
        if text.startswith(SHARE):
            group, _, pattern = text.removeprefix(SHARE).partition("/")
            valid = valid and is_topic(group) and bool(pattern)
        levels = pattern.split("/")
        if not valid or "#" in levels[:-1] or any(len(part) > 1 and ("+" in part or "#" in part) for part in levels):
            expected = f"{_LIMITS}, with + and a final # as whole levels, optionally after $share/GROUP/"
            raise MqttError(Reason.INVALID_FILTER, f"the filter {text!r:.80} is invalid: use {expected}")
        return cls(pattern, group)

    @property
    def binding_key(self) -> str:
        """The topic filter as an AMQP binding key, the form that topic permissions are checked against."""
        return binding_key(self.pattern)


class TopicTree[T]:
    """Maps MQTT topic filters to values, for each virtual host.

    The filters are stored as a tree, so that those matching a topic can be found quickly.
    """

    __slots__ = ("children", "value")

    def __init__(self) -> None:
        self.children: dict[str, TopicTree[T]] = _NO_CHILDREN
        self.value: T | None = None

    def setdefault(self, host: str, name: str, value: T) -> T:
        """Return the value for a filter, first setting it to `value` if there is none."""
        node = self
        for level in (host, *name.split("/")):
            if node.children is _NO_CHILDREN:
                node.children = {}
            node = node.children.get(level) or node.children.setdefault(level, TopicTree())
        if node.value is None:
            node.value = value
        return node.value

    def missing_levels(self, host: str, name: str) -> int:
        """Return how many nodes the tree would gain if the topic filter `name` were added to it."""
        levels = [host, *name.split("/")]
        node = self
        for depth, level in enumerate(levels):
            if level not in node.children:
                return len(levels) - depth
            node = node.children[level]
        return 0

    def remove(self, host: str, name: str) -> None:
        """Remove the topic filter `name` and its stored value from the tree. The filter must be present."""
        levels, path = [host, *name.split("/")], [self]
        for level in levels:
            path.append(path[-1].children[level])
        path[-1].value = None
        while levels and path[-1].value is None and not path[-1].children:
            path.pop()
            del path[-1].children[levels.pop()]

    def filters_matching(self, host: str, topic: str) -> list[T]:
        """Find the topic filters in the tree that match `topic`, and return the value stored under each."""
        nodes = [root] if (root := self.children.get(host)) else []
        found: list[T] = []
        wildcards = not topic.startswith("$")
        for level in topic.split("/"):
            if not nodes:
                break
            parents = nodes
            nodes = []
            for parent in parents:
                children = parent.children
                if level in children:
                    nodes.append(children[level])
                if wildcards and "+" in children:
                    nodes.append(children["+"])
                if wildcards and "#" in children and (value := children["#"].value) is not None:
                    found.append(value)
            wildcards = True
        for node in nodes:
            if node.value is not None:
                found.append(node.value)
            if "#" in node.children and (value := node.children["#"].value) is not None:
                found.append(value)
        return found
