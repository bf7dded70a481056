"""Builds the `QueueChange` messages that replicate queue operations to mirrors.

Only persistent messages are replicated: like a restart, a failover loses transient ones.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from hashlib import blake2b
from itertools import compress, groupby

from forebay.msgstore import QueueIndex
from forebay.pb.store.v1 import mirror_pb2 as pb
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
        yield from _published(uid, span, arrivals[start:stop])
        start = stop


def _published(uid: str, span: Span, arrivals: Sequence[Arrival]) -> Iterator[pb.QueueChange]:
    first = span.first
    for persistent, group in groupby(arrivals, lambda arrival: arrival.persistent):
        same = list(group)
        if persistent:
            entries = pb.MirrorEntries(
                first=first,
                ids=b"".join([arrival.id for arrival in same]),
                sizes=[len(arrival.content) for arrival in same],
                expiries=_unless_zero([arrival.expiry for arrival in same]),
                bodies=[arrival.content if arrival.embedded else b"" for arrival in same],
            )
            yield pb.QueueChange(uid=uid, level=span.level, published=entries)
        first += len(same)


def copied(uid: str, run: Run) -> Iterator[pb.QueueChange]:
    """Yield the change that publishes an existing run during catch-up. Its contents must be loaded."""
    if not run.persistent or run.contents is None:
        return
    stored = run.stored or bytes(len(run))
    entries = pb.MirrorEntries(
        first=run.first,
        ids=b"".join(run.ids),
        sizes=run.sizes,
        expiries=run.expiries or (),
        bodies=[b"" if out else content for out, content in zip(stored, run.contents, strict=True)],
    )
    yield pb.QueueChange(uid=uid, level=run.level, published=entries)


def contents(runs: Iterable[Run]) -> Iterator[pb.MirrorContent]:
    """Yield those contents of copied messages that belong in the message store."""
    for run in runs:
        if run.persistent and run.stored and run.contents is not None:
            for id, data in compress(zip(run.ids, run.contents, strict=True), run.stored):
                yield pb.MirrorContent(id=id, data=data)


def acknowledged(uid: str, runs: Iterable[Run]) -> Iterator[pb.QueueChange]:
    """Yield the changes that remove these messages."""
    for run in runs:
        if run.persistent:
            change = pb.MirrorAcknowledged(first=run.first, count=len(run), stored=_stored(run), total_bytes=run.octets)
            yield pb.QueueChange(uid=uid, level=run.level, acknowledged=change)


def delivered(uid: str, runs: Iterable[Run]) -> Iterator[pb.QueueChange]:
    """Yield the changes that update the delivery counts of fetched messages."""
    for run in runs:
        if not run.persistent:
            continue
        first = run.first
        for times, group in groupby(delivery_counts(run)):
            count = sum(1 for _ in group)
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
    before = run.deliveries or bytes(len(run))
    return [times + run.counted for times in before]


def _stored(run: Run) -> bytes:
    if not run.stored:
        return b""
    return b"".join(id if out else EMBEDDED_ID for id, out in zip(run.ids, run.stored, strict=True))


def _unless_zero(numbers: list[int]) -> list[int]:
    return numbers if any(numbers) else []
