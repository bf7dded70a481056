"""Splits a file into articles, and converts them to plain form: CRLF line endings, no dot-stuffing or terminator.

A file is one article, an rnews batch (RFC 1036 section 4.3) or an mbox, and may be compressed with gzip or bzip2.
"""

import bz2
import codecs
import gzip
import re
import zlib
from collections.abc import Iterator
from io import BufferedIOBase, BufferedReader, RawIOBase
from typing import Any

from forebay.cli.options import ArticleForm
from forebay.common.plurals import Count

TERMINATOR = b"\r\n.\r\n"
MAX_COMPRESSION_LAYERS = 2
MAX_LINE_BYTES = 1000
"""Maximum bytes to read of a line that is inspected to recognize a file's format, such as an rnews header."""
_BARE_LINE_END = re.compile(rb"(?<!\r)\n")
_UNSTUFFED_DOT = re.compile(rb"(?:^|\r\n)\.(?!\.)")
_RNEWS = re.compile(rb"#! ?rnews +([0-9]{1,12})(?: [^\n]*)?\r?\n")
_COMPRESSED_BATCH = re.compile(rb"#! ?[bcg]unbatch\r?\n")
_HEADER = re.compile(rb"[!-9;-~]+:")
_ESCAPED_FROM = re.compile(rb"^>(?=>*From )", re.MULTILINE)
_BLANK_LINES = (b"\n", b"\r\n")
_UNSUPPORTED = {
    b"\x1f\x9d": "is compressed with compress; pipe it through `gzip -d`",
    b"\xfd7zXZ": "is compressed with xz; pipe it through `xz -d`",
    b"\x28\xb5\x2f\xfd": "is compressed with zstd; pipe it through `zstd -d`",
    b"PK\x03\x04": "is a ZIP archive; extract it first",
    codecs.BOM_UTF16_LE: "is UTF-16; save it as UTF-8",
    codecs.BOM_UTF16_BE: "is UTF-16; save it as UTF-8",
}


class ArticleFormatError(Exception):
    """Raised when a file cannot be split into articles.

    The message omits the file's name, which the caller puts in front of it.
    """


def split_articles(file: BufferedIOBase, form: ArticleForm, max_bytes: int) -> Iterator[bytes]:
    """Yield a file's articles one at a time, with CRLF line endings and without dot-stuffing or terminator.

    Raises `ArticleFormatError`, `OSError`.
    """
    try:
        for article in _split(file, form, max_bytes, 0):
            if len(article) > max_bytes:
                raise _too_large(max_bytes)
            yield article
    except (EOFError, zlib.error, OSError) as error:
        if getattr(error, "errno", None):
            raise
        raise ArticleFormatError(f"cannot be decompressed ({error}); check that it is complete") from None


def normalize_article(data: bytes) -> bytes:
    """Convert an article to plain form: CRLF line endings, without dot-stuffing or a terminating line.

    The input may have Unix line endings, or be in NNTP wire form (RFC 3977 section 3.1.1).
    """
    if _has_unix_line_endings(data):
        return _with_crlf(data)
    return _unstuff(data) if data.endswith(TERMINATOR) else data


def is_wire_form(data: bytes) -> bool:
    """Return whether an article is in NNTP wire form, that is, dot-stuffed and terminated.

    It must end with a line that has only a dot, and no other line may start with a single dot.
    """
    return data.endswith(TERMINATOR) and not _UNSTUFFED_DOT.search(data, 0, len(data) - len(b".\r\n"))


def _split(file: BufferedIOBase, form: ArticleForm, max_bytes: int, layers: int) -> Iterator[bytes]:
    line = file.readline(MAX_LINE_BYTES)
    if _COMPRESSED_BATCH.fullmatch(line):
        line = file.readline(MAX_LINE_BYTES)
    if line.startswith((b"\x1f\x8b", b"BZh")):
        if layers >= MAX_COMPRESSION_LAYERS:
            raise ArticleFormatError(f"is compressed more than {MAX_COMPRESSION_LAYERS} times; decompress it first")
        whole = _prepend(line, file)
        with bz2.BZ2File(whole) if line.startswith(b"BZh") else gzip.GzipFile(fileobj=whole) as content:
            yield from _split(content, form, max_bytes, layers + 1)
        return
    if problem := next((problem for magic, problem in _UNSUPPORTED.items() if line.startswith(magic)), None):
        raise ArticleFormatError(problem)
    line = _skip_blank_lines(line.removeprefix(codecs.BOM_UTF8), file)
    if line.startswith(b"#!"):
        yield from _split_rnews(line, file, max_bytes)
    elif line.startswith(b"From "):
        yield from _split_mbox(file, max_bytes)
    else:
        yield _single_article(line + file.read(max_bytes + 1), form, max_bytes)


