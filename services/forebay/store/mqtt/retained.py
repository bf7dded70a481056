"""The retained message of each topic, as an index into the message log."""

from collections.abc import Iterable
from dataclasses import dataclass
from functools import partial

from forebay.store.mqtt.errors import MqttError, Reason
from forebay.store.mqtt.message_log import Entry, MessageLog
from forebay.store.mqtt.messages import Publication
from forebay.store.mqtt.quotas import LEVEL_BYTES, TOPIC_BYTES, MqttQuotas
from forebay.store.mqtt.topics import TopicTree


@dataclass(slots=True, eq=False)
class RetainedTopic:
    """The newest message with the retain flag on a topic."""

    host: str
    topic: str
    entry: Entry
    qos: int = 0
    taken_ms: int = 0
    deleted: bool = True
    """Whether that message is empty or has expired."""
    older: int = 0
    """Replaced messages that sessions still wait for. A deletion stays in the log with them, or a restart undoes it."""


class RetainedMessages:
    """The index is rebuilt from the log at each start."""

    def __init__(self, log: MessageLog, quotas: MqttQuotas) -> None:
        self.count = self.size_bytes = self.memory_bytes = 0
        self._log = log
        self._topics: dict[tuple[str, str], RetainedTopic] = {}
        self._tree: TopicTree[RetainedTopic] = TopicTree()
        self._expected: dict[tuple[str, str], tuple[int, int]] = {}
        """The growth in size and memory that accepted messages will cause."""
        self._memory_quota = quotas.retained
        """It includes what is expected, like `_size_quota`."""
        self._size_quota = quotas.retained_bytes
        self._memory_quota.clear()
        self._size_quota.clear()

    def reserve(self, host: str, topic: str, size: int, max_bytes: int, max_memory: int) -> None:
        """Accept a message that is about to be published. Raises `MqttError` at a limit."""
        known = self._topics.get(key := (host, topic))
        growth, memory = (max(0, size - known.entry.size), 0) if known and not known.deleted else (size, _memory(topic))
        before = self._expected.get(key, (0, 0))
        more_bytes = growth - before[0]
        more_memory = memory - before[1]
        problem = self._memory_quota.refusal(host, int(more_memory > 0), more_memory)
        if problem := problem or self._size_quota.refusal(host, more_bytes, more_bytes):
            raise MqttError(Reason.QUOTA_EXCEEDED, problem, "TOO_MANY_RETAINED")
        too_large = growth and self._size_quota.total_cost + more_bytes > max_bytes
        if too_large or (memory and self._memory_quota.total_cost + more_memory > max_memory):
            setting = "spec.mqtt.maxRetainedBytes" if too_large else "spec.memory.limit"
            problem = f"{topic!r} cannot be retained beside {self.count} messages of {self.size_bytes} bytes"
            raise MqttError(Reason.QUOTA_EXCEEDED, f"{problem}: delete some, or raise {setting}", "TOO_MANY_RETAINED")
        self._expected[key] = growth, memory
        self._charge(host, *before, -1)
        self._charge(host, growth, memory, 1)

    def _charge(self, host: str, size: int, memory: int, change: int) -> None:
        self._memory_quota.add(host, change * bool(memory), change * memory)
        self._size_quota.add(host, change * size, change * size)

    def add(self, entry: Entry, publication: Publication) -> None:
        """Replace or delete the message of a topic."""
        key = publication.sender.host, publication.topic
        size, memory = self._expected.pop(key, (0, 0))
        self._charge(key[0], size, memory, -1)
        self._topics[key] = current = self._tree.setdefault(*key, RetainedTopic(*key, self._log.hold(entry)))
        self._set_deleted(current, True)
        replaced, current.entry = current.entry, entry
        current.qos, current.taken_ms = publication.qos, publication.taken_ms
        self._set_deleted(current, not publication.payload)
        if replaced is entry:
            self._forget_if_unused(current)
        else:
            current.older += 1
            replaced.on_removal = partial(self._on_removal, current)
            self._log.release(replaced)

    def has(self, host: str, topic: str) -> bool:
        """Return whether a topic has a message."""
        return (host, topic) in self._topics and not self._topics[host, topic].deleted

    def changed_since(self, host: str, topic: str, position: int) -> bool:
        """Return whether a topic has a message from this position on, or is about to get one."""
        current = self._topics.get((host, topic))
        return (host, topic) in self._expected or (current is not None and current.entry.position >= position)

    def matching(self, host: str, pattern: str, now_ms: int) -> list[RetainedTopic]:
        """Return the messages that a filter matches, oldest first."""
        return sorted(_current(self._tree.topics_matching(host, pattern), now_ms), key=lambda each: each.entry.position)

    def all(self, now_ms: int) -> list[RetainedTopic]:
        """Return every message."""
        return _current(self._topics.values(), now_ms)

    def sweep(self, now_ms: int) -> None:
        """Delete the expired messages, and the reservations of messages that were refused after all."""
        for (host, _), expected in self._expected.items():
            self._charge(host, *expected, -1)
        self._expected = {}
        for current in [each for each in self._topics.values() if 0 < each.entry.expires_ms <= now_ms]:
            self._set_deleted(current, True)
            self._forget_if_unused(current)

    def _set_deleted(self, current: RetainedTopic, deleted: bool) -> None:
        change, current.deleted = current.deleted - deleted, deleted
        self.count += change
        self.size_bytes += change * current.entry.size
        self.memory_bytes += change * _memory(current.topic)
        self._charge(current.host, current.entry.size, _memory(current.topic), change)

    def _on_removal(self, current: RetainedTopic) -> None:
        current.older -= 1
        self._forget_if_unused(current)

    def _forget_if_unused(self, current: RetainedTopic) -> None:
        if current.deleted and not current.older:
            del self._topics[current.host, current.topic]
            self._tree.remove(current.host, current.topic)
            self._log.release(current.entry)


def _current(topics: Iterable[RetainedTopic], now_ms: int) -> list[RetainedTopic]:
    return [each for each in topics if not (each.deleted or 0 < each.entry.expires_ms <= now_ms)]


def _memory(topic: str) -> int:
    return TOPIC_BYTES + LEVEL_BYTES * topic.count("/")
