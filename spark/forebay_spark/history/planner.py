"""Plans the micro-batches of the source `forebay.table`: where each ends, and how it is split into tasks."""

from bisect import bisect_left
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import NamedTuple

import pyarrow as pa  # type: ignore[import-untyped]

from forebay_spark.archive.frontiers import Frontier
from forebay_spark.archive.progress import ArchiveError
from forebay_spark.archive.reading import check_queues
from forebay_spark.archive.schemas.rows import TableRows
from forebay_spark.archive.schemas.settings import TableOptions
from forebay_spark.archive.sources import Source
from forebay_spark.connector.ranges import LEVEL_POSITIONS, QueueRanges, overlap
from forebay_spark.connector.readers import DEFAULT_PARTITION_ROWS
from forebay_spark.connector.replay_marks import ReplayMarks
from forebay_spark.connector.task_sizes import rows_per_task
from forebay_spark.connector.time_order import cut_by_time
from forebay_spark.errors import OptionError
from forebay_spark.history.horizon import Horizons
from forebay_spark.history.lanes import TableLane, stored_rows
from forebay_spark.history.last_messages import LastMessages
from forebay_spark.history.offsets import Offset, Series
from forebay_spark.history.pieces import Piece
from forebay_spark.history.settings import Settings
from forebay_spark.history.snapshot import Snapshot, TableAccess, select_pieces
from forebay_spark.history.table_columns import check_columns, check_followable
from forebay_spark.history.tails import Archived, Tail, Tails, archived_series
from forebay_spark.history.tasks import QueueStep, TableStep, Task, estimate_rows, task_starts


class _Unread(NamedTuple):
    """The unread messages of one priority level of a queue, both in the table and still in the queue."""

    stored: range
    """The range of unread queue positions to look up in the table's files, rather than in the live queue."""
    pieces: list[Piece]
    tail: Tail | None
    end: int

    def rows_from(self, start: int) -> int:
        """Estimate the number of unread messages at or after the queue position `start`."""
        positions = range(start, self.end)
        queued = len(overlap(self.tail.positions, positions)) if self.tail else 0
        return queued + sum(estimate_rows(piece, positions) for piece in self.pieces)

    @property
    def most_rows(self) -> int:
        """An upper bound of the number of unread rows."""
        return (len(self.tail.positions) if self.tail else 0) + sum(piece.rows for piece in self.pieces)

    def before(self, end: int) -> _Unread:
        """Return the unread messages before the position `end`."""
        stored = overlap(self.stored, range(end))
        queued = overlap(self.tail.positions, range(end)) if self.tail else None
        tail = self.tail._replace(positions=queued) if self.tail and queued else None
        return _Unread(stored, select_pieces(self.pieces, stored, None), tail, min(end, self.end))


class _Span(NamedTuple):
    """The message positions that a batch reads in one priority level of a queue.

    They are split into those to read from the table and those to read from the live queue.
    """

    stored: range
    pieces: list[Piece]
    queued: range
    archived: Archived | None


class _MovedError(Exception):
    """The archive job moved messages from a queue into the table while the planner was looking them up."""


