"""The journals that `forebay channel` uses without `--journal`. They are in a directory for each outfeed address.

A channel locks the first journal that is free, so it never waits for another channel. It also takes over the lines of
every journal that no channel has locked. Those lines can come from a channel with other options, so each line is
stored in a form that does not depend on them.
"""

import os
from collections.abc import Iterator
from contextlib import closing
from itertools import count
from pathlib import Path
from urllib.parse import quote

from forebay.cli.channel.journal import Journal
from forebay.cli.channel.lines import InnArticleRef, LineSource, read_line
from forebay.cli.errors import ConfigurationError

SUFFIX = ".journal"


class DefaultJournals:
    """The journals of one outfeed address, in the user's state directory. Files are emptied, but never deleted."""

    def __init__(self, address: str) -> None:
        state = os.environ.get("XDG_STATE_HOME", "")
        home = state if os.path.isabs(state) else os.path.expanduser("~/.local/state")
        self._directory = Path(home, "forebay", "channel", quote(address, safe=""))

    def open_first_free(self) -> Journal:
        """Lock and open the first journal that no channel is using. Raises `ConfigurationError`."""
        remedy = "Pass --journal with a file in a directory that this user can write."
        if not self._directory.is_absolute():
            raise ConfigurationError("cannot keep a journal, because this user has no home directory", remedy)
        try:
            self._directory.mkdir(mode=0o700, parents=True, exist_ok=True)
            journals = (Journal(self._directory / f"{number}{SUFFIX}") for number in count())
            return next(journal for journal in journals if journal.try_open())
        except OSError as error:
            raise ConfigurationError(f"cannot keep a journal in {self._directory}: {error.strerror}", remedy) from error

    def move_into(self, journal: Journal) -> None:
        """Move the lines of all journals that no channel is using into `journal`. Raises `OSError`."""
        for path in sorted(self._directory.glob(f"*{SUFFIX}")):
            if path != journal.path and path.stat().st_size and (other := Journal(path)).try_open():
                with closing(other):
                    journal.add(_unread_lines(other))
                    journal.sync()
                    other.rewrite([])


def _unread_lines(journal: Journal) -> Iterator[str]:
    while journal.unread:
        yield from journal.read(journal.unread)


class PortableLines:
    """A source of input lines that mean the same to every channel.

    A relative path becomes a `file:` URI, and a line keeps its sites only if the article is to follow them.
    """

    def __init__(self, source: LineSource, articles: Path, *, follow_sites: bool) -> None:
        self.ended = source.ended
        self._source = source
        self._articles = articles.absolute()
        self._follow_sites = follow_sites

    async def take(self) -> list[str]:
        """Wait for the next input lines and return them. Returns an empty list at the end of the input."""
        return [type(line)(self._convert(line)) for line in await self._source.take()]  # keeps an `UnendedLine`

    def stop(self) -> None:
        """Stop reading input."""
        self._source.stop()

    def _convert(self, line: str) -> str:
        try:
            article = read_line(line)
        except ValueError:
            return line  # The feeder reports it.
        if not isinstance(article, InnArticleRef):
            return line
        words = line.split()
        if not self._follow_sites:
            del words[len(words) - len(article.sites) :]
        if not (article.is_token or article.path.is_absolute()):
            words[0] = (self._articles / article.path).as_uri()
        return " ".join(words)
