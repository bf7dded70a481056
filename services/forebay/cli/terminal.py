"""Prints text and message bodies. Commands print through this module, so that no data can control the terminal."""

import sys
from io import RawIOBase

from forebay.common.printable import printable_json, printable_line, printable_text


def echo(*values: object, sep: str = " ", err: bool = False) -> None:
    """Print a line to standard output or, with `err`, to standard error. Control characters are escaped."""
    print(printable_text(sep.join(map(str, values))), file=sys.stderr if err else sys.stdout, flush=True)


def echo_line(text: str) -> None:
    """Print text as one line. Line feeds are escaped, so that a name from a client cannot forge further lines."""
    echo(printable_line(text))


def echo_json(text: str) -> None:
    """Print JSON text and a line feed. Control characters become JSON escapes, so the parsed value is unchanged."""
    if isinstance(getattr(sys.stdout, "buffer", None), RawIOBase):
        _write_all(f"{printable_json(text)}\n".encode(sys.stdout.encoding))
    else:
        print(printable_json(text), flush=True)  # noqa: T201 this module is the one that prints


def echo_body(body: bytes) -> None:
    """Print a message body and a line feed: escaped on a terminal, and byte for byte otherwise."""
    if sys.stdout.isatty():
        echo(body.decode(errors="backslashreplace").replace("\r\n", "\n"))
    else:
        _write_all(body + b"\n")


def _write_all(data: bytes) -> None:
    """Write all bytes to standard output.

    With PYTHONUNBUFFERED, a signal can cut a single write short, and the rest of a message would be lost.
    """
    rest = memoryview(data)
    while rest:
        rest = rest[sys.stdout.buffer.write(rest) :]
    sys.stdout.buffer.flush()


def echo_status(text: str) -> None:
    """Replace the current line of the terminal on standard error. The next output overwrites it."""
    sys.stderr.write(f"\x1b[K{printable_text(text)}\r")
    sys.stderr.flush()
