"""Tracks each topic's retained message, by its position in the MQTT message log."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import partial
from itertools import chain
from operator import attrgetter
from typing import NamedTuple

from forebay.store.budgets.memory_budget import Owner
from forebay.store.mqtt.backlogs.message_log import Entry, MessageLog
from forebay.store.mqtt.quotas import TOPIC_BYTES, MqttQuotas, text_bytes
from forebay.store.mqtt.topic_index import TopicIndex
from forebay.store.mqtt.wire.errors import MqttError, Reason
from forebay.store.mqtt.wire.messages import Publication


@dataclass(slots=True, eq=False)
class RetainedTopic:
    """A topic's newest message with the retain flag. This object keeps that message in the MQTT message log."""

    owner: Owner
    """The login that published the retained message, and is charged for it."""
    topic: str
    position: int
    size: int
    expires_ms: int
    taken_ms: int
    qos: int
    deleted: bool
    """Whether the topic's retained message has been deleted, by an empty payload or by expiring."""

    @property
    def host(self) -> str:
        """The virtual host that this topic belongs to."""
        return self.owner.host


class _Growth(NamedTuple):
    """The quota usage that an accepted retained message will add once it is stored.

    It consists of a message count, a size in bytes and an amount of memory.
    """

    owner: Owner
    messages: int
    size: int
    memory: int


