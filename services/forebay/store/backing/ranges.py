"""Sets of sequence numbers, as ascending lists of disjoint ranges."""

from collections.abc import Iterable, Iterator, Sequence

from forebay.msgstore import QueueIndex

Ranges = list[range]


def held_by(index: QueueIndex) -> Ranges:
    """Return the sequence numbers of all messages in an index."""
    return index.holding(range(index.low_seq, index.next_seq))


def subtract(ranges: Sequence[range], others: Sequence[range]) -> Ranges:
    """Return the numbers of `ranges` that are not in `others`."""
    left: Ranges = []
    at = 0
    for seqs in ranges:
        start = seqs.start
        while at < len(others) and others[at].start < seqs.stop:
            if others[at].start > start:
                left.append(range(start, others[at].start))
            start = max(start, others[at].stop)
            if start > seqs.stop:
                break
            at += 1
        if start < seqs.stop:
            left.append(range(start, seqs.stop))
    return left


def intersect(ranges: Sequence[range], others: Sequence[range]) -> Ranges:
    """Return the sequence numbers that are in both `ranges` and `others`."""
    return subtract(ranges, subtract(ranges, others))


def chunks(ranges: Iterable[range], size: int) -> Iterator[Ranges]:
    """Split ranges of sequence numbers into consecutive groups of at most `size` numbers each."""
    chunk: Ranges = []
    remaining = size
    for seqs in ranges:
        rest = seqs
        while rest:
            chunk.append(rest[:remaining])
            rest, remaining = rest[remaining:], remaining - len(chunk[-1])
            if not remaining:
                yield chunk
                chunk, remaining = [], size
    if chunk:
        yield chunk
