"""Tracks the messages that a primary has set aside, and which mirrors have answered for them. No I/O.

A damaged primary without an in-sync mirror keeps serving, but an outdated mirror may still have the unreadable
messages. The primary lists them in the catalog before any mirror catches up. The list's key, `set_aside`, is unrelated
to the queue `amq.set-aside`. Four rules repair the listed messages:

1. Neither a catch-up nor a commit removes a listed message from a mirror. A full copy preserves it from the data that
   it replaces.
2. Once a mirror that holds a listed message is in sync, the primary hands over to it, and gets a full copy.
3. Before its queues open, a new primary removes the messages that it can read from the list.
4. When every mirror has been compared and holds none of them, the remaining messages are recorded as lost.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import islice

from forebay.lifecycle.set_aside import SetAside
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.store.backing.positions import merged
from forebay.store.backing.ranges import Ranges, subtract

MAX_IDS = 1000
"""IDs that are kept for a priority level. Further messages are identified by their numbers alone."""

Level = tuple[str, int]
"""The UID of a queue and a priority level."""


class Repairs:
    """The messages that wait for a readable copy."""

    def __init__(self, waiting: Iterable[SetAside]) -> None:
        self.waiting: tuple[SetAside, ...] = ()
        self.ranges: Mapping[Level, Ranges] = {}
        """The sequence numbers of `waiting`."""
        self._answered: set[str] = set()
        self.add(waiting)

    def add(self, found: Iterable[SetAside]) -> None:
        """Set more messages aside. Every mirror has to answer again."""
        entries: dict[tuple[str, int, bool], SetAside] = {}
        ranges: dict[Level, Ranges] = {}
        for each in (*self.waiting, *found):
            key = each.uid, each.level, bool(each.records)
            entries[key] = _combined(entries.get(key, replace(each, records=0)), each)
            ranges[each.uid, each.level] = merged([*ranges.get((each.uid, each.level), ()), *each.ranges])
        self.waiting, self.ranges = tuple(entries.values()), ranges
        self._answered.clear()

    def note_answer(self, mirror: str, *, has_copies: bool) -> None:
        """Note whether a mirror holds any of the messages."""
        if has_copies:
            self._answered.discard(mirror)
        else:
            self._answered.add(mirror)

    def awaited(self, mirrors: Collection[str]) -> list[str]:
        """Return those of the mirrors that may hold a copy."""
        return [name for name in mirrors if name not in self._answered]

    def give_up(self) -> Sequence[SetAside]:
        """Stop waiting, and return what is lost."""
        lost = self.waiting
        self.waiting = ()
        self.ranges = {}
        return lost

    def without_removals(self, changes: Iterable[pb.QueueChange]) -> Iterator[pb.QueueChange]:
        """Yield the changes, except for the removal of messages that wait."""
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
    """Return sequence numbers in the form of `SetAside.spans`."""
    return tuple((each.start, each.stop) for each in merged(ranges))


def _combined(known: SetAside, new: SetAside) -> SetAside:
    ids = dict(islice((known.ids | new.ids).items(), MAX_IDS))
    return replace(new, spans=spans([*known.ranges, *new.ranges]), ids=ids, records=known.records + new.records)
