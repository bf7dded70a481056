"""Tracks the messages that the primary cannot read, and which mirrors have been asked for them. No I/O.

A damaged primary with no in-sync mirror keeps serving, but an outdated mirror may still have the unreadable messages.
The primary therefore lists them in its metadata catalog before any mirror catches up. The list's key is `set_aside`,
which is unrelated to the queue `amq.set-aside`. Four rules lead to a repair:

- A mirror never loses a listed message through a catch-up or a commit. If it receives a full copy of the primary's
  data, it carries the message over from its old data.
- Once a mirror that has a listed message is in sync, it becomes the primary. The former primary then receives a full
  copy from it.
- Before a new primary opens its queues, it removes from the list the messages that it can read.
- When all mirrors have been checked and none has any listed message, those messages are recorded as lost.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import islice

from forebay.lifecycle.set_aside import SetAside
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.store.backing.positions import merged
from forebay.store.backing.ranges import Ranges, subtract

MAX_IDS = 1000
"""Maximum number of IDs of unreadable messages that are stored for one priority level of a queue.

Any further unreadable messages are identified only by their sequence numbers.
"""

Level = tuple[str, int]
"""The UID of a queue and a priority level."""


class Repairs:
    """The messages that the primary cannot read, and that wait for a readable copy from a mirror."""

    def __init__(self, waiting: Iterable[SetAside]) -> None:
        self.waiting: tuple[SetAside, ...] = ()
        self.ranges: Mapping[Level, Ranges] = {}
        """The sequence numbers of the messages that await repair, by queue and priority level."""
        self._answered: set[str] = set()
        self.add(waiting)

    def add(self, found: Iterable[SetAside]) -> None:
        """Add unreadable messages to those that await repair. Every mirror must then be asked again for copies."""
        entries: dict[tuple[str, int, bool], SetAside] = {}
        ranges: dict[Level, Ranges] = {}
        for aside in (*self.waiting, *found):
            key = aside.uid, aside.level, bool(aside.records)
            entries[key] = _combined(entries.get(key, replace(aside, records=0)), aside)
            ranges[aside.uid, aside.level] = merged([*ranges.get((aside.uid, aside.level), ()), *aside.ranges])
        self.waiting, self.ranges = tuple(entries.values()), ranges
        self._answered.clear()

    def note_answer(self, mirror: str, *, has_copies: bool) -> None:
        """Note whether a mirror has a copy of any of the messages that await repair."""
        if has_copies:
            self._answered.discard(mirror)
        else:
            self._answered.add(mirror)

    def awaited(self, mirrors: Collection[str]) -> list[str]:
        """Return the mirrors that have copies of the primary's unreadable messages, or have not answered yet."""
        return [name for name in mirrors if name not in self._answered]

    def give_up(self) -> Sequence[SetAside]:
        """Stop waiting for copies of the unreadable messages, and return those messages as lost."""
        lost = self.waiting
        self.waiting = ()
        self.ranges = {}
        return lost

    def without_removals(self, changes: Iterable[pb.QueueChange]) -> Iterator[pb.QueueChange]:
        """Yield these replication changes, but leave out the removal of messages that await repair.

        Those are messages that the primary cannot read, and hopes to get back from a mirror.
        """
        for change in changes:
            kind, waiting = change.WhichOneof("change"), self.ranges.get((change.uid, change.level))
            if not waiting or kind not in ("acknowledged", "moved"):
                yield change
                continue
            removal = getattr(change, kind)
            removed = [range(removal.first, removal.first + removal.count)]
            if (rest := subtract(removed, waiting)) == removed:
                yield change
                continue
            for seqs in rest:
                part = pb.QueueChange(uid=change.uid, level=change.level)
                getattr(part, kind).CopyFrom(pb.MirrorAcknowledged(first=seqs.start, count=len(seqs)))
                yield part


def spans(ranges: Iterable[range]) -> tuple[tuple[int, int], ...]:
    """Merge ranges of sequence numbers, and return them as (start, stop) pairs.

    The data catalog uses this form to list the messages that await repair.
    """
    return tuple((seqs.start, seqs.stop) for seqs in merged(ranges))


def _combined(known: SetAside, new: SetAside) -> SetAside:
    ids = dict(islice((known.ids | new.ids).items(), MAX_IDS))
    return replace(new, spans=spans([*known.ranges, *new.ranges]), ids=ids, records=known.records + new.records)
