"""Implements `forebay migrate mosquitto`: loads a Mosquitto database file into a Store, or does a dry run."""

import asyncio
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from forebay.cli.errors import IncompleteError, InputError
from forebay.cli.manifests.importers import notes_as_json, print_notes
from forebay.cli.migrate.rehearsal import RehearsalStore
from forebay.cli.migrate.report import describe_progress, print_columns, warn
from forebay.cli.options import Output
from forebay.cli.output import print_json
from forebay.cli.store.login import chosen_host, connect
from forebay.cli.store.progress import showing_progress
from forebay.cli.terminal import echo_line
from forebay.client.store.client import Store
from forebay.common.clock import SystemClock
from forebay.common.errors import ServiceError
from forebay.common.plurals import Count
from forebay.migration.merging import Note
from forebay.migration.mosquitto.counts import COLUMNS, Account
from forebay.migration.mosquitto.database import MAGIC, Database, DatabaseError, parse_database
from forebay.migration.mosquitto.migration import Migration, read_totals
from forebay.runtime import configure_logs

FILE_NAME = "mosquitto.db"
STORE_PROBE_SECONDS = 3.0
SNAPSHOT = "is a periodic snapshot, so it lacks what Mosquitto has received and delivered since"


@dataclass(frozen=True)
class Job:
    """The command-line options of `forebay migrate mosquitto`."""

    path: Path
    dry_run: bool
    allows_snapshot: bool
    retry_seconds: float
    output: Output
    manifests: Sequence[Path] = ()
    """Manifest files of the Store. A dry run loads the data into a temporary Store with their settings."""


async def migrate_mosquitto(address: str, tls: Path | None, job: Job) -> None:
    """Run `forebay migrate mosquitto`, which loads a Mosquitto database file into a Store.

    Raises `CliError`, `OSError` or `ServiceError`, and `IncompleteError` if any data was left behind or dropped.
    """
    configure_logs("error")
    database = read_database(job.path)
    account = Account.of(database)
    if job.manifests:
        warnings = await _probe(address, tls)
        copy = RehearsalStore(job.manifests)
        notes = copy.differences()
        async with copy, Store.connect(copy.address_of("Store"), virtual_host=chosen_host(address)) as store:
            await _load(store, database, account, job, warnings, notes)
    elif job.dry_run:
        _show(database, account, job)
        return
    elif database.is_final or job.allows_snapshot:
        async with connect(address, tls) as store:
            await _load(store, database, account, job)
    else:
        remedy = "Stop Mosquitto, and use the file that it writes then. If it has crashed, add --allow-snapshot."
        raise InputError(f"{job.path} {SNAPSHOT}", remedy)
    _check_complete(account, job)


async def _load(
    store: Store,
    database: Database,
    account: Account,
    job: Job,
    warnings: Sequence[str] = (),
    notes: Sequence[Note] = (),
) -> None:
    migration = Migration(store, account, SystemClock(), job.retry_seconds, warn)
    await migration.start()
    try:
        async with showing_progress(lambda: describe_progress(account, "item")):
            await migration.move(database)
        await migration.reconcile()
    finally:
        _show(database, account, job, warnings, notes)


async def _probe(address: str, tls: Path | None) -> list[str]:
    """Return a warning if the Store at `address` is unreachable or would refuse to load Mosquitto's data.

    This check is part of a dry run. A failure is not an error, because the user may do the dry run before starting the
    Store.
    """
    try:
        async with asyncio.timeout(STORE_PROBE_SECONDS), connect(address, tls) as store:
            await read_totals(store)
    except (ServiceError, TimeoutError) as error:
        return [f"the real load would fail now: {str(error) or f'the Store at {address} does not answer'}"]
    return []


def _check_complete(account: Account, job: Job) -> None:
    lost = account.queued.discarded
    left = sum(counts.left for counts in account)
    if job.dry_run and (lost or left):
        remedy = "Change the manifests, and repeat the dry run before you stop Mosquitto."
        raise IncompleteError(f"{Count(lost + left, 'item'):,} would be refused or dropped", remedy)
    if lost:
        remedy = "Raise the limit that the Store's log names, and load the file into a new Store."
        dropped = Count(lost, "message was", "messages were")
        raise IncompleteError(f"{dropped:,} dropped during the load, and no rerun restores them", remedy)
    if left:
        raise IncompleteError(
            f"{Count(left, 'item was', 'items were'):,} not loaded", "Remove the causes, and run the command again."
        )


def read_database(path: Path) -> Database:
    """Read and parse a Mosquitto database file. If `path` is a directory, read the file `FILE_NAME` in it.

    Raises `InputError` or `OSError`.
    """
    if path.is_dir():
        path /= FILE_NAME
    with path.open("rb") as file:
        data = file.read(len(MAGIC))
        if data == MAGIC:  # Any other file may be endless.
            data += file.read()
    try:
        return parse_database(data)
    except DatabaseError as error:
        raise InputError(f"{path} {error}", error.remedy) from None


def _show(
    database: Database, account: Account, job: Job, probed: Sequence[str] = (), notes: Sequence[Note] = ()
) -> None:
    warnings = [*_warnings(database, account), *probed]
    if job.output is Output.JSON:
        rehearsed = {"notes": notes_as_json(notes)} if job.manifests else {}
        print_json({"state": [counts.as_json() for counts in account], "warnings": warnings} | rehearsed)
        return
    print_columns("kind", COLUMNS[:1] if job.dry_run and not job.manifests else COLUMNS, account)
    for counts in account:
        for reason, count in counts.reasons.items():
            echo_line(f"{counts.queue}: {count:,} left: {reason}")
        if counts.reasons and (others := counts.left - counts.reasons.total()):
            echo_line(f"{counts.queue}: {others:,} more are left")
    print_notes(notes)
    for warning in warnings:
        echo_line(f"Warning: {warning}")
    if job.manifests:
        echo_line("This was a dry run: these are the counts of a temporary Store, which is deleted.")
    elif job.dry_run:
        echo_line("This was a dry run, so nothing was loaded. To see what the Store would refuse, add -f DIR.")


def _warnings(database: Database, account: Account) -> Iterator[str]:
    if count := account.queued.discarded:
        dropped = Count(count, "message")
        yield f"sessions dropped {dropped:,} for lack of room meanwhile, which may be among the moved ones"
    for reason, count in account.queued.undeliverable.items():
        yield f"{Count(count, 'queued message'):,} will be dropped: {reason}"
    if not database.is_final:
        yield f"the file {SNAPSHOT}"
    if database.unused:
        causes = "they were on their way to clients with clean sessions, or the file is cut off"
        unused = Count(database.unused, "message in the file is", "messages in the file are")
        yield f"{unused:,} neither retained nor queued: {causes}"
    if database.doubtful:
        problem = f"the file does not tell whether {Count(database.doubtful, 'client was', 'clients were'):,} anonymous"
        yield f"{problem}, so each counts twice: with and without a user name"
