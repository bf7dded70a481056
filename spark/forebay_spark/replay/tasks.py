"""The executors' side of a replay: publishes the selected rows of each queue in order."""

import json
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import groupby
from operator import itemgetter
from typing import NamedTuple

import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]

from forebay.client.store.target import PublishTarget
from forebay.common.errors import ForebayError
from forebay.common.qualified_names import split
from forebay_spark.archive.reading import ArchiveFile, TimeRange
from forebay_spark.connector.connection import StoreConnection, StoreEndpoint
from forebay_spark.connector.publishing import BatchPublisher, RateLimit
from forebay_spark.connector.replay_marks import ReplayMarks
from forebay_spark.connector.rows import encode_rows
from forebay_spark.connector.schema import MQTT_ORIGIN, PROPERTIES
from forebay_spark.errors import JobError
from forebay_spark.replay.batches import divide, identify
from forebay_spark.replay.ordering import MissingFileError, OrderedReader, conform
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import ArrowFiles

MESSAGE_COLUMNS = ("address", "priority", "headers", "body", PROPERTIES, MQTT_ORIGIN)
OUTCOME_SCHEMA = "queue string, rows long, body_bytes long, problem string"
"""The Spark schema in which replay tasks return each queue's result (`Outcome`) as a DataFrame row."""


class DroppedBodyError(JobError):
    """A selected row was archived without its body."""

    def __init__(self, queue: str, position: int) -> None:
        super().__init__(
            f"the message at position {position} of queue {queue} cannot be replayed, because it was archived with "
            '--drop-bodies: select other times or queues, or add --where "body is not null"'
        )


class Outcome(NamedTuple):
    """The result of replaying one queue."""

    queue: str
    rows: int
    """Number of replayed messages that the Store has confirmed."""
    body_bytes: int
    problem: str = ""
    missing: Location | None = None
    """A file that the task could not find."""


@dataclass(frozen=True)
class Replay:
    """Publishes archived messages to a Store again, in Spark tasks. It holds the settings of one replay run."""

    endpoint: StoreEndpoint
    run_id: str
    target: PublishTarget = field(default_factory=PublishTarget)
    rate: float | None = None
    """Maximum messages per second of one task, or None for no limit."""
    marks: ReplayMarks = field(default_factory=ReplayMarks)

    def publish_files(
        self,
        files: ArrowFiles,
        times: TimeRange,
        largest_body: int,
        queues: Iterable[tuple[str, Sequence[ArchiveFile]]],
    ) -> Iterator[Outcome]:
        """Read each queue's archive files, and publish the messages that were received within `times`.

        Yield one result per queue.
        """
        reader = OrderedReader(files, largest_body)
        return self._publish((queue, reader.read(selected, times)) for queue, selected in queues)

    def publish_rows(self, batches: Iterable[pa.RecordBatch]) -> Iterator[pa.RecordBatch]:
        """Publish archived messages that Spark has sorted by queue and then by the columns in `ORDER`.

        Yield the result for each queue as a record batch with the schema `OUTCOME_SCHEMA`.
        """
        queues = groupby(_split_by_queue(batches), itemgetter(0))
        for outcome in self._publish((queue, map(itemgetter(1), parts)) for queue, parts in queues):
            yield pa.record_batch([[value] for value in outcome[:4]], names=Outcome._fields[:4])

    def _publish(self, queues: Iterable[tuple[str, Iterable[pa.Table]]]) -> Iterator[Outcome]:
        limit = RateLimit(self.rate) if self.rate else None
        for queue, tables in queues:
            with StoreConnection(self.endpoint) as connection:
                outcome = self._publish_queue(BatchPublisher(connection, limit, forwarding=True), queue, tables)
            yield outcome

    def _publish_queue(self, publisher: BatchPublisher, queue: str, tables: Iterable[pa.Table]) -> Outcome:
        prefix = json.dumps([self.run_id, queue]).encode()
        confirmed = started = Outcome(queue, 0, 0)
        try:
            for batch in divide(tables):
                if batch["body"].null_count:
                    raise DroppedBodyError(queue, batch.filter(batch["body"].is_null())["position"][0].as_py())
                publisher.publish(prefix + identify(batch), self._encode(batch, queue))
                size = pc.sum(pc.binary_length(batch["body"])).as_py()
                confirmed, started = started, Outcome(queue, started.rows + len(batch), started.body_bytes + size)
            publisher.flush()
        except MissingFileError as error:
            return confirmed._replace(missing=error.file)
        except (ForebayError, OSError) as error:
            return confirmed._replace(problem=str(error))
        return started

    def _encode(self, batch: pa.RecordBatch, queue: str) -> list[bytes]:
        host, _ = split(queue)
        route = self.target.route(host)
        marks = self.marks.headers(self.run_id, batch, route.address if route else None)
        return encode_rows(batch, route, virtual_host=host, added_headers=marks)


def _split_by_queue(batches: Iterable[pa.RecordBatch]) -> Iterator[tuple[str, pa.Table]]:
    for batch in batches:
        for queue in batch["queue"].unique().to_pylist():
            yield queue, conform(batch.filter(pc.equal(batch["queue"], queue)))
