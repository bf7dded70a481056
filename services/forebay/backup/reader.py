"""Reads and verifies an archive in one pass.

`tarfile.TarFile` takes a damaged header for the end of the archive and loads extension headers of any size, so only
its header parser is used.
"""

import hashlib
import json
import os
import tarfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import BinaryIO

from pydantic import ValidationError

from forebay.backup.archive import (
    BLOCK,
    CHECKSUMS,
    CHUNK_BYTES,
    END,
    FILES,
    FORMAT_VERSION,
    INFO,
    BackupInfo,
    checksum_line,
    padding,
)
from forebay.backup.errors import ArchiveError

MAX_INFO_BYTES = 1 << 16


class ArchiveReader:
    """Verifies or extracts an archive in one pass.

    The constructor and all methods raise `ArchiveError` and `OSError`.
    """

    def __init__(self, source: BinaryIO, progress: Callable[[int], None] = lambda _: None) -> None:
        """Read backup.json. `progress` receives the number of bytes read so far."""
        self.bytes_read = 0
        self._source = source
        self._progress = progress
        self._digests: dict[str, str] = {}
        self.info = self._read_info()

    @property
    def files(self) -> int:
        """Number of data files read so far."""
        return len(self._digests) - 1

    def verify(self) -> None:
        """Check the rest of the archive without writing anything."""
        for member in self._members():
            if member.isreg():
                for _ in self._contents(member):
                    pass

    def extract(self, directory: Path) -> None:
        """Extract the archive's data files into an empty directory, and sync them to disk.

        Do not trust the files until this method returns, because their checksums are verified last.
        """
        for member in self._members():
            path = directory / member.name.removeprefix(FILES)
            (path if member.isdir() else path.parent).mkdir(parents=True, exist_ok=True)
            if member.isreg():
                with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
                    file.writelines(self._contents(member))
                    file.flush()
                    os.fsync(file.fileno())

    def _read_info(self) -> BackupInfo:
        try:
            member = self._header()
        except ArchiveError:
            member = None
        if member is None or member.name != INFO or member.size > MAX_INFO_BYTES:
            raise ArchiveError(f"not a Forebay backup: expected an uncompressed tar archive that begins with {INFO}")
        return _parse_info(b"".join(self._contents(member)))

    def _members(self) -> Iterator[tarfile.TarInfo]:
        while (member := self._header()).name != CHECKSUMS:
            name = member.name
            if not name.startswith(FILES) or {"", ".", ".."}.intersection(name.split("/")):
                raise _damaged(f"the path {name!r} is outside the data directory")
            if member.type not in (tarfile.REGTYPE, tarfile.DIRTYPE):
                raise _damaged(f"{name!r} is not a regular file or directory")
            if name in self._digests:
                raise _damaged(f"{name!r} occurs twice")
            yield member
        self._check_end(member.size)

    def _check_end(self, size: int) -> None:
        lines = {name: checksum_line(digest, name) for name, digest in self._digests.items()}
        if size != sum(map(len, lines.values())):
            raise _damaged(f"its files are not those listed in {CHECKSUMS}")
        for name, line in lines.items():
            if self._read(len(line)) != line:
                raise _damaged(f"checksum mismatch for {name!r}")
        self._expect(padding(size) + END)
        while rest := self._source.read(CHUNK_BYTES):
            if rest.strip(b"\0"):
                raise _damaged("there is data after its end")

    def _header(self) -> tarfile.TarInfo:
        offset = self.bytes_read
        try:
            return tarfile.TarInfo.frombuf(self._read(BLOCK), "utf-8", "surrogateescape")
        except tarfile.HeaderError as error:
            raise _damaged(f"invalid header at byte {offset}") from error

    def _contents(self, member: tarfile.TarInfo) -> Iterator[bytes]:
        digest = hashlib.sha256()
        for offset in range(0, member.size, CHUNK_BYTES):
            chunk = self._read(min(CHUNK_BYTES, member.size - offset))
            digest.update(chunk)
            yield chunk
        self._expect(padding(member.size))
        self._digests[member.name] = digest.hexdigest()

    def _expect(self, expected: bytes) -> None:
        if self._read(len(expected)) != expected:
            raise _damaged(f"unexpected data before byte {self.bytes_read}")

    def _read(self, size: int) -> bytes:
        data = self._source.read(size)
        self.bytes_read += len(data)
        if len(data) < size:
            raise ArchiveError(f"the backup is truncated at byte {self.bytes_read}: copy it again, or use another")
        self._progress(self.bytes_read)
        return data


def _parse_info(text: bytes) -> BackupInfo:
    try:
        version = json.loads(text)["formatVersion"]
    except (ValueError, KeyError, TypeError, RecursionError) as error:
        raise _damaged(f"{INFO} is not a JSON object with a formatVersion") from error
    if version != FORMAT_VERSION:
        raise ArchiveError(
            f"the backup has format version {version!r}, and this release reads {FORMAT_VERSION}: upgrade Forebay"
        )
    try:
        return BackupInfo.model_validate_json(text)
    except ValidationError as error:
        fields = ", ".join(str(part) for problem in error.errors() for part in problem["loc"])
        raise _damaged(f"{INFO} has an invalid {fields or 'encoding'}") from error


def _damaged(problem: str) -> ArchiveError:
    return ArchiveError(f"the backup is damaged: {problem}; copy it again, or use another")
