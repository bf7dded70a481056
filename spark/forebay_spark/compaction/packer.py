"""Pack the segments of a spool into blocks, without changing their entries or their order.

Each step divides the next segments, or the head of a large one, into pieces. Tasks write one packed stream for each
piece, and one commit swaps them for the originals. The cases in which entries stay as they are:

- The service is stopped, or of a release that cannot read blocks. It could not deliver them afterwards.
- The service promotes the step's first segment meanwhile, or drops more than its first piece. The step is repeated
  without that segment, which the next attempt takes again.
- Packing would free too little memory. The segment is marked, unless it is small enough to shrink with later ones.
- The segment is packed already. It is read again only to be merged, once many small ones have accumulated.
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
"""Approximate size of one read, which also keeps each command short for Redis."""
PIECES_PER_CORE = 2
MERGED_SEGMENTS = 8
"""Packed segments below this fraction of the target size are merged once there are this many in a row."""


class Slice(NamedTuple):
    """Consecutive entries of one segment."""

    segment: Input
    after: bytes | None
    until: bytes | None
    bytes: int


Piece = Sequence[Slice]
"""The entries of one packed stream."""
StagePieces = Callable[[Plan, Sequence[Piece]], list[Output]]


class Step(NamedTuple):
    """The work for one commit."""

    inputs: tuple[Input, ...]
    pieces: Sequence[Piece]
    rest: Remainder | None = None
    """The end of the last input, which is left for the next step."""

    @property
    def memory(self) -> int:
        """Approximate bytes of Redis' memory that the step's entries take."""
        kept = stream_memory(self.rest.entries, self.rest.bytes) if self.rest else 0
        return sum(stream_memory(each.entries, each.bytes) for each in self.inputs) - kept


def pack_owner(
    compactor: Compactor,
    owner: str,
    task: CompactionTask,
    examined: CompactionStats | None,
    distribute: StagePieces | None = None,
) -> CompactionStats:
    """Pack one owner, and return the statistics of its whole compaction, including any failure.

    `examined` has those of an earlier pass over its articles. `distribute` stages pieces in other tasks.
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
    """Write a piece as a packed staging stream, if it has any entries left. Raises `SpillError`."""
    return compactor.stage_packed(plan, piece[0].segment.kind, _rows(compactor, task, plan, piece))


def _rows(compactor: Compactor, task: CompactionTask, plan: Plan, piece: Piece) -> Iterator[tuple[int, bytes]]:
    """Yield the append time of each entry, and the data that a block keeps of it."""
    omits_ids = task.has_articles and plan.header_bytes == HEADER.itemsize and not task.keep_message_ids
    for segment, after, until, _ in piece:
        for ids, entries in compactor.entries(segment, _entries_in(segment, READ_BYTES), after, until):
            kept = without_message_ids(entries) if omits_ids else entries
            yield from zip(append_times(ids).tolist(), kept, strict=True)


