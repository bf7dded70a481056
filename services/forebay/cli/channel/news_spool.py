"""Reads articles from INN's spool, by storage token (through INN's `sm` program) or by file path."""

import asyncio
import errno
import os
from asyncio.subprocess import DEVNULL, PIPE
from collections.abc import Sequence
from pathlib import Path

import structlog

from forebay.cli.channel.lines import InnArticleRef
from forebay.cli.errors import ConfigurationError
from forebay.cli.outfeed.article_formats import TERMINATOR, normalize_article
from forebay.outfeed.incoming.article import stated_message_id

MAX_FILE_BYTES = 16 << 20
"""Maximum size of an article file. No outfeed accepts a larger article."""
SM = Path("/usr/lib/news/bin/sm")
_NO_SPOOL = ("cannot initialize storage manager", "open of ")
"""Error texts with which INN's `sm` program reports that it cannot find the article spool or inn.conf.

A missing article prints no error, because `sm` is run with -q.
"""

log = structlog.stdlib.get_logger(__name__)


class NewsSpool:
    """A reader for INN's spool. It keeps no files open."""

    def __init__(self, sm: Path = SM, directory: Path = Path()) -> None:
        """Create a reader that runs the program `sm`, and resolves relative article paths against `directory`."""
        self._sm = sm
        self.directory = directory

    async def read(self, articles: Sequence[InnArticleRef]) -> list[bytes | OSError | None]:
        """Read articles from INN's spool, and return one result for each.

        A result is the article with CRLF line endings, None if it no longer exists, or the `OSError` of an unreadable
        file.

        Raises `ConfigurationError` if `sm` cannot be run or finds no spool.
        """
        stored = {article.location: article for article in articles if article.is_token}
        by_token = await self._by_tokens(list(stored.values())) if stored else {}
        files = iter(await asyncio.to_thread(self._files, [ref.path for ref in articles if not ref.is_token]))
        return [by_token.get(article.location) if article.is_token else next(files) for article in articles]

    async def _by_tokens(self, articles: Sequence[InnArticleRef]) -> dict[str, bytes]:
        """Fetch articles with INN's `sm` program, and return those that still exist, by storage token."""
        tokens = [article.location for article in articles]
        found, is_complete = await self._retrieve(tokens)
        if len(found) == len(tokens):
            return dict(zip(tokens, found, strict=True))
        if len(tokens) == 1 or (is_complete and not found):
            return {}
        # The output does not show which are missing. Their message IDs do, or else reading each half.
        by_id = {article.message_id: article.location for article in articles if article.message_id}
        ids = [stated_message_id(article) for article in found]
        if is_complete and len(by_id) == len(tokens) and len(by_id.keys() & ids) == len(found):
            return {by_id[message_id]: article for message_id, article in zip(ids, found, strict=True)}
        half = len(articles) // 2
        return await self._by_tokens(articles[:half]) | await self._by_tokens(articles[half:])

    async def _retrieve(self, tokens: Sequence[str]) -> tuple[list[bytes], bool]:
        """Run INN's `sm` program to fetch articles by their storage tokens.

        Returns the articles that were found, and whether `sm` finished without reporting a problem.
        """
        try:
            process = await asyncio.create_subprocess_exec(
                self._sm, "-R", "-q", *tokens, stdin=DEVNULL, stdout=PIPE, stderr=PIPE
            )
        except OSError as error:
            raise ConfigurationError(
                f"{self._sm}: {error.strerror}", "Specify INN's sm program with --sm, or have innd pass file paths."
            ) from error
        out, stderr = await process.communicate()
        problem = stderr.decode("utf-8", "replace").strip()
        if any(text in problem for text in _NO_SPOOL):
            # The exit status is the same as for missing articles, so check the message.
            raise ConfigurationError(problem, "Run the channel as INN's user, with its INNCONF.")
        if problem:
            log.warning("sm reported a problem", problem=problem)
        found = [normalize_article(article + TERMINATOR) for article in out.split(TERMINATOR)[:-1]]
        return found, not problem and process.returncode in (0, 1)

    def _files(self, paths: Sequence[Path]) -> list[bytes | OSError | None]:
        return [self._file(path) for path in paths]

    def _file(self, path: Path) -> bytes | OSError | None:
        try:
            with (self.directory / path).open("rb") as file:
                size = os.fstat(file.fileno()).st_size
                # A read allocates its whole limit, and a device or a pipe has no size.
                data = file.read(min(size or MAX_FILE_BYTES, MAX_FILE_BYTES) + 1)
            if len(data) > MAX_FILE_BYTES:
                raise OSError(errno.EFBIG, f"the file is over the limit of {MAX_FILE_BYTES >> 20} MiB")
            return normalize_article(data)
        except OSError as error:
            log.warning("cannot read an article file", path=str(path), problem=error.strerror)
            return None if isinstance(error, FileNotFoundError) else error
