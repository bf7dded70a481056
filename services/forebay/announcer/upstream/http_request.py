"""Builds HTTP announce requests for upstream trackers (BEP 3, 7, 23)."""

import ipaddress
from typing import NamedTuple
from urllib.parse import quote, quote_from_bytes, urlsplit

from forebay.announcer.announce import Announce, Event
from forebay.announcer.forwarding.forwarder_spec import ForwarderSpec

UNKNOWN_LEFT = 2**63 - 1
"""The `left` value (bytes still to download) that is forwarded if the client gave none.

Trackers require a number, and 0 would mark the client as a seeder.
"""
MAX_HOST_LENGTH = 260
"""Maximum characters of a host and port. The cost of encoding an international name grows faster than its length."""

_PORTS = {"http": 80, "https": 443}
_SAFE_CHARACTERS = "".join(chr(code) for code in range(0x21, 0x7F))
"""The characters that are not percent-encoded in a URL's path and query: printable ASCII except the space.

They include `%`, because the URL is already percent-encoded.
"""
_HEADERS = "User-Agent: Forebay\r\nAccept: */*\r\nAccept-Encoding: gzip\r\n"


class HttpUrl(NamedTuple):
    """An HTTP or HTTPS URL, split into the parts needed for a request."""

    scheme: str
    """`http` or `https`."""
    host: str
    """Name or IP address."""
    port: int
    netloc: str
    """Host and port as written in the URL, for the Host header."""
    target: str
    """Percent-encoded path and query."""

    @property
    def url(self) -> str:
        """The URL as a string."""
        return f"{self.scheme}://{self.netloc}{self.target}"

    def with_query(self, query: str) -> HttpUrl:
        """Return a copy with parameters appended to the query."""
        return self._replace(target=f"{self.target}{'&' if '?' in self.target else '?'}{query}")


def parse_url(url: str) -> HttpUrl:
    """Parse an HTTP or HTTPS URL. Raises `ValueError` for anything else."""
    parts = urlsplit(url)
    netloc = parts.netloc.rpartition("@")[2]
    host = parts.hostname
    if parts.scheme not in _PORTS or not host:
        raise ValueError(f"{parts.scheme}://{netloc} is not an HTTP URL")
    if len(netloc) > MAX_HOST_LENGTH:
        raise ValueError(f"the host exceeds {MAX_HOST_LENGTH} characters")
    target = f"{parts.path or '/'}?{parts.query}" if parts.query else parts.path or "/"
    netloc = netloc if netloc.isascii() else netloc.encode("idna").decode()
    return HttpUrl(parts.scheme, host, parts.port or _PORTS[parts.scheme], netloc, quote(target, safe=_SAFE_CHARACTERS))


def get_request(address: HttpUrl, host: str = "") -> bytes:
    """Serialize a GET request. `host` overrides the Host header."""
    return f"GET {address.target} HTTP/1.1\r\nHost: {host or address.netloc}\r\n{_HEADERS}\r\n".encode()


def announce_query(spec: ForwarderSpec, announce: Announce, tracker_id: bytes = b"") -> str:
    """Return the percent-encoded query string for an announce."""
    left = UNKNOWN_LEFT if announce.left is None else announce.left
    query = (
        f"info_hash={_quoted(announce.info_hash)}&peer_id={_quoted(announce.peer_id)}&port={announce.port}"
        f"&uploaded={announce.uploaded}&downloaded={announce.downloaded}&left={left}&compact=1"
    )
    if announce.event is Event.STOPPED:
        query += "&numwant=0"
    elif announce.numwant is not None:
        query += f"&numwant={announce.numwant}"
    if announce.key:
        query += f"&key={_quoted(announce.key)}"
    if announce.event and announce.event is not Event.PAUSED:  # Some trackers refuse an event that BEP 3 lacks.
        query += f"&event={announce.event}"
    if tracker_id:
        query += f"&trackerid={_quoted(tracker_id)}"
    if announce.via:
        query += f"&forebay_via={announce.via.hex()}"
    return query + _addresses(spec.ip) if spec.ip else query


def _addresses(ip: str) -> str:
    name = "ipv6" if ipaddress.ip_address(ip).version == 6 else "ipv4"
    quoted = _quoted(ip.encode())
    return f"&ip={quoted}&{name}={quoted}"


def _quoted(value: bytes) -> str:
    """Percent-encode bytes. A space becomes %20, because not every tracker decodes `+`."""
    return quote_from_bytes(value, safe="")
