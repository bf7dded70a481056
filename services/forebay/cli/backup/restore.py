"""Verifies and restores backup files."""

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from pathlib import Path

from pydantic import ValidationError
from rich.filesize import decimal

from forebay.api.v1alpha1.metadata import ServiceMetadata
from forebay.backup.reader import ArchiveReader
from forebay.backup.restore import restore
from forebay.cli.backup.progress import TransferProgress
from forebay.cli.errors import InputError
from forebay.cli.options import Output
from forebay.cli.output import print_json
from forebay.cli.terminal import echo
from forebay.common.plurals import Count

STANDARD_STREAM = Path("-")


def verify_file(file: Path) -> ArchiveReader:
    """Verify a whole backup file, and return the reader, which has the backup's metadata and file count.

    Raises `ArchiveError`, `OSError`.
    """
    with _reading(file, "Verifying") as archive:
        archive.verify()
    return archive


def restore_file(file: Path, data: Path, name: str, output: Output) -> None:
    """Restore an archive below a `--data` directory. Raises `BackupError`, `InputError`, `OSError`."""
    with _reading(file, "Restoring") as archive:
        info = archive.info
        target = parse_name(name or info.name, info.namespace)
        directory = data / info.kind.lower() / f"{target.namespace}.{target.name}"
        restore(archive, directory)
    print_result("Restored", archive, str(directory), output)


def parse_name(text: str, default_namespace: str) -> ServiceMetadata:
    """Parse `[NAMESPACE/]NAME`. Raises `InputError`."""
    namespace, slash, name = text.rpartition("/")
    try:
        return ServiceMetadata(name=name, namespace=namespace if slash else default_namespace)
    except ValidationError as error:
        remedy = "Names and namespaces consist of lower-case letters, digits and '-'; a name has at most 40."
        raise InputError(f"invalid service name {text!r}", remedy) from error


def print_result(action: str, archive: ArchiveReader, location: str, output: Output) -> None:
    """Print a summary of an archive and its location."""
    info = archive.info
    if output is Output.JSON:
        counts = {"files": archive.files, "bytes": archive.bytes_read}
        print_json({**info.model_dump(mode="json"), **counts, "location": location})
    else:
        subject = f"{info.kind} {info.namespace}/{info.name} as of {info.created:%Y-%m-%d %H:%M:%S %Z}"
        echo(f"{action} {subject} ({Count(archive.files, 'file')}, {decimal(archive.bytes_read)}): {location}")


@contextmanager
def _reading(file: Path, action: str) -> Iterator[ArchiveReader]:
    with (
        nullcontext(sys.stdin.buffer) if file == STANDARD_STREAM else file.open("rb") as source,
        TransferProgress(action, os.fstat(source.fileno()).st_size) as progress,
    ):
        yield ArchiveReader(source, progress.update)
