"""Keeps the latest error of each failed message while the message is in its queue.

A stored message never changes, so a durable queue records the errors as pinned marks in its index. They are committed,
replicated and backed up with the queue. Many messages usually share an error, so its text is stored only once:

- `TEXT_MARK`, the length of the consumer's name (1 byte), that name, and the error. The value is a number that
  identifies this text.
- `MESSAGE_MARK`, a priority level (1 byte) and a sequence number (8 bytes). The value is the number of a text.

A crash can remove a message and leave its marks. `restore` deletes those.
"""

from bisect import bisect_right
from collections import OrderedDict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from operator import attrgetter
from typing import NamedTuple

from forebay.msgstore.queue_index.marks import REMOVED
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.failures import MAX_ERROR_BYTES, MAX_NAME_BYTES, clip
from forebay.store.backing.incarnation import NOT_A_GAP
from forebay.store.backing.positions import get_levels
from forebay.store.backing.protocol import BackingQueue
from forebay.store.backing.run import Run, Span

TEXT_MARK = NOT_A_GAP + b"error:"
MESSAGE_MARK = NOT_A_GAP + b"failed:"
MAX_BYTES = 16 << 20
"""Maximum memory for the errors of one queue. Beyond it, the oldest errors are forgotten."""
MESSAGE_BYTES, TEXT_BYTES = 300, 500
"""Estimated memory for each failed message, and for each distinct text apart from its characters.

Both include the copy that the queue's index keeps.
"""
ANNOTATION_BYTES = MAX_ERROR_BYTES + MAX_NAME_BYTES + 8
"""The most that `annotate` adds to the size of a delivery."""
_SEQ_BITS = 64
_KEY_BYTES = 9


class Failure(NamedTuple):
    """An error, and the name of the consumer that had it."""

    error: str
    consumer: str


@dataclass(slots=True)
class _Text:
    failure: Failure
    name: bytes
    number: int
    messages: int = 0

    @property
    def memory_bytes(self) -> int:
        return TEXT_BYTES + 2 * len(self.name)


class MessageErrors:
    """The latest errors of one queue's messages."""

    __slots__ = ("_backing", "_is_stored", "_last_number", "_texts", "by_message", "memory_bytes")

    def __init__(self, backing: BackingQueue, *, durable: bool) -> None:
        self.by_message: OrderedDict[int, _Text] = OrderedDict()
        """The texts by priority level and sequence number, oldest first. While it is empty, skip `forget`."""
        self.memory_bytes = 0
        self._backing = backing
        # Without levels, `prune` could not find the marks of messages that a crash has removed.
        self._is_stored = durable and bool(get_levels(backing))
        self._texts: dict[Failure, _Text] = {}
        self._last_number = 0

    def restore(self) -> None:
        """Load the errors from the queue's index."""
        marks = self._backing.marks()
        texts = {
            number: _Text(_decode(name), name, number) for name, number in marks.items() if name.startswith(TEXT_MARK)
        }
        self._last_number = max(texts, default=0)
        for name, number in marks.items():
            if not name.startswith(MESSAGE_MARK):
                continue
            if text := texts.get(number):
                self._link(int.from_bytes(name.removeprefix(MESSAGE_MARK)), text)
            else:
                self._mark(name, REMOVED)
        for text in texts.values():
            if not text.messages:
                self._mark(text.name, REMOVED)
        self.prune()

    def record(self, spans: Sequence[Span], error: str, consumer: str) -> None:
        """Replace the errors of these messages. The change is durable after the queue's next commit."""
        failure = Failure(clip(error), clip(consumer, MAX_NAME_BYTES))
        for key in _keys(spans):
            text = self._texts.get(failure) or self._new_text(failure)
            earlier = self.by_message.pop(key, None)
            self._link(key, text)
            if earlier is not text:
                self._mark(_message_mark(key), text.number)
            if earlier:
                self._unlink(earlier)
        while self.memory_bytes > MAX_BYTES:
            self._remove([next(iter(self.by_message))])

    def get(self, level: int, seq: int) -> Failure | None:
        """Return the latest error of a message, or None."""
        text = self.by_message.get(level << _SEQ_BITS | seq)
        return text.failure if text else None

    def annotate(self, runs: Sequence[Run], deliveries: Sequence[pb.Delivery]) -> None:
        """Add the errors to the deliveries of browsed messages, which correspond to the loaded ones in `runs`."""
        if self.by_message:
            messages = ((run.level, seq) for run in runs if run.contents is not None for seq in run.seqs)
            for message, delivery in zip(messages, deliveries, strict=True):
                if failure := self.get(*message):
                    delivery.error, delivery.consumer = failure

    def forget(self, spans: Sequence[Span]) -> None:
        """Delete the errors of messages that leave the queue."""
        self._remove([key for key in _keys(spans) if key in self.by_message])

    def prune(self) -> None:
        """Delete the errors of the messages that have left the queue without a call of `forget`."""
        if not self.by_message:
            return
        if not (levels := get_levels(self._backing)):
            self._remove([] if len(self._backing) or self._backing.unacked else list(self.by_message))
            return
        gone = set(self.by_message)
        for number, level in enumerate(levels):
            base = number << _SEQ_BITS
            if seqs := [key - base for key in gone if key >> _SEQ_BITS == number]:
                occupied = level.occupied(range(min(seqs), max(seqs) + 1))
                gone.difference_update(base + seq for seq in seqs if _contains(occupied, seq))
        self._remove(gone)

    def _new_text(self, failure: Failure) -> _Text:
        self._last_number += 1
        consumer = failure.consumer.encode()
        name = TEXT_MARK + bytes([len(consumer)]) + consumer + failure.error.encode()
        self._mark(name, self._last_number)
        return _Text(failure, name, self._last_number)

    def _link(self, key: int, text: _Text) -> None:
        if not text.messages:
            self._texts[text.failure] = text
            self.memory_bytes += text.memory_bytes
        text.messages += 1
        self.by_message[key] = text
        self.memory_bytes += MESSAGE_BYTES

    def _unlink(self, text: _Text) -> None:
        self.memory_bytes -= MESSAGE_BYTES
        text.messages -= 1
        if not text.messages:
            del self._texts[text.failure]
            self.memory_bytes -= text.memory_bytes
            self._mark(text.name, REMOVED)

    def _remove(self, keys: Iterable[int]) -> None:
        for key in keys:
            self._mark(_message_mark(key), REMOVED)
            self._unlink(self.by_message.pop(key))
            if not self.by_message:  # Deleting from a dictionary frees none of its table.
                self.by_message.clear()
                self._texts.clear()

    def _mark(self, name: bytes, value: int) -> None:
        if self._is_stored:
            self._backing.mark(name, value)


def _keys(spans: Sequence[Span]) -> Iterator[int]:
    for level, first, count in spans:
        start = level << _SEQ_BITS | first
        yield from range(start, start + count)


def _message_mark(key: int) -> bytes:
    return MESSAGE_MARK + key.to_bytes(_KEY_BYTES)


def _decode(name: bytes) -> Failure:
    data = name.removeprefix(TEXT_MARK)
    end = 1 + data[0]
    return Failure(data[end:].decode(), data[1:end].decode())


def _contains(ranges: Sequence[range], seq: int) -> bool:
    at = bisect_right(ranges, seq, key=attrgetter("start"))
    return at > 0 and seq in ranges[at - 1]
