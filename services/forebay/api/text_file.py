"""Reads text files as editors and shells save them, up to a size limit."""

import codecs
import sys
from functools import cache
from pathlib import Path

from forebay.api.errors import ManifestError

MAX_TEXT_BYTES = 4 * 1024**2
UTF16_MARKS = (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)


def read_text(path: Path, max_bytes: int = MAX_TEXT_BYTES) -> str:
    """Return a file's text with LF line endings. The encoding is UTF-8, or UTF-16 with a byte order mark.

    Raises `ManifestError` if the file is unreadable, too large or not text.
    """
    try:
        with path.open("rb") as file:
            data = file.read(max_bytes + 1)
    except OSError as error:
        raise ManifestError([f"{path}: cannot be read: {error.strerror}; check the path and its permissions"]) from None
    return _checked_text(data, path, max_bytes)


def read_standard_input() -> str:
    """Return the text of standard input, decoded like a file. Later calls, as for a reload, return the same text."""
    return _checked_text(_standard_input(), "standard input", MAX_TEXT_BYTES)


@cache
def _standard_input() -> bytes:
    return sys.stdin.buffer.read(MAX_TEXT_BYTES + 1) if sys.stdin else b""


def _checked_text(data: bytes, path: Path | str, max_bytes: int) -> str:
    if len(data) > max_bytes:
        raise ManifestError([f"{path}: exceeds the limit of {max_bytes:,} bytes; split it into smaller files"])
    if b"\0" in data and not data.startswith(UTF16_MARKS):
        raise ManifestError([f"{path}: is binary, or UTF-16 without a byte order mark; save the file as UTF-8"])
    try:
        return decode_text(data)
    except UnicodeDecodeError as error:
        encoding = "UTF-8" if error.encoding == "utf-8" else "UTF-16"
        raise ManifestError([f"{path}: invalid {encoding} at byte {error.start}; save the file as UTF-8"]) from None


def decode_text(data: bytes, errors: str = "strict") -> str:
    """Decode bytes as text, and convert the line endings to LF. Raises `UnicodeError`.

    The encoding is UTF-16 if the data starts with a UTF-16 byte order mark, and otherwise UTF-8.
    """
    # Windows PowerShell writes UTF-16 when it redirects output to a file.
    text = data.decode("utf-16" if data.startswith(UTF16_MARKS) else "utf-8", errors)
    return text.removeprefix("\ufeff").replace("\r\n", "\n").replace("\r", "\n")
