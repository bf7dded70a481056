"""The backup format, a POSIX ustar archive, and its writer.

backup.json    what was backed up; the first member
files/...      the service's data directory
SHA256SUMS     checksums of all other files, in order, as `sha256sum --check` reads them; the last member
"""

import hashlib
import tarfile
from collections.abc import Iterator
from io import BytesIO
from typing import Annotated, BinaryIO, Literal, get_args

from pydantic import AwareDatetime, BaseModel, ConfigDict, Field
from pydantic.alias_generators import to_camel

from forebay.api.v1alpha1.metadata import LABEL
from forebay.backup.errors import BackupError

FORMAT_VERSION = 1
INFO, FILES, CHECKSUMS = "backup.json", "files/", "SHA256SUMS"
BLOCK = tarfile.BLOCKSIZE
END = bytes(2 * BLOCK)
CHUNK_BYTES = 1 << 20

BackupKind = Literal["Store", "Outfeed"]
BACKUP_KINDS = get_args(BackupKind)
Label = Annotated[str, Field(pattern=f"^{LABEL}$")]


class BackupInfo(BaseModel):
    """The contents of backup.json."""

    model_config = ConfigDict(frozen=True, alias_generator=to_camel, validate_by_name=True, serialize_by_alias=True)

    format_version: int = FORMAT_VERSION
    kind: BackupKind
    namespace: Label
    name: Label
    created: AwareDatetime
    """Start time of the backup."""
    release: str
    """Version of Forebay that wrote the backup."""
    storage_size: int = Field(gt=0)
    """The service's `spec.storage.size`, in bytes."""
    origin: str = ""
    """Random ID of the service's data, as recorded in its catalog file. Empty if unknown."""
    uid: str = ""
    """The service's `metadata.uid`, which a restored copy does not share. Empty up to release 0.11.0."""


def checksum_line(digest: str, name: str) -> bytes:
    """Return one line of SHA256SUMS."""
    return f"{digest}  {name}\n".encode(errors="surrogateescape")


def padding(size: int) -> bytes:
    """Return the zero bytes that pad a file of `size` bytes to a whole number of tar blocks."""
    return bytes(-size % BLOCK)


class ArchiveWriter:
    """Generates the bytes of a backup archive, in chunks of at most `CHUNK_BYTES`.

    Iterate over `begin` first, then over `directory` and `file` for each entry, and over `end` last.
    """

    def __init__(self, info: BackupInfo) -> None:
        self._info = info
        self._checksums = bytearray()

    def begin(self) -> Iterator[bytes]:
        """Yield backup.json."""
        text = self._info.model_dump_json(indent=2).encode() + b"\n"
        yield from self._member(INFO, BytesIO(text), len(text))

    def directory(self, name: str) -> Iterator[bytes]:
        """Yield a directory entry."""
        yield self._header(FILES + name, tarfile.DIRTYPE, 0o700, 0)

    def file(self, name: str, source: BinaryIO, size: int) -> Iterator[bytes]:
        """Yield the first `size` bytes of a file. Raises `BackupError` if it is shorter."""
        yield from self._member(FILES + name, source, size)

    def end(self) -> Iterator[bytes]:
        """Yield the checksums and the end-of-archive marker."""
        yield from self._member(CHECKSUMS, BytesIO(self._checksums), len(self._checksums))
        yield END

    def _member(self, name: str, source: BinaryIO, size: int) -> Iterator[bytes]:
        yield self._header(name, tarfile.REGTYPE, 0o600, size)
        digest, remaining = hashlib.sha256(), size
        while remaining:
            if not (chunk := source.read(min(remaining, CHUNK_BYTES))):
                raise BackupError(f"{name} was truncated during the backup")
            digest.update(chunk)
            remaining -= len(chunk)
            yield chunk
        yield padding(size)
        self._checksums += checksum_line(digest.hexdigest(), name)

    def _header(self, name: str, kind: bytes, mode: int, size: int) -> bytes:
        member = tarfile.TarInfo(name)
        member.type, member.mode, member.size, member.mtime = kind, mode, size, int(self._info.created.timestamp())
        try:
            return member.tobuf(tarfile.USTAR_FORMAT, "utf-8")
        except ValueError as error:
            raise BackupError(f"{name} does not fit in a tar archive ({error})") from error
