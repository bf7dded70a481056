"""Builds the `QueueChange` messages that replicate queue operations to mirrors.

Only persistent messages are replicated: like a restart, a failover loses transient ones.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from hashlib import blake2b
from itertools import compress, groupby

from forebay.msgstore import Put, QueueIndex
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.store.backing.arrivals import Arrivals
from forebay.store.backing.run import Arrival, Run, Span

EMBEDDED_ID = bytes(16)
"""Placeholder ID for a content that is embedded in the index instead of being in the message store."""


def opened(uid: str, indexes: Sequence[QueueIndex]) -> pb.QueueChange:
    """Declare a queue, given the index of each priority level."""
    return pb.QueueChange(uid=uid, opened=pb.MirrorOpened(next=[index.next_seq for index in indexes]))


def published(uid: str, spans: Sequence[Span], arrivals: Sequence[Arrival]) -> Iterator[pb.QueueChange]:
    """Yield the changes that publish these arrivals under the corresponding spans."""
    start = 0
    for span in spans:
        stop = start + span.count
        part = arrivals if span.count == len(arrivals) else arrivals[start:stop]
        for run in Arrivals.of(part).runs(span.first):
            yield from copied(uid, run.at_level(span.level))
        start = stop


def copied(uid: str, run: Run) -> Iterator[pb.QueueChange]:
    """Yield the change that publishes a run, unless it is transient. Its contents must be loaded."""
    if not run.persistent or run.contents is None:
        return
    bodies = run.contents
    if run.stored:
        bodies = [b"" if out else content for out, content in zip(run.stored, bodies, strict=True)]
    # Filled in place, because passing a message to a constructor would copy the bodies again.
    change = pb.QueueChange(uid=uid, level=run.level)
    entries = change.published
    entries.first, entries.ids = run.first, b"".join(run.ids)
    entries.sizes.extend(run.sizes)
    entries.expiries.extend(run.expiries or ())
    entries.bodies.extend(bodies)
    yield change


def contents(runs: Iterable[Run]) -> Iterator[Put]:
    """Yield those contents of copied messages that belong in the message store."""
    for run in runs:
        if run.persistent and run.stored and run.contents is not None:
            for id, data in compress(zip(run.ids, run.contents, strict=True), run.stored):
                yield Put(id, (data,))


def acknowledged(uid: str, runs: Iterable[Run]) -> Iterator[pb.QueueChange]:
    """Yield the changes that remove these messages."""
    for run in runs:
        if run.persistent:
            change = pb.MirrorAcknowledged(
                first=run.first, count=len(run), stored=_stored(run), total_bytes=run.size_bytes
            )
            yield pb.QueueChange(uid=uid, level=run.level, acknowledged=change)


def moved(uid: str, runs: Iterable[Run]) -> Iterator[pb.QueueChange]:
    """Like `acknowledged`, for the source of a move."""
    for change in acknowledged(uid, runs):
        yield pb.QueueChange(uid=uid, level=change.level, moved=change.acknowledged)


def delivered(uid: str, runs: Iterable[Run]) -> Iterator[pb.QueueChange]:
    """Yield the changes that update the delivery counts of fetched messages."""
    for run in runs:
        if not run.persistent:
            continue
        first = run.first
        for times, group in groupby(delivery_counts(run)):
            count = len(list(group))
            yield delivery_count(uid, Span(run.level, first, count), times)
            first += count


def delivery_count(uid: str, span: Span, times: int) -> pb.QueueChange:
    """Set the delivery count of messages."""
    change = pb.MirrorDelivered(first=span.first, count=span.count, deliveries=times)
    return pb.QueueChange(uid=uid, level=span.level, delivered=change)


def marked(uid: str, name: bytes, value: int) -> pb.QueueChange:
    """Set a mark on every level of a queue."""
    return pb.QueueChange(uid=uid, marked=pb.MirrorMark(name=name, value=value))


def dropped(uid: str, span: Span) -> pb.QueueChange:
    """Remove messages that the primary does not hold, and so cannot describe."""
    return pb.QueueChange(
        uid=uid, level=span.level, acknowledged=pb.MirrorAcknowledged(first=span.first, count=span.count)
    )


def all_marks(uid: str, level: int, marks: Mapping[bytes, int]) -> pb.QueueChange:
    """Replace the marks of a priority level."""
    listed = [pb.MirrorMark(name=name, value=value) for name, value in marks.items()]
    return pb.QueueChange(uid=uid, level=level, marks=pb.MirrorMarks(marks=listed))


def marks_digest(marks: Mapping[bytes, int]) -> bytes:
    """Return a digest of marks and their order, which decides which of them are evicted first."""
    return blake2b(all_marks("", 0, marks).SerializeToString(), digest_size=16).digest()


def removed(uid: str) -> pb.QueueChange:
    """Delete a queue."""
    return pb.QueueChange(uid=uid, removed=pb.MirrorRemoved())


def delivery_counts(run: Run) -> list[int]:
    """Return each message's delivery count, including the current delivery if it counts."""
    return [times + run.counted for times in run.deliveries] if run.deliveries else [int(run.counted)] * len(run)


def _stored(run: Run) -> bytes:
    if not run.stored:
        return b""
    return b"".join(id if out else EMBEDDED_ID for id, out in zip(run.ids, run.stored, strict=True))
