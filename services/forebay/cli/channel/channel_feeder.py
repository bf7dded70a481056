"""Implements `forebay channel`: offers the articles named on standard input, and runs innd's commands."""

import asyncio
import math
from collections import deque
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, closing
from itertools import chain
from pathlib import Path
from typing import NamedTuple

import structlog

from forebay.cli.blocking_input import STANDARD_INPUT, read_input
from forebay.cli.channel.batch_files import BatchFiles
from forebay.cli.channel.default_journals import DefaultJournals, PortableLines
from forebay.cli.channel.journal import Journal
from forebay.cli.channel.journaled_input import JournaledInput
from forebay.cli.channel.lines import InnArticleRef, Instruction, LineSource, is_instruction, read_line
from forebay.cli.channel.news_spool import MAX_FILE_BYTES, NewsSpool
from forebay.cli.channel.standard_input import StandardInput
from forebay.cli.errors import IncompleteError, InputError
from forebay.cli.outfeed.article_formats import normalize_article
from forebay.client import AddressedArticle, OfferSettings, OfferStream, Outcome, OutfeedClient
from forebay.common.errors import ServiceError
from forebay.common.plurals import Count
from forebay.migration.inn.site_names import resource_name
from forebay.runtime.signals import Signals

READ_BATCH = 100
"""Number of articles to read from the spool at once."""
IGNORED_INSTRUCTIONS = frozenset({"newgroup", "rmgroup", "reload"})
"""The innd commands that the channel ignores, because it keeps no state about newsgroups or newsfeeds."""
RETRY_FOREVER = OfferSettings(retry_timeout=math.inf)
"""Client settings with which the channel retries an offer of articles indefinitely.

No input is lost while the outfeed is unavailable. It waits in the channel's journal file.
"""
log = structlog.stdlib.get_logger(__name__)


class ChannelTarget(NamedTuple):
    """The outfeed to connect to, and how long to wait for it after the input ends."""

    address: str
    tls: Path | None
    grace: float


