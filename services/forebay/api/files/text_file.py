"""Reads files up to a size limit, and decodes their text."""

import io
import sys
from functools import cache
from pathlib import Path

from forebay.api.errors import ManifestError

MAX_TEXT_BYTES = 4 * 1024**2


def read_bytes(path: Path) -> bytes:
    """Return a file's content. Raises `ManifestError` if the file is unreadable or too large."""
    try:
        with path.open("rb") as file:
            return _limited(file.read(MAX_TEXT_BYTES + 1), path)
    except OSError as error:
        raise ManifestError([f"{path}: cannot be read: {error.strerror}; check the path and its permissions"]) from None


def read_text(path: Path) -> str:
    """Return a file's text with LF line endings. Raises `ManifestError` if it is unreadable, too large or not UTF-8."""
    try:
        return decode_text(read_bytes(path))
    except UnicodeDecodeError as error:
        line = error.object.count(b"\n", 0, error.start) + 1
        raise ManifestError([f"{path}:{line}: is not UTF-8 text; save it as UTF-8"]) from None


def read_standard_input() -> bytes:
    """Return the content of standard input. Later calls, as for a reload, return the same content."""
    return _limited(_standard_input(), "standard input")


@cache
def _standard_input() -> bytes:
    return sys.stdin.buffer.read(MAX_TEXT_BYTES + 1) if sys.stdin else b""


def _limited(data: bytes, path: Path | str) -> bytes:
    if len(data) > MAX_TEXT_BYTES:
        raise ManifestError([f"{path}: exceeds the limit of {MAX_TEXT_BYTES:,} bytes; split it into smaller files"])
    return data


def decode_text(data: bytes, errors: str = "strict") -> str:
    """Decode UTF-8, without a byte order mark and with LF line endings. Raises `UnicodeDecodeError`."""
    return io.TextIOWrapper(io.BytesIO(data), "utf-8-sig", errors).read()
