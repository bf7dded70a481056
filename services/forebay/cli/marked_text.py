"""Converts text input that begins with a byte order mark, as is common on Windows, to plain UTF-8.

Binary data can begin with the same bytes as such a mark. The input is therefore converted only if its first line is
valid text in the encoding that the mark indicates. All other input passes unchanged, with a warning if it may be
UTF-16.
"""

import codecs
import re
from collections.abc import Iterator
from itertools import chain
from pathlib import Path

from forebay.api.text_file import UTF16_MARKS
from forebay.cli.errors import InputError
from forebay.cli.terminal import echo

MAX_HEAD_BYTES = 64 * 1024
_MARKS = (codecs.BOM_UTF8, *UTF16_MARKS)
_NOT_TEXT = re.compile(r"[\x00-\x08\x0e-\x1a\ufffd]")


def as_utf8(chunks: Iterator[bytes], path: Path) -> Iterator[bytes]:
    """Yield the chunks of a stream, converted to plain UTF-8 if they are text with a byte order mark.

    Any other stream is passed on unchanged. Raises `InputError` if UTF-16 text is damaged.
    """
    head = b""
    while _is_undecided(head) and (chunk := next(chunks, b"")):
        head += chunk
    if not head.startswith(_MARKS):
        if b"\0" in head and any(_is_text(mark + head[:MAX_HEAD_BYTES]) for mark in UTF16_MARKS):
            problem = f"{path} looks like UTF-16 without a byte order mark, so its bytes are not converted"
            echo(f"Warning: {problem}. If it is text, save it as UTF-8.", err=True)
        yield from chain([head], chunks)
    elif not _is_text(head):
        echo(f"Warning: {path} has a byte order mark but is not text, so its bytes are not converted.", err=True)
        yield from chain([head], chunks)
    elif head.startswith(codecs.BOM_UTF8):
        yield from chain([head.removeprefix(codecs.BOM_UTF8)], chunks)
    else:
        try:
            yield from (text.encode() for text in codecs.iterdecode(chain([head], chunks), "utf-16"))
        except UnicodeError:
            raise InputError(f"{path}: invalid UTF-16", "Save the file as UTF-8.") from None


def _is_undecided(head: bytes) -> bool:
    """Return whether more input is needed to tell if a stream is text with a byte order mark.

    After a mark, the first line is needed, up to `MAX_HEAD_BYTES`. UTF-16 input must also have an even length.
    """
    if not head.startswith(_MARKS):
        return any(mark.startswith(head) for mark in _MARKS)
    is_split = head.startswith(UTF16_MARKS) and len(head) % 2 == 1
    return len(head) < MAX_HEAD_BYTES and (b"\n" not in head or is_split)


def _is_text(head: bytes) -> bool:
    is_wide = head.startswith(UTF16_MARKS)
    decoder = codecs.getincrementaldecoder("utf-16" if is_wide else "utf-8")("replace")
    text = decoder.decode(head, final=len(head) < MAX_HEAD_BYTES)
    line, line_end, _ = text.partition("\n")
    if _NOT_TEXT.search(line):
        return False
    # Most pairs of bytes are some character in UTF-16, but few are an ASCII one.
    return not is_wide or not line or any(map(str.isascii, line + line_end))
