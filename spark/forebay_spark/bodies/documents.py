"""Normalizes raw message bodies, such as gzip data or plain text, to valid JSON."""

import codecs
import gzip
import io
import re
import zlib
from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

import msgspec
import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]

MAX_EXPANDED_BYTES = 8 << 20
NULL = b"null"
JSON_ERRORS = (msgspec.DecodeError, ValueError, RecursionError)

_GZIP = b"\x1f\x8b"
_STRING_OR_NON_FINITE = re.compile(rb'"(?>(?:[^"\\]+|\\.)*)"?|(-?(?:nan|inf(?:inity)?))', re.IGNORECASE)
_ESCAPE = re.compile(rb"\\ud[89ab]\w\w\\ud[c-f]\w\w|(\\ud[89a-f]\w\w)|\\.", re.IGNORECASE)
_REPAIRABLE = re.compile(rb"nan|inf|\\ud", re.IGNORECASE)
_validate = msgspec.json.Decoder(msgspec.Raw).decode


class Expanded(NamedTuple):
    """A chunk of message bodies after gzip decompression, with the errors of those that failed."""

    texts: list[bytes]
    errors: dict[int, str]
    """The decompression error of each failed body, by its index. The text of such a body is `null`."""


def expand(bodies: pa.Array) -> Iterator[Expanded]:
    """Decompress the message bodies that are gzip data, and leave the rest unchanged.

    The bodies are yielded in chunks, to limit memory use.
    """
    texts = bodies.fill_null(NULL).to_numpy(zero_copy_only=False).tolist()
    if not pc.any(pc.starts_with(bodies, _GZIP)).as_py():
        yield Expanded(texts, {})
        return
    part = Expanded([], {})
    size = 0
    for text in texts:
        if size >= MAX_EXPANDED_BYTES:
            yield part
            part = Expanded([], {})
            size = 0
        try:
            part.texts.append(_decompress(text) if text.startswith(_GZIP) else text)
        except ValueError as error:
            part.errors[len(part.texts)] = str(error)
            part.texts.append(NULL)
        size += len(part.texts[-1])
    yield part


def _decompress(body: bytes) -> bytes:
    try:
        with gzip.GzipFile(fileobj=io.BytesIO(body)) as file:
            text = file.read(MAX_EXPANDED_BYTES + 1)
    except OSError, EOFError, zlib.error:
        raise ValueError("the body is not valid gzip") from None
    if len(text) > MAX_EXPANDED_BYTES:
        raise ValueError(f"the body expands to more than {MAX_EXPANDED_BYTES >> 20} MiB")
    return text


def to_json(body: bytes, *, any_text: bool = False) -> bytes:
    """Return a body as one JSON value. Plain text, such as `ON`, becomes a string. Raises `ValueError`.

    Text that starts with a bracket must be valid JSON, unless `any_text` is set.
    """
    try:
        if body.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
            body = body.decode("utf-16").encode()
        # Programs in C often send the terminator of their string.
        text = body.removeprefix(codecs.BOM_UTF8).removesuffix(b"\0").strip()
        if any_text or not text.startswith((b"{", b"[")):
            with suppress(*JSON_ERRORS):
                return bytes(_validate(text or NULL))
            return msgspec.json.encode(text.decode())
        return bytes(_validate(_repair(text) if _REPAIRABLE.search(text) else text))
    except UnicodeError:
        raise ValueError("the body is neither JSON nor text") from None
    except RecursionError:
        raise ValueError("the body is nested too deeply") from None
    except msgspec.DecodeError as error:
        raise ValueError(f"the body is not valid JSON: {str(error).removeprefix('JSON is malformed: ')}") from None


def _repair(text: bytes) -> bytes:
    """Fix two common faults in a JSON text, so that they do not make the whole text unparsable.

    Bare NaN and Infinity are put in quotes. An unpaired surrogate escape becomes an invalid UTF-8 byte, so that only
    its own field fails to convert.
    """
    text = _STRING_OR_NON_FINITE.sub(lambda found: b'"%s"' % found[1] if found[1] else found[0], text)
    return _ESCAPE.sub(lambda found: b"\xff" if found[1] else found[0], text)
