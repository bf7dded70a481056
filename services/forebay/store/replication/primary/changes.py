"""Builds the `QueueChange` messages that replicate queue operations to mirrors.

Only persistent messages are replicated: like a restart, a failover loses transient ones.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import compress

from forebay.msgstore import EntryBatch, Put, QueueIndex
from forebay.msgstore.queue_index.records import ACKNOWLEDGE, DELIVER, MARK, PUBLISH
from forebay.msgstore.wal.logged_index import Freed
from forebay.msgstore.wal.records import Change
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.store.backing.index_pager import run_to_batch
from forebay.store.backing.run import Run, Span


class LevelRecorder:
    """Records the changes to one priority level of a queue, for replication to the mirrors.

    It implements `IndexFollower`, and appends each change to `pending`.
    """

    __slots__ = ("_level", "_pending", "_uid")

    def __init__(self, uid: str, level: int, pending: list[pb.QueueChange]) -> None:
        self._uid = uid
        self._level = level
        self._pending = pending

    def changed(self, change: Change, freed: Freed | None) -> None:
        """Convert one change of the queue index to a `QueueChange`, and add it to those pending for the mirrors.

        The index also reports when it skips the sequence numbers of transient messages. Those reports are ignored. See
        `IndexFollower`.
        """
        kind, number, length, value = change
        if kind == PUBLISH:
            self._pending.append(_published(self._uid, self._level, value))
        elif kind == DELIVER:
            self._pending.append(delivery_count(self._uid, Span(self._level, number, length), value))
        elif kind == ACKNOWLEDGE:
            self._pending.append(acknowledged(self._uid, Span(self._level, number, length), freed))
        elif kind == MARK:
            self._pending.append(marked(self._uid, value, number))

    def moved(self, seqs: range, freed: Freed | None) -> None:
        """Record, for the mirrors, that the messages `seqs` were removed because they moved to another queue.

        A mirror must store this removal atomically with the changes that were recorded before it.
        """
        self._pending.append(moved(self._uid, Span(self._level, seqs.start, len(seqs)), freed))


def opened(uid: str, indexes: Sequence[QueueIndex]) -> pb.QueueChange:
    """Return the change that declares a queue to the mirrors, given the index of each priority level."""
    return pb.QueueChange(uid=uid, opened=pb.MirrorOpened(next=[index.next_seq for index in indexes]))


def copied(uid: str, run: Run) -> Iterator[pb.QueueChange]:
    """Yield the replication change that adds a batch of messages to a mirror's queue.

    Nothing is yielded for transient messages. The contents of the messages must already be loaded.
    """
    if run.persistent and run.contents is not None:
        yield _published(uid, run.level, run_to_batch(run))


def _published(uid: str, level: int, batch: EntryBatch) -> pb.QueueChange:
    # Filled in place, because passing a message to a constructor would copy the bodies again.
    change = pb.QueueChange(uid=uid, level=level)
    entries = change.published
    entries.first, entries.ids = batch.first, b"".join(batch.ids)
    entries.sizes.extend(batch.sizes)
    entries.expiries.extend(batch.expiries or ())
    entries.bodies.extend([body or b"" for body in batch.bodies] if batch.bodies else [b""] * len(batch.ids))
    return change


def contents(runs: Iterable[Run]) -> Iterator[Put]:
    """Yield a message store write for each persistent body in these batches that is not in the index.

    A mirror needs them along with the copied messages.
    """
    for run in runs:
        if run.persistent and run.stored and run.contents is not None:
            for id, data in compress(zip(run.ids, run.contents, strict=True), run.stored):
                yield Put(id, (data,))


def acknowledged(uid: str, span: Span, freed: Freed | None = None) -> pb.QueueChange:
    """Build the replication change that makes a mirror remove acknowledged messages from a queue.

    `freed` identifies the message bodies to release. Without it, the mirror looks them up in its own queue index.
    """
    return pb.QueueChange(uid=uid, level=span.level, acknowledged=_removal(span, freed))


def moved(uid: str, span: Span, freed: Freed | None) -> pb.QueueChange:
    """Return the change that removes messages from the source queue of an atomic transfer between queues."""
    return pb.QueueChange(uid=uid, level=span.level, moved=_removal(span, freed))


def _removal(span: Span, freed: Freed | None) -> pb.MirrorAcknowledged:
    size, ids = freed or (0, ())
    return pb.MirrorAcknowledged(first=span.first, count=span.count, stored=b"".join(ids), total_bytes=size)


def delivery_count(uid: str, span: Span, times: int) -> pb.QueueChange:
    """Return the change that sets the delivery count of these messages on a mirror."""
    change = pb.MirrorDelivered(first=span.first, count=span.count, deliveries=times)
    return pb.QueueChange(uid=uid, level=span.level, delivered=change)


def marked(uid: str, name: bytes, value: int) -> pb.QueueChange:
    """Build the replication change that sets a named counter (mark) of a queue on a mirror.

    It applies to every priority level of the queue.
    """
    return pb.QueueChange(uid=uid, marked=pb.MirrorMark(name=name, value=value))


def all_marks(uid: str, level: int, marks: Mapping[bytes, int]) -> pb.QueueChange:
    """Return the change that replaces all named counters (marks) of a priority level."""
    listed = [pb.MirrorMark(name=name, value=value) for name, value in marks.items()]
    return pb.QueueChange(uid=uid, level=level, marks=pb.MirrorMarks(marks=listed))


def removed(uid: str) -> pb.QueueChange:
    """Return the change that deletes a queue on a mirror."""
    return pb.QueueChange(uid=uid, removed=pb.MirrorRemoved())
