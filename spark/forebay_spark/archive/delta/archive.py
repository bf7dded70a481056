"""Implements an archive of queue messages that is stored as a Delta table."""

import logging
import re
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager, suppress
from functools import partial

from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.archive.delta.ledger import DeltaLedger, TableCommits
from forebay_spark.archive.delta.log import DeltaLog, create_table
from forebay_spark.archive.destination import Count, Destination
from forebay_spark.archive.gaps import Gap
from forebay_spark.archive.maintenance.housekeeping import Maintenance
from forebay_spark.archive.progress import Progress, parquet_queues
from forebay_spark.archive.protected_files import table_queues
from forebay_spark.archive.schemas.changes import apply_options
from forebay_spark.archive.schemas.history import BodySchema, SchemaHistory
from forebay_spark.archive.schemas.rows import TableRows
from forebay_spark.archive.schemas.settings import TableOptions
from forebay_spark.archive.sources import Source
from forebay_spark.archive.table import LOG, is_table
from forebay_spark.errors import BusyError, OptionError
from forebay_spark.storage import delta_location

log = logging.getLogger(__name__)


class DeltaArchive:
    """An archive of queue messages that is stored as a Delta table.

    The constructor creates the table if necessary, and applies the job's table options to it. Call
    `check_table_location` first.
    """

    def __init__(self, destination: Destination, options: TableOptions, sources: Collection[Source]) -> None:
        self._destination = destination
        self._sources = sources
        storage, root = destination.storage, destination.root
        queues = sorted({source.queue for source in sources})
        if not has_commits(destination):
            # In this order, because the table's directories appear as soon as another run has created it.
            if parquet_queues(storage, root) and not has_commits(destination):
                raise OptionError(f"{root} is a Parquet archive: run convert-archive first, or use another location")
            rules = options.settings(None, queues).rules[queues[0]]
            destination.check_rules(rules)
            create_table(destination, [], [], rules.columns)
        self._log = DeltaLog(destination)
        self._commits = TableCommits(destination, self._log)
        self._commits.audit.run(thorough=True)
        self._ledgers: dict[Source, DeltaLedger] = {}
        with self._log.latest() as table:
            settings = options.settings(table, queues, table_queues(storage, root))
        history = SchemaHistory.from_properties(settings.properties)
        for queue, rules in settings.rules.items():
            destination.check_rules(rules)
            _note_differences(queue, history.interpreted(options.schema, queue), rules)
        apply_options(destination, self._log, options, queues)
        self._options = options
        self._maintenance = Maintenance(destination, self._log, queues)

    @property
    def found_gaps(self) -> Collection[Gap]:
        """The losses of archived data (gaps) that this run has recorded because another engine undid a commit."""
        return self._commits.audit.found_gaps

    def begin_round(self, sources: Collection[Source], seconds: float) -> None:
        """Start a pass over the queues, in which their batches of messages share one Delta commit.

        The commit waits up to `seconds` for a batch from each of `sources`. This method also schedules a check for
        earlier commits that another Delta writer has undone.
        """
        self._commits.audit.is_due = True
        self._commits.group.expect(sources, seconds)

    def end_turn(self, source: Source) -> None:
        """Tell the next commit not to wait for a batch of messages from this queue.

        Several queues share one Delta commit, which normally waits for a batch from each of them.
        """
        self._commits.group.withdraw(source)

    @contextmanager
    def open(self, source: Source, positions: pb.GetPositionsResponse) -> Iterator[DeltaLedger]:
        """Yield the object that tracks how far a queue is archived, and commits its batches.

        No lock is taken, because a job with outdated progress cannot commit.
        """
        others = {other.store for other in self._sources if other.queue == source.queue}
        if former := self._ledgers.get(source):
            with suppress(BusyError):
                former.check_current()  # repeats its last commits if they were overwritten
        ledger = DeltaLedger(self._commits, source, partial(self._options.rows, queue=source.queue))
        ledger.load(lambda store, progress: store not in others and _belongs_to_queue(progress, positions))
        self._ledgers[source] = ledger
        yield ledger

    def maintain(self, count: Count, stopping: Callable[[], bool]) -> None:
        """Repair overwritten commits and missing file statistics, merge small files, and vacuum the table."""
        self._commits.audit.run(thorough=True)  # a vacuum would delete the files of an overwritten commit
        self._maintenance.run(count, stopping)


def _note_differences(queue: str, given: BodySchema, rules: TableRows) -> None:
    """Warn if the table's schema overrides the schema `given` on the command line.

    The warning names the table's columns, time zone or descriptor set that the job uses although others were given.
    """
    named = {column.name.lower(): column for column in given.columns}
    kept = [str(column) for column in rules.columns if named.get(column.name.lower(), column) != column]
    if given.time_zone not in ("", rules.time_zone):
        kept.append(f"the time zone {rules.time_zone}")
    if given.message not in (None, rules.message):
        kept.append("a later descriptor set")
    if kept:
        log.warning(
            "%s: the table's schema applies, with %s; backfill --revert can change it back", queue, ", ".join(kept)
        )


def check_table_location(destination: Destination) -> None:
    """Raise `OptionError` if the deltalake library cannot use the destination as a table's location."""
    delta_location(destination.root, destination.spark)
    if found := re.search(r"[%\\\x00-\x1f]", str(destination.root.path)):
        raise OptionError(f"the path of a Delta table cannot contain {found[0]!r}: rename {destination.root}")


def has_commits(destination: Destination) -> bool:
    """Return whether the destination has a Delta table with at least one commit.

    A log directory alone is not enough, because a job may have been killed while creating the table.
    """
    storage, log = destination.storage, destination.root / LOG
    if not is_table(storage, destination.root):
        return False
    return storage.exists(log / f"{0:020}.json") or any(
        file.location.parent == log and file.location.name.endswith((".json", ".parquet"))
        for file in storage.files(log)
    )


def _belongs_to_queue(progress: Progress, positions: pb.GetPositionsResponse) -> bool:
    """Return whether a stored record of archiving progress certainly belongs to a live queue.

    `positions` is the Store's description of that queue. The record matches if it names the reader that has claimed the
    queue for exclusive use. It also matches if it has the queue's incarnation ID, which changes when the queue is
    restored or recreated.
    """
    if progress.claim == positions.claimed_by:
        return True
    return progress.ranges is not None and progress.ranges.incarnation == positions.incarnation