def _single_article(data: bytes, form: ArticleForm, max_bytes: int) -> bytes:
    if len(data) > max_bytes:
        raise _too_large(max_bytes)
    if form is ArticleForm.WIRE:
        data = _plain(data)
        if not data.endswith(TERMINATOR):
            raise ArticleFormatError("does not end with a line that has only a dot; omit --format wire")
        return _unstuff(data)
    wire = form is ArticleForm.AUTO and not _has_unix_line_endings(data) and is_wire_form(data)
    return _unstuff(data) if wire else _plain(data)


def _split_rnews(line: bytes, file: BufferedIOBase, max_bytes: int) -> Iterator[bytes]:
    number = 1
    while line:
        header = _RNEWS.fullmatch(line)
        if header is None:
            raise ArticleFormatError(
                f"has {line[:40]!r} instead of `#! rnews SIZE` before article {number}; check the sizes in the batch"
            )
        size = int(header[1])
        if size > max_bytes:
            raise _too_large(max_bytes)
        # The size counts a line ending as one byte, also if the whole batch was converted to CRLF.
        article = _read_with_lf(file, size) if line.endswith(b"\r\n") else file.read(size)
        if len(article) < size:
            raise ArticleFormatError(
                f"ends {Count(size - len(article), 'byte'):,} before article {number} does; copy it again"
            )
        yield _plain(article)
        line = _skip_blank_lines(file.readline(MAX_LINE_BYTES), file)
        number += 1


def _read_with_lf(file: BufferedIOBase, size: int) -> bytes:
    data = bytearray()
    while len(data) < size and (line := file.readline(size - len(data) + 1)):
        data += line.replace(b"\r\n", b"\n")
    return bytes(data)


def _split_mbox(file: BufferedIOBase, max_bytes: int) -> Iterator[bytes]:
    """Yield the articles of an mbox file.

    A new article begins at each `From ` line that follows a blank line and precedes a header.
    """
    message = bytearray()
    second_last = last = b""
    while line := file.readline(max_bytes):
        if last.startswith(b"From ") and second_last in _BLANK_LINES and _HEADER.match(line):
            yield _mbox_article(bytes(message[: -len(last)]))
            message.clear()
        message += line
        second_last, last = last, line
        if len(message) > max_bytes + MAX_LINE_BYTES:
            raise _too_large(max_bytes)
    yield _mbox_article(bytes(message))


def _mbox_article(message: bytes) -> bytes:
    article = _plain(_ESCAPED_FROM.sub(b"", message))
    # The last blank line separates messages.
    return article[:-2] if article.endswith(b"\r\n\r\n") else article


def _skip_blank_lines(line: bytes, file: BufferedIOBase) -> bytes:
    for _ in range(MAX_LINE_BYTES):
        if line not in _BLANK_LINES:
            break
        line = file.readline(MAX_LINE_BYTES)
    return line


def _plain(data: bytes) -> bytes:
    """Return an article with CRLF line endings, including one at its end."""
    if b"\n" not in data:
        data = data.replace(b"\r", b"\r\n")
    elif _has_unix_line_endings(data):
        data = _with_crlf(data)
    return data if not data or data.endswith(b"\n") else data + b"\r\n"


def _has_unix_line_endings(data: bytes) -> bool:
    return b"\r\n" not in data[: data.find(b"\n") + 1]


def _with_crlf(data: bytes) -> bytes:
    return _BARE_LINE_END.sub(b"\r\n", data)


def _unstuff(data: bytes) -> bytes:
    return (b"\r\n" + data[: -len(b".\r\n")]).replace(b"\r\n..", b"\r\n.")[2:]


def _too_large(max_bytes: int) -> ArticleFormatError:
    return ArticleFormatError(f"has an article over the gRPC limit of {max_bytes} bytes; send that one over NNTP")


def _prepend(start: bytes, file: BufferedIOBase) -> BufferedReader:
    """Return a stream that yields the bytes `start`, followed by the rest of `file`.

    This puts back bytes that were already read. Seeking would not work, because the file may be a pipe.
    """

    class Rejoined(RawIOBase):
        pending = start

        def readable(self) -> bool:
            return True

        def readinto(self, buffer: Any) -> int:
            data, self.pending = self.pending[: len(buffer)] or file.read(len(buffer)), self.pending[len(buffer) :]
            buffer[: len(data)] = data
            return len(data)

    return BufferedReader(Rejoined())
