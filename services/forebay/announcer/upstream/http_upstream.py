"""Sends announces to HTTP and HTTPS trackers.

This uses its own connection pool and DNS cache instead of aiohttp's client, which takes more CPU per announce.
One client announce can fan out to 100 trackers, on the event loop that also serves the clients.
"""

import ssl
from collections import OrderedDict
from email.utils import parsedate_to_datetime
from functools import lru_cache
from http import HTTPStatus
from urllib.parse import urljoin

from forebay.announcer.announce import Announce
from forebay.announcer.errors import HttpError
from forebay.announcer.forwarding.forwarder_spec import ForwarderSpec
from forebay.announcer.forwarding.outcome import FailureCause, Outcome, UpstreamFailure
from forebay.announcer.upstream.connection_errors import connection_failure
from forebay.announcer.upstream.http_pool import HttpPool, Origin
from forebay.announcer.upstream.http_reply import MAX_BODY_BYTES, HttpReply, decompress
from forebay.announcer.upstream.http_request import HttpUrl, announce_query, get_request, parse_url
from forebay.announcer.upstream.response_parser import parse_response, printable
from forebay.common.clock import Clock
from forebay.common.security.verification import client_context

MAX_REDIRECTS = 5
MAX_RETRY_AFTER_LENGTH = 64
"""Maximum number of characters of a Retry-After header that are parsed. An HTTP date has 29 characters."""
URL_CACHE_SIZE = 4096
"""Number of parsed tracker URLs to cache."""
_REDIRECTS = range(300, 400)
_CLIENT_ERRORS = range(400, 500)
_REJECTIONS = frozenset({400, 403, 404})
_TOO_MANY_REQUESTS = 429
_Key = tuple[str, bytes]


class HttpUpstream:
    """A client for all HTTP trackers. Requires a running event loop, and must be closed.

    If `tls` is None, the system trust store is used.
    """

    def __init__(self, clock: Clock, tls: ssl.SSLContext | None = None) -> None:
        self._clock = clock
        self._tracker_ids = TrackerIds()
        self._pool = HttpPool(tls or client_context())

    async def close(self) -> None:
        """Close all connections."""
        await self._pool.close()

    async def announce(self, spec: ForwarderSpec, announce: Announce) -> Outcome:
        """Send an announce, following redirects, and return its outcome."""
        try:
            return await self._announce(spec, announce)
        except HttpError as error:
            return UpstreamFailure(FailureCause.CONNECTION_LOST, printable(error))
        except OSError as error:
            return connection_failure(error)
        except ValueError as error:
            return UpstreamFailure(FailureCause.BAD_ANSWER, printable(error))

    async def _announce(self, spec: ForwarderSpec, announce: Announce) -> Outcome:
        query = announce_query(spec, announce, self._tracker_ids.get(spec.url, announce.info_hash))
        address, host = _tracker_address(spec.url).with_query(query), spec.host
        for _ in range(MAX_REDIRECTS + 1):
            origin = Origin(address.scheme == "https", address.host, address.port)
            reply = await self._pool.request(origin, get_request(address, host))
            target = reply.headers.get("location")
            if reply.status not in _REDIRECTS or target is None:
                return self._outcome(spec, announce, reply)
            moved = _redirect_target(address, target)
            if moved.netloc != address.netloc:
                # The Host override applies only to the original host.
                host = ""
            address = moved
        return UpstreamFailure(FailureCause.BAD_ANSWER, f"more than {MAX_REDIRECTS} redirects")

    def _outcome(self, spec: ForwarderSpec, announce: Announce, reply: HttpReply) -> Outcome:
        if reply.status != HTTPStatus.OK:
            return _refusal(reply) or self._http_failure(reply)
        outcome, tracker_id = parse_response(_body(reply), reply.local_address)
        self._tracker_ids.put(spec.url, announce.info_hash, tracker_id)
        return outcome

    def _http_failure(self, reply: HttpReply) -> UpstreamFailure:
        reason = printable(f"HTTP {reply.status} {reply.reason}".strip())
        if reply.status in _REJECTIONS:
            return UpstreamFailure(FailureCause.REJECTED, reason)
        if reply.status == _TOO_MANY_REQUESTS:
            wait = retry_after(reply.headers.get("retry-after", ""), self._clock.wall())
            return UpstreamFailure(FailureCause.TOO_MANY_REQUESTS, reason, wait)
        return UpstreamFailure(FailureCause.SERVER_ERROR, reason)


def _body(reply: HttpReply) -> bytes:
    return decompress(reply.body, reply.headers.get("content-encoding", ""), MAX_BODY_BYTES)


def _refusal(reply: HttpReply) -> UpstreamFailure | None:
    """Return the failure that a tracker reports as `failure reason` in a 4xx reply, or None if there is none.

    Status 429 is excluded, because it concerns all torrents.
    """
    if reply.status not in _CLIENT_ERRORS or reply.status == _TOO_MANY_REQUESTS:
        return None
    try:
        outcome = parse_response(_body(reply)).outcome
    except ValueError:
        return None
    return outcome if isinstance(outcome, UpstreamFailure) and outcome.cause is not FailureCause.BAD_ANSWER else None


@lru_cache(maxsize=URL_CACHE_SIZE)
def _tracker_address(url: str) -> HttpUrl:
    """Parse a tracker's URL, with caching. Redirect targets vary per request and are not cached."""
    return parse_url(url)


def _redirect_target(address: HttpUrl, target: str) -> HttpUrl:
    """Resolve a Location header. Raises `ValueError`."""
    try:
        return parse_url(urljoin(address.url, target))
    except ValueError as error:
        raise ValueError("the redirect target is not an HTTP URL") from error


def retry_after(value: str, wall: float) -> float | None:
    """Convert a Retry-After value (RFC 9110) to seconds from the Unix time `wall`; None if it is invalid."""
    value = value.strip()[:MAX_RETRY_AFTER_LENGTH]
    if value.isascii() and value.isdigit():
        return float(value)
    try:
        return max(0.0, parsedate_to_datetime(value).timestamp() - wall)
    except ValueError, OverflowError:
        return None


class TrackerIds:
    """An LRU cache of the `tracker id` to send back, by tracker and torrent."""

    def __init__(self, capacity: int = 10_000) -> None:
        self._capacity = capacity
        self._ids: OrderedDict[_Key, bytes] = OrderedDict()

    def get(self, url: str, info_hash: bytes) -> bytes:
        """Return the `tracker id` that an upstream tracker last sent for a torrent, or b"" if none is cached."""
        key = url, info_hash
        if key not in self._ids:
            return b""
        self._ids.move_to_end(key)
        return self._ids[key]

    def put(self, url: str, info_hash: bytes, tracker_id: bytes | None) -> None:
        """Store the `tracker id` that an upstream tracker sent for a torrent. If it sent none, keep the old one."""
        if not tracker_id:
            return
        self._ids[url, info_hash] = tracker_id
        self._ids.move_to_end((url, info_hash))
        if len(self._ids) > self._capacity:
            self._ids.popitem(last=False)