class Planner:
    """Plans the batches and tasks of a query on the driver.

    The constructor and methods raise `ForebayError` and `OSError`.
    """

    def __init__(self, settings: Settings, schema: pa.Schema, tails: Tails) -> None:
        self._settings = settings
        self._schema = schema
        self._tails = tails
        self._snapshot = Snapshot(TableAccess.of(settings.root))
        self._known_queues = self._snapshot.archived_queues()
        delay = settings.max_archive_delay
        self._horizons = Horizons(None if delay is None else delay.total_seconds())
        self._last_messages = LastMessages(self._snapshot, tails, self._refresh)
        self._observed: dict[Series, Tail] = {}
        self.lag = 0
        """Approximate number of messages that the query still has to read after the last planned batch."""
        self.awaited: Frontier | None = None
        """How far the slowest queue is archived, if the streaming query is waiting for that queue.

        It is None if the query is not holding back any messages.
        """
        check_queues(settings.root, settings.queues, self._known_queues)
        if settings.stores:
            names = {store for queue in self._queues() for store in self._snapshot.record(queue)}
            self._settings = settings.with_store_names(names)
            tails.follow(self._settings.stores, names)
        self._check_table()

    def available(self, start: Offset) -> Mapping[Series, int]:
        """Return the current end position of each priority level of a queue that has unread messages after `start`."""
        return {series: part.end for series, part in self._latest(lambda: self._unread(start, None)).items()}

    def next_offset(self, start: Offset, max_rows: int | None, limits: Mapping[Series, int] | None) -> Offset:
        """Plan the batch that follows the offset `start`, and return its end offset.

        If `limits` is given, the batch does not go beyond those positions.
        """

        def plan() -> Offset:
            unread = self._unread(start, limits)
            frontiers = self._frontiers() if unread else []
            if frontiers and self._refresh():
                unread = self._unread(start, limits)
            ready = self._ready(unread, frontiers, start.since)
            ends = {series: part.end for series, part in ready.items()}
            if max_rows and sum(part.most_rows for part in ready.values()) > max_rows:
                ends = self._bounded_ends(ready, start.since, max_rows)
            end = Offset({**start.ends, **ends}, start.since)
            self.lag = sum(part.rows_from(end.end_of(series)) for series, part in unread.items())
            last_times = self._last_messages.advance(start, end)
            return replace(end, cuts=self._cuts(self._locate(start, end)), last_times=last_times)

        return self._latest(plan)

    def are_queues_unchanged(self, start: Offset) -> bool:
        """Return True if the Stores confirm that the query's queues have no new messages.

        This check does not reload the Delta table, so it covers only the queues that are already known.
        """
        archived = {series for queue in self._queues() for series in archived_series(self._snapshot, queue)}
        if self.lag or not archived <= self._observed.keys():
            return False
        try:
            return self._tails.observe(self._snapshot, self._queues(), start) == self._observed
        except ArchiveError, OptionError:  # the latest version may explain it
            return False

    def tasks(self, start: Offset, end: Offset) -> list[Task]:
        """Return the Spark tasks that read the batch between two offsets.

        They read the table's latest version, so a repeated batch omits rows that were deleted meanwhile.
        """
        return [
            self._task(series, span, positions, end.since)
            for series, span in self._latest(lambda: self._locate(start, end)).items()
            for positions in end.task_ranges(series, range(span.stored.start, span.queued.stop))
        ]

    def _latest[T](self, plan: Callable[[], T]) -> T:
        """Load the table's latest version, and return the result of calling `plan`.

        `plan` is called again if, while it ran, messages moved from a queue to the table or a file was replaced.
        """
        self._refresh()
        while True:
            try:
                return plan()
            except _MovedError:
                continue
            except FileNotFoundError:
                if not self._refresh():
                    raise

    def _refresh(self) -> bool:
        if has_changed := self._snapshot.refresh(TableAccess.of(self._settings.root)):
            self._known_queues = self._snapshot.archived_queues()
            self._check_table()
        return has_changed

    def _check_table(self) -> None:
        check_columns(self._snapshot.schema, self._schema)
        for queue in self._queues() if self._settings.stores else ():
            if self._settings.stores.keys() & self._snapshot.record(queue).keys():
                check_followable(self._rules(queue), self._schema)

    def _rules(self, queue: str) -> TableRows:
        return TableOptions().rows(self._snapshot.table, queue)

    def _queues(self) -> list[str]:
        return self._settings.queues or sorted(self._known_queues)

    def _unread(self, start: Offset, limits: Mapping[Series, int] | None) -> dict[Series, _Unread]:
        tails: dict[Series, Tail] = {}
        if self._settings.stores:
            tails = self._tails.observe(self._snapshot, self._queues(), start)
            self._observed = tails
            self._refresh()  # whatever had left a queue by then is in this version
        unread = {}
        for queue in self._queues():
            archived = archived_series(self._snapshot, queue)
            for series in sorted({*self._snapshot.series(queue), *archived}):
                limit = series.first_position + LEVEL_POSITIONS if limits is None else limits.get(series, 0)
                allowed = range(start.end_of(series), limit)
                # A row that the table's owner inserts at a later position must not move the query past messages.
                committed = min(limit, archived[series].end) if series in archived else limit
                pieces = self._snapshot.pieces(series, range(allowed.start, committed), start.since)
                stops = [min(piece.positions.stop, committed) for piece in pieces]
                tail = None
                if series in tails and series in archived:
                    unarchived = range(max(allowed.start, archived[series].end), limit)
                    if positions := overlap(tails[series].positions, unarchived):
                        tail = Tail(tails[series].store, positions)
                        stops.append(positions.stop)
                if stops:
                    unread[series] = _Unread(range(allowed.start, committed), pieces, tail, max(stops))
        return unread

    def _frontiers(self) -> list[Frontier]:
        """Return the receive time up to which each queue is archived, for queues that can delay the query.

        Queues that the query also reads directly from their Store are left out, as are entries under a Store's former
        name. The list is empty if there is only one queue with one priority level, since nothing can then be read out
        of order.
        """
        wanted = self._settings.queues
        frontiers = [front for front in self._snapshot.frontiers() if not wanted or front.queue in wanted]
        # A Store that was archived, and is missing from the record, has another name now.
        frontiers = [
            front
            for front in frontiers
            if not front.complete_until or front.store in self._snapshot.record(front.queue)
        ]
        if len(frontiers) == 1 and len(archived_series(self._snapshot, frontiers[0].queue)) == 1:
            return []
        return [front for front in frontiers if front.store not in self._settings.stores]

    def _ready(
        self, unread: Mapping[Series, _Unread], frontiers: list[Frontier], since: int | None
    ) -> dict[Series, _Unread]:
        """Return the part of the unread messages that the query may read now.

        A message must wait while a queue in `frontiers` may still archive a message with an earlier receive time. It
        does not wait for an archive job that has been overdue for longer than `maxArchiveDelay`.
        """
        self.awaited = None
        if not (horizon := self._horizons.find(frontiers)):
            return dict(unread)
        ready = {}
        for series, backlog in unread.items():
            held = self._first_within(series, backlog, horizon.times, since)
            part = backlog if held is None else backlog.before(held)
            if part.pieces or part.tail:
                ready[series] = part
            if held is not None:
                self.awaited = horizon.frontier
        if self.awaited:
            self._horizons.note_wait(self.awaited)
        return ready

    def _first_within(self, series: Series, unread: _Unread, times: range, since: int | None) -> int | None:
        """Return the first unread position whose message was received within `times`, or None."""
        first = max(times.start, since or 0)
        pieces = select_pieces(unread.pieces, unread.stored, first)
        for positions, received in stored_rows(self._snapshot.reader, pieces, unread.stored, first):
            if len(found := positions[received < times.stop]):
                return int(found[0])
        if not unread.tail:
            return None
        lane, queued = self._tails.lane(series, unread.tail), unread.tail.positions
        count = bisect_left(range(1, len(queued) + 1), times.start, key=lambda rows: lane.prefix(rows).time)
        return queued[count] if count < len(queued) and lane.prefix(count + 1).time in times else None

    def _bounded_ends(self, unread: Mapping[Series, _Unread], since: int | None, max_rows: int) -> dict[Series, int]:
        tails = {series: self._tails.lane(series, part.tail) for series, part in unread.items() if part.tail}
        lanes = {
            series: TableLane(self._snapshot.reader, part.pieces, part.stored, since, tails.get(series))
            for series, part in unread.items()
        }
        taken = cut_by_time(lanes, max_rows)
        if any(lane.met_empty_position for lane in tails.values()) and self._refresh():
            raise _MovedError
        return {series: prefix.end for series, prefix in taken.items() if prefix.rows}

    def _locate(self, start: Offset, end: Offset) -> dict[Series, _Span]:
        batch = end.spans_after(start)
        archived: dict[Series, Archived] = {}
        for queue in {series.queue for series in batch}:
            archived |= archived_series(self._snapshot, queue)
        spans = {}
        for series, span in batch.items():
            border = min(max(archived[series].end, span.start), span.stop) if series in archived else span.stop
            stored = range(span.start, border)
            pieces = self._snapshot.pieces(series, stored, end.since)
            spans[series] = _Span(stored, pieces, range(border, span.stop), archived.get(series))
        return spans

    def _cuts(self, spans: Mapping[Series, _Span]) -> dict[Series, list[int]]:
        cores, max_rows = self._settings.cores, self._settings.partition_rows
        stored_rows = sum(estimate_rows(piece, span.stored) for span in spans.values() for piece in span.pieces)
        stored_size = rows_per_task(stored_rows, cores, max_rows)
        queued_rows = sum(len(span.queued) for span in spans.values())
        queued_size = rows_per_task(queued_rows, cores, min(max_rows, DEFAULT_PARTITION_ROWS))
        cuts = {}
        for series, span in spans.items():
            starts = task_starts(span.pieces, span.stored, stored_size)
            starts += (part.start for part in QueueRanges("", (span.queued,)).split(queued_size))
            cuts[series] = starts[1:]
        return cuts

    def _task(self, series: Series, span: _Span, positions: range, since: int | None) -> Task:
        access = self._snapshot.access
        steps = []
        stored = overlap(span.stored, positions)
        if pieces := select_pieces(span.pieces, stored, since):
            steps.append(TableStep(access, series, stored, since, pieces))
        if span.archived and (queued := overlap(span.queued, positions)):
            source, rules = self._source(series.queue, span.archived.store), self._rules(series.queue)
            skipped = ReplayMarks() if span.archived.includes_replays else self._snapshot.replay_marks()
            steps.append(QueueStep(access, series, queued, since, (), source, rules, skipped))
        return Task(steps)

    def _source(self, queue: str, store: str) -> Source:
        if store not in self._settings.stores:
            raise OptionError(
                f"the checkpoint's last batch has messages of queue {queue} that are not archived yet: "
                f"add the Store {store} to the option store, or restart the query after the archive's next commit"
            )
        return Source(store, queue, self._settings.stores[store])
