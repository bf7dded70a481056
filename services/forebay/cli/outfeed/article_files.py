"""Finds article files and reads their articles in order."""

from bisect import bisect_right
from collections.abc import AsyncIterable, AsyncIterator, Iterable, Iterator, Sequence
from functools import partial
from pathlib import Path

from forebay.cli.blocking_input import STANDARD_INPUT, in_daemon_thread, open_input
from forebay.cli.errors import InputError
from forebay.cli.options import ArticleForm
from forebay.cli.outfeed.article_formats import ArticleFormatError, is_wire_form, split_articles
from forebay.cli.terminal import echo
from forebay.client.settings import OfferSettings
from forebay.common.clock import Clock

READ_BATCH = 64
"""Maximum number of articles to read at once."""
READ_BATCH_BYTES = 4 * 1024**2
SUFFIX = ".article"


class ArticleFileError(InputError):
    """A file cannot be split into articles."""


class ArticleSource:
    """The articles of some files. Iterate over it once; it reads in a worker thread.

    Iteration raises `ArticleFileError` or `OSError`, after yielding all earlier articles.
    """

    def __init__(self, files: Sequence[Path], form: ArticleForm = ArticleForm.AUTO) -> None:
        self._files = files
        self._form = form
        self._first_numbers: list[int] = []
        """For each file opened so far, the index of its first article among the articles of all files."""
        self.expected = len(files)
        """The estimated total number of articles in the files. Each file that is still unread counts as one article."""

    def origin(self, number: int) -> str:
        """Return the path of the file that article `number` was read from, for use in a message.

        Unless it is the file's first article, its position in the file is appended.
        """
        index = bisect_right(self._first_numbers, number) - 1
        place = number - self._first_numbers[index] + 1
        return f"{self._files[index]} (article {place})" if place > 1 else str(self._files[index])

    async def __aiter__(self) -> AsyncIterator[bytes]:
        articles = self._read()
        while True:
            batch, error = await in_daemon_thread(partial(_read_batch, articles))
            for article in batch:
                yield article
            if error:
                raise error
            if not batch:
                return

    def _read(self) -> Iterator[bytes]:
        number = 0
        for index, file in enumerate(self._files):
            self._first_numbers.append(number)
            for article in _read_file(file, self._form):
                number += 1
                self.expected = number + len(self._files) - index - 1
                yield article


def _read_file(path: Path, form: ArticleForm) -> Iterator[bytes]:
    plain_by_name = form is ArticleForm.AUTO and path.suffix.lower() == SUFFIX
    form = ArticleForm.PLAIN if plain_by_name else form
    with open_input(path) as file:
        try:
            for article in split_articles(file, form, OfferSettings().article_bytes):
                if plain_by_name and is_wire_form(article.partition(b"\r\n\r\n")[2]):
                    echo(f"Warning: {path} ends with a dot line, which is sent as text; see --format.", err=True)
                yield article
        except ArticleFormatError as error:
            raise ArticleFileError(f"{path}: {error}") from None


def _read_batch(articles: Iterator[bytes]) -> tuple[list[bytes], Exception | None]:
    """Read the next batch of articles. Returns the batch, and the read error that cut it short or None."""
    batch: list[bytes] = []
    size = 0
    try:
        while len(batch) < READ_BATCH and size < READ_BATCH_BYTES and (article := next(articles, None)) is not None:
            batch.append(article)
            size += len(article)
    except (ArticleFileError, OSError) as error:
        return batch, error
    return batch, None


def article_files(paths: Iterable[Path]) -> list[Path]:
    """Expand each directory to its article files, sorted by name.

    Raises `InputError` if a path does not exist or a directory has no article files.
    """
    return [file for path in paths for file in _files(path)]


def _files(path: Path) -> list[Path]:
    if path == STANDARD_INPUT or (path.exists() and not path.is_dir()):
        return [path]
    if not path.is_dir():
        raise InputError(f"{path}: no such file or directory")
    files = sorted(file for file in path.iterdir() if file.suffix.lower() == SUFFIX and file.is_file())
    if not files:
        raise InputError(f"{path}: contains no {SUFFIX} files", "Specify another directory, or the files themselves.")
    return files


async def paced(articles: AsyncIterable[bytes], pace: float, clock: Clock) -> AsyncIterator[bytes]:
    """Yield at most `pace` articles per second, without bursting to catch up after a delay."""
    due = clock.monotonic()
    async for article in articles:
        await clock.sleep(due - clock.monotonic())
        due = max(due, clock.monotonic()) + 1 / pace
        yield article
