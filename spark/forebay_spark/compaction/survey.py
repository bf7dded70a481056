"""Checks cheaply whether an Outfeed's Redis backlog needs sorting, deduplication or trimming.

Most backlogs only need compression. Sorting and removing duplicates need all entries in one task's memory, or a Spark
shuffle. This check instead reads the entries once, and keeps only a digest of each message ID.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from functools import partial
from hashlib import blake2b
from typing import NamedTuple

import numpy as np

from forebay.spill.compaction import KINDS, Compactor, Input, Plan
from forebay_spark.compaction.compaction import CompactionLimits, count_corrupt
from forebay_spark.compaction.rewriter import (
    READ_BATCH,
    Attempt,
    CompactionTask,
    compact_with_retries,
    inputs_to_examine,
)
from forebay_spark.compaction.stats import CompactionStats
from forebay_spark.compaction.tokens import clamp_to_int64, identity, parse_headers


class Summary(NamedTuple):
    """Summarizes a range of Redis backlog entries that are all valid, sorted and within the age limit.

    It has the range's first and last entry, and a hash of each entry's message ID. Comparing the summaries of several
    ranges shows whether the whole backlog is sorted and free of duplicates.
    """

    ends: list[bytes]
    """The first and the last backlog entry that were checked, or an empty list if there were none."""
    digests: bytes


Summarize = Callable[[Sequence[Input]], Iterable[Summary | None]]
"""A function that checks a backlog's Redis streams in groups of adjacent streams, and yields each group's `Summary`.

It yields None instead for a group that has a corrupt, out-of-order or expired entry, and so must be rewritten.
"""


def examine_articles(
    compactor: Compactor,
    owner: str,
    task: CompactionTask,
    rewrite: Callable[[Plan], Attempt],
    distribute: Summarize | None = None,
) -> CompactionStats | None:
    """Sort, deduplicate and trim an Outfeed's backlog in Redis where needed, by calling `rewrite`.

    The backlog's streams are checked first, to find out whether they need this. If `distribute` is given, it spreads
    that check over Spark tasks. The check is skipped if no running service could read a compressed backlog. Nothing is
    compressed in that case, so `rewrite` has to merge the small streams.

    Return the statistics, or None if the service is not an Outfeed.
    """

    def attempt(plan: Plan) -> Attempt:
        # Without packing, it is also the rewriting that merges small streams.
        kinds = [
            kind
            for kind in KINDS
            if not plan.reader or needs_rewriting(compactor, plan.of(kind), task.limits, distribute)
        ]
        return rewrite(replace(plan, inputs=tuple(seg for seg in plan.inputs if seg.kind in kinds)))

    if not task.has_articles:
        return None
    return compact_with_retries(compactor, owner, task, attempt, partial(inputs_to_examine, compactor, task.limits))


def needs_rewriting(
    compactor: Compactor, segments: Sequence[Input], limits: CompactionLimits, distribute: Summarize | None = None
) -> bool:
    """Return whether a backlog's Redis streams must be sorted, deduplicated or trimmed.

    That is the case if they exceed the age or size limit, or have entries that are corrupt, out of order or duplicates.
    The result is also true if a stream is already compressed, because such streams are passed here only when a limit is
    exceeded.
    """
    if any(segment.packed for segment in segments):  # They are examined only for a limit.
        return True
    if limits.max_bytes is not None and sum(segment.bytes for segment in segments) > limits.max_bytes:
        return True
    digests = bytearray()
    previous: list[bytes] = []
    for summary in distribute(segments) if distribute else [summarize(compactor, segments, limits)]:
        if summary is None or (summary.ends and not _is_sorted_from([*previous, *summary.ends], 0)):
            return True
        digests += summary.digests
        previous = summary.ends[-1:] or previous
    numbers = np.frombuffer(digests, np.uint64)
    numbers.sort()
    return bool((numbers[1:] == numbers[:-1]).any())


def summarize(compactor: Compactor, segments: Sequence[Input], limits: CompactionLimits) -> Summary | None:
    """Check the entries of consecutive Redis streams, and return a `Summary` of them.

    Return None as soon as an entry is corrupt, out of order or too old, which means that the streams must be rewritten.
    """
    digests = bytearray()
    ends: list[bytes] = []
    for segment in segments:
        for _, entries in compactor.entries(segment, READ_BATCH):
            if count_corrupt(entries) or not _is_sorted_from([*ends[-1:], *entries], limits.oldest or 0):
                return None
            digests += b"".join([blake2b(identity(entry), digest_size=8).digest() for entry in entries])
            ends = [(ends or entries)[0], entries[-1]]
    return Summary(ends, bytes(digests))


def _is_sorted_from(entries: Sequence[bytes], oldest: int) -> bool:
    """Return whether entries are sorted by arrival time and sequence number, and none arrived before `oldest`."""
    headers = parse_headers(entries)
    arrival, seq = clamp_to_int64(headers["arrival"]), clamp_to_int64(headers["seq"])
    return bool(arrival[0] >= oldest and np.array_equal(np.lexsort((seq, arrival)), np.arange(len(entries))))
