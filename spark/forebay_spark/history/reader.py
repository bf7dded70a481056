"""The reader for `spark.readStream` on an archive's Delta table. It needs Spark 4.2."""
# ruff: noqa: N802 - Spark names the methods

import logging
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

import pyarrow as pa  # type: ignore[import-untyped]
from pyspark.sql.datasource import DataSourceStreamReader, InputPartition
from pyspark.sql.pandas.types import to_arrow_schema
from pyspark.sql.streaming.datasource import ReadAllAvailable, ReadLimit, ReadMaxRows, SupportsTriggerAvailableNow
from pyspark.sql.types import StructType

from forebay_spark.history.offsets import Offset, Series
from forebay_spark.history.planner import Planner
from forebay_spark.history.settings import Settings
from forebay_spark.history.tails import Tails
from forebay_spark.history.tasks import Task

log = logging.getLogger(__name__)

Json = dict[str, Any]

IDLE_SECONDS = 0.2
"""Minimum seconds between polls while there are no new rows. By default, Spark would poll every 10 ms."""
MAX_IDLE_SECONDS = 3.0
"""Maximum seconds between polls of a table in object storage, which bills each request."""
BACKOFF_FACTOR = 1.5
WAITING_FACTOR = 5
"""Multiplier of the polling interval while the query waits for a queue whose archiving lags behind.

Such a poll costs more than an idle one, because it also reads data files.
"""


class TableReader(DataSourceStreamReader, SupportsTriggerAvailableNow):
    """The Spark streaming reader that reads the messages of a Delta archive in micro-batches.

    It does not modify the table or the queues. Its progress is stored only in Spark's offsets.
    """

    def __init__(self, options: Mapping[str, str], schema: StructType, cores: int = 1) -> None:
        self._settings = Settings.parse(options, cores)
        self._schema = to_arrow_schema(schema, timezone="UTC")
        self._tails = Tails()
        self._opened: Planner | None = None
        self._available_now = False
        self._limits: Mapping[Series, int] | None = None
        self._next_look = 0.0
        self._next_table_look = 0.0
        self._table_pause = IDLE_SECONDS

    def initialOffset(self) -> Json:
        """Return the offset before the first batch.

        It is always the same, because Spark asks for it again if it has to repeat the first batch.
        """
        return Offset().to_json()

    def getDefaultReadLimit(self) -> ReadLimit:
        """Return the maximum number of rows per micro-batch, as a Spark `ReadLimit`."""
        return ReadMaxRows(self._settings.max_rows) if self._settings.max_rows else ReadAllAvailable()

    def prepareForTriggerAvailableNow(self) -> None:
        """Make the query stop after the messages that exist when it starts, for the trigger `availableNow`."""
        self._available_now = True

    def latestOffset(self, start: Json, limit: ReadLimit) -> Json:
        """Plan the next micro-batch, and return its end offset. Return `start` if there is nothing to read yet."""
        time.sleep(max(self._next_look - time.monotonic(), 0))
        last = Offset.from_json(start)
        if not last.ends:
            last = replace(last, since=self._settings.since)
        if time.monotonic() < self._next_table_look and self._planner().are_queues_unchanged(last):
            self._next_look = time.monotonic() + IDLE_SECONDS
            return start
        if self._available_now and self._limits is None:
            self._limits = self._planner().available(last)
        max_rows = limit.max_rows if isinstance(limit, ReadMaxRows) else None
        end = self._planner().next_offset(last, max_rows, self._limits)
        if end == last:
            awaited = self._planner().awaited
            if awaited and self._available_now:
                log.warning(
                    "this run ends without about %d rows, which wait for the archive of queue %s of Store %s: run it "
                    "again after that archive, or set the option store, or set a short maxArchiveDelay",
                    self._planner().lag,
                    awaited.queue,
                    awaited.store,
                )
            self._back_off(IDLE_SECONDS * (WAITING_FACTOR if awaited else 1))
            return start
        return end.to_json()

    def reportLatestOffset(self) -> Json | None:
        """Return the number of unread messages, and the queue whose archive the query is waiting for, if any.

        Spark shows them as `latestOffset` in the query's progress report.
        """
        if not self._opened:
            return None
        awaited = self._opened.awaited
        return {"lag": self._opened.lag, **({"waitingFor": f"{awaited.store}/{awaited.queue}"} if awaited else {})}

    def partitions(self, start: Json, end: Json) -> Sequence[InputPartition]:
        """Return the partitions that read the micro-batch between two offsets.

        There are none if the offsets are equal. Spark runs such empty batches to update the state of a stateful query.
        """
        self._table_pause = IDLE_SECONDS  # also if another source has the data, which a long pause would delay
        self._next_look = min(self._next_look, time.monotonic() + IDLE_SECONDS * WAITING_FACTOR)
        self._next_table_look = 0.0
        return [] if start == end else self._planner().tasks(Offset.from_json(start), Offset.from_json(end))

    def read(self, partition: InputPartition | None) -> Iterator[pa.RecordBatch]:
        """Yield the rows of one Spark partition of a micro-batch."""
        if isinstance(partition, Task):
            yield from partition.read(self._schema)

    def stop(self) -> None:
        """Close the connections to the Stores."""
        self._tails.close()

    def _back_off(self, pause: float) -> None:
        """Schedule the next check for new messages, after a check that found none.

        Stores and local tables are checked again after `pause` seconds. A table that is not local is checked at growing
        intervals.
        """
        now = time.monotonic()
        self._next_look = now + pause
        if self._settings.root.is_local:
            return
        if self._settings.stores:
            self._next_table_look = now + self._table_pause
        else:  # skipping a poll instead would make `processAllAvailable` return too early
            self._next_look = now + max(pause, self._table_pause)
        self._table_pause = min(self._table_pause * BACKOFF_FACTOR, MAX_IDLE_SECONDS)

    def _planner(self) -> Planner:
        """Return the query's planner, which is created, and opens the table, on first use.

        The constructor does not do this, because Spark also creates readers just to send them to the executors.
        """
        self._opened = self._opened or Planner(self._settings, self._schema, self._tails)
        return self._opened
