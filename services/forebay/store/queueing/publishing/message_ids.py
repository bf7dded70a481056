"""Deduplicates messages by the IDs that their publishers gave them, within a queue's time window.

The IDs of a batch are stored as one pinned mark, in the commit of their messages. The mark is removed when its window
has passed, so a commit writes only new and expired IDs.

An ID is remembered only if its message enters the queue. If the first of two equal IDs in a batch is refused, the
second is refused too, because confirming it would lose the message.
"""

from collections import deque
from collections.abc import Callable, Mapping, Sequence
from itertools import compress
from math import inf
from operator import itemgetter
from struct import Struct
from typing import NamedTuple

from forebay.msgstore.queue_index.marks import REMOVED
from forebay.store.amqp_codec.death_history import DEATH_HEADER
from forebay.store.backing.incarnation import NOT_A_GAP
from forebay.store.queueing.publishing.incoming_batch import ID_DIGEST_BYTES, IncomingBatch

BLOCK_MARK = NOT_A_GAP + b"ids:"
"""Followed by an `_ENTRY` for each ID. The value is the latest of their times."""
SMALL_BLOCK_IDS = 16
"""Up to this size a block is written again with further IDs, so that single messages do not take a mark each."""
MAX_IDS = 1_000_000
"""IDs of one queue. A mirror that catches up receives all marks of a queue in one request."""
EXPIRED_AT_ONCE = 4096
"""IDs after which `expire` lets other work run."""
ID_BYTES, BLOCK_BYTES = 240, 300
"""Estimated memory, in the queue and its index, of each ID and of each block."""
RETURN_HEADERS = frozenset({DEATH_HEADER, "x-shovel-reason", "x-forebay-replay"})
"""The headers of a dead letter of a queue, of a dead letter of a Shovel, and of a replay from an archive."""

_ENTRY = Struct(f">{ID_DIGEST_BYTES}sQ")
"""The 16-byte BLAKE2b digest of an ID, and the Unix time in milliseconds at which its message arrived."""


class _Block(NamedTuple):
    """IDs that are stored and forgotten together. A block without any stands for those that were forgotten early."""

    name: bytes
    time_ms: int
    is_stored: bool
    """Whether it is a mark. The ID of a transient message is not, because it must not outlast that in a crash."""

    @property
    def size(self) -> int:
        return (len(self.name) - len(BLOCK_MARK)) // _ENTRY.size

    def entries(self) -> list[tuple[bytes, int]]:
        return list(_ENTRY.iter_unpack(self.name[len(BLOCK_MARK) :]))


