"""The gRPC servicer for OutfeedService."""

import asyncio
from collections.abc import AsyncIterator, Iterable, Iterator, Sequence
from itertools import groupby
from operator import attrgetter
from typing import Any

import grpc

from forebay.common.cancellation import shielded
from forebay.common.clock import Clock, wall_ms
from forebay.common.errors import (
    FailedPreconditionError,
    FieldViolation,
    InvalidArgumentError,
    NotFoundError,
    ResourceExhaustedError,
    UnavailableError,
    invalid_field,
)
from forebay.outfeed import withdrawal
from forebay.outfeed.components import OutfeedComponents
from forebay.outfeed.errors import IntakeFullError
from forebay.outfeed.incoming.intake import IntakeResult, Verdict
from forebay.outfeed.log.peer_numbers import MAX_PEERS
from forebay.outfeed.masterfeed import Masterfeed, Recipients
from forebay.outfeed.peer_manager import PeerManager
from forebay.outfeed.peering import dead_letters as dead_letters_module
from forebay.outfeed.peering.peer import Peer
from forebay.outfeed.peering.peer_status import peer_refusals, peer_status
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from forebay.pb.outfeed.v1.outfeed_pb2_grpc import OutfeedServiceServicer
from forebay.runtime.grpc.handlers import send_heartbeats
from forebay.runtime.grpc.interceptor import current_client
from forebay.runtime.grpc.response_size import (
    split,
)
from forebay.runtime.monitoring.audit import record_action

Context = grpc.aio.ServicerContext[Any, Any]

MAX_CONCURRENT_BATCHES = 8
"""Maximum number of article batches from one Offer gRPC stream that are processed at the same time."""
MAX_BATCH_ARTICLES = 200_000
"""Maximum number of articles in one request. It is more than the valid ones that fit into 16 MiB."""
ARTICLES_PER_TURN = 4096
"""Number of a request's articles to unpack before yielding to the event loop."""
RETRY_SECONDS = 5.0
MIN_INTERVAL, MAX_INTERVAL = 0.1, 3600.0
DEFAULT_PAGE_SIZE, MAX_PAGE_SIZE = 100, 1000

_OUTCOMES = {
    Verdict.ACCEPTED: pb.OUTCOME_ACCEPTED,
    Verdict.DUPLICATE: pb.OUTCOME_DUPLICATE,
    Verdict.NO_PEER: pb.OUTCOME_NO_PEER,
    Verdict.REJECTED: pb.OUTCOME_REJECTED,
}


