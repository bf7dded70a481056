"""Stores message checksums, to tell a true duplicate from a new message that reuses a sequence number.

Old checksums are eventually forgotten. A message whose number has no checksum any more is presumed to be a duplicate,
unless its publisher's last comparison found a mismatch. Such a publisher is evidently reusing numbers, and confirming
its message as a duplicate would lose it. If a request lists each message's number explicitly, a message without a
stored checksum is accepted as new instead; see `PublisherSequences.verify`.
"""

from collections.abc import Callable, Container, Mapping, Sequence
from enum import Enum, auto
from itertools import groupby, islice
from struct import Struct

from forebay.msgstore.queue_index.marks import REMOVED
from forebay.store.backing.incarnation import NOT_A_GAP

BLOCK_MARK = NOT_A_GAP + b"fingerprints:"
"""Name prefix of the counters in the queue's index that store blocks of message checksums.

The data is in the counter's name. The prefix is followed by `_HEADER`, the checksums without leading and trailing zero
bytes, and the publisher's name. The counter's value is a version, and the highest version of a block is the valid one.
"""
COMPLETE_MARK = NOT_A_GAP + b"complete:"
"""Name prefix of the counters that store the sequence number at which a publisher's checksums are complete.

Every stored message with that number or a higher one has a checksum. The publisher's name follows the prefix. If there
is no such counter in the queue's index, the number is 0.
"""
BLOCK_NUMBERS = 64
"""Number of consecutive sequence numbers whose message checksums are stored together as one block."""
MAX_BLOCKS = 4096
"""Maximum number of blocks of message checksums in a queue, not counting `KEPT_BLOCKS` per publisher.

Above this limit, the publishers with the most blocks lose their older ones.
"""
KEPT_BLOCKS = 2
"""Number of blocks of message checksums that are always kept for each publisher.

The first block detects a publisher that restarts its numbering. The latest block is needed to verify a retry.
"""
BLOCK_OVERHEAD = 300
"""Estimated bytes of memory for one block of the message checksums that verify duplicates.

It covers the queue and its index. The length of the block's key in the index is counted separately.
"""

_HEADER = Struct(">QHH")
"""Struct for the header of a stored block of message checksums.

It has the block's index, and the offset and length of the part that is stored. The rest of the block is zero.
"""
_VALUES = Struct(f">{BLOCK_NUMBERS}I")
"""Binary layout of the message checksums for one block of consecutive sequence numbers.

Each is the CRC-32 of a message, or 0 if none is stored for that number.
"""
_DATA_START = len(BLOCK_MARK) + _HEADER.size


class Verdict(Enum):
    """The result of checking by checksum whether a message with a known sequence number is a true duplicate."""

    SAME = auto()
    DIFFERENT = auto()
    NEVER_STORED = auto()
    PRESUMED_SAME = auto()
    """The message is assumed to be a duplicate, although no checksum is stored to verify that.

    This is assumed unless the last checksum comparison for its publisher found a mismatch.
    """
    PRESUMED_DIFFERENT = auto()


