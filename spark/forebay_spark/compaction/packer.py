"""Compresses the entries of a backlog in Redis, without changing their order.

Their content also stays the same, except that the message IDs in an Outfeed's entries may be omitted.

A backlog consists of Redis streams, called segments. They are compressed in steps. Each step takes the next few
segments, or the first part of a large one, and divides their entries among tasks. Each task writes one compressed
stream, and one atomic commit then replaces the originals with those streams.

A segment is left unchanged in these cases:

- The service is stopped, and so has not announced that it can read compressed entries.
- During the step, the service starts to deliver the step's first segment, or drops more entries than the first task
  covers. The step is repeated without that segment, and the next attempt tries the segment again.
- Compressing it would free too little memory. It is then marked as incompressible, unless it is small enough to be
  tried again together with later segments.
- It is already compressed. It is read again only to be merged, once many small compressed segments have accumulated.
"""

from collections import Counter, deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import groupby
from typing import NamedTuple

from forebay.spill import Depth, SpillError, blocks
from forebay.spill.compaction import KINDS, Compactor, Input, Output, Plan, Remainder
from forebay.spill.compaction.staging import BLOCK_ENTRIES
from forebay.spill.spool.footprint import NODE_BYTES, stream_memory
from forebay_spark.compaction.rewriter import (
    READ_BATCH,
    Attempt,
    CompactionTask,
    ConflictError,
    compact_with_retries,
    refusal,
    step_bytes,
)
from forebay_spark.compaction.stats import NO_GAIN, NOT_PACKED, CompactionStats
from forebay_spark.compaction.tokens import HEADER, append_times, without_message_ids
from forebay_spark.errors import AbortedError

READ_BYTES = 500_000
"""Approximate number of bytes to read from Redis with one command. Small reads do not block Redis for long."""
PIECES_PER_CORE = 2
MERGED_SEGMENTS = 8
"""Minimum number of consecutive small compressed Redis streams for them to be merged into one.

A stream counts as small if its size is at most the target size of a stream divided by this number.
"""


class Slice(NamedTuple):
    """A range of consecutive entries in one of a backlog's Redis streams (segments)."""

    segment: Input
    after: bytes | None
    until: bytes | None
    bytes: int


Piece = Sequence[Slice]
"""The ranges of entries that one task compresses into one new Redis stream."""
StagePieces = Callable[[Plan, Sequence[Piece]], list[Output]]


class Step(NamedTuple):
    """One atomic step in compressing a backlog.

    It lists the Redis streams to replace, and says which of their entries go into each new compressed stream.
    """

    inputs: tuple[Input, ...]
    pieces: Sequence[Piece]
    rest: Remainder | None = None
    """The trailing entries of the last input Redis stream that are left for the next commit, if any."""

    @property
    def memory(self) -> int:
        """Approximate bytes of Redis memory used by the backlog entries that this step will compress."""
        kept = stream_memory(self.rest.entries, self.rest.bytes) if self.rest else 0
        return sum(stream_memory(seg.entries, seg.bytes) for seg in self.inputs) - kept


def pack_owner(
    compactor: Compactor,
    owner: str,
    task: CompactionTask,
    examined: CompactionStats | None,
    distribute: StagePieces | None = None,
) -> CompactionStats:
    """Compress one backlog in Redis, and return the statistics of its compaction, including any failure.

    `examined` has the statistics of the preceding pass that sorted and deduplicated the backlog, if there was one. They
    are included in the result. If that pass failed, nothing is compressed. `distribute` is an optional function that
    writes compressed streams in other Spark tasks.
    """
    if examined and examined.failed:
        return examined
    packer = SegmentPacker(compactor, task, distribute)
    packed = compact_with_retries(compactor, owner, task, packer.pack, _without_blocks)
    if examined is None:
        return packed
    return replace(
        examined,
        owners=packed.owners,
        failed=packed.failed,
        failures=packed.failures,
        streams_out=examined.streams_out + packed.streams_out - packed.streams_in,
        skipped=examined.skipped | packed.skipped,
    )


def stage_piece(compactor: Compactor, task: CompactionTask, plan: Plan, piece: Piece) -> list[Output]:
    """Compress the backlog entries in `piece` into one temporary Redis stream, for a later commit.

    Return a list with that stream, or an empty list if the entries no longer exist. Raises `SpillError`.
    """
    return compactor.stage_packed(plan, piece[0].segment.kind, _rows(compactor, task, plan, piece))


def _rows(compactor: Compactor, task: CompactionTask, plan: Plan, piece: Piece) -> Iterator[tuple[int, bytes]]:
    """Yield (append time, data) for each backlog entry that is to be compressed.

    In an Outfeed's entries, the message ID is replaced with zeros if it need not be kept.
    """
    omits_ids = task.has_articles and plan.header_bytes == HEADER.itemsize and not task.keep_message_ids
    for segment, after, until, _ in piece:
        for ids, entries in compactor.entries(segment, _entries_in(segment, READ_BYTES), after, until):
            kept = without_message_ids(entries) if omits_ids else entries
            yield from zip(append_times(ids).tolist(), kept, strict=True)