class OutfeedServicer(OutfeedServiceServicer):
    """Implements the RPCs of the gRPC service OutfeedService, which are documented in its .proto file.

    It validates each request, and passes it to the article intake (`Masterfeed`) or to the peers.
    """

    def __init__(self, clock: Clock) -> None:
        self.masterfeed: Masterfeed | None = None
        """The article intake, which stores offered articles and routes them to peers. None until configured."""
        self.peers: PeerManager | None = None
        self.components: OutfeedComponents | None = None
        self._clock = clock
        self._stopping = asyncio.Event()

    def end(self) -> None:
        """End the open WatchPeers streams."""
        self._stopping.set()

    async def Offer(
        self, requests: AsyncIterator[pb.OfferRequest], context: Context
    ) -> AsyncIterator[pb.OfferResponse]:
        """Receive a stream of article batches, and stream back the result for each article, such as accepted."""
        offers = _OfferPipeline(_configured(self.masterfeed))
        reading = asyncio.ensure_future(offers.read(requests))
        reading.add_done_callback(offers.end)
        send_heartbeats(context, offers.heartbeat)
        try:
            async for first, results in offers.results():
                for part in split(pb.OfferResponse(verdicts=_runs(first, results))):
                    yield part
            await reading
        finally:
            reading.cancel()
            offers.cancel()

    async def Explain(self, request: pb.ExplainRequest, context: Context) -> pb.ExplainResponse:
        """Report which peers would receive an article."""
        masterfeed, peers = _configured(self.masterfeed), _configured(self.peers)
        if not request.message_id:
            return explanation(masterfeed, peers, request.article.content)
        body = await masterfeed.stored_body(request.message_id.encode())
        if body is None:
            problem = f"{request.message_id} is not stored: it was never accepted, or no peer needs it any more"
            raise NotFoundError(f"{problem}; pass the article's headers instead")
        return explanation(masterfeed, peers, bytes(body), wire=True)

    async def ListPeers(self, request: pb.ListPeersRequest, context: Context) -> pb.ListPeersResponse:
        """Return the status of peers."""
        return pb.ListPeersResponse(peers=self._statuses(request.peers))

    async def WatchPeers(self, request: pb.WatchPeersRequest, context: Context) -> AsyncIterator[pb.WatchPeersResponse]:
        """Stream the status of peers periodically."""
        interval = request.interval.ToTimedelta().total_seconds() if request.HasField("interval") else 1.0
        if not MIN_INTERVAL <= interval <= MAX_INTERVAL:
            problem = f"must be between {MIN_INTERVAL:g} s and {MAX_INTERVAL:g} s, got {interval:g} s"
            raise InvalidArgumentError(f"interval: {problem}", violations=[FieldViolation("interval", problem)])
        names = list(request.peers)
        if request.heartbeats:
            send_heartbeats(context, pb.WatchPeersResponse)
        while True:
            response = pb.WatchPeersResponse(peers=self._statuses(names))
            response.time.FromMilliseconds(wall_ms(self._clock))
            yield response
            if await self._stops_within(interval):
                raise UnavailableError("the service is shutting down: retry the watch", retry_after=RETRY_SECONDS)

    async def Pause(self, request: pb.PauseRequest, context: Context) -> pb.PauseResponse:
        """Stop sending to a peer."""
        peer = _configured(self.peers)[request.peer]
        await _configured(self.peers).set_paused(peer, True)
        return pb.PauseResponse(peer=self._status(peer))

    async def Resume(self, request: pb.ResumeRequest, context: Context) -> pb.ResumeResponse:
        """Resume sending to a peer."""
        peer = _configured(self.peers)[request.peer]
        if peer.options.spec.pause:
            raise FailedPreconditionError(
                f"peer {request.peer} is paused by its Peerfeed: set spec.pause to false", reason="PAUSED_BY_SPEC"
            )
        await _configured(self.peers).set_paused(peer, False)
        return pb.ResumeResponse(peer=self._status(peer))

    async def Flush(self, request: pb.FlushRequest, context: Context) -> pb.FlushResponse:
        """Move a peer's memory queue to its backlog."""
        peer = _configured(self.peers)[request.peer]
        if peer.backlog.error:
            raise UnavailableError(f"peer {request.peer}: {peer.backlog.error}", retry_after=RETRY_SECONDS)
        return pb.FlushResponse(entries=await peer.flush())

    async def ListDeadLetters(self, request: pb.ListDeadLettersRequest, context: Context) -> pb.ListDeadLettersResponse:
        """Return a page of a peer's dead letters."""
        peer = _configured(self.peers)[request.peer]
        size = min(request.page_size or DEFAULT_PAGE_SIZE, MAX_PAGE_SIZE)
        if size < 0:
            violation = FieldViolation(
                "page_size", f"{size} is negative; use 1 to {MAX_PAGE_SIZE}, or 0 for {DEFAULT_PAGE_SIZE}"
            )
            raise InvalidArgumentError(f"page_size: {violation.description}", violations=[violation])
        letters = await dead_letters_module.page(peer, size, request.page_token)
        token = letters[-1].id.decode() if len(letters) == size else ""
        chosen = filter(_dead_letter_filter(request).matches, letters)
        return pb.ListDeadLettersResponse(dead_letters=map(dead_letters_module.message, chosen), next_page_token=token)

    async def ReplayDeadLetters(
        self, request: pb.ReplayDeadLettersRequest, context: Context
    ) -> pb.ReplayDeadLettersResponse:
        """Requeue dead letters."""
        peer = _configured(self.peers)[request.peer]
        return pb.ReplayDeadLettersResponse(
            entries=await dead_letters_module.replay(peer, _dead_letter_filter(request))
        )

    async def PurgeDeadLetters(
        self, request: pb.PurgeDeadLettersRequest, context: Context
    ) -> pb.PurgeDeadLettersResponse:
        """Delete dead letters."""
        peers = _configured(self.peers)
        entries = await dead_letters_module.purge(peers[request.peer], _dead_letter_filter(request))
        record_action("dead letters purged", *current_client(), peerfeed=request.peer, entries=entries)
        # After a crash, the audit would otherwise take the articles for lost, and send them.
        await shielded(peers.flush())
        return pb.PurgeDeadLettersResponse(entries=entries)

    async def Withdraw(self, request: pb.WithdrawRequest, context: Context) -> pb.WithdrawResponse:
        """Remove articles from the backlogs and dead letters of all peers."""
        components = _configured(self.components)
        withdrawal.check_message_ids(request.message_ids)
        results = await withdrawal.withdraw(components, request.message_ids)
        waiting = {result.message_id for result in results if result.peers}
        record_action("articles withdrawn", *current_client(), requested=len(results), waiting=len(waiting))
        await withdrawal.record(components)
        return pb.WithdrawResponse(withdrawals=results)

    async def ListRefusals(self, request: pb.ListRefusalsRequest, context: Context) -> pb.ListRefusalsResponse:
        """Return the replies with which peers declined articles."""
        return pb.ListRefusalsResponse(peers=map(peer_refusals, self._select_peers(request.peers)))

    def _statuses(self, names: Sequence[str]) -> list[pb.PeerStatus]:
        return [self._status(peer) for peer in self._select_peers(names)]

    def _select_peers(self, names: Sequence[str]) -> Iterable[Peer]:
        peers = _configured(self.peers)
        _check_count("peers", len(names), MAX_PEERS)
        return [peers[name] for name in names] if names else peers

    def _status(self, peer: Peer) -> pb.PeerStatus:
        return peer_status(peer, self._clock.wall())

    async def _stops_within(self, seconds: float) -> bool:
        try:
            async with asyncio.timeout(seconds):
                await self._stopping.wait()
        except TimeoutError:
            return False
        return True


