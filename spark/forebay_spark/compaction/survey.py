"""Find out cheaply whether an Outfeed's backlog needs anything but packing, which it rarely does.

Sorting and removing duplicates need all entries in one task's memory, or a shuffle. The survey reads them once, and
keeps only a digest of each message ID.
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
    """Consecutive entries that are valid and sorted, and none of which is too old."""

    ends: list[bytes]
    """The first and the last, if there are any."""
    digests: bytes


Summarize = Callable[[Sequence[Input]], Iterable[Summary | None]]
"""Divides segments into consecutive runs, and yields the result of `summarize` for each."""


def examine_articles(
    compactor: Compactor,
    owner: str,
    task: CompactionTask,
    rewrite: Callable[[Plan], Attempt],
    distribute: Summarize | None = None,
) -> CompactionStats | None:
    """Run `rewrite` on the segments that need it, and return the statistics; None if the entries are no articles.

    `distribute` reads the segments in other tasks.
    """

    def attempt(plan: Plan) -> Attempt:
        # Without packing, it is also the rewriting that merges small streams.
        kinds = [
            kind
            for kind in KINDS
            if not plan.reader or needs_rewriting(compactor, plan.of(kind), task.limits, distribute)
        ]
        return rewrite(replace(plan, inputs=tuple(each for each in plan.inputs if each.kind in kinds)))

    if not task.has_articles:
        return None
    return compact_with_retries(compactor, owner, task, attempt, partial(inputs_to_examine, compactor, task.limits))


def needs_rewriting(
    compactor: Compactor, segments: Sequence[Input], limits: CompactionLimits, distribute: Summarize | None = None
) -> bool:
    """Return whether segments of one kind exceed a limit, or have entries that are corrupt, unsorted or duplicates."""
    if any(each.packed for each in segments):  # They are examined only for a limit.
        return True
    if limits.max_bytes is not None and sum(each.bytes for each in segments) > limits.max_bytes:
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
    """Read consecutive segments. Return None as soon as they show that they need rewriting."""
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
    """Return whether tokens are in the order of arrival and sequence number, and none has arrived before `oldest`."""
    headers = parse_headers(entries)
    arrival, seq = clamp_to_int64(headers["arrival"]), clamp_to_int64(headers["seq"])
    return bool(arrival[0] >= oldest and np.array_equal(np.lexsort((seq, arrival)), np.arange(len(entries))))
