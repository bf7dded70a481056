"""The rules of RabbitMQ that depend on its version, from 3.10 to 4.3. No I/O."""

import re
from typing import NamedTuple


class Version(NamedTuple):
    """A version of RabbitMQ."""

    major: int
    minor: int
    patch: int = 0

    @classmethod
    def parse(cls, text: str) -> Version | None:
        """Return the version at the start of a text such as `4.3.0-rc.1`, or None if there is none."""
        match = re.match(r"\s*v?([0-9]{1,4})\.([0-9]{1,4})(?:\.([0-9]{1,4}))?", text)
        return cls(*map(int, match.groups("0"))) if match else None

    def __str__(self) -> str:
        return f"{self.major}.{self.minor}.{self.patch}"

    @property
    def is_known(self) -> bool:
        """Whether the rules in this module cover the version."""
        return OLDEST <= self < FIRST_UNKNOWN

    @property
    def has_quorum_defaults(self) -> bool:
        """Whether quorum queues have priorities and a default delivery limit."""
        return self >= (4, 0)

    @property
    def has_delayed_retries(self) -> bool:
        """Whether quorum queues have `delayed-retry-*`, and `basic.nack` does not count toward their delivery limit."""
        return self >= (4, 3)

    @property
    def has_strict_priorities(self) -> bool:
        """Whether quorum queues have 32 priorities instead of two."""
        return self >= (4, 3)

    @property
    def prefers_policy_expiry(self) -> bool:
        """Whether a policy's `expires` overrides a quorum queue's `x-expires`, even if that is shorter."""
        return self < (4, 0)

    @property
    def accepts_large_messages(self) -> bool:
        """Whether the default limit on the size of a message is 128 MiB instead of 16 MiB."""
        return self < (4, 0)

    @property
    def accepts_queue_version_1(self) -> bool:
        """Whether a queue can be declared with `x-queue-version: 1`."""
        return self < (4, 3)

    def has_consumer_timeout(self, queue_type: str) -> bool:
        """Return whether any consumer timeout applies to a type of queue."""
        return queue_type == "quorum" or self < (4, 3)

    def ignores(self, key: str, queue_type: str) -> bool:
        """Return whether a policy key, or its queue argument, is accepted but has no effect on a type of queue."""
        if key == "consumer-timeout":
            return self < (3, 12) or not self.has_consumer_timeout(queue_type)
        return key.startswith("delayed-retry-") and not (self.has_delayed_retries and queue_type == "quorum")

    def unsupported_keys(self, queue_type: str) -> set[str]:
        """Return the keys that keep a whole policy from applying to `classic` or `quorum` queues."""
        return self._current(_UNSUPPORTED_KEYS[queue_type])

    def refused_arguments(self, queue_type: str) -> set[str]:
        """Return the arguments that RabbitMQ refuses for a type of queue, because they belong to another type."""
        return self._current(_REFUSED_ARGUMENTS.get(queue_type, ()))

    def _current(self, rules: tuple[_Names, ...]) -> set[str]:
        return {name for rule in rules if rule.since <= self < rule.until for name in rule.names}


OLDEST = Version(3, 10)
FIRST_UNKNOWN = Version(4, 4)
ASSUMED = Version(3, 13, 7)
"""The version of an export that states none. It is the last one whose queues delete no message by default."""


class _Names(NamedTuple):
    """Policy keys or queue arguments, and the range of versions in which a rule applies to them."""

    names: tuple[str, ...]
    since: Version = Version(0, 0)
    until: Version = Version(10_000, 0)


_STREAM_KEYS = _Names(("max-age", "stream-max-segment-size-bytes", "initial-cluster-size"))
_JMS_KEYS = _Names(("selector-fields", "selector-field-max-bytes"), since=Version(4, 3))
_UNSUPPORTED_KEYS = {
    "classic": (
        _STREAM_KEYS,
        _JMS_KEYS,
        _Names(("delivery-limit", "dead-letter-strategy")),
        _Names(("max-in-memory-length", "max-in-memory-bytes", "target-group-size"), since=Version(3, 12, 7)),
        _Names(("queue-leader-locator",), until=Version(4, 0)),
    ),
    "quorum": (
        _STREAM_KEYS,
        _JMS_KEYS,
        _Names(("ha-mode", "ha-params", "ha-sync-mode", "ha-promote-on-failure", "ha-promote-on-shutdown")),
        _Names(("max-priority", "queue-mode", "queue-master-locator")),
        _Names(("single-active-consumer",), until=Version(4, 2)),
    ),
}
"""The lists `unsupported_policies` of RabbitMQ's queue types."""
VERSION_DEPENDENT_KEYS = {
    "consumer-timeout",
    "delayed-retry-type",
    *(
        name
        for rules in _UNSUPPORTED_KEYS.values()
        for rule in rules
        if rule != _Names(rule.names)
        for name in rule.names
    ),
}

_STREAM_ARGUMENTS = _Names(("x-max-age", "x-stream-max-segment-size-bytes", "x-initial-cluster-size"))
_REFUSED_ARGUMENTS = {
    "classic": (
        _STREAM_ARGUMENTS,
        _Names(("x-delivery-limit", "x-dead-letter-strategy", "x-quorum-initial-group-size")),
        _Names(("x-max-in-memory-length", "x-max-in-memory-bytes")),
        _Names(("x-queue-leader-locator",), until=Version(4, 0)),
        _Names(("x-delayed-retry-type", "x-delayed-retry-min", "x-delayed-retry-max"), since=Version(4, 3)),
        _Names(("x-consumer-disconnected-timeout",), since=Version(4, 3)),
        _Names(("x-consumer-timeout",), since=Version(4, 3, 2)),
    ),
    "quorum": (
        _STREAM_ARGUMENTS,
        _Names(("x-max-priority", "x-queue-mode", "x-queue-version", "x-queue-master-locator")),
    ),
}
