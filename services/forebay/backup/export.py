"""Turns the data directory of a running service into an archive."""

import os
import shutil
from collections.abc import Generator, Iterator, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from importlib.metadata import version
from pathlib import Path

from forebay.api.v1alpha1 import Outfeed, Store
from forebay.backup.archive import BLOCK, CHUNK_BYTES, ArchiveWriter, BackupInfo
from forebay.backup.errors import BackupError
from forebay.backup.image import DirectoryImage
from forebay.lifecycle import catalog_file
from forebay.msgstore import reserve

EXCLUDED = ("lock", "holder", "revision", reserve.NAME, "lost+found", "*.new")
"""Globs of the files that a backup omits: the state of one process or installation, and unfinished files."""
NEGLIGIBLE_BYTES = 8 << 20
"""Bytes of deleted files that a running backup may keep on disk, even if the volume is nearly full.

A backup keeps deleted files until it has read them. Without this allowance, a full volume could not be backed up.
"""


@dataclass(frozen=True)
class BackupSource:
    """A service's description of the data to back up."""

    resource: Store | Outfeed
    excluded: Sequence[str]
    """Relative paths in the data directory to leave out of the backup's point-in-time snapshot."""
    min_free_bytes: int
    """Free space below which the service stops accepting messages."""
    copied_first: Sequence[Path] = ()
    """Fixed-size files that the service overwrites in place.

    A backup copies them before it takes its point-in-time image of the data directory.

    They must be listed in `excluded` too.
    """


class BackupExport:
    """Produces the archive of one backup. Iterating over `chunks` blocks on disk I/O."""

    def __init__(self, directory: Path, source: BackupSource) -> None:
        self.estimated_bytes = 0
        """Approximate size of the backup archive in bytes. It is 0 until the data directory has been scanned."""
        self.exported_bytes = 0
        self._directory = directory
        self._source = source
        self._image = DirectoryImage(directory, (*EXCLUDED, *source.excluded))
        self._writer: ArchiveWriter

    def chunks(self) -> Generator[bytes]:
        """Yield the archive in non-empty parts of at most `CHUNK_BYTES`. Raises `BackupError`, `OSError`."""
        pending = bytearray()
        with closing(self._pieces()) as pieces:
            for piece in pieces:
                if len(pending) + len(piece) > CHUNK_BYTES:
                    yield bytes(pending)
                    pending.clear()
                    self._check_space()
                pending += piece
                self.exported_bytes += len(piece)
        yield bytes(pending)

    def _pieces(self) -> Generator[bytes]:
        self._writer = ArchiveWriter(_describe(self._source.resource, self._directory))
        yield from self._writer.begin()
        for path in self._source.copied_first:
            yield from self._live_file(path)
        with self._image as image:
            sizes = image.scan()
            self.estimated_bytes = self.exported_bytes + sum((size or 0) + 2 * BLOCK for size in sizes.values())
            for name, size in sizes.items():
                if size is None:
                    yield from self._writer.directory(name)
                else:
                    with image.open(name) as file:
                        yield from self._writer.file(name, file, size)
        yield from self._writer.end()

    def _live_file(self, path: Path) -> Iterator[bytes]:
        with suppress(FileNotFoundError), path.open("rb") as file:  # it may have expired
            yield from self._writer.file(str(path.relative_to(self._directory)), file, os.fstat(file.fileno()).st_size)

    def _check_space(self) -> None:
        retained = self._image.retained_bytes
        if retained > NEGLIGIBLE_BYTES and shutil.disk_usage(self._directory).free < self._source.min_free_bytes:
            raise BackupError(
                f"the volume is nearly full, and the backup was keeping {retained} bytes of deleted files on it"
            )


def _describe(resource: Store | Outfeed, directory: Path) -> BackupInfo:
    origin = ""
    with suppress(catalog_file.CatalogError):  # damaged data is still worth copying
        origin = catalog_file.read(directory, resource.identity).origin
    return BackupInfo(
        kind=resource.kind,
        namespace=resource.metadata.namespace,
        name=resource.metadata.name,
        created=datetime.now(UTC).replace(microsecond=0),
        release=version("forebay"),
        storage_size=resource.spec.storage.size,
        origin=origin,
        uid=resource.metadata.uid,
    )
