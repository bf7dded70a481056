"""The masterfeed, which is the entry point for all incoming articles.

It validates each article, stores its body once, records it in the feed log, and passes it to the queue of every peer
that wants it.
"""

import asyncio
from bisect import bisect_right
from collections import Counter, deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial, reduce
from itertools import accumulate, count, repeat
from operator import or_
from typing import TYPE_CHECKING

import structlog

from forebay.common.cancellation import shielded
from forebay.common.clock import Clock, wall_ms
from forebay.common.turns import Turn
from forebay.feed_log_format.log_segment import LogRecord
from forebay.msgstore import DiskFullError, Put, StoreFailedError
from forebay.outfeed.article_ref import ArticleRef, make_tokens, message_key
from forebay.outfeed.article_storage import ArticleStorage
from forebay.outfeed.disk_space import DiskFullTracker
from forebay.outfeed.errors import ArticleError, HistoryFullError, IntakeFullError, LogFullError
from forebay.outfeed.incoming.article import Article, ArticleLimits, parse, printable_id, stated_message_id
from forebay.outfeed.incoming.intake import CheckResult, IntakeResult, Verdict
from forebay.outfeed.incoming.path_header import with_identity
from forebay.outfeed.incoming.routing import Routing
from forebay.runtime.byte_budget import ByteBudget
from forebay.runtime.monitoring.throttled_log import DETAILED, HOURLY, ThrottledLog

if TYPE_CHECKING:
    from forebay.outfeed.peering.peerfeed import Peerfeed

log = structlog.stdlib.get_logger(__name__)

YIELD_ARTICLES = 256
"""Number of articles to parse before yielding to the event loop."""
YIELD_BYTES = 1 << 20
FAN_OUT_OFFERS = 100_000
"""Maximum number of articles times peers that are fanned out without a chance to pause."""
MAX_INTAKE_BYTES = 64 << 20
"""Maximum total size of the articles being processed at once."""
MAX_UNKNOWN_PEERS = 20
"""Maximum number of nonexistent peer names, given as recipients of articles, to keep for the status report."""

Recipients = Mapping[int, Sequence[str]]
"""The explicit recipients of a batch of articles: a list of peer names for each article's index."""

# A named tuple's own constructor is Python code, and takes twice as long.
_put: Callable[[Iterable[object]], Put] = partial(tuple.__new__, Put)
_record: Callable[[Iterable[object]], LogRecord] = partial(tuple.__new__, LogRecord)


@dataclass(slots=True)
class Batch:
    """A group of incoming articles that are written to disk together, with their results and recipients."""

    done: asyncio.Future[bool]
    """Resolves to True once the articles are durable, or False if the write failed."""
    recipients: Recipients
    named_ids: Sequence[bytes]
    """The message ID that the NNTP command of each incoming article has named. It is empty for other senders."""
    articles: list[Article] = field(default_factory=list)
    peers: list[int] = field(default_factory=list)
    """For each item of `articles`, a bitmap of the peers that are to receive that article."""
    verdicts: list[IntakeResult] = field(default_factory=list)
    """The result for each incoming article, such as accepted or duplicate.

    Do not report these results to the sender until this batch is on disk, and so are the batches in `awaited`, which
    are storing other copies of the same articles.
    """
    awaited: set[asyncio.Future[bool]] = field(default_factory=set)
    """Futures for the disk writes of other batches that this batch must wait for.

    A write is added if it is still storing an article that this batch also contains.
    """


class FanOutPosition:
    """Tracks how far the articles in the feed log have been handed to the peers' queues.

    The log on disk may already contain later articles.
    """

    def __init__(self, head: int) -> None:
        self.head = head
        """The feed log sequence number of the next article to hand to the peers' queues."""


@dataclass(slots=True)
class IntakeCounts:
    """Articles received since startup, by verdict."""

    accepted: int = 0
    duplicate: int = 0
    no_peer: int = 0
    rejected: int = 0
    accepted_bytes: int = 0
    unknown_peer: int = 0
    """Number of times that an article named a recipient peer that does not exist."""
    refused: Counter[str] = field(default_factory=Counter)
    """Number of articles refused for lack of space, by cause: `disk-full` or `log-full`.

    Their senders must offer them again.
    """


