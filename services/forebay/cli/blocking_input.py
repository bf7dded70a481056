"""Waits for input in a way that Ctrl-C can interrupt."""

import asyncio
import errno
import sys
import threading
from collections.abc import Callable, Iterable
from concurrent.futures import Future
from io import BufferedReader
from pathlib import Path

from forebay.cli.errors import CliError

STANDARD_INPUT = Path("-")


def check_readable(paths: Iterable[Path], remedy: str) -> None:
    """Check that files can be read.

    Raises `CliError` with `remedy` if a path names no file, as when the user meant it as text, and `OSError` for other
    errors.
    """
    for path in paths:
        try:
            # Opening and closing a pipe would disconnect its writer.
            if path != STANDARD_INPUT and not path.is_fifo():
                path.open("rb").close()
        except OSError as error:
            if error.errno in (errno.ENOENT, errno.ENOTDIR, errno.ENAMETOOLONG):
                raise CliError(f"{path}: {error.strerror}", remedy) from error
            raise


def open_input(path: Path) -> BufferedReader:
    """Open a file for reading, or standard input if the path is `-`.

    Standard input gets a new file object. Using `sys.stdin` would be unsafe, because Python aborts if a thread is still
    reading from that object when the program ends.
    """
    return open(sys.stdin.fileno(), "rb", closefd=False) if path == STANDARD_INPUT else path.open("rb")


async def in_daemon_thread[T](call: Callable[[], T]) -> T:
    """Like `asyncio.to_thread`, for a call that may block for ever. The program can end without waiting for it."""
    future: Future[T] = Future()

    def run() -> None:
        if future.set_running_or_notify_cancel():
            try:
                future.set_result(call())
            except Exception as error:  # noqa: BLE001 the caller raises it
                future.set_exception(error)

    threading.Thread(target=run, name="input", daemon=True).start()
    return await asyncio.wrap_future(future)


async def read_input(path: Path, limit: int = -1) -> bytes:
    """Return a file or standard input, up to `limit` bytes. Raises `OSError`."""

    def read() -> bytes:
        with open_input(path) as file:
            return file.read(limit)

    return await in_daemon_thread(read)
