"""Sends an announce over the protocol in a forwarder's URL, and removes passkeys from failure messages.

Failure messages are shown to people who must not learn the passkey that a tracker's URL may contain.
"""

import re
import ssl
from collections.abc import Iterator
from dataclasses import replace
from urllib.parse import parse_qsl, unquote, urlsplit

from forebay.announcer.announce import Announce
from forebay.announcer.forwarding.forwarder_spec import ForwarderSpec
from forebay.announcer.forwarding.outcome import Outcome, UpstreamFailure
from forebay.announcer.upstream.http_upstream import HttpUpstream
from forebay.announcer.upstream.udp_upstream import UdpUpstream
from forebay.common.clock import Clock

HIDDEN = "…"
MIN_KEY_LENGTH = 6
"""Minimum length of a string that is redacted as a passkey. Shorter ones would match parts of ordinary words."""
_URL = re.compile(r"(\b[a-z]+://(?:[^\s/?#'\"@]*@)?)([^\s/?#'\"]+)[^\s'\"]*")


class UpstreamClient:
    """A client for HTTP, HTTPS and UDP trackers. Requires a running event loop, and must be closed.

    If `tls` is None, the system trust store is used.
    """

    def __init__(self, clock: Clock, tls: ssl.SSLContext | None = None) -> None:
        self._http = HttpUpstream(clock, tls)
        self._udp = UdpUpstream(clock)

    async def announce(self, spec: ForwarderSpec, announce: Announce) -> Outcome:
        """Send an announce and return its outcome. The caller must set a timeout."""
        client = self._udp if spec.url.lower().startswith("udp:") else self._http
        outcome = await client.announce(spec, announce)
        if isinstance(outcome, UpstreamFailure):
            return replace(outcome, reason=redact_keys(outcome.reason, spec.url))
        return replace(outcome, warning=redact_keys(outcome.warning, spec.url)) if outcome.warning else outcome

    async def close(self) -> None:
        """Close all connections and sockets."""
        await self._http.close()
        await self._udp.close()


def redact_keys(text: str, url: str) -> str:
    """Remove tracker passkeys from the message `text`.

    Every URL in it is cut off after the host. Any part of the tracker's `url` that could be a passkey is masked too.
    """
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
