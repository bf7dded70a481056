"""Finds the newest messages of a streaming query, which are still in a Store and not yet in the archive."""

import logging
from collections.abc import Collection, Mapping
from typing import NamedTuple

from forebay.common.errors import FailedPreconditionError, NotFoundError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.archive.columns import LEVEL_BITS
from forebay_spark.archive.progress import ArchiveError
from forebay_spark.connector.connection import StoreConnection, StoreEndpoint
from forebay_spark.connector.cursor import REPLACED
from forebay_spark.connector.queue_lane import QueueLane, first_time
from forebay_spark.errors import OptionError
from forebay_spark.history.offsets import Offset, Series
from forebay_spark.history.snapshot import Snapshot

log = logging.getLogger(__name__)


class Archived(NamedTuple):
    """How far the archive job has read one priority level of a queue.

    A message before the position `end` that is not in the table will not be added later. For example, it has expired,
    was deleted, or violated a constraint.
    """

    store: str
    end: int
    includes_replays: bool


class Tail(NamedTuple):
    """The range of messages that a Store still holds in one priority level of a queue."""

    store: str
    positions: range


def archived_series(snapshot: Snapshot, queue: str) -> dict[Series, Archived]:
    """Return how far the archive has read each priority level of a queue. Raises `ArchiveError`.

    Progress that was recorded without the queue's incarnation ID is left out.
    """
    found: dict[Series, Archived] = {}
    for store, progress in snapshot.record(queue).items():
        if not (progress.ranges and progress.ranges.incarnation):
            continue
        for end in progress.ranges.ends:
            series = Series(queue, progress.ranges.incarnation, end >> LEVEL_BITS)
            if series in found:
                raise ArchiveError(
                    f"the Stores {found[series].store} and {store} are copies of one volume, so the messages of "
                    f"their queue {queue} cannot be told apart: archive them to separate tables"
                )
            found[series] = Archived(store, end, progress.includes_replays)
    return found


class Tails:
    """The connections through which a query reads messages from Stores before they are archived.

    Methods raise `ForebayError`.
    """

    def __init__(self) -> None:
        self._endpoints: Mapping[str, StoreEndpoint] = {}
        self._connections: dict[str, StoreConnection] = {}
        self._missing: set[tuple[str, str]] = set()
        """The (Store, queue) pairs that were not found at the last poll."""

    def follow(self, endpoints: Mapping[str, StoreEndpoint], names: Collection[str]) -> None:
        """Set the Stores from which to read messages that are not archived yet.

        Raises `OptionError` unless each Store's name is in `names`, the Stores that the archive job reads.
        """
        self._endpoints = endpoints
        if unknown := self._endpoints.keys() - names:
            raise OptionError(
                f"option store names the Store {min(unknown)}, but these queues are archived from "
                f"{', '.join(sorted(names)) or 'none'}: specify NAME=HOST:PORT with the archive's name for the Store"
            )

    def observe(self, snapshot: Snapshot, queues: Collection[str], reached: Offset) -> dict[Series, Tail]:
        """Return the positions of the messages that the Stores still hold, by queue and priority level.

        The Stores guarantee not to reuse these positions for other messages after a failover.
        """
        tails = {}
        found: set[str] = set()
        missing: set[tuple[str, str]] = set()
        for queue in queues:
            archived = archived_series(snapshot, queue)
            for store in sorted(self._endpoints.keys() & {state.store for state in archived.values()}):
                ends = {series: state.end for series, state in archived.items() if state.store == store}
                origin = next(iter(ends)).origin
                # The Store knows only of those positions that a query has not taken from the table.
                observed = [reached.end_of(series) for series, end in ends.items() if reached.end_of(series) > end]
                try:
                    levels = self._positions(store, queue, origin, observed).levels
                except NotFoundError:
                    missing.add((store, queue))
                    continue
                found.add(store)
                for level in levels:
                    tails[Series(queue, origin, level.next >> LEVEL_BITS)] = Tail(store, range(level.first, level.next))
        self._report_missing(missing, found)
        return tails

    def lane(self, series: Series, tail: Tail) -> QueueLane:
        """Return an object that looks up the receive times of the messages in `tail`, by asking their Store."""
        return QueueLane(self._connection(tail.store), series.queue, series.origin, tail.positions)

    def time_at(self, series: Series, store: str, position: int) -> int | None:
        """Return the receive time of the message at a position in a Store's queue.

        Return None if there is no such message, or if the query does not read directly from that Store.
        """
        if store not in self._endpoints or (store, series.queue) in self._missing:
            return None
        return first_time(self._connection(store), series.queue, series.origin, range(position, position + 1))

    def close(self) -> None:
        """Close the connections to all Stores."""
        while self._connections:
            self._connections.popitem()[1].close()

    def _report_missing(self, missing: set[tuple[str, str]], found: Collection[str]) -> None:
        """Log a warning for each of the query's queues that a Store lacks, unless it was missing at the last poll too.

        Raises `OptionError` if a Store has none of the query's queues.
        """
        for store, queue in sorted(missing):
            address = self._endpoints[store].address
            if store not in found:
                raise OptionError(
                    f"the Store at {address} has no queue {queue}, nor any other of this query: "
                    "correct the option store, or omit that Store to read only its archived messages"
                )
            if (store, queue) not in self._missing:
                log.warning("the Store at %s has no queue %s, so only its archived messages are read", address, queue)
        self._missing = missing

    def _positions(self, store: str, queue: str, incarnation: str, reached: list[int]) -> pb.GetPositionsResponse:
        try:
            return self._connection(store).call(
                lambda client: client.positions(queue, incarnation=incarnation, reached=reached, observe=True)
            )
        except FailedPreconditionError as error:
            if error.reason != REPLACED:
                raise
            raise ArchiveError(
                f"queue {queue} at {self._endpoints[store].address} is not the one that the table continues: check "
                "the option store. After a restore, restart the query once the archive has accepted the new queue; "
                "if the archive has lost nothing, start a new checkpoint with the option startingTimestamp"
            ) from None

    def _connection(self, store: str) -> StoreConnection:
        if store not in self._connections:
            self._connections[store] = StoreConnection(self._endpoints[store])
            self._connections[store].check()
        return self._connections[store]
