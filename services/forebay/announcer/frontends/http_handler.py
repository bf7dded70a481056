"""Handles the tracker's HTTP endpoints: `/announce`, `/scrape` and status pages."""

import asyncio
from collections.abc import Callable, Mapping
from functools import lru_cache
from http import HTTPStatus

from forebay.announcer.announce import Announce
from forebay.announcer.errors import RefusedError, RequestError
from forebay.announcer.frontends.announce_handler import AnnounceHandler, AnnounceSettings, RequestCounters
from forebay.announcer.frontends.http_response import Page
from forebay.announcer.swarms.swarm import Swarm
from forebay.announcer.wire.http_query import read_announce, read_refresh, read_scrape, stated_address
from forebay.announcer.wire.tracker_response import AnnounceEncoder, failure_response, scrape_response


class HttpHandler:
    """Builds the response bodies for announces, scrapes and additional pages."""

    def __init__(self, handler: AnnounceHandler, pages: Mapping[bytes, Callable[[bytes], Page]]) -> None:
        """Create the handler. `pages` maps a path to a function that takes the query string."""
        self.counters = RequestCounters()
        self._handler = handler
        self._pages = pages
        self._settings = handler.settings
        self._encoder = _encoder(handler.settings)

    def announce(self, query: bytes, address: bytes, now: float) -> bytes | asyncio.Future[bytes]:
        """Handle an HTTP announce, and return its bencoded response, which may report a failure.

        Return a future for the response instead if it has to wait for upstream peers, or if announce handling is
        paused.
        """
        if self._handler.backpressure.pause:
            return asyncio.ensure_future(self._announce_later(query, address, now))
        try:
            if (trusted := self._handler.trusted_clients) and b"ip=" in query and trusted.trusts(address):
                address = stated_address(query) or address
            response: bytes | asyncio.Future[bytes] | None = self._refresh(query, address, now)
            if response is None:
                response = self._handler.handle(read_announce(query, address), now, self._respond)
        except RequestError as error:
            return self._fail(str(error))
        except RefusedError as error:
            return self._fail(str(error), error.retry_after)
        self.counters.announces += 1
        return response

    def _refresh(self, query: bytes, address: bytes, now: float) -> bytes | None:
        """Answer a routine announce from a known, unchanged client on a fast path.

        Returns None, and changes nothing, if the announce needs full handling, for example because it must be
        forwarded. Most announces are routine. The result is equivalent to that of `AnnounceHandler.handle`, but needs
        fewer function calls.
        """
        handler, settings = self._handler, self._settings
        if settings is not handler.settings or (fields := read_refresh(query)) is None:
            return None
        info_hash, port, client, seeder, count = fields
        if (
            (swarm := handler.table.get(info_hash)) is None
            or not handler.access.permits(info_hash)
            or handler.is_due(info_hash, now)
            or (handler.forwarders and handler.expects_first_response(info_hash, swarm, now))
        ):
            return None
        if count is None:
            count = settings.numwant
        elif count > settings.max_numwant:
            count = settings.max_numwant
        if (found := swarm.refresh(address + port, client, seeder, count, now, handler.table.random)) is None:
            return None
        complete, incomplete, own = found
        peers, peers6 = swarm.fill_up(len(address), own, client, seeder, count, handler.table.random)
        return self._encoder.compact((complete, swarm.downloaded, incomplete), address, peers, peers6)

    async def _announce_later(self, query: bytes, address: bytes, now: float) -> bytes:
        now += await self._handler.backpressure.wait()
        response = self.announce(query, address, now)
        return response if isinstance(response, bytes) else await response

    def scrape(self, query: bytes) -> bytes:
        """Return the bencoded response to a scrape, which may be a failure."""
        try:
            info_hashes = read_scrape(query)
        except RequestError as error:
            return self._fail(str(error))
        self.counters.scrapes += 1
        return scrape_response(dict(zip(info_hashes, self._handler.scrape(info_hashes), strict=True)))

    def get_page(self, path: bytes, query: bytes) -> Page:
        """Render the additional page that is registered for `path`, or return a 404 page if there is none."""
        render = self._pages.get(path)
        return render(query) if render is not None else Page(b"not found\n", status=HTTPStatus.NOT_FOUND)

    def _fail(self, reason: str, retry_after: float | None = None) -> bytes:
        self.counters.failures += 1
        return failure_response(reason, retry_after)

    def _respond(self, announce: Announce, swarm: Swarm, index: int, settings: AnnounceSettings) -> bytes:
        handler = self._handler
        if settings is not self._settings:
            self._settings, self._encoder = settings, _encoder(settings)
        if not announce.compact:
            return self._dictionaries(announce, swarm, index)
        count, family, seeder, random = (
            handler.numwant(announce),
            len(announce.address),
            announce.left == 0,
            handler.table.random,
        )
        own = swarm.compact(family, index, seeder, count, random)
        peers, peers6 = swarm.fill_up(family, own, announce.peer_id + announce.key, seeder, count, random)
        complete, incomplete = swarm.sizes()
        return self._encoder.compact((complete, swarm.downloaded, incomplete), announce.address, peers, peers6)

    def _dictionaries(self, announce: Announce, swarm: Swarm, index: int) -> bytes:
        peer_infos = self._handler.peer_infos(announce, swarm, index)
        complete, incomplete = swarm.sizes()
        sizes = complete, swarm.downloaded, incomplete
        return self._encoder.dictionaries(sizes, announce.address, peer_infos, peer_ids=not announce.no_peer_id)


@lru_cache(8)
def _encoder(settings: AnnounceSettings) -> AnnounceEncoder:
    return AnnounceEncoder(settings.interval, settings.min_interval, settings.tracker_id)
