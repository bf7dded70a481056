"""All upstream trackers: an announce goes to each by the way that its URL names."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import TYPE_CHECKING
from urllib.parse import parse_qsl, unquote, urlsplit

from forebay.announcer.forwarding.outcome import UpstreamFailure
from forebay.announcer.upstream.httpupstream import HttpUpstream
from forebay.announcer.upstream.udpupstream import UdpUpstream

if TYPE_CHECKING:
    import ssl
    from collections.abc import Iterator

    from forebay.announcer.announce import Announce
    from forebay.announcer.forwarding.forwarderspec import ForwarderSpec
    from forebay.announcer.forwarding.outcome import Outcome
    from forebay.runtime.clock import Clock

HIDDEN = "…"
MIN_KEY_LENGTH = 6
"""Characters of a key; shorter ones would be found within other words."""
_URL = re.compile(r"(\b[a-z]+://(?:[^\s/?#'\"@]*@)?)([^\s/?#'\"]+)[^\s'\"]*")


class UpstreamClient:
    """Clients of HTTP, HTTPS and UDP trackers. They are made within a running event loop, and closed.

    `tls` tells which authorities are trusted; none: those that the machine trusts.
    """

    def __init__(self, clock: Clock, tls: ssl.SSLContext | None = None) -> None:
        self._http = HttpUpstream(clock, tls)
        self._udp = UdpUpstream(clock)

    async def announce(self, spec: ForwarderSpec, announce: Announce) -> Outcome:
        """Send an announce; what came of it. The caller bounds how long it takes."""
        client = self._udp if spec.url.lower().startswith("udp:") else self._http
        outcome = await client.announce(spec, announce)
        if isinstance(outcome, UpstreamFailure):
            return replace(outcome, reason=redact_keys(outcome.reason, spec.url))
        return outcome

    async def close(self) -> None:
        """Close all connections and sockets."""
        await self._http.close()
        await self._udp.close()


def redact_keys(text: str, url: str) -> str:
    """A text with all URLs cut behind their hosts, and without the parts of this one that may be keys."""
    text = _URL.sub(lambda found: f"{found[1].partition('://')[0]}://{found[2]}", text)
    for key in sorted(_keys(url), key=len, reverse=True):
        text = text.replace(key, HIDDEN)
    return text


def _keys(url: str) -> Iterator[str]:
    parts = urlsplit(url)
    values = [value for _, value in parse_qsl(parts.query)]
    for part in (*parts.path.split("/"), *values, parts.password or ""):
        for key in {part, unquote(part)}:
            if len(key) >= MIN_KEY_LENGTH and not key.startswith(("announce", "scrape")):
                yield key