class SegmentPacker:
    """Compresses the Redis streams of one spilled backlog, by packing many entries into each compressed block."""

    def __init__(self, compactor: Compactor, task: CompactionTask, distribute: StagePieces | None) -> None:
        self._compactor = compactor
        self._task = task
        self._distribute = distribute
        self._streams = 0
        """Number of Redis streams that the current compression attempt has added, minus those that it has removed."""
        self._no_gain = 0
        """Number of backlog entries that the current attempt left uncompressed because it would save too little."""
        self._shrinking: set[bytes] = set()
        """The large Redis streams that compress well overall, although their first entries do not.

        Each stream is identified by the ID of its last entry.
        """

    def pack(self, plan: Plan) -> Attempt:
        """Compress the Redis streams in a compaction plan, and return the result of this attempt.

        The plan must not contain streams that are already compressed.
        """
        if not plan.reader:
            entries = sum(segment.entries for segment in plan.inputs)
            return Attempt(CompactionStats(skipped=Counter({NOT_PACKED: entries})))
        self._streams = 0
        self._no_gain = sum(segment.entries for segment in plan.inputs if segment.incompressible)
        problem = ""
        in_use = 0
        try:
            for run in _consecutive(plan):
                in_use += self._pack_run(plan, deque(run))
            self._merge_small(self._compactor.plan(plan.owner))
        except (AbortedError, SpillError) as error:
            problem = str(error)
        skipped = +Counter({NO_GAIN: self._no_gain})
        return Attempt(CompactionStats(streams_out=self._streams, skipped=skipped), problem, in_use)

    def _pack_run(self, plan: Plan, pending: deque[Input]) -> int:
        """Compress a series of consecutive Redis streams of a backlog, `pending`.

        Return the number of entries that had to be skipped. Entries are skipped if the service that owns the backlog
        changes them meanwhile, or loses its lease on the backlog.
        """
        in_use = 0
        while pending:
            step = self._next_step(plan.owner, pending)
            try:
                remainder = self._run(plan, step)
            except ConflictError:
                if self._compactor.reader(plan.owner) != plan.reader:
                    return in_use + sum(segment.entries for segment in pending)
                in_use += pending.popleft().entries
                continue
            for _ in step.inputs:
                pending.popleft()
            if remainder:
                pending.appendleft(remainder)
        return in_use

    def _next_step(self, owner: str, pending: Sequence[Input]) -> Step:
        """Choose the entries at the start of `pending` that the next commit will compress.

        The amount is enough to keep all cores busy, but is limited by the free memory of Redis.
        """
        task = self._task
        if self._distribute:
            budget = step_bytes(self._compactor, owner, task.rotate_bytes * task.concurrency * PIECES_PER_CORE, 1)
        else:
            budget = step_bytes(self._compactor, owner, task.rotate_bytes, task.concurrency)
        inputs: list[Input] = []
        slices: list[Slice] = []
        rest = None
        for segment in pending:
            room = budget - sum(part.bytes for part in slices)
            if segment.bytes <= min(room, task.rotate_bytes):
                slices.append(Slice(segment, None, segment.last, segment.bytes))
            elif inputs and room < min(segment.bytes, task.rotate_bytes):
                break
            else:
                head, rest = self._head(owner, segment, room)
                slices += head
            inputs.append(segment)
            if rest:
                break
        return Step(tuple(inputs), list(_pieces(slices, task.rotate_bytes)), rest)

    def _head(self, owner: str, segment: Input, size: int) -> tuple[list[Slice], Remainder | None]:
        """Divide about the first `size` bytes of a Redis stream into ranges of entries to read.

        Return the ranges, and a description of the rest of the stream, or None if nothing is left.
        """
        slice_bytes = min(READ_BYTES, size, self._task.rotate_bytes)
        count = _entries_in(segment, slice_bytes)
        slices: list[Slice] = []
        left, after = Depth(segment.entries, segment.bytes), None
        while size > 0 and (extent := self._compactor.measure(owner, segment, after, count, slice_bytes)).entries:
            if extent.segment.entries < left.entries:
                # The service has dropped entries up to this extent.
                left = extent.segment
            left += Depth(-extent.entries, -extent.bytes)
            slices.append(Slice(segment, after, extent.last, extent.bytes))
            after, size = extent.last, size - extent.bytes
        return slices, Remainder(after, left.entries, left.bytes) if after and left.entries > 0 and size <= 0 else None

    def _merge_small(self, plan: Plan) -> None:
        """Merge the small compressed Redis streams that accumulate when compaction runs often.

        Fewer streams mean less work for the service, which checks each stream regularly.
        """
        for piece in _small_packed(plan, self._task.rotate_bytes):
            inputs = tuple(part.segment for part in piece)
            stored = sum(segment.stored for segment in inputs)
            if stored <= step_bytes(self._compactor, plan.owner, stored, self._task.concurrency):
                with suppress(ConflictError):
                    self._run(plan, Step(inputs, [piece]))

    def _run(self, whole: Plan, step: Step) -> Input | None:
        """Compress one group of a backlog's Redis streams, and replace the originals in one commit.

        The originals are kept if compression would free too little memory. If the last stream was compressed only in
        part, return the stream that holds its remaining entries.
        """
        compactor, plan = self._compactor, replace(whole, inputs=step.inputs)
        if self._distribute and len(step.pieces) > 1:
            outputs = self._distribute(plan, step.pieces)
        else:
            outputs = [out for piece in step.pieces for out in stage_piece(compactor, self._task, plan, piece)]
        if not self._is_worthwhile(plan, step, outputs):
            compactor.abandon(outputs)
            self._leave(plan)
            return None
        commit = compactor.commit_packed(plan, outputs, step.rest)
        if not commit.done:
            compactor.abandon(outputs)
            raise refusal(commit)
        self._streams += len(outputs) + bool(step.rest) - len(step.inputs)
        return commit.remainder

    def _is_worthwhile(self, plan: Plan, step: Step, outputs: Sequence[Output]) -> bool:
        after = sum(stream_memory(output.blocks, output.stored) for output in outputs)
        if plan.has_blocks or blocks.is_worthwhile(step.memory, after):
            return True
        # The end of a segment can be packed only after its head.
        segment = step.inputs[-1]
        if step.rest and (segment.last in self._shrinking or self._shrinks(plan, segment)):
            self._shrinking.add(segment.last)
            return True
        return False

    def _shrinks(self, plan: Plan, segment: Input) -> bool:
        """Return whether compressing a whole Redis stream would free enough memory to be worthwhile.

        This compresses the entries as a trial, and writes nothing to Redis.
        """
        rows = _rows(self._compactor, self._task, plan, [Slice(segment, None, segment.last, segment.bytes)])
        contents = blocks.gather(rows, BLOCK_ENTRIES)
        sizes = [len(blocks.encode(blocks.Block(1, times, entries), plan.header_bytes)) for times, entries in contents]
        return blocks.is_worthwhile(
            stream_memory(segment.entries, segment.bytes), stream_memory(len(sizes), sum(sizes))
        )

    def _leave(self, plan: Plan) -> None:
        for segment in plan.inputs:
            self._no_gain += segment.entries
            if segment.bytes > NODE_BYTES:
                self._compactor.mark_incompressible(plan.owner, segment)


