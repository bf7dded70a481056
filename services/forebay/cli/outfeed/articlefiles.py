"""Finds and reads article files: one article each, with CRLF line endings and no dot-stuffing or terminator."""

import asyncio
import sys
from collections.abc import AsyncIterator, Iterable, Sequence
from itertools import islice
from pathlib import Path

from forebay.cli.errors import InputError
from forebay.runtime.clock import Clock

STANDARD_INPUT = Path("-")
READ_BATCH = 64
"""Number of files to read at once."""
SUFFIX = ".article"


def article_files(paths: Iterable[Path]) -> list[Path]:
    """Expand each directory to its article files, sorted by name.

    Raises `InputError` if a path does not exist or a directory has no article files.
    """
    return [file for path in paths for file in _files(path)]


def _files(path: Path) -> list[Path]:
    if path == STANDARD_INPUT or path.is_file():
        return [path]
    if not path.is_dir():
        raise InputError(f"{path}: no such file or directory")
    files = sorted(file for file in path.iterdir() if file.suffix == SUFFIX and file.is_file())
    if not files:
        raise InputError(f"{path}: contains no {SUFFIX} files", "Specify another directory, or the files themselves.")
    return files


def read_article(file: Path) -> bytes:
    """Read an article from a file, or from standard input for `-`. Raises `OSError`."""
    return sys.stdin.buffer.read() if file == STANDARD_INPUT else file.read_bytes()


async def read_articles(files: Sequence[Path]) -> AsyncIterator[bytes]:
    """Yield the articles in order, reading them in a worker thread. Raises `OSError`."""
    remaining = iter(files)
    while some := list(islice(remaining, READ_BATCH)):
        for article in await asyncio.to_thread(_read_batch, some):
            yield article


async def paced(articles: AsyncIterator[bytes], pace: float, clock: Clock) -> AsyncIterator[bytes]:
    """Yield at most `pace` articles per second, without bursting to catch up after a delay."""
    due = clock.monotonic()
    async for article in articles:
        await clock.sleep(due - clock.monotonic())
        due = max(due, clock.monotonic()) + 1 / pace
        yield article


def _read_batch(files: Sequence[Path]) -> list[bytes]:
    return [read_article(file) for file in files]