class RetainedMessages:
    """An in-memory index of each topic's retained message.

    It is rebuilt from the stored MQTT message log at each start.
    """

    def __init__(self, log: MessageLog, quotas: MqttQuotas) -> None:
        self.count = 0
        self.size_bytes = 0
        self.newest = -1
        """The log position of the newest message that set or deleted a retained message; -1 for none."""
        self._log = log
        self._topics = defaultdict[str, TopicIndex[RetainedTopic]](TopicIndex)
        """The index of retained topics, by virtual host."""
        self._older: Counter[RetainedTopic] = Counter()
        """For each topic, the number of its former retained messages that are still in the message log.

        While there are any, the empty message that deleted a topic's retained message must be kept too. Otherwise, a
        restart would bring an old message back.
        """
        self._expected: dict[tuple[str, str], _Growth] = {}
        self._memory_quota = quotas.retained
        """The quota for the memory of retained messages. It includes reservations for messages about to be stored."""
        self._size_quota = quotas.retained_bytes
        self._memory_quota.clear()
        self._size_quota.clear()

    def reserve(self, owner: Owner, topic: str, size: int) -> None:
        """Reserve quota for a retained message that is about to be published. Raises `MqttError` at a limit."""
        known = self._topics[owner.host].get(topic)
        if known and not known.deleted:
            growth = _Growth(owner, 0, max(0, size - known.size), 0)
        else:
            growth = _Growth(owner, 1, size, _memory(topic))
        key = owner.host, topic
        before = self._expected.get(key) or _Growth(owner, 0, 0, 0)
        problem = self._memory_quota.check(owner, growth.messages - before.messages, growth.memory - before.memory)
        if problem := problem or self._size_problem(owner.host, topic, growth.size - before.size):
            raise MqttError(Reason.QUOTA_EXCEEDED, problem, "TOO_MANY_RETAINED")
        self._expected[key] = growth
        self._charge(before, -1)
        self._charge(growth, 1)

    def _size_problem(self, host: str, topic: str, size: int) -> str:
        quota = self._size_quota
        if problem := quota.refusal(host, size, size):
            return problem
        if size <= 0 or quota.total_cost + size <= quota.budget():
            return ""
        problem = f"{topic!r} cannot be retained beside {self.count} messages of {self.size_bytes} bytes"
        return f"{problem}: delete some, or raise spec.mqtt.maxRetainedBytes"

    def _charge(self, growth: _Growth, sign: int) -> None:
        if growth.memory:
            self._memory_quota.charge(growth.owner, sign * growth.messages, sign * growth.memory)
        if growth.size:
            self._size_quota.add(growth.owner.host, sign * growth.size, sign * growth.size)

    def add(self, entry: Entry, publication: Publication) -> None:
        """Make a newly stored message the retained message of its topic.

        An empty payload deletes the topic's retained message instead.
        """
        owner = publication.sender.owner
        topic = publication.topic
        if expected := self._expected.pop((owner.host, topic), None):
            self._charge(expected, -1)
        self._log.pin(entry.position)
        self.newest = entry.position
        index = self._topics[owner.host]
        replaced = None
        if current := index.get(topic):
            self._count(current, -1)
            replaced = self.entry(current)
            self._log.unpin(current.position, current.size, current.host)
            current.owner = owner
            current.position = entry.position
            current.size = entry.size
            current.expires_ms = entry.expires_ms
            current.taken_ms = publication.taken_ms
            current.qos = publication.qos
        else:
            details = entry.position, entry.size, entry.expires_ms, publication.taken_ms, publication.qos
            index.add(current := RetainedTopic(owner, topic, *details, deleted=False))
        current.deleted = not publication.payload
        self._count(current, 1)
        if replaced:
            self._older[current] += 1
            replaced.on_removal = partial(self._on_removal, current)
            self._log.release(replaced)
        else:
            self._forget_if_unused(current)

    def entry(self, retained: RetainedTopic) -> Entry:
        """Return a new handle to a topic's retained message in the message log."""
        return self._log.entry_at(retained.position, retained.size, retained.expires_ms, retained.host)

    def get(self, host: str, topic: str) -> RetainedTopic | None:
        """Return a topic's entry in the index of retained messages, or None.

        The entry can still exist after the topic's message has been deleted.
        """
        return self._topics[host].get(topic)

    def has(self, host: str, topic: str) -> bool:
        """Return whether a topic has a retained message that has not been deleted."""
        current = self._topics[host].get(topic)
        return current is not None and not current.deleted

    def changed_since(self, host: str, topic: str, position: int) -> bool:
        """Return whether a topic's retained message is stored at or after `position` in the message log.

        An empty message that deleted the retained message also counts, for as long as the index keeps it. Also return
        True if a new retained message for the topic is about to be stored.
        """
        current = self._topics[host].get(topic)
        return (host, topic) in self._expected or (current is not None and current.position >= position)

    def matching(self, host: str, pattern: str, now_ms: int) -> list[RetainedTopic]:
        """Return the retained messages that a topic filter matches, oldest first."""
        return sorted(_current(self._topics[host].matching(pattern), now_ms), key=attrgetter("position"))

    def all(self, now_ms: int) -> list[RetainedTopic]:
        """Return the current retained messages of all topics in all virtual hosts."""
        return _current(self._all(), now_ms)

    def _all(self) -> Iterator[RetainedTopic]:
        return chain.from_iterable(self._topics.values())

    def sweep(self, now_ms: int) -> None:
        """Delete the retained messages that have expired.

        Also free the quota that is still reserved for retained messages which were never stored.
        """
        for expected in self._expected.values():
            self._charge(expected, -1)
        self._expected = {}
        for current in [topic for topic in self._all() if 0 < topic.expires_ms <= now_ms]:
            self._count(current, -1)
            current.deleted = True
            self._count(current, 1)
            self._forget_if_unused(current)

    def _count(self, current: RetainedTopic, sign: int) -> None:
        """Add a topic's retained message to the totals and quotas if `sign` is 1, or subtract it if -1.

        A topic whose message was deleted counts only toward memory.
        """
        messages = 0 if current.deleted else sign
        size = messages * current.size
        self.count += messages
        self.size_bytes += size
        self._size_quota.add(current.host, size, size)
        current.owner = self._memory_quota.charge(current.owner, messages, sign * _memory(current.topic))

    def _on_removal(self, current: RetainedTopic) -> None:
        self._older[current] -= 1
        if not self._older[current]:
            del self._older[current]
            self._forget_if_unused(current)

    def _forget_if_unused(self, current: RetainedTopic) -> None:
        if current.deleted and current not in self._older:
            self._count(current, -1)
            self._topics[current.host].remove(current.topic)
            self._log.unpin(current.position, current.size, current.host)


def _current(topics: Iterable[RetainedTopic], now_ms: int) -> list[RetainedTopic]:
    return [topic for topic in topics if not (topic.deleted or 0 < topic.expires_ms <= now_ms)]


def _memory(topic: str) -> int:
    return TOPIC_BYTES + text_bytes(topic)