class MessageIds:
    """The recent message IDs of one queue, which are stored as marks in its index."""

    def __init__(self) -> None:
        self.window_ms = 0
        self.unwritten: dict[bytes, int] = {}
        """The marks that `take_marks` will return."""
        self._times: dict[bytes, int] = {}
        """The latest arrival of each ID, by its digest."""
        self._blocks: deque[_Block] = deque()
        """Oldest first."""
        self._entries = 0
        """The IDs in all blocks. One that has arrived again is in several."""
        self._most_ids = 0
        """The size of `_times` for which its table was allocated."""

    def __len__(self) -> int:
        return len(self._times)

    @property
    def memory_bytes(self) -> int:
        """Estimated memory of this state, and of its marks in the index."""
        return ID_BYTES * self._entries + BLOCK_BYTES * len(self._blocks)

    def restore(self, marks: Mapping[bytes, int]) -> None:
        """Load the marks."""
        for time_ms, name in sorted((value, name) for name, value in marks.items() if name.startswith(BLOCK_MARK)):
            block = _Block(name, time_ms, is_stored=True)
            self._blocks.append(block)
            self._entries += block.size
            self._times.update(block.entries())

    def repetitions(self, incoming: IncomingBatch, positions: Sequence[int]) -> dict[int, int | None]:
        """Return the positions of the messages whose ID is known, or occurs at an earlier one of `positions`.

        Each has the position of that earlier message, or None if the queue has taken it before this batch.
        """
        digests = incoming.id_digests(positions)
        if self._times.keys().isdisjoint(digests) and len(set(digests)) == len(digests):
            return {}
        start_ms = incoming.taken_ms - self.window_ms
        firsts: dict[bytes, int] = {}
        found: dict[int, int | None] = {}
        for at, digest in compress(zip(positions, digests, strict=True), digests):
            # A delayed message that was published after the first had arrived may be a consumer's retry of that.
            since_ms = max(start_ms, incoming.messages.read[at].taken_ms) if incoming.due else start_ms
            first = None if self._times.get(digest, since_ms) > since_ms else firsts.setdefault(digest, at)
            if first != at and not _is_sent_again_on_purpose(incoming, at):
                found[at] = first
        return found

    def add(self, incoming: IncomingBatch, positions: Sequence[int], persistent: bool | bytes) -> None:
        """Remember the IDs of messages that the queue has just added to its index. `persistent` is as in `Arrivals`."""
        digests = incoming.id_digests(positions)
        if isinstance(persistent, bool):
            self._add(digests, incoming.taken_ms, is_stored=persistent)
        else:
            transient = [digest for digest, flag in zip(digests, persistent, strict=True) if not flag]
            self._add(transient, incoming.taken_ms, is_stored=False)
            self._add(list(compress(digests, persistent)), incoming.taken_ms, is_stored=True)
        if self._entries > MAX_IDS:
            self._forget_until(lambda: self._entries <= MAX_IDS)

    def _add(self, digests: Sequence[bytes], time_ms: int, *, is_stored: bool) -> None:
        times = dict.fromkeys(filter(None, digests), time_ms)
        if not times:
            return
        self._times.update(times)
        self._entries += len(times)
        stamp = time_ms.to_bytes(_ENTRY.size - ID_DIGEST_BYTES)
        entries = stamp.join(times) + stamp
        last = self._blocks[-1] if self._blocks else None
        if last and last.is_stored == is_stored and 0 < last.size <= SMALL_BLOCK_IDS - len(times):
            self._blocks[-1] = self._store(_Block(last.name + entries, max(time_ms, last.time_ms), is_stored))
            self._erase(last)
        else:
            self._blocks.append(self._store(_Block(BLOCK_MARK + entries, time_ms, is_stored)))

    def _store(self, block: _Block) -> _Block:
        if block.is_stored:
            self.unwritten[block.name] = block.time_ms
        return block

    def _erase(self, block: _Block) -> None:
        if block.size and block.name in self.unwritten:
            del self.unwritten[block.name]
        elif block.is_stored:
            self.unwritten[block.name] = REMOVED

    def take_marks(self) -> dict[bytes, int]:
        """Return the marks to write after the messages, once. Removals come last.

        Call it only as a commit takes those messages. A mirror that reconnects gets all marks at once, so it could
        otherwise be elected with an ID whose message it lacks.
        """
        marks, self.unwritten = self.unwritten, {}
        return dict(sorted(marks.items(), key=itemgetter(1))) if marks else marks

    # Forgetting
    @property
    def next_expiry_ms(self) -> float:
        """The Unix time at which `expire` has work; infinite if nothing is remembered."""
        if not self._blocks:
            return inf
        return self._blocks[0].time_ms + self.window_ms if self.window_ms else 0

    def expire(self, now_ms: int) -> None:
        """Free IDs whose window has passed. `repetitions` does not depend on it."""
        enough = self._entries - EXPIRED_AT_ONCE
        while self.next_expiry_ms <= now_ms and self._entries > enough:
            self._drop_oldest()

    def shrink(self, max_bytes: int) -> None:
        """Forget the oldest IDs until `memory_bytes` is within a limit."""
        self._forget_until(lambda: self.memory_bytes + BLOCK_BYTES <= max_bytes)

    def _forget_until(self, is_enough: Callable[[], bool]) -> None:
        forgotten_ms = 0
        while self._entries and not is_enough():
            forgotten_ms = max(forgotten_ms, self._drop_oldest().time_ms)
        if forgotten_ms:
            self._blocks.appendleft(self._store(_Block(BLOCK_MARK, forgotten_ms, is_stored=True)))

    def _drop_oldest(self) -> _Block:
        block = self._blocks.popleft()
        self._erase(block)
        self._entries -= block.size
        times = self._times
        self._most_ids = max(self._most_ids, len(times))
        for digest, time_ms in block.entries():
            if times.get(digest) == time_ms:
                del times[digest]
        if len(times) < self._most_ids // 2:  # Deleting from a dictionary frees none of its table.
            self._times, self._most_ids = dict(times), len(times)
        return block

    def problem(self, now_ms: int) -> str:
        """Return why a duplicate within the window would be stored now, with the remedy; empty if none would."""
        if not self._blocks or self._blocks[0].size or self.next_expiry_ms <= now_ms:
            return ""
        seconds = max(0, now_ms - self._blocks[0].time_ms) // 1000
        return (
            f"message IDs are remembered for only {seconds} of {self.window_ms / 1000:.10g} seconds, so older "
            f"duplicates are stored: shorten deduplicationWindow, or raise spec.memory.limit of the Store for up to "
            f"{MAX_IDS:,} IDs in a queue"
        )


def _is_sent_again_on_purpose(incoming: IncomingBatch, position: int) -> bool:
    """Return whether a message comes from a replay, or was a dead letter."""
    # Release 0.5.0 replays like this, and does not set `replayed`. A Shovel forwards with an origin.
    if incoming.messages.forwarding and not incoming.messages.origin:
        return True
    message = incoming.whole_message(position)
    return message.replayed or bool(message.deaths) or not RETURN_HEADERS.isdisjoint(message.headers)
