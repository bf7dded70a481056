"""The result of a request to an upstream tracker: a response or a failure."""

from dataclasses import dataclass, field
from enum import StrEnum


class FailureCause(StrEnum):
    """The reason that a request failed, or that a forwarder is disabled or suspended."""

    NAME_UNKNOWN = "NAME_UNKNOWN"
    """The host name does not exist."""
    NAME_SERVER_AWAY = "NAME_SERVER_AWAY"
    """DNS is temporarily unavailable."""
    CONNECTION_REFUSED = "CONNECTION_REFUSED"
    NO_ROUTE = "NO_ROUTE"
    """The host or network is unreachable."""
    REJECTED = "REJECTED"
    """The server answered HTTP 400, 403 or 404. It rejects this announcer's request, or is not a tracker."""
    RETRY_NEVER = "RETRY_NEVER"
    """The tracker returned `retry in` = `never`."""
    TOO_MANY_REQUESTS = "TOO_MANY_REQUESTS"
    """HTTP 429."""
    SERVER_ERROR = "SERVER_ERROR"
    """Any other unsuccessful HTTP status."""
    CONNECTION_LOST = "CONNECTION_LOST"
    """Any other failure to connect, or a broken connection."""
    TIMEOUT = "TIMEOUT"
    BAD_ANSWER = "BAD_ANSWER"
    """The response is not a valid tracker response."""
    FAILURE_REASON = "FAILURE_REASON"
    """The tracker refused the announce with an error message."""
    INTERNAL = "INTERNAL"
    """A bug in the announcer; see the log."""
    TOO_MANY_FAILURES = "TOO_MANY_FAILURES"
    """The upstream tracker was disabled because `fail_threshold` consecutive requests to it failed."""


@dataclass(frozen=True, slots=True)
class UpstreamResponse:
    """A successful tracker response. Each compact peer is a 4- or 16-byte address and a 2-byte port."""

    interval: float
    """Seconds until the next announce, after clamping."""
    peers: bytes = b""
    """IPv4 peers, 6 bytes each."""
    peers6: bytes = b""
    """IPv6 peers, 18 bytes each."""
    complete: int | None = None
    """Number of seeders, if reported."""
    incomplete: int | None = None
    """Number of leechers, if reported."""
    warning: str = ""
    """The tracker's `warning message`, if any."""
    own_addresses: tuple[bytes, ...] = field(default=(), compare=False)
    """This announcer's packed IP addresses, as the upstream tracker may have seen them in the request."""


@dataclass(frozen=True, slots=True)
class UpstreamFailure:
    """A failed request."""

    cause: FailureCause
    reason: str
    """Human-readable description; the tracker's own message if it sent one."""
    wait: float | None = None
    """Delay that the tracker requested, in seconds, if any. Infinite means never retry."""


Outcome = UpstreamResponse | UpstreamFailure
