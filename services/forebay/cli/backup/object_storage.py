"""Uploads, lists and downloads backups in object storage."""

import asyncio
import json
import os
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import timedelta
from http import HTTPStatus
from io import BytesIO
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import BinaryIO

from rich.filesize import decimal

from forebay.api.pods.trust_store import trusted_certificates
from forebay.backup.archive import CHUNK_BYTES, BackupInfo
from forebay.backup.errors import BackupError, LocationError
from forebay.backup.reader import ArchiveReader
from forebay.backup.repository import BackupRepository, Reservation
from forebay.backup.retention import StoredBackup
from forebay.backup.servicer import STALL_SECONDS, STALLED
from forebay.cli.backup.progress import TransferProgress
from forebay.cli.backup.save import save_archive, stream_backup
from forebay.cli.errors import CliError, InputError
from forebay.cli.options import Output
from forebay.cli.output import print_json
from forebay.cli.terminal import echo
from forebay.common.errors import AbortedError
from forebay.common.object_storage.errors import StorageError
from forebay.common.object_storage.transfer import Upload

RESTART_DELAYS = (2.0, 8.0)
"""Seconds before each further attempt at an upload. The service needs a moment to end the abandoned backup."""


@contextmanager
def open_repository(location: str, optional_ca: Path | None = None) -> Iterator[BackupRepository]:
    """Open the backups at a location, with this process's credentials.

    A `LocationError`, which a retry cannot fix, becomes an `InputError`.
    """
    try:
        with _trusting(optional_ca):
            yield BackupRepository(location, os.environ)
    except LocationError as error:
        raise InputError(str(error)) from error


@contextmanager
def _trusting(authority: Path | None) -> Iterator[None]:
    """Make this process also trust the CA certificates in the file `authority`, unless it is absent or empty."""
    if not (authority and authority.exists() and authority.read_bytes().strip()):
        yield
        return
    with NamedTemporaryFile(buffering=0) as bundle:
        try:
            bundle.write(b"".join(trusted_certificates([authority])))
        except ValueError as error:
            raise InputError(str(error)) from error
        os.environ["SSL_CERT_FILE"] = bundle.name
        yield


async def upload_backup(
    repository: BackupRepository,
    address: str,
    tls: Path | None,
    retention: tuple[int, timedelta, str] | None,
    report: Path | None,
    output: Output,
    reservation: Reservation,
) -> None:
    """Upload a service's backup to object storage, verify it, and delete the backups outside `retention`."""
    backup = await _store_with_retries(repository, address, tls, reservation)
    deleted = await asyncio.to_thread(repository.prune, backup, *retention) if retention else []
    result = {"backup": backup.name, "location": repository.location, "bytes": backup.size, "deleted": len(deleted)}
    if report:
        await asyncio.to_thread(report.write_text, json.dumps({"figures": result}))
    if output is Output.JSON:
        print_json(result)
    else:
        echo(f"Verified {repository.location}/{backup.name}.tar ({decimal(backup.size)}); deleted {len(deleted)} older")


async def _store_with_retries(
    repository: BackupRepository, address: str, tls: Path | None, reservation: Reservation
) -> StoredBackup:
    """Store a backup, and begin again if the server has timed out waiting for a part.

    obstore does not retry that answer, and cannot continue an upload after it.
    """
    for delay in RESTART_DELAYS:
        try:
            return await _store(repository, address, tls, reservation)
        except StorageError as error:
            if error.status != HTTPStatus.REQUEST_TIMEOUT:
                raise
            echo(f"Warning: the backup begins again: {error}", err=True)
        await asyncio.sleep(delay)
    return await _store(repository, address, tls, reservation)


async def _store(
    repository: BackupRepository, address: str, tls: Path | None, reservation: Reservation
) -> StoredBackup:
    started: tuple[BackupInfo, Upload] | None = None

    def write(data: bytes) -> None:
        nonlocal started
        if started is None:
            info = ArchiveReader(BytesIO(data)).info  # the first response has all of backup.json
            started = info, repository.begin(info, reservation)
        started[1].write(data)

    try:
        await stream_backup("", address, tls, write)
        if started is None:
            raise BackupError(f"the service at {address} sent no archive: check the address")
        return await asyncio.to_thread(repository.commit, *started)
    except BaseException as error:
        if started:
            started[1].abort()
        if isinstance(error, AbortedError) and STALLED in str(error):
            raise CliError(
                f"the upload to {repository.location} was too slow: a part must take less than {STALL_SECONDS:g} s",
                "Check the bandwidth to the server and its load, and run the backup again.",
            ) from error
        raise


def print_backups(repository: BackupRepository, output: Output) -> None:
    """Print the backups that are kept at a location in object storage, oldest first."""
    backups = repository.backups()
    if output is Output.JSON:
        print_json([{"backup": backup.name, "bytes": backup.size, "verified": backup.verified} for backup in backups])
        return
    lines = (
        f"{backup.name}  {decimal(backup.size):>10}  {'' if backup.verified else 'not '}verified" for backup in backups
    )
    echo("\n".join(lines) or f"{repository.location} has no backups.")


async def download_backup(repository: BackupRepository, name: str, file: Path, output: Output) -> None:
    """Save the named backup, or the latest, to a new file or to standard output."""

    async def copy(sink: BinaryIO) -> None:
        backup, done = await asyncio.to_thread(repository.find, name), 0
        source = repository.open(backup)
        with TransferProgress("Downloading", backup.size) as progress:
            while data := await asyncio.to_thread(source.read, CHUNK_BYTES):
                done += await asyncio.to_thread(sink.write, data)
                progress.update(done)

    await save_archive("Downloaded", copy, file, output)