class Masterfeed:
    """Validates and stores incoming articles, and passes them to the peers that want them.

    It reports an article as accepted only once the article is on disk.
    """

    def __init__(self, storage: ArticleStorage, clock: Clock) -> None:
        self.limits = ArticleLimits()
        self.reject_old = True
        self.path_identity = b""
        """The name to add to the Path of stored articles, if any."""
        self.routing = Routing([])
        self.peerfeeds: Mapping[int, Peerfeed] = {}
        """Peerfeeds by peer number."""
        self.closed = ""
        """The reason why all incoming articles are being refused, or "" while articles are accepted."""
        self.counts = IntakeCounts()
        self.unknown_peers: set[str] = set()
        """Unknown peer names to which articles have been addressed since the last configuration change.

        At most `MAX_UNKNOWN_PEERS` are kept.
        """
        self.fan_out = FanOutPosition(storage.feedlog.head)
        self._storage = storage
        self._clock = clock
        self._pending: dict[bytes, Batch] = {}
        self._writing: dict[asyncio.Future[bool], float] = {}
        """The start time of each batch of articles in progress, keyed by its `Batch.done` future, oldest first."""
        self._slices: deque[tuple[list[ArticleRef], list[int]]] = deque()
        """The logged articles that no peer has got yet, and the bitmaps of their peers, in slices."""
        self._disk = DiskFullTracker()
        self._judging = asyncio.Lock()
        self._peer_numbers: Mapping[str, int] = {}
        self._budget = ByteBudget(MAX_INTAKE_BYTES)
        self._rejections = ThrottledLog("article rejected", clock.monotonic, DETAILED)
        self._refusals = ThrottledLog("articles refused", clock.monotonic, DETAILED)
        self._unwanted = ThrottledLog("articles are discarded because no peer wants them", clock.monotonic, HOURLY)
        self._misaddressed = ThrottledLog("article addressed to an unknown peer", clock.monotonic, DETAILED)

    def name_peers(self, numbers: Mapping[str, int]) -> None:
        """Set the number of each peer, by name, which is used to route articles that name their recipients."""
        self._peer_numbers = numbers
        self.unknown_peers.clear()

    def poll(self) -> None:
        """Log a summary of the rate-limited warnings about rejected, refused and misaddressed articles.

        Call this periodically.
        """
        self._rejections.poll()
        self._refusals.poll()
        self._misaddressed.poll()

    @property
    def disk_full(self) -> bool:
        """Whether articles are refused for lack of disk space."""
        return self._disk.is_full(self._storage.disk_free, self._clock.monotonic())

    @property
    def write_seconds(self) -> float:
        """Time for which the oldest batch in progress has been waiting for the disk."""
        now = self._clock.monotonic()
        return now - next(iter(self._writing.values()), now)

    # The `Intake` protocol, used by the NNTP listener

    def wanted(self, message_ids: Sequence[bytes]) -> list[CheckResult]:
        """Return, for each message ID, whether the sender should send the article."""
        return [self._wanted(message_key(message_id)) for message_id in message_ids]

    def _wanted(self, key: bytes) -> CheckResult:
        if self.closed:
            return CheckResult.PAUSED
        if key in self._pending:
            return CheckResult.LATER
        return CheckResult.HAVE if self._storage.history.seen(key) else CheckResult.SEND

    def reject(self, message_id: bytes, reason: str) -> None:
        """Count and log a rejected article."""
        self.counts.rejected += 1
        self._rejections.warn(message_id=printable_id(message_id).decode(), reason=reason)

    async def take(self, articles: Sequence[bytes], message_ids: Sequence[bytes]) -> list[IntakeResult]:
        """Validate and store articles that are in NNTP wire form, and return the result for each.

        An article is rejected if its Message-ID header differs from its item in `message_ids`.

        Do not cancel this call: articles could then be stored without being passed to their peers. `offer` does the
        same work in a separate task, and is safe to cancel.
        """
        size = await self._admit(articles)
        try:
            return self._count(await self._offer_all(articles, True, {}, message_ids))
        finally:
            self._budget.release(size)

    # Accepting articles

    async def offer(
        self, contents: Sequence[bytes], *, wire: bool, recipients: Recipients | None = None
    ) -> list[IntakeResult]:
        """Validate articles, store those that a peer wants, and return the result for each.

        The call returns once the accepted articles are on disk. Raises `IntakeFullError` if there is no room for them.
        The sender can then offer the whole batch again, and any article that was stored nevertheless is reported as a
        duplicate.

        `recipients` can name the peers of individual articles. Such an article skips the routing rules and the
        duplicate check, because it may be offered again for other peers. For example, another news server's backlog
        files can list the same article for several peers.
        """
        size = await self._admit(contents)
        # Articles that are being written must be fanned out even if the sender disconnects.
        work = asyncio.create_task(self._offer_all(contents, wire, recipients or {}))
        try:
            await asyncio.wait([work])
        except asyncio.CancelledError:
            work.add_done_callback(_ignore_refusal)
            raise
        finally:
            self._budget.release(size)
        return self._count(work.result())

    async def _admit(self, contents: Sequence[bytes]) -> int:
        """Wait until the intake's memory budget has room for these articles, and return the bytes to release later."""
        if self.closed:
            raise IntakeFullError(self.closed)
        size = min(sum(map(len, contents)), MAX_INTAKE_BYTES)
        await self._budget.acquire(size)
        return size

    async def _offer_all(
        self, contents: Sequence[bytes], wire: bool, recipients: Recipients, named_ids: Sequence[bytes] = ()
    ) -> list[IntakeResult]:
        batch = Batch(asyncio.get_running_loop().create_future(), recipients, named_ids)
        self._writing[batch.done] = self._clock.monotonic()
        try:
            return await self._offer(contents, wire, batch)
        except (DiskFullError, HistoryFullError, LogFullError) as error:
            self._refuse(contents, error)
            raise IntakeFullError(str(error)) from error
        except StoreFailedError as error:
            self.closed = str(error)
            self._storage.fault.record(error)
            raise
        finally:
            self._finish_batch(batch)

    def _refuse(self, contents: Sequence[bytes], error: Exception) -> None:
        is_disk = not isinstance(error, LogFullError)
        self.counts.refused["disk-full" if is_disk else "log-full"] += len(contents)
        self._refusals.warn(articles=len(contents), reason=str(error))
        if is_disk:
            self._disk.refused(sum(map(len, contents)), self._storage.disk_free, self._clock.monotonic())

    async def _offer(self, contents: Sequence[bytes], wire: bool, batch: Batch) -> list[IntakeResult]:
        # One batch at a time, so that the first reaches the disk early and the peers get their share of the event loop.
        async with self._judging:
            while some := _slice(contents, len(batch.verdicts)):
                self._evaluate_batch(some, wire, batch)
                if len(batch.verdicts) < len(contents):
                    await asyncio.sleep(0)
        if batch.articles:
            await self._write(batch)
        batch.done.set_result(True)
        for other in batch.awaited:
            if not await shielded(other):
                raise IntakeFullError("a concurrent offer of the same article could not be stored: offer it again")
        return batch.verdicts

    async def written(self) -> None:
        """Wait until all batches of articles that are now being written to disk have succeeded or failed."""
        if self._writing:
            await asyncio.wait(set(self._writing))

    async def stored_body(self, message_id: bytes) -> bytes | None:
        """Return an article in wire form, or None if it is not stored because no peer needs it."""
        (body,) = await self._storage.store.fetch([message_key(message_id)])
        return body

    def evaluate(self, content: bytes, *, wire: bool = False) -> tuple[Article | None, IntakeResult]:
        """Return the parsed article (None if rejected) and the verdict that `offer` would give, without storing it."""
        try:
            article = parse(content, limits=self.limits, wire=wire)
        except ArticleError as error:
            return None, _rejected(content, error)
        result = _DUPLICATE if article.key in self._pending else self._history_verdict(article, self._now())
        if result is None:
            result = _ACCEPTED if self.routing.route(article) else _NO_PEER
        found = None if result.verdict is Verdict.REJECTED else article
        return found, result._replace(message_id=article.message_id)

    def _evaluate_batch(self, contents: Sequence[bytes], wire: bool, batch: Batch) -> None:
        """Add a verdict on each article to the batch, together with the articles to store.

        This stops early if it takes long, as matching many unknown newsgroups against many peers' patterns does.
        """
        limits = self.limits
        route = self.routing.route
        now = self._now()
        turn = Turn()
        pending, verdicts, named_ids = self._pending, batch.verdicts, batch.named_ids
        for content in contents:
            if turn.is_over():
                return
            try:
                article = parse(content, limits=limits, wire=wire)
            except ArticleError as error:
                verdicts.append(_rejected(content, error))
                continue
            if named_ids and article.message_id != named_ids[len(verdicts)]:
                verdicts.append(IntakeResult(Verdict.REJECTED, _MISMATCH, article.message_id))
            elif batch.recipients and (names := batch.recipients.get(len(verdicts))):
                verdicts.append(self._address(article, names, batch))
            elif article.key in pending:
                batch.awaited.add(pending[article.key].done)
                verdicts.append(_DUPLICATE)
            elif result := self._history_verdict(article, now):
                verdicts.append(result)
            elif peers := route(article):
                batch.articles.append(article)
                batch.peers.append(peers)
                pending[article.key] = batch
                verdicts.append(_ACCEPTED)
            elif self.routing.rules:
                self._storage.history.add_batch([article.key], now)
                verdicts.append(_NO_PEER)
            else:
                # No filter has decided against the article, so it may be offered again.
                verdicts.append(_NO_PEERFEED)

    def _address(self, article: Article, names: Sequence[str], batch: Batch) -> IntakeResult:
        """Add an article to `batch` for the peers in `names`, without applying routing rules.

        Unknown peer names are counted and skipped. The result says that the article is accepted, or that it is rejected
        because none of the names is known.
        """
        peers = 0
        for name in names:
            if (number := self._peer_numbers.get(name)) is not None:
                peers |= 1 << number
                continue
            shown = printable_id(name.encode()).decode()
            self.counts.unknown_peer += 1
            self._misaddressed.warn(message_id=article.message_id.decode(), peer=shown)
            if len(self.unknown_peers) < MAX_UNKNOWN_PEERS:
                self.unknown_peers.add(shown)
        if not peers:
            return IntakeResult(Verdict.REJECTED, f"no Peerfeed is named {shown}: create it", article.message_id)
        batch.articles.append(article)
        batch.peers.append(peers)
        return _ACCEPTED

    def _history_verdict(self, article: Article, now: int) -> IntakeResult | None:
        """Check an article against the history of message IDs. Return None if it passes, and otherwise the result.

        The result says that the article is a duplicate, or that it is rejected for its date. The date is checked only
        if `reject_old` is set.
        """
        history = self._storage.history
        if history.seen(article.key):
            return _DUPLICATE
        if self.reject_old and (problem := history.date_problem(article.date_ms, now)):
            return IntakeResult(Verdict.REJECTED, problem, article.message_id)
        return None

    def _finish_batch(self, batch: Batch) -> None:
        for article in batch.articles:
            if self._pending.get(article.key) is batch:
                del self._pending[article.key]
        del self._writing[batch.done]
        if not batch.done.done():
            batch.done.set_result(False)

    async def _write(self, batch: Batch) -> None:
        """Make the articles durable, and then pass them to the history and the peers."""
        storage, now = self._storage, self._now()
        storage.feedlog.capacity.check()
        storage.history.reserve(len(batch.articles), now)
        message_ids, keys, groups, _, _, _, bodies, _ = zip(*batch.articles, strict=True)
        if self.path_identity:
            bodies = tuple(with_identity(body, self.path_identity) for body in bodies)
        sizes = list(map(len, bodies))
        puts = list(map(_put, zip(keys, zip(bodies), map(int.bit_count, batch.peers), strict=True)))
        first_groups = [names[0] for names in groups]
        records = list(map(_record, zip(message_ids, repeat(now), sizes, first_groups, batch.peers)))
        first = await storage.feedlog.append(records, puts)
        self._remember([key for key in set(keys) if not storage.history.seen(key)] if batch.recipients else keys, now)
        storage.bodies.add(zip(keys, bodies, strict=True))
        tokens = make_tokens(message_ids, keys, count(first), repeat(now), sizes, repeat(0), repeat(0))
        self.counts.accepted_bytes += sum(sizes)
        self._disk.stored()
        await self._fan_out(tokens, batch.peers)

    def _remember(self, keys: Sequence[bytes], now: int) -> None:
        try:
            self._storage.history.add_batch(keys, now)
        except HistoryFullError as error:
            # They are in the feed log and will be sent; at worst a duplicate is accepted later.
            log.error("accepted articles could not be added to the history", articles=len(keys), reason=str(error))

    async def _fan_out(self, tokens: list[ArticleRef], bitmaps: list[int]) -> None:
        """Pass logged articles to their peers, and let other tasks run in between if that takes long.

        All batches share one line of slices. Peers thus get the articles in the order of the feed log, even if the task
        of an earlier batch is paused or cancelled.
        """
        size = max(1, FAN_OUT_OFFERS // max(1, len(self.peerfeeds)))
        self._slices.extend((tokens[at : at + size], bitmaps[at : at + size]) for at in range(0, len(tokens), size))
        turn = Turn()
        while self._slices and self._slices[0][0][0].seq <= tokens[-1].seq:
            if turn.is_over():
                await asyncio.sleep(0)
                turn = Turn()
            else:
                self._fan_out_slice(*self._slices.popleft())

    def _fan_out_slice(self, tokens: list[ArticleRef], bitmaps: list[int]) -> None:
        self.fan_out.head = tokens[-1].seq + 1
        distinct = set(bitmaps)
        for number in _bits(reduce(or_, distinct)):
            chosen = (
                tokens
                if len(distinct) == 1
                else [token for token, peers in zip(tokens, bitmaps, strict=True) if peers >> number & 1]
            )
            # For a peer that was detached meanwhile, the feed log keeps them.
            if peerfeed := self.peerfeeds.get(number):
                peerfeed.offer(chosen)

    def _count(self, verdicts: list[IntakeResult]) -> list[IntakeResult]:
        counts = self.counts
        others = [verdict for verdict in verdicts if verdict is not _ACCEPTED]
        counts.accepted += len(verdicts) - len(others)
        for verdict in others:
            match verdict.verdict:
                case Verdict.DUPLICATE:
                    counts.duplicate += 1
                case Verdict.NO_PEER:
                    counts.no_peer += 1
                    self._unwanted.warn(total=counts.no_peer, remedy="check the groups and filters of the Peerfeeds")
                case Verdict.REJECTED:
                    self.reject(verdict.message_id, verdict.reason)
        return verdicts

    def _now(self) -> int:
        return wall_ms(self._clock)


_MISMATCH = "header Message-ID does not match the command's message-id"
_ACCEPTED = IntakeResult(Verdict.ACCEPTED)
_DUPLICATE = IntakeResult(Verdict.DUPLICATE)
_NO_PEER = IntakeResult(Verdict.NO_PEER)
_NO_PEERFEED = IntakeResult(Verdict.NO_PEER, "the Outfeed has no Peerfeed: create one")


def _rejected(content: bytes, error: ArticleError) -> IntakeResult:
    return IntakeResult(Verdict.REJECTED, error.reason, printable_id(stated_message_id(content)))


def _slice(contents: Sequence[bytes], first: int) -> Sequence[bytes]:
    """Return about `YIELD_BYTES` of articles from the index `first` on, but at most `YIELD_ARTICLES` articles."""
    some = contents[first : first + YIELD_ARTICLES]
    return some[: bisect_right(list(accumulate(map(len, some))), YIELD_BYTES) + 1]


def _bits(bitmap: int) -> list[int]:
    """Return the positions of the set bits."""
    return [number for number in range(bitmap.bit_length()) if bitmap >> number & 1]


def _ignore_refusal(work: asyncio.Future[list[IntakeResult]]) -> None:
    """Retrieve and discard the result of a task that stored articles for a sender that has gone.

    An `IntakeFullError` is ignored, because it has already been reported. Other errors are raised, so that the event
    loop logs them.
    """
    with suppress(IntakeFullError, asyncio.CancelledError):
        work.result()