class ChannelFeeder:
    """Reads news articles from INN's spool, and offers them to an outfeed in order.

    Each input line names one article, or is a command such as `!flush`. Call `run` only once.
    """

    def __init__(
        self,
        client: OutfeedClient,
        spool: NewsSpool,
        lines: LineSource,
        journal: Journal | None = None,
        *,
        follow_sites: bool = False,
        batches: BatchFiles | None = None,
        others: DefaultJournals | None = None,
    ) -> None:
        """Create a feeder that offers the articles named in `lines` to an outfeed.

        With `follow_sites`, an article goes to the peers (INN sites) that its input line names, regardless of the
        filters in their Peerfeeds.

        Omit `journal` only for lines that stay in a file of their own. With `others`, the feeder also offers the lines
        that other channels have left there, and `lines` must be `PortableLines`.
        """
        self.accepted = 0
        self.rejected = 0
        self.unconfirmed = 0
        """Number of articles that the outfeed had not confirmed when `run` ended."""
        self.missing = 0
        """Number of articles that were no longer in the spool."""
        self.skipped = 0
        """Number of lines that were invalid or named an oversized or unreadable article."""
        self._client = client
        self._spool = spool
        self._journaled = JournaledInput(lines, journal, batches, others) if journal else None
        self._lines = self._journaled or lines
        self._interrupted = False
        self._follow_sites = follow_sites
        self._reads_sites = follow_sites or others is not None
        self._warned_of_sites = False
        self._unread: deque[str] = deque()
        self._reading: deque[str] = deque()
        """Lines whose articles are being read from the spool."""
        self._sent: deque[str] = deque()
        """Input lines whose articles were offered to the outfeed and await its response."""
        self._settled = asyncio.Event()
        self._progress = asyncio.Event()
        self._offering = client.offer(self._articles(), RETRY_FOREVER)

    async def run(self, grace: float) -> None:
        """Offer the articles to the outfeed until the input has ended and the outfeed has confirmed them all.

        After the input has ended, stop early if there is no progress for `grace` seconds. If the journal file cannot be
        written, keep waiting instead, until `interrupt` is called.

        Raises `IncompleteError` if some input lines are still unconfirmed, or `ServiceError`. The journal file, if
        there is one, keeps the unconfirmed lines.
        """
        following = asyncio.ensure_future(self._follow(self._offering))
        ended = asyncio.ensure_future(self._lines.ended.wait())
        try:
            await asyncio.wait((following, ended), return_when=asyncio.FIRST_COMPLETED)
            while not following.done() and (await self._makes_progress(following, grace) or self._must_stay()):
                pass
            if following.done():
                await following
        finally:
            for task in (following, ended):
                task.cancel()
            await asyncio.gather(following, ended, return_exceptions=True)
            self.unconfirmed, is_journaled = await self._finish_input()
        if self.unconfirmed:
            raise IncompleteError(
                f"{Count(self.unconfirmed, 'article was', 'articles were')} not confirmed", self._remedy(is_journaled)
            )

    def interrupt(self) -> None:
        """Stop reading input, and allow `run` to return once it has made no progress for its `grace` time.

        `run` then returns even if the remaining input cannot be saved in the journal file.
        """
        self._interrupted = True
        self._lines.stop()

    def _must_stay(self) -> bool:
        """Return whether the channel must keep running, because some unconfirmed input cannot be saved in its journal.

        This happens when the disk is full. The result is False without a journal, and after `interrupt`.
        """
        return bool(self._journaled and not self._interrupted and not self._journaled.secure(self._unconfirmed()))

    async def _makes_progress(self, following: asyncio.Future[None], grace: float) -> bool:
        """Return whether the channel makes progress, or the stream of offers ends, within `grace` seconds.

        Progress is a response from the outfeed, or skipping an article that is missing or unreadable.
        """
        self._progress.clear()
        progress = asyncio.ensure_future(self._progress.wait())
        done, _ = await asyncio.wait((following, progress), timeout=grace, return_when=asyncio.FIRST_COMPLETED)
        progress.cancel()
        return bool(done)

    async def _finish_input(self) -> tuple[int, bool]:
        """Stop reading input, and return the number of input lines that the outfeed has not confirmed.

        The second result says whether all of those lines are saved in the journal file.
        """
        if self._journaled:
            return await self._journaled.close(self._unconfirmed())
        self._lines.stop()
        while lines := await self._lines.take():
            self._unread.extend(lines)
        return len(self._unconfirmed()), False

    def _unconfirmed(self) -> list[str]:
        return [line for line in chain(self._sent, self._reading, self._unread) if not is_instruction(line)]

    def _remedy(self, is_journaled: bool) -> str:
        if is_journaled:
            return "They are in the journal and will be offered first at the next start."
        if self._journaled:
            return "Some will not be offered again, because the journal cannot be written. Free disk space."
        return "Run the command again."

    # Input

    async def _articles(self) -> AsyncIterator[bytes]:
        while await self._has_lines():
            following = self._next()
            if isinstance(following, Instruction):
                await self._until_settled()
                await self._execute(following)
                continue
            for reference, article in zip(following, await self._spool.read(following), strict=True):
                line = self._reading.popleft()
                if article is None:
                    self.missing += 1
                    self._progress.set()
                    log.warning("skipping an article that is no longer in the spool", line=line)
                elif isinstance(article, OSError):
                    self.skipped += 1
                    self._progress.set()
                elif len(article) > RETRY_FOREVER.article_bytes:
                    self.skipped += 1
                    log.warning("skipping an article that exceeds the gRPC size limit", line=line, size=len(article))
                else:
                    self._sent.append(line)
                    yield self._addressed(article, reference) if self._reads_sites else article

    def _addressed(self, article: bytes, reference: InnArticleRef) -> bytes:
        if sites := reference.sites:
            return AddressedArticle(article, map(resource_name, sites))
        if self._follow_sites and not self._warned_of_sites:
            self._warned_of_sites = True
            log.warning("lines without sites are routed by the Peerfeeds' rules: use Wnm*", line=reference.line)
        return article

    async def _has_lines(self) -> bool:
        while not self._unread:
            lines = await self._lines.take()
            if not lines:
                return False
            self._unread.extend(lines)
        return True

    def _next(self) -> Instruction | list[InnArticleRef]:
        """Parse the next input lines, and return either one innd command or a batch of article references.

        A batch ends before the next command. Invalid lines are logged and skipped.
        """
        run: list[InnArticleRef] = []
        while self._unread and len(run) < READ_BATCH:
            line = self._unread.popleft()
            try:
                found = read_line(line)
            except ValueError as error:
                self.skipped += 1
                log.warning("skipping an invalid input line", problem=str(error))
                continue
            if isinstance(found, InnArticleRef):
                run.append(found)
                self._reading.append(line)
            elif run:
                self._unread.appendleft(line)
                break
            else:
                return found
        return run

    # Verdicts

    async def _follow(self, offering: OfferStream) -> None:
        async for verdict in offering:
            self._progress.set()
            for line in [self._sent.popleft() for _ in range(verdict.count)]:
                if verdict.outcome == Outcome.OUTCOME_REJECTED:
                    self.rejected += 1
                    log.warning("an article was rejected", line=line, reason=verdict.reason)
                else:
                    self.accepted += 1
            if not self._sent:
                self._settled.set()
            if self._journaled and self._journaled.needs_compaction(is_settled=not self._sent):
                self._journaled.compact(self._unconfirmed())

    async def _until_settled(self) -> None:
        while self._sent:
            self._settled.clear()
            await self._settled.wait()

    # Instructions

    async def _execute(self, instruction: Instruction) -> None:
        verb = instruction.verb
        names = [resource_name(site) if self._follow_sites else site for site in instruction.arguments]
        if verb in IGNORED_INSTRUCTIONS:
            return
        try:
            match verb:
                case "flush":
                    for name in names or [peer.name for peer in await self._client.peers()]:
                        await self._client.flush(name)
                case "pause" | "drop" if names:
                    for name in names:
                        await self._client.pause(name)
                case "resume" | "begin" if names:
                    for name in names:
                        await self._client.resume(name)
                case _:
                    log.warning("ignoring an unknown command", instruction=" ".join((verb, *names)))
        except ServiceError as error:
            log.warning("command failed", instruction=verb, problem=error.message)


