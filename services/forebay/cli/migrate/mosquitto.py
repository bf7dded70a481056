"""Implements `forebay migrate mosquitto`: reads the file, then shows the plan or loads the state."""

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from forebay.cli.errors import IncompleteError, InputError
from forebay.cli.migrate.report import describe_progress, print_columns, warn
from forebay.cli.options import Output
from forebay.cli.output import print_json
from forebay.cli.store.login import connect
from forebay.cli.store.progress import showing_progress
from forebay.cli.terminal import echo_line
from forebay.migration.mosquitto.counts import COLUMNS, Account
from forebay.migration.mosquitto.database import MAGIC, Database, DatabaseError, parse_database
from forebay.migration.mosquitto.migration import Migration
from forebay.runtime import SystemClock, configure_logs

FILE_NAME = "mosquitto.db"
SNAPSHOT = "is a periodic snapshot, so it lacks what Mosquitto has received and delivered since"


@dataclass(frozen=True)
class Job:
    """The options of the command."""

    path: Path
    dry_run: bool
    allows_snapshot: bool
    retry_seconds: float
    output: Output


async def migrate_mosquitto(address: str, tls: Path | None, job: Job) -> None:
    """Run the command. Raises `CliError`, `OSError` or `ServiceError`, and `IncompleteError` after any loss."""
    configure_logs("error")
    database = read_database(job.path)
    account = Account.of(database)
    if job.dry_run:
        _show(database, account, job)
        return
    if not (database.is_final or job.allows_snapshot):
        remedy = "Stop Mosquitto, and use the file that it writes then. If it has crashed, add --allow-snapshot."
        raise InputError(f"{job.path} {SNAPSHOT}", remedy)
    async with connect(address, tls) as store:
        migration = Migration(store, account, SystemClock(), job.retry_seconds, warn)
        await migration.start()
        try:
            async with showing_progress(lambda: describe_progress(account, "items")):
                await migration.move(database)
            await migration.reconcile()
        finally:
            _show(database, account, job)
    if lost := account.queued.discarded:
        remedy = "Raise the limit that the Store's log names, and load the file into a new Store."
        raise IncompleteError(f"{lost:,} messages were dropped during the load, and no rerun restores them", remedy)
    if left := sum(each.left for each in account):
        raise IncompleteError(f"{left:,} items were not loaded", "Remove the causes, and run the command again.")


def read_database(path: Path) -> Database:
    """Read a file, or the one in a directory. Raises `InputError` or `OSError`."""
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


def _show(database: Database, account: Account, job: Job) -> None:
    warnings = list(_warnings(database, account))
    if job.output is Output.JSON:
        print_json({"state": [each.as_json() for each in account], "warnings": warnings})
        return
    print_columns("kind", COLUMNS[:1] if job.dry_run else COLUMNS, account)
    for counts in account:
        for reason, count in counts.reasons.items():
            echo_line(f"{counts.queue}: {count:,} left: {reason}")
        if counts.reasons and (others := counts.left - counts.reasons.total()):
            echo_line(f"{counts.queue}: {others:,} more are left")
    for warning in warnings:
        echo_line(f"Warning: {warning}")
    if job.dry_run:
        echo_line("This was a dry run, so nothing was loaded.")


def _warnings(database: Database, account: Account) -> Iterator[str]:
    if count := account.queued.discarded:
        yield f"sessions dropped {count:,} messages for lack of room meanwhile, which may be among the moved ones"
    if not database.is_final:
        yield f"the file {SNAPSHOT}"
    if database.unused:
        causes = "they were on their way to clients with clean sessions, or the file is cut off"
        yield f"{database.unused:,} messages in the file are neither retained nor queued: {causes}"
    if database.doubtful:
        problem = f"the file does not tell whether {database.doubtful:,} clients were anonymous"
        yield f"{problem}, so each counts twice: with and without a user name"
