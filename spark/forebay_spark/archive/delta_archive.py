"""Commits a batch to a Delta table together with its queue's position."""

import logging
import re
import time
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager
from functools import partial

from deltalake import DeltaTable, Transaction

from forebay.api.quantities import format_duration
from forebay.api.table_schema import format_schema
from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.archive.delta_actions import add_action
from forebay_spark.archive.delta_log import Change, DeltaLog, create_table
from forebay_spark.archive.delta_maintenance import Maintenance
from forebay_spark.archive.delta_records import Record, read_record, record_number, write_record
from forebay_spark.archive.delta_schema import add_optional_columns, apply_options
from forebay_spark.archive.delta_settings import TableOptions
from forebay_spark.archive.destination import Count, Destination, RulesChangedError
from forebay_spark.archive.files import DataFile, Target
from forebay_spark.archive.progress import WORK, ArchiveError, Progress, QueueLayout, parquet_queues
from forebay_spark.archive.rows import TableRows
from forebay_spark.archive.schema_history import BodySchema
from forebay_spark.archive.sources import Source
from forebay_spark.archive.table import LOG, is_table, retention, table_schema
from forebay_spark.errors import BusyError, OptionError
from forebay_spark.storage import delta_location

log = logging.getLogger(__name__)


class DeltaArchive:
    """A Delta table. The constructor creates it if necessary, and applies the options."""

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
            check_table_location(destination)
            create_table(destination, [], [], rules.columns)
        self._log = DeltaLog(destination)
        with self._log.latest() as table:
            settings = options.settings(table, queues, storage.directories(root / WORK))
        for queue, rules in settings.rules.items():
            destination.check_rules(rules)
            _note_differences(queue, options.schema, rules)
        apply_options(destination, self._log, options, queues)
        self._options = options
        self._maintenance = Maintenance(destination, self._log, queues)

    @contextmanager
    def open(self, source: Source, positions: pb.GetPositionsResponse) -> Iterator["DeltaLedger"]:
        """Load a source's progress. No lock is needed, because a stale run cannot commit."""
        others = {each.store for each in self._sources if each.queue == source.queue}
        ledger = DeltaLedger(self._destination, self._log, source, partial(self._options.rows, queue=source.queue))
        ledger.load(lambda store, progress: store not in others and _describes(progress, positions))
        yield ledger

    def maintain(self, count: Count, stopping: Callable[[], bool]) -> None:
        """Complete the statistics, merge small files, and vacuum."""
        self._maintenance.run(count, stopping)


class DeltaLedger:
    """The commits of one source."""

    progress: Progress
    _rules: TableRows

    def __init__(
        self, destination: Destination, log: DeltaLog, source: Source, rules_of: Callable[[DeltaTable], TableRows]
    ) -> None:
        self._rules_of = rules_of
        self._destination = destination
        self._log = log
        self._source = source
        self._layout = QueueLayout(destination.root, source.queue)
        self._writing_since = 0.0

    def load(self, is_former_name: Callable[[str, Progress], bool]) -> None:
        """Find the source's progress, also under a former name of its Store, or record a new one."""
        store = self._source.store

        def prepare(table: DeltaTable) -> Change | None:
            number, record = self._read(table)
            if store in record:
                self.progress = record[store]
                return None
            former = next((name for name, progress in record.items() if is_former_name(name, progress)), None)
            self.progress = Progress.initial(self._layout.root) if former is None else record.pop(former)
            return Change(transactions=[self._write(number, {**record, store: self.progress})])

        self._log.commit(prepare)

    def rules(self) -> TableRows:
        """Return the rules of the latest version."""
        with self._log.latest() as table:
            self._rules = self._rules_of(table)
        return self._rules

    def target(self) -> Target:
        """Return the queue's directory. Files there do not count until they are committed."""
        self._writing_since = time.time()
        return self._destination.table_target(self._source.queue)

    def check_current(self) -> None:
        """Compare the progress with that of the latest version."""
        with self._log.latest() as table:
            self._check_current(self._read(table)[1])

    def commit(self, progress: Progress, files: Sequence[DataFile] = ()) -> None:
        """Commit the files and a new record as one version."""
        store = self._source.store

        def prepare(table: DeltaTable) -> Change | None:
            number, record = self._read(table)
            if record.get(store) == progress:
                return None
            self._check_current(record)
            # See `Vacuum` for why this keeps a vacuum from deleting the files.
            if files and time.time() - self._writing_since > (limit := retention(table) / 2).total_seconds():
                raise ArchiveError(
                    f"a batch took longer than half the table's retention, {format_duration(limit)}: "
                    "lower --max-rows-per-batch, or raise --retention"
                )
            if files and not self._rules.is_valid_under(self._rules_of(table)):
                raise RulesChangedError
            schema = table_schema(table)
            actions = [add_action(self._layout.root, self._source.queue, file, schema) for file in files]
            return Change(actions, [self._write(number, {**record, store: progress})])

        if optional := {name for file in files for name in file.optional_columns}:
            self._log.update(lambda table: add_optional_columns(table, optional, self._rules.schema))
        self._log.commit(prepare)
        self.progress = progress

    def compact(self, count: Count) -> None:
        """Do nothing: the files of all sources are merged together."""

    def _check_current(self, record: Record) -> None:
        if record.get(self._source.store) != self.progress:
            raise BusyError(f"another run is archiving this queue to {self._layout.root}: run one at a time")

    def _read(self, table: DeltaTable) -> tuple[int, dict[str, Progress]]:
        number = record_number(table, self._source.queue)
        return number, read_record(self._destination.storage, self._layout, number)

    def _write(self, previous: int, record: Record) -> Transaction:
        return write_record(self._destination.storage, self._layout, previous, record)


def _note_differences(queue: str, given: BodySchema, rules: TableRows) -> None:
    """Warn if the options are behind the table's schema."""
    kept = [format_schema([column]) for column in rules.columns if given.columns and column not in given.columns]
    if given.time_zone not in ("", rules.time_zone):
        kept.append(f"the time zone {rules.time_zone}")
    if given.message not in (None, rules.message):
        kept.append("a later descriptor set")
    if kept:
        log.warning(
            "%s: the table's schema applies, with %s; backfill --revert can change it back", queue, ", ".join(kept)
        )


def check_table_location(destination: Destination) -> None:
    """Raise `OptionError` unless deltalake can reach a location."""
    delta_location(destination.root, destination.spark)
    if found := re.search(r"[%\\\x00-\x1f]", str(destination.root.path)):
        raise OptionError(f"the path of a Delta table cannot contain {found[0]!r}: rename {destination.root}")


def has_commits(destination: Destination) -> bool:
    """Return whether a table exists. A run that was killed while creating one can leave a log without a commit."""
    storage, log = destination.storage, destination.root / LOG
    if not is_table(storage, destination.root):
        return False
    return storage.exists(log / f"{0:020}.json") or any(
        file.location.name.endswith((".json", ".parquet")) for file in storage.files(log)
    )


def _describes(progress: Progress, positions: pb.GetPositionsResponse) -> bool:
    """Return whether a progress certainly belongs to this queue."""
    if progress.claim == positions.claimed_by:
        return True
    return bool(positions.incarnation and progress.ranges and progress.ranges.incarnation == positions.incarnation)