class _OfferPipeline:
    """Processes the batches of one Offer stream concurrently and returns their verdicts in order."""

    def __init__(self, masterfeed: Masterfeed) -> None:
        self._masterfeed = masterfeed
        self._slots = asyncio.Semaphore(MAX_CONCURRENT_BATCHES)
        self._work: asyncio.Queue[tuple[int, asyncio.Task[list[IntakeResult]]] | None] = asyncio.Queue()
        self._wants_heartbeats = False
        self._unanswered = 0

    def heartbeat(self) -> pb.OfferResponse | None:
        """Return an empty response to keep the Offer stream alive, or None if none should be sent.

        One is sent only if the client has asked for heartbeats and is waiting for the results of a batch.
        """
        return pb.OfferResponse() if self._wants_heartbeats and self._unanswered else None

    async def read(self, requests: AsyncIterator[pb.OfferRequest]) -> None:
        """Start processing each batch as it arrives."""
        loop = asyncio.get_running_loop()
        async for request in requests:
            _check_count("articles", len(request.articles), MAX_BATCH_ARTICLES)
            self._wants_heartbeats |= not request.articles
            self._unanswered += 1
            await self._slots.acquire()
            # The task must not hold the request, which is another copy of the articles.
            self._work.put_nowait((request.first, loop.create_task(self._offer(*await _unpack(request)))))

    async def _offer(self, contents: Sequence[bytes], recipients: Recipients) -> list[IntakeResult]:
        if not contents:  # A full disk must not end an idle stream.
            return []
        return await self._masterfeed.offer(contents, wire=False, recipients=recipients)

    def end(self, _: asyncio.Future[None]) -> None:
        """Mark the end of the request stream."""
        self._work.put_nowait(None)

    async def results(self) -> AsyncIterator[tuple[int, list[IntakeResult]]]:
        """Yield, for each batch in order, the index of its first article in the stream and the articles' results.

        Raises `ResourceExhaustedError` if no articles can be accepted right now.
        """
        while (item := await self._work.get()) is not None:
            first, task = item
            try:
                yield first, await task
            except IntakeFullError as error:
                raise ResourceExhaustedError(str(error), reason="INTAKE_FULL", retry_after=RETRY_SECONDS) from error
            finally:
                self._unanswered -= 1
                self._slots.release()

    def cancel(self) -> None:
        """Cancel the remaining batches."""
        while not self._work.empty():
            if item := self._work.get_nowait():
                item[1].cancel()