async def run_channel(
    target: ChannelTarget, spool: NewsSpool, journal: Path | None, *, follow_sites: bool, batch: Path | None = None
) -> None:
    """Run `forebay channel`: offer the articles named on standard input to the outfeed.

    When the input ends or SIGTERM arrives, it waits for the outstanding confirmations. Raises `IncompleteError` if some
    do not arrive. Without the path of a `journal`, it uses one of the `DefaultJournals`.
    """
    batches = BatchFiles(batch) if batch else None
    async with AsyncExitStack() as stack:
        client = await stack.enter_async_context(OutfeedClient.connect(target.address, target.tls))
        signals = await stack.enter_async_context(Signals())
        source = StandardInput()
        lines: LineSource = source
        others = None
        if journal:
            kept = await stack.enter_async_context(Journal(journal))
        else:
            others = DefaultJournals(target.address)
            kept = stack.enter_context(closing(others.open_first_free()))
            lines = PortableLines(source, spool.directory, follow_sites=follow_sites)
        source.start()
        feeder = ChannelFeeder(client, spool, lines, kept, follow_sites=follow_sites, batches=batches, others=others)
        stopping = asyncio.ensure_future(_stop_upon(signals, feeder))
        stack.callback(stopping.cancel)
        await feeder.run(target.grace)


async def _stop_upon(signals: Signals, feeder: ChannelFeeder) -> None:
    await signals.stop.wait()
    feeder.interrupt()


async def offer_article(target: ChannelTarget) -> None:
    """Offer standard input as a single article. Raises `InputError`, or `IncompleteError` if it is rejected."""
    data = await read_input(STANDARD_INPUT, MAX_FILE_BYTES + 1)
    if len(data) > MAX_FILE_BYTES:
        raise InputError(
            f"standard input is over the limit of {MAX_FILE_BYTES >> 20} MiB",
            "--article reads one article. For a batch, use `forebay outfeed offer`.",
        )
    article = normalize_article(data)
    async with OutfeedClient.connect(target.address, target.tls) as client:
        async for verdict in client.offer([article], OfferSettings(retry_timeout=target.grace)):
            if verdict.outcome == Outcome.OUTCOME_REJECTED:
                raise IncompleteError(f"the article was rejected: {verdict.reason}")
