"""The reader for `spark.readStream` on a Store's queues. It needs Spark 4.2."""
# ruff: noqa: N802 - Spark names the methods

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from typing import Any
from uuid import uuid4

from pyspark.sql.datasource import DataSourceStreamReader, InputPartition
from pyspark.sql.streaming.datasource import ReadAllAvailable, ReadLimit, ReadMaxRows, SupportsTriggerAvailableNow
from pyspark.sql.types import StructType

from forebay_spark.connector.connection import StoreConnection
from forebay_spark.connector.cursor import QueueCursor, ends_of
from forebay_spark.connector.missing import expired_between
from forebay_spark.connector.options import SourceOptions, parse_count, parse_flag
from forebay_spark.connector.partitions import plan_partitions
from forebay_spark.connector.queue_lane import QueueLane
from forebay_spark.connector.ranges import QueueRanges, share_rows
from forebay_spark.connector.readers import READ_OPTIONS, Batch, RangeReader
from forebay_spark.connector.time_order import cut_by_time
from forebay_spark.errors import OptionError

Offset = dict[str, Any]

OFFSET_VERSION = 1
_STREAM_OPTIONS = ("maxRowsPerTrigger", "advanceByTime", "claim", "readOnly")


class StreamReader(RangeReader, DataSourceStreamReader, SupportsTriggerAvailableNow):
    """The Spark streaming reader of `forebay.store`, which reads queues in micro-batches.

    A new query is read-only, unless it sets `readOnly` to false or has a `claim`. It then acquires the exclusive right
    to consume the queues, and removes the messages of each batch that Spark has committed. Without those options, a
    restarted query keeps the mode of its checkpoint.

    Each offset holds both the start and the end of its batch, so that a repeated batch has the same rows. The offset
    also holds the owner name under which the query consumes the queues. Another query can therefore continue reading
    only if it has the same checkpoint, or specifies that name in the option `claim`.
    """

    def __init__(self, options: Mapping[str, str], schema: StructType, cores: int = 1) -> None:
        parsed = SourceOptions(options, "readStream", (*READ_OPTIONS, *_STREAM_OPTIONS))
        super().__init__(parsed, schema, cores)
        self._max_rows: int | None = parsed.get("maxRowsPerTrigger", parse_count, None)
        self._claim = parsed.get("claim", str, "")
        self._read_only = parsed.get("readOnly", parse_flag, default=not self._claim)
        self._is_mode_fixed = bool(self._claim or parsed.get("readOnly", str, ""))
        """Whether the options or an earlier offset have decided `_read_only`. Otherwise the checkpoint decides."""
        if self._read_only and self._claim:
            raise OptionError(f"option claim is {self._claim!r}, but a query with readOnly takes no claim: omit one")
        self._by_time = parsed.get("advanceByTime", parse_flag, default=True)
        self._has_claims = False
        self._connection: StoreConnection | None = None
        self._cursors: dict[str, QueueCursor] = {}
        self._available_now = False
        self._ends: dict[str, Sequence[int]] = {}
        """For the trigger `availableNow`, the positions at which reading of each queue stops.

        They are the ends of the queue at the time when the first batch was planned.
        """
        self._lags: dict[str, int] = {}
        self._expired: Counter[str] = Counter()

    def initialOffset(self) -> Offset:
        """Return the offset before the first batch.

        It is always the same, because Spark asks for it again if it has to repeat the first batch.
        """
        return {"version": OFFSET_VERSION, "claim": "", "queues": {}}

    def getDefaultReadLimit(self) -> ReadLimit:
        """Return the maximum number of rows per micro-batch, as a Spark `ReadLimit`."""
        return ReadMaxRows(self._max_rows) if self._max_rows else ReadAllAvailable()

    def prepareForTriggerAvailableNow(self) -> None:
        """Prepare for `Trigger.AvailableNow`: read only the messages that are queued when the query starts."""
        self._available_now = True

    def latestOffset(self, start: Offset, limit: ReadLimit) -> Offset:
        """Remove the previous batch, which ends at `start`, from the queues, and return the next batch's end offset.

        A read-only query removes nothing. The removal is safe because Spark calls this method only after it has
        committed the previous batch. The method `commit` cannot do the removal, because Spark calls it only when
        another batch follows. The final batch would then stay in the queues.
        """
        last = self._attach(start)
        with self._claimed(recorded=start != self.initialOffset()):
            batch = self._plan(last, limit.max_rows if isinstance(limit, ReadMaxRows) else None)
        if batch is None:
            return start
        queues = {queue: ranges.to_json() for queue, ranges in batch.items()}
        offset = {"version": OFFSET_VERSION, "claim": self._claim, "queues": queues}
        if (task_rows := self._task_rows(batch)) != self._partition_rows:
            offset["taskRows"] = task_rows  # a repeated batch has the same tasks, also with other executors
        return {**offset, "readOnly": True} if self._read_only else offset

    def reportLatestOffset(self) -> Offset | None:
        """Return the numbers of unread and expired messages, in total and by queue.

        Spark shows them as `latestOffset` in the query's progress report.
        """
        queues = {queue: {"lag": lag, "expired": self._expired[queue]} for queue, lag in self._lags.items()}
        return {"lag": sum(self._lags.values()), "expired": self._expired.total(), "queues": queues} if queues else None

    def partitions(self, start: Offset, end: Offset) -> Sequence[InputPartition]:
        """Return the partitions that read the micro-batch described by the offset `end`.

        There are none if `start` equals `end`. Spark runs such empty batches to update the state of a stateful query.
        """
        if start == end:
            return []
        batch = self._attach(end)
        with self._claimed(recorded=True):
            stale = self._stale_queues(batch)
        task_rows = end.get("taskRows", self._partition_rows)
        return plan_partitions({queue: batch[queue] for queue in batch if queue not in stale}, task_rows)

    def stop(self) -> None:
        """Disconnect from the Store.

        The query keeps its exclusive right to consume the queues, so their messages wait for its next run.
        """
        if self._connection:
            self._connection.close()

    def _plan(self, last: Batch, max_rows: int | None) -> Batch | None:
        """Plan the next micro-batch, or return None if no new offset needs to be recorded.

        Unless the query is read-only, first remove the previous batch, `last`, from the queues.
        """
        # A stale batch could look valid to the next run once the queue's new positions are reserved. So its queue is
        # left out of one offset, and starts over when Spark has recorded that.
        stale = self._stale_queues(last)
        cursors = {queue: cursor for queue, cursor in self._cursors.items() if queue not in stale}
        if not self._read_only:
            for queue, cursor in cursors.items():
                cursor.commit(last.get(queue))
        requests = {queue: cursor.request_positions() for queue, cursor in cursors.items()}
        states = {}
        for queue, cursor in cursors.items():
            positions = cursor.positions(requests[queue])
            previous = cursor.resume(last.get(queue), positions)
            if self._available_now and (queue not in self._ends or previous is not last.get(queue)):
                self._ends[queue] = ends_of(positions)
            states[queue] = previous, positions

        def plan(ends: Mapping[str, Sequence[int]], limits: Mapping[str, int]) -> Batch:
            return {
                queue: previous.following(positions, ends.get(queue), limits.get(queue))
                for queue, (previous, positions) in states.items()
            }

        batch = plan(self._ends, {})
        backlogs = {queue: sum(map(len, ranges.levels)) for queue, ranges in batch.items()}
        if max_rows and sum(backlogs.values()) > max_rows:
            if self._by_time:
                batch = plan(self._ends_by_time(batch, max_rows), {})
            else:
                batch = plan(self._ends, share_rows(backlogs, max_rows))
        changed = bool(stale)
        for queue, (previous, positions) in states.items():
            self._lags[queue] = batch[queue].lag(positions)
            self._expired[queue] += expired_between(previous, batch[queue].ends, positions)
            changed |= previous is not last.get(queue) or batch[queue].ends != previous.ends
        if not changed:
            return None
        return {queue: self._cursors[queue].with_last_times(states[queue][0], span) for queue, span in batch.items()}

    def _ends_by_time(self, backlog: Batch, max_rows: int) -> dict[str, list[int]]:
        """Return the end positions of a batch that consists of the `max_rows` earliest unread messages.

        The result has, for each queue, one position per priority level.
        """
        assert self._connection is not None  # noqa: S101 - `_attach` has connected
        lanes = {
            (queue, level.start): QueueLane(self._connection, queue, ranges.incarnation, level)
            for queue, ranges in backlog.items()
            for level in ranges.levels
        }
        taken = cut_by_time(lanes, max_rows)
        return {
            queue: [level.start + taken[queue, level.start].rows for level in ranges.levels]
            for queue, ranges in backlog.items()
        }

    def _stale_queues(self, batch: Batch) -> set[str]:
        """Return the queues that were restored or created again since an earlier run planned this batch."""
        return {queue for queue, cursor in self._cursors.items() if queue in batch and cursor.stale == batch[queue]}

    def _attach(self, offset: Offset) -> Batch:
        """Return the queue positions of the batch that a streaming offset describes.

        The first call also connects to the Store, and checks that the offset is still valid for its queues.
        """
        if offset.get("version") != OFFSET_VERSION:
            raise OptionError(f"the checkpoint has offsets of version {offset.get('version')}: upgrade Forebay")
        if offset != self.initialOffset() and offset.get("readOnly", False) != self._read_only:
            if self._is_mode_fixed:
                mode = f"readOnly={str(not self._read_only).lower()}"
                raise OptionError(f"the checkpoint was written with {mode}: keep that, or use a new checkpoint")
            self._read_only = not self._read_only
        self._is_mode_fixed = True
        batch = {queue: QueueRanges.from_json(ranges) for queue, ranges in offset["queues"].items()}
        if self._connection is None:
            self._connection = connection = StoreConnection(self._endpoint)
            connection.check()
            self._claim = "" if self._read_only else self._claim or offset["claim"] or f"spark:{uuid4()}"
            self._cursors = {
                queue: QueueCursor(
                    connection, queue, batch.get(queue), fail_on_loss=self._fail_on_loss, read_only=self._read_only
                )
                for queue in self._queues
            }
        return batch

    @contextmanager
    def _claimed(self, *, recorded: bool) -> Iterator[None]:
        """Hold the exclusive right to consume the queues while the `with` block runs, unless the query is read-only.

        `recorded` says whether the checkpoint already has an offset. If so, the right is kept afterwards. If not, a
        newly acquired right is released again. The query could still fail to start, for example in another source, and
        no later run would then know the owner name that holds the queues.
        """
        with ExitStack() as releases:
            for cursor in () if self._read_only or self._has_claims else self._cursors.values():
                cursor.claim(self._claim)
                if not recorded and cursor.claimed_by != self._claim:
                    releases.callback(cursor.release)
            self._has_claims = recorded
            yield
