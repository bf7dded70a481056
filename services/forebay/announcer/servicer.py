"""The gRPC handlers of AnnouncerService."""

import asyncio
import binascii
from heapq import nsmallest
from itertools import chain
from typing import TYPE_CHECKING, Any

import grpc

from forebay.announcer import messages
from forebay.announcer.wire.addresses import packed
from forebay.common.clock import Clock
from forebay.common.errors import (
    FailedPreconditionError,
    NotFoundError,
    Resource,
    UnavailableError,
    invalid_field,
)
from forebay.pb.announcer.v1 import announcer_pb2 as pb
from forebay.pb.announcer.v1.announcer_pb2_grpc import AnnouncerServiceServicer
from forebay.runtime.grpc.response_size import (
    BATCH_BYTES,
    DEFAULT_RECEIVE_LIMIT,
)

if TYPE_CHECKING:
    from forebay.announcer.tracker import Tracker

Context = grpc.aio.ServicerContext[Any, Any]

SERVICE = pb.DESCRIPTOR.services_by_name["AnnouncerService"].full_name
RETRY_SECONDS = 5.0
MAX_BATCH_SIZE = 1000
"""Maximum number of announces or info hashes per request."""
DEFAULT_PAGE_SIZE, MAX_PAGE_SIZE = 100, 1000
HASHES_PER_TURN = 50_000
"""Number of swarms that a listing examines before it lets other tasks run. They take about ten milliseconds."""
MAX_PEER_BYTES = 75
"""Upper estimate of the bytes that one peer takes in a gRPC response.

It allows for an IPv6 address as text, a port and a peer ID.
"""


