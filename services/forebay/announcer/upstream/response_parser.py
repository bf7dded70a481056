"""Parses the bencoded announce response of an HTTP tracker (BEP 3, 7, 23, 24, 31)."""

import math
from typing import Any, NamedTuple

from forebay.announcer.errors import BencodeError
from forebay.announcer.forwarding.interval import NEVER, announce_interval, retry_wait
from forebay.announcer.forwarding.outcome import FailureCause, Outcome, UpstreamFailure, UpstreamResponse
from forebay.announcer.upstream.compact_peers import CompactPeers, from_compact, from_dictionaries
from forebay.announcer.wire.addresses import unmapped
from forebay.announcer.wire.bencode import decode

MAX_REASON_LENGTH = 200
"""A tracker's error message is truncated to this many characters."""
MAX_TRACKER_ID_BYTES = 256
"""Maximum length in bytes of the `tracker id` in an upstream tracker's response. A longer one is ignored."""


class ParsedResponse(NamedTuple):
    """The content of a tracker's response."""

    outcome: Outcome
    tracker_id: bytes | None = None
    """Value to send back with the next request, if the tracker gave one."""


def parse_response(body: bytes, local_address: bytes = b"") -> ParsedResponse:
    """Parse the body of an HTTP tracker's announce response. Invalid input is returned as a failure.

    `local_address` is the packed IP address of our end of the connection.
    """
    try:
        fields = decode(body)
    except BencodeError as error:
        return ParsedResponse(UpstreamFailure(FailureCause.BAD_ANSWER, f"the response is not valid bencoding: {error}"))
    if not isinstance(fields, dict):
        return ParsedResponse(UpstreamFailure(FailureCause.BAD_ANSWER, "the response is not a dictionary"))
    if b"failure reason" in fields:
        return ParsedResponse(_failure(fields))
    peers, peers6 = _peers(fields)
    warning, external = fields.get(b"warning message"), fields.get(b"external ip")
    response = UpstreamResponse(
        interval=announce_interval(fields.get(b"interval"), fields.get(b"min interval")),
        peers=peers,
        peers6=peers6,
        complete=_count(fields.get(b"complete")),
        incomplete=_count(fields.get(b"incomplete")),
        warning=printable(warning) if isinstance(warning, bytes) else "",
        own_addresses=(local_address, unmapped(external)) if isinstance(external, bytes) else (local_address,),
    )
    return ParsedResponse(response, _tracker_id(fields))


def printable(text: object) -> str:
    """Convert text from a tracker to one printable line of limited length."""
    words = text.decode("utf-8", "replace") if isinstance(text, bytes) else str(text)
    return "".join(letter if letter.isprintable() else " " for letter in words[:MAX_REASON_LENGTH])


def _failure(fields: dict[bytes, Any]) -> UpstreamFailure:
    reason = printable(fields[b"failure reason"]) or "failure without a reason"
    wait = retry_wait(fields.get(b"retry in"))
    if wait == NEVER:
        return UpstreamFailure(FailureCause.RETRY_NEVER, reason, math.inf)
    if wait is None and b"interval" in fields:
        # Without `retry in`, a failure's interval serves as the retry delay.
        wait = announce_interval(fields[b"interval"], fields.get(b"min interval"))
    return UpstreamFailure(FailureCause.FAILURE_REASON, reason, wait)


def _peers(fields: dict[bytes, Any]) -> CompactPeers:
    peers, peers6 = fields.get(b"peers"), fields.get(b"peers6")
    peers6 = peers6 if isinstance(peers6, bytes) else b""
    if isinstance(peers, list):
        return from_dictionaries(peers, peers6)
    return from_compact(peers if isinstance(peers, bytes) else b"", peers6)


def _count(value: object) -> int | None:
    """Return a tracker's peer count if it is an integer from 0 to 2**31 - 1, and otherwise None."""
    return value if isinstance(value, int) and not isinstance(value, bool) and 0 <= value < 2**31 else None


def _tracker_id(fields: dict[bytes, Any]) -> bytes | None:
    value = fields.get(b"tracker id")
    return value if isinstance(value, bytes) and len(value) <= MAX_TRACKER_ID_BYTES else None