def _check_count(field: str, count: int, limit: int) -> None:
    if count > limit:
        raise invalid_field(field, f"has {count} items: send at most {limit} in one request")


async def _unpack(request: pb.OfferRequest) -> tuple[list[bytes], Recipients]:
    contents: list[bytes] = []
    recipients: dict[int, Sequence[str]] = {}
    for first in range(0, len(request.articles), ARTICLES_PER_TURN):
        if first:
            await asyncio.sleep(0)
        articles = request.articles[first : first + ARTICLES_PER_TURN]
        recipients |= {index: article.peers[:] for index, article in enumerate(articles, first) if article.peers}
        contents += [article.content for article in articles]
    return contents, recipients


def _runs(first: int, results: Sequence[IntakeResult]) -> Iterator[pb.Verdict]:
    """Convert the results of a batch of articles to protobuf `Verdict` messages.

    Consecutive articles with the same result share one message. A rejected article always gets a message of its own,
    which carries its reason and message ID.
    """
    for (verdict, reason), run in groupby(results, key=attrgetter("verdict", "reason")):
        items = list(run)
        if verdict is not Verdict.REJECTED:
            yield pb.Verdict(first=first, count=len(items), outcome=_OUTCOMES[verdict], reason=reason)
            first += len(items)
            continue
        for item in items:
            yield pb.Verdict(
                first=first,
                count=1,
                outcome=pb.OUTCOME_REJECTED,
                reason=item.reason,
                message_id=item.message_id.decode("ascii", "replace"),
            )
            first += 1


def explanation(
    masterfeed: Masterfeed, peers: PeerManager, content: bytes, *, wire: bool = False
) -> pb.ExplainResponse:
    """Build the response to an Explain call, without storing the article.

    It says whether the article would be accepted. Unless the article would be rejected, it also says for each peer
    whether it would receive the article, or which rule prevents that.
    """
    article, result = masterfeed.evaluate(content, wire=wire)
    response = pb.ExplainResponse(
        outcome=_OUTCOMES[result.verdict], reason=result.reason, message_id=result.message_id.decode("ascii", "replace")
    )
    if article is None:
        return response
    numbered = {peer.number: peer for peer in peers}
    for number, refusal in masterfeed.routing.explain(article):
        peer = numbered.get(number)
        if peer is None:
            raise UnavailableError("a Peerfeed is being renamed: try again shortly", retry_after=RETRY_SECONDS)
        rule, detail = refusal or peer.hold_reason
        response.peers.add(peer=peer.options.name, wanted=refusal is None, rule=rule, detail=detail)
    response.peers.sort(key=lambda peer: peer.peer)
    return response


def _dead_letter_filter(
    request: pb.ListDeadLettersRequest | pb.ReplayDeadLettersRequest | pb.PurgeDeadLettersRequest,
) -> dead_letters_module.DeadLetterFilter:
    return dead_letters_module.DeadLetterFilter(
        frozenset(name.encode() for name in request.message_ids), request.reason
    )


def _configured[T](part: T | None) -> T:
    if part is None:
        raise UnavailableError("the service has no valid configuration yet", retry_after=RETRY_SECONDS)
    return part