class AnnouncerServicer(AnnouncerServiceServicer):
    """Validates requests and delegates them to the tracker."""

    def __init__(self, clock: Clock) -> None:
        self.tracker: Tracker | None = None
        """The running tracker, or None until the service is configured."""
        self._clock = clock

    async def Announce(self, request: pb.AnnounceRequest, context: Context) -> pb.AnnounceResponse:
        """Handle a batch of announces."""
        handler = self._require_tracker().grpc_handler
        check_batch_size("announces", len(request.announces))
        caller, now = caller_address(context), self._clock.monotonic()
        response = pb.AnnounceResponse(answers=await handler.announce_all(request.announces, caller, now))
        if response.ByteSize() > DEFAULT_RECEIVE_LIMIT:
            # `numwant` is an upper bound, so shorter peer lists are still correct answers.
            for answer in response.answers:
                del answer.peers[BATCH_BYTES // MAX_PEER_BYTES // len(response.answers) :]
        return response

    async def Scrape(self, request: pb.ScrapeRequest, context: Context) -> pb.ScrapeResponse:
        """Return the statistics of the requested swarms."""
        tracker = self._require_tracker()
        check_batch_size("info_hashes", len(request.info_hashes))
        for number, info_hash in enumerate(request.info_hashes):
            if len(info_hash) != messages.ID_BYTES:
                raise invalid_field(
                    f"info_hashes[{number}]", f"must be {messages.ID_BYTES} bytes, not {len(info_hash)}"
                )
        stats = tracker.handler.scrape(request.info_hashes)
        tracker.grpc_handler.counters.scrapes += 1
        return pb.ScrapeResponse(swarms=map(messages.swarm, request.info_hashes, stats, strict=False))

    async def ListForwarders(self, request: pb.ListForwardersRequest, context: Context) -> pb.ListForwardersResponse:
        """Return all forwarders."""
        return pb.ListForwardersResponse(forwarders=list_forwarders(self._require_tracker(), self._clock.wall()))

    async def EnableForwarder(self, request: pb.EnableForwarderRequest, context: Context) -> pb.EnableForwarderResponse:
        """Enable a disabled or suspended forwarder."""
        tracker = self._require_tracker()
        if any(spec.name == request.name for spec in tracker.paused):
            raise FailedPreconditionError(
                f"forwarder {request.name} is paused: set spec.pause to false in its Forwarder resource",
                reason="PAUSED_BY_SPEC",
            )
        if not tracker.dispatcher.enable(request.name):
            raise NotFoundError(f"forwarder {request.name!r} not found", resource=Resource("Forwarder", request.name))
        return pb.EnableForwarderResponse(
            forwarder=next(item for item in list_forwarders(tracker, self._clock.wall()) if item.name == request.name)
        )

    async def GetQueue(self, request: pb.GetQueueRequest, context: Context) -> pb.GetQueueResponse:
        """Return the status of the forwarding queue. First wait briefly until its current jobs are saved in Redis."""
        tracker = self._require_tracker()
        await tracker.sync()
        return messages.queue(tracker.queue(), tracker.spilled, tracker.table.peers, len(tracker.table))

    async def ListSwarms(self, request: pb.ListSwarmsRequest, context: Context) -> pb.ListSwarmsResponse:
        """Return one page of swarms."""
        table, size = self._require_tracker().table, page_size(request.page_size)
        after = page_token(request.page_token)
        page = await _first_after(after, table.hashes(), size)
        token = page[-1].hex() if len(page) == size else ""
        swarms = [messages.swarm(info_hash, table.stats(info_hash)) for info_hash in page]
        return pb.ListSwarmsResponse(swarms=swarms, next_page_token=token, total=len(table))

    def _require_tracker(self) -> Tracker:
        if self.tracker is None:
            raise UnavailableError("the service has no valid configuration yet", retry_after=RETRY_SECONDS)
        return self.tracker


async def _first_after(after: bytes, hashes: list[bytes], count: int) -> list[bytes]:
    """Return the `count` lowest of `hashes` above `after`, in order. Other tasks run during a long search."""
    page: list[bytes] = []
    for start in range(0, len(hashes), HASHES_PER_TURN):
        if start:
            await asyncio.sleep(0)
        page = nsmallest(count, chain(page, filter(after.__lt__, hashes[start : start + HASHES_PER_TURN])))
    return page


def list_forwarders(tracker: Tracker, wall: float) -> list[pb.Forwarder]:
    """Return all forwarders, including paused ones, sorted by name."""
    found = [*(messages.forwarder(item, wall) for item in tracker.forwarders()), *map(messages.paused, tracker.paused)]
    return sorted(found, key=lambda status: status.name)


def caller_address(context: Context) -> bytes:
    """Return the caller's packed IP address, or 127.0.0.1 for a Unix socket."""
    scheme, _, address = context.peer().partition(":")
    host = address.rpartition(":")[0].replace("%5B", "").replace("%5D", "").strip("[]")
    return packed(host) if scheme in ("ipv4", "ipv6") else packed("127.0.0.1")


def check_batch_size(field: str, number: int) -> None:
    """Raise `InvalidArgumentError` if a repeated field is empty or too long."""
    if not 1 <= number <= MAX_BATCH_SIZE:
        raise invalid_field(field, f"must have 1 to {MAX_BATCH_SIZE} entries, not {number}")


def page_size(size: int) -> int:
    """Validate a request's `page_size` and return it, or return `DEFAULT_PAGE_SIZE` if it is 0.

    Raises `InvalidArgumentError` if it is out of range.
    """
    if not 0 <= size <= MAX_PAGE_SIZE:
        raise invalid_field("page_size", f"must be 1 to {MAX_PAGE_SIZE}, or 0 for {DEFAULT_PAGE_SIZE}, not {size}")
    return size or DEFAULT_PAGE_SIZE


def page_token(token: str) -> bytes:
    """Decode a ListSwarms page token to the info hash of the last swarm on the previous page.

    Raises `InvalidArgumentError`.
    """
    try:
        return binascii.unhexlify(token)
    except ValueError:
        raise invalid_field("page_token", "is invalid: use next_page_token from the previous page") from None