class SegmentPacker:
    """Packs the segments of one owner."""

    def __init__(self, compactor: Compactor, task: CompactionTask, distribute: StagePieces | None) -> None:
        self._compactor = compactor
        self._task = task
        self._distribute = distribute
        self._streams = 0
        """Change in the number of streams during the current attempt."""
        self._no_gain = 0
        """Entries that the current attempt has left as they are, because they do not shrink."""
        self._shrinking: set[bytes] = set()
        """The last IDs of large segments that shrink as a whole, although their head does not."""

    def pack(self, plan: Plan) -> Attempt:
        """Pack the inputs of a plan, none of which is packed yet."""
        if not plan.reader:
            entries = sum(each.entries for each in plan.inputs)
            return Attempt(CompactionStats(skipped=Counter({NOT_PACKED: entries})))
        self._streams = 0
        self._no_gain = sum(each.entries for each in plan.inputs if each.incompressible)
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
        """Pack consecutive segments, and return the number of entries that were left out because of a conflict."""
        in_use = 0
        while pending:
            step = self._next_step(plan.owner, pending)
            try:
                remainder = self._run(plan, step)
            except ConflictError:
                if self._compactor.reader(plan.owner) != plan.reader:
                    return in_use + sum(each.entries for each in pending)
                in_use += pending.popleft().entries
                continue
            for _ in step.inputs:
                pending.popleft()
            if remainder:
                pending.appendleft(remainder)
        return in_use

    def _next_step(self, owner: str, pending: Sequence[Input]) -> Step:
        """Take as many of the first entries as fit into Redis' free memory, and keep all cores busy."""
        task = self._task
        if self._distribute:
            budget = step_bytes(self._compactor, owner, task.rotate_bytes * task.concurrency * PIECES_PER_CORE, 1)
        else:
            budget = step_bytes(self._compactor, owner, task.rotate_bytes, task.concurrency)
        inputs: list[Input] = []
        slices: list[Slice] = []
        rest = None
        for segment in pending:
            room = budget - sum(each.bytes for each in slices)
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
        """Return slices of about `size` bytes from the start of a segment, and what follows them."""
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
        """Merge the small packed segments of frequent runs, since each stream costs the service a regular check."""
        for piece in _small_packed(plan, self._task.rotate_bytes):
            inputs = tuple(each.segment for each in piece)
            stored = sum(each.stored for each in inputs)
            if stored <= step_bytes(self._compactor, plan.owner, stored, self._task.concurrency):
                with suppress(ConflictError):
                    self._run(plan, Step(inputs, [piece]))

    def _run(self, whole: Plan, step: Step) -> Input | None:
        """Stage and commit a step, and return the segment that its `rest` has become."""
        compactor, plan = self._compactor, replace(whole, inputs=step.inputs)
        if self._distribute and len(step.pieces) > 1:
            outputs = self._distribute(plan, step.pieces)
        else:
            outputs = [each for piece in step.pieces for each in stage_piece(compactor, self._task, plan, piece)]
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
        after = sum(stream_memory(each.blocks, each.stored) for each in outputs)
        if plan.has_blocks or blocks.is_worthwhile(step.memory, after):
            return True
        # The end of a segment can be packed only after its head.
        segment = step.inputs[-1]
        if step.rest and (segment.last in self._shrinking or self._shrinks(plan, segment)):
            self._shrinking.add(segment.last)
            return True
        return False

    def _shrinks(self, plan: Plan, segment: Input) -> bool:
        """Return whether packing a whole segment is worthwhile, without writing to Redis."""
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
    return replace(plan, inputs=tuple(each for each in plan.inputs if not each.packed))


def _consecutive(plan: Plan) -> Iterator[list[Input]]:
    """Divide the inputs into runs of one kind, without a packed or incompressible segment between them."""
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
    """Yield the rows of small packed segments that are long enough to be merged."""

    def is_small(segment: Input) -> bool:
        return segment.packed and segment.bytes * MERGED_SEGMENTS <= rotate_bytes

    for kind in KINDS:
        for small, row in groupby(plan.of(kind), is_small):
            slices = [Slice(each, None, None, each.bytes) for each in row if small]
            yield from (piece for piece in _pieces(slices, rotate_bytes) if len(piece) >= MERGED_SEGMENTS)


def _pieces(slices: Sequence[Slice], max_bytes: int) -> Iterator[Piece]:
    """Group slices into pieces, each of which ends once it has `max_bytes`."""
    piece: list[Slice] = []
    size = 0
    for each in slices:
        piece.append(each)
        size += each.bytes
        if size >= max_bytes:
            yield piece
            piece, size = [], 0
    if piece:
        yield piece


def _entries_in(segment: Input, size: int) -> int:
    """Return about how many of a segment's entries have `size` bytes, but no more than one read should return."""
    return max(1, min(READ_BATCH, size * segment.entries // max(1, segment.bytes)))
