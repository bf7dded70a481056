"""Saves the backup of a running service to a file."""

import asyncio
import os
import sys
import tempfile
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import BinaryIO

from forebay.cli.backup.progress import TransferProgress
from forebay.cli.backup.restore import STANDARD_STREAM, print_result, verify_file
from forebay.cli.errors import CliError, InputError
from forebay.cli.options import Output
from forebay.client.backup import BackupClient
from forebay.common.errors import UnimplementedError
from forebay.msgstore import RealDisk
from forebay.pb.backup.v1.backup_pb2 import BackupResponse


async def back_up(kind: str, file: Path, address: str, tls: Path | None, output: Output) -> None:
    """Save the backup of a running service to a new file, or to standard output."""
    await save_archive("Backed up", lambda sink: stream_backup(kind, address, tls, sink.write), file, output)


async def save_archive(action: str, copy: Callable[[BinaryIO], Awaitable[None]], file: Path, output: Output) -> None:
    """Save a backup archive to a new file or to standard output.

    The function `copy` writes the archive's bytes. The file gets its final name only after it is synced and verified.

    Raises `CliError`, `ServiceError`, `ArchiveError` or `OSError`.
    """
    if file == STANDARD_STREAM:
        if sys.stdout.isatty():
            raise InputError("refusing to write an archive to a terminal", "Specify a file, or redirect the output.")
        if output is Output.JSON:
            raise InputError("--output json cannot share standard output with the archive", "Specify a file.")
        await copy(sys.stdout.buffer)
        sys.stdout.buffer.flush()
        return
    with _new_file(file) as (partial, sink):
        await copy(sink)
        sink.flush()
        archive = await asyncio.to_thread(verify_file, partial)
    print_result(action, archive, str(file), output)


async def stream_backup(kind: str, address: str, tls: Path | None, write: Callable[[bytes], object]) -> None:
    """Download a running service's backup, and pass each chunk to `write`, which runs in a thread.

    `kind` is `Store` or `Outfeed`, or empty to accept either.
    """
    done = 0

    async def receive(response: BackupResponse) -> None:
        nonlocal done
        await asyncio.to_thread(write, response.data)
        done += len(response.data)
        progress.total = response.estimated_bytes
        progress.update(done)

    try:
        with TransferProgress("Backing up") as progress:
            async with BackupClient.connect(address, tls) as client:
                await client.backup(receive, kind)
    except UnimplementedError as error:
        remedy = "Only Stores and Outfeeds support backups. Check the address."
        raise CliError(f"the service at {address} does not support backups", remedy) from error


@contextmanager
def _new_file(file: Path) -> Iterator[tuple[Path, BinaryIO]]:
    """Yield a temporary file that only this user can read, as its path and an open stream.

    If the `with` block succeeds, the file is renamed to `file`.
    """
    _check_absent(file)
    if not file.parent.is_dir():
        raise InputError(f"the directory {file.parent} does not exist", "Create it, or specify another file.")
    descriptor, name = tempfile.mkstemp(".partial", f"{file.name}.", file.parent)
    partial = Path(name)
    try:
        with os.fdopen(descriptor, "wb") as sink:
            yield partial, sink
            os.fsync(descriptor)
        _check_absent(file)
        partial.rename(file)
        RealDisk(file.parent).sync_folder()
    finally:
        partial.unlink(missing_ok=True)


def _check_absent(file: Path) -> None:
    if os.path.lexists(file):
        raise InputError(f"{file} already exists", "Specify a new file: a backup never overwrites one.")