class Fingerprints:
    """The checksums (fingerprints) of one queue's messages, by publisher and sequence number.

    A checksum is written to the queue's index before its message. The checksums of a publisher's first messages are
    kept for as long as the queue remembers the publisher, so one that restarts its numbering with new messages is
    detected.
    """

    def __init__(self, mark: Callable[[bytes, int], None]) -> None:
        self.memory_bytes = 0
        self._mark = mark
        self._blocks: dict[bytes, dict[int, bytes]] = {}
        """The encoded blocks of message checksums, by publisher and block index, least recently written first.

        Each value is the name of the counter that stores the block in the queue's index. That name contains the
        checksums.
        """
        self._count = 0
        self._version = 0
        self._complete_from: dict[bytes, int] = {}
        self._diverged: set[bytes] = set()
        """The publishers whose last checksum comparison failed.

        Each has sent a different message under a sequence number that the queue already had.
        """

    def restore(self, marks: Mapping[bytes, int], publishers: Container[bytes]) -> None:
        """Load the message checksums from the queue's stored counters (`marks`).

        Outdated checksums that a crash has left are deleted, and so are those of names that are not in `publishers`.
        """
        for key in sorted((key for key in marks if key.startswith(BLOCK_MARK)), key=marks.__getitem__):
            index, _, length = _HEADER.unpack_from(key, len(BLOCK_MARK))
            self._version = marks[key]
            self._replace(key[_DATA_START + length :], index, key)
        for key, value in marks.items():
            if key.startswith(COMPLETE_MARK):
                self._complete_from[key.removeprefix(COMPLETE_MARK)] = value
        for name in {*self._blocks, *self._complete_from}:
            if name not in publishers:
                self.forget(name)

    def compare(self, name: bytes, messages: Sequence[tuple[int, int]], highest: int) -> list[Verdict]:
        """Check by checksum whether messages with already known sequence numbers are true duplicates.

        `messages` has the sequence number and checksum of each. `name` is their publisher, and `highest` its highest
        sequence number.
        """
        blocks = self._blocks.get(name)
        if not blocks:
            return [Verdict.PRESUMED_SAME] * len(messages)
        complete_from = self._complete_from.get(name, 0) if self._has(name, highest) else highest + 1
        verdicts = []
        for index, group in groupby(messages, _block_of):
            stored = _decode(blocks.get(index))
            for number, fingerprint in group:
                known = stored[number % BLOCK_NUMBERS]
                is_new = not known and number >= complete_from
                verdicts.append(Verdict.NEVER_STORED if is_new else self._judge(name, known, fingerprint))
        return verdicts

    def _has(self, name: bytes, number: int) -> bool:
        """Return whether a checksum is stored for the message with this publisher name and sequence number.

        For example, a message has no checksum if its stream sent no owner ID, or an early release stored it.
        """
        block = self._blocks.get(name, {}).get(number // BLOCK_NUMBERS)
        return bool(_decode(block)[number % BLOCK_NUMBERS])

    def _judge(self, name: bytes, stored: int, fingerprint: int) -> Verdict:
        if stored == fingerprint:
            self._diverged.discard(name)
            return Verdict.SAME
        if stored:
            self._diverged.add(name)
            return Verdict.DIFFERENT
        return Verdict.PRESUMED_DIFFERENT if name in self._diverged else Verdict.PRESUMED_SAME

    def add(self, name: bytes, messages: Sequence[tuple[int, int]], highest: int | None) -> None:
        """Store the checksums of new messages from the publisher `name`, to verify later duplicates.

        `messages` has the sequence number and checksum of each. `highest` is the publisher's highest sequence number
        before them.
        """
        if highest is not None and not self._has(name, highest):
            self._note_missing(name, highest + 1)
        for index, group in groupby(messages, _block_of):
            values = _decode(self._blocks.get(name, {}).get(index))
            for number, fingerprint in group:
                values[number % BLOCK_NUMBERS] = fingerprint
            key = _encode(name, index, values)
            self._version += 1
            self._mark(key, self._version)
            self._replace(name, index, key)
        if self._spare_blocks > MAX_BLOCKS:
            share = KEPT_BLOCKS + MAX_BLOCKS // 2 // len(self._blocks)
            self._trim(lambda: self._spare_blocks <= MAX_BLOCKS // 2, share)

    def shrink(self, max_bytes: int) -> None:
        """Drop older message checksums until their memory is at most `max_bytes`.

        Each publisher keeps at least `KEPT_BLOCKS` blocks of checksums.
        """
        self._trim(lambda: self.memory_bytes <= max_bytes, KEPT_BLOCKS)

    @property
    def _spare_blocks(self) -> int:
        return self._count - KEPT_BLOCKS * len(self._blocks)

    def forget(self, name: bytes) -> None:
        """Delete all stored message checksums of a publisher."""
        for key in self._blocks.pop(name, {}).values():
            self._remove(key)
        if self._complete_from.pop(name, None) is not None:
            self._mark(COMPLETE_MARK + name, REMOVED)
        self._diverged.discard(name)

    def _replace(self, name: bytes, index: int, key: bytes) -> None:
        blocks = self._blocks.setdefault(name, {})
        previous = blocks.pop(index, None)
        blocks[index] = key
        if previous == key:
            return
        self._count += 1
        self.memory_bytes += BLOCK_OVERHEAD + len(key)
        if previous:
            self._remove(previous)

    def _remove(self, key: bytes) -> None:
        self._mark(key, REMOVED)
        self._count -= 1
        self.memory_bytes -= BLOCK_OVERHEAD + len(key)

    def _trim(self, is_enough: Callable[[], bool], at_least: int) -> None:
        """Drop older blocks of message checksums until the function `is_enough` returns True.

        Each round halves the maximum number of blocks per publisher, but not below `at_least`.
        """
        keep = max(map(len, self._blocks.values()), default=0)
        while keep > at_least and not is_enough():
            keep = max(keep // 2, at_least)
            for name, blocks in self._blocks.items():
                if len(blocks) > keep:
                    self._drop_older(name, len(blocks) - keep)

    def _drop_older(self, name: bytes, count: int) -> None:
        blocks = self._blocks[name]
        first = min(blocks)
        older = list(islice((index for index in blocks if index != first), count))
        self._note_missing(name, (max(older) + 1) * BLOCK_NUMBERS)
        for index in older:
            self._remove(blocks.pop(index))

    def _note_missing(self, name: bytes, end: int) -> None:
        self._complete_from[name] = max(self._complete_from.get(name, 0), min(end, REMOVED - 1))
        self._mark(COMPLETE_MARK + name, self._complete_from[name])


def _block_of(message: tuple[int, int]) -> int:
    return message[0] // BLOCK_NUMBERS


def _encode(name: bytes, index: int, values: Sequence[int]) -> bytes:
    tail = _VALUES.pack(*values).lstrip(b"\0")
    data = tail.rstrip(b"\0")
    return BLOCK_MARK + _HEADER.pack(index, _VALUES.size - len(tail), len(data)) + data + name


def _decode(key: bytes | None) -> list[int]:
    if key is None:
        return [0] * BLOCK_NUMBERS
    _, offset, length = _HEADER.unpack_from(key, len(BLOCK_MARK))
    data = bytes(offset) + key[_DATA_START : _DATA_START + length]
    return list(_VALUES.unpack(data.ljust(_VALUES.size, b"\0")))