def _without_blocks(plan: Plan) -> Plan:
    return replace(plan, inputs=tuple(segment for segment in plan.inputs if not segment.packed))


def _consecutive(plan: Plan) -> Iterator[list[Input]]:
    """Yield groups of adjacent Redis streams from a compaction plan that can be compressed together.

    Backlog streams and deferred streams are grouped separately. A stream that is already compressed, or is
    incompressible, ends a group and is left out.
    """
    for kind in KINDS:
        run: list[Input] = []
        for segment in plan.of(kind):
            if run and (segment.follows_packed or segment.incompressible):
                yield run
                run = []
            if not segment.incompressible:
                run.append(segment)
        if run:
            yield run


def _small_packed(plan: Plan, rotate_bytes: int) -> Iterator[Piece]:
    """Yield the groups of consecutive small compressed Redis streams that should each be merged into one.

    Each group has at least `MERGED_SEGMENTS` streams.
    """

    def is_small(segment: Input) -> bool:
        return segment.packed and segment.bytes * MERGED_SEGMENTS <= rotate_bytes

    for kind in KINDS:
        for small, row in groupby(plan.of(kind), is_small):
            slices = [Slice(seg, None, None, seg.bytes) for seg in row if small]
            yield from (piece for piece in _pieces(slices, rotate_bytes) if len(piece) >= MERGED_SEGMENTS)


def _pieces(slices: Sequence[Slice], max_bytes: int) -> Iterator[Piece]:
    """Group ranges of backlog entries so that each group becomes one compressed Redis stream.

    A group is complete once it reaches `max_bytes`.
    """
    piece: list[Slice] = []
    size = 0
    for part in slices:
        piece.append(part)
        size += part.bytes
        if size >= max_bytes:
            yield piece
            piece, size = [], 0
    if piece:
        yield piece


def _entries_in(segment: Input, size: int) -> int:
    """Estimate how many entries of a Redis stream add up to `size` bytes. The result is from 1 to `READ_BATCH`."""
    return max(1, min(READ_BATCH, size * segment.entries // max(1, segment.bytes)))
