"""Remembers a checksum of each numbered message, which tells a repetition from another message with its number.

Old checksums are forgotten. A message under such a number is presumed to be a repetition, unless the last comparison
for its publisher has failed. That publisher is evidently reusing numbers, and a confirm would lose its message.
"""

from collections.abc import Callable, Container, Mapping, Sequence
from enum import Enum, auto
from itertools import groupby, islice
from struct import Struct

from forebay.msgstore.queue_index.marks import REMOVED
from forebay.store.backing.incarnation import NOT_A_GAP

BLOCK_MARK = NOT_A_GAP + b"fingerprints:"
"""Followed by `_HEADER`, the block without its outer zeros, and the publisher's name. The highest value wins."""
COMPLETE_MARK = NOT_A_GAP + b"complete:"
"""Followed by the publisher's name. The value is the number from which no fingerprint is missing; 0 if it is absent."""
BLOCK_NUMBERS = 64
"""Consecutive numbers that share a mark."""
MAX_BLOCKS = 4096
"""Blocks of a queue, besides `KEPT_BLOCKS` for each publisher. Beyond it, those with the most lose their older ones."""
KEPT_BLOCKS = 2
"""A publisher's first block and its latest, which a retry needs."""
BLOCK_OVERHEAD = 300
"""Estimated memory of a block in the queue and its index, without its mark's name."""

_HEADER = Struct(">QHH")
"""The block's index, and the offset and length of its stored bytes."""
_VALUES = Struct(f">{BLOCK_NUMBERS}I")
"""A fingerprint for each number, which is the CRC-32 of its message, or 0."""
_DATA_START = len(BLOCK_MARK) + _HEADER.size


class Verdict(Enum):
    """How a message relates to the one that a queue has stored under its number."""

    SAME = auto()
    DIFFERENT = auto()
    NEVER_STORED = auto()
    PRESUMED_SAME = auto()
    """The fingerprint is missing, and the publisher's last comparison, if any, has matched."""
    PRESUMED_DIFFERENT = auto()


class Fingerprints:
    """The fingerprints of one queue, as marks in its index. Each is marked ahead of its message.

    A publisher's first block is never dropped, so a program that numbers from the start again is always noticed.
    """

    def __init__(self, mark: Callable[[bytes, int], None]) -> None:
        self.memory_bytes = 0
        self._mark = mark
        self._blocks: dict[bytes, dict[int, bytes]] = {}
        """The marks' names by publisher and index, least recently written first."""
        self._count = 0
        self._version = 0
        self._complete_from: dict[bytes, int] = {}
        self._diverged: set[bytes] = set()
        """Publishers whose last comparison has failed."""

    def restore(self, marks: Mapping[bytes, int], publishers: Container[bytes]) -> None:
        """Load the marks. A crash may have left outdated ones, and those of publishers without a message."""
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
        """Judge messages that a queue would take for duplicates, each given as its number and fingerprint.

        `highest` is the publisher's highest number.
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
        """Return whether a number has a fingerprint. Older primaries and streams without an owner leave none."""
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
        """Note the numbers and fingerprints of new messages. `highest` is the publisher's highest number before."""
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
        """Drop older blocks until `memory_bytes` is within a limit, or only `KEPT_BLOCKS` are left of each name."""
        self._trim(lambda: self.memory_bytes <= max_bytes, KEPT_BLOCKS)

    @property
    def _spare_blocks(self) -> int:
        return self._count - KEPT_BLOCKS * len(self._blocks)

    def forget(self, name: bytes) -> None:
        """Remove everything about a publisher."""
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
        """Halve the number of blocks that a publisher may have, as often as necessary."""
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
